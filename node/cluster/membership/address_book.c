#include "node/cluster/membership/address_book.h"

#include <stdio.h>
#include <string.h>

#include "client/common/protocol/invitation.h"
#include "storage/base/check.h"

enum { TURN_KNOWN, TURN_STATED, TURN_RELAYED, TURN_FORMER, TURN_HINTS };

static bool is_same(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

/* Returns whether the host has changed. */
static bool set_host(char to[SITE_HOST_MAX], const char *host)
{
    if (is_same(to, host))
        return false;
    (void)snprintf(to, SITE_HOST_MAX, "%s", host);
    return true;
}

/* The index of a peer, or the number of peers if there is none. */
static uint32_t index_of(const struct address_book *book, uint64_t id)
{
    uint32_t at = 0;

    while (at < book->count && book->peers[at].id != id)
        at++;
    return at;
}

/* As index_of(), but the key must match too. */
static uint32_t index_of_member(const struct address_book *book, const struct site_node *member)
{
    uint32_t at = index_of(book, member->id);

    return at < book->count && memcmp(book->peers[at].key, member->key, sizeof member->key) == 0
               ? at
               : book->count;
}

static bool is_confirmed(const struct address_book_peer *peer)
{
    return peer->is_up && is_same(peer->dialed, peer->stated);
}

/* ---- Dialing --------------------------------------------------------------------------------- */

static void dial(struct address_book *book, struct address_book_peer *peer, const char *host)
{
    CHECK(host[0] != '\0');
    if (!set_host(peer->dialed, host))
        return;
    peer->is_up = peer->was_confirmed = false;
    book->version++;
}

void address_book_set_peers(struct address_book *book, const struct site_node *peers,
                            uint32_t count)
{
    struct address_book_peer kept[SITE_NODES_MAX];
    uint32_t kept_count = 0;

    CHECK(count <= SITE_NODES_MAX);
    for (const struct site_node *member = peers; member < peers + count; member++) {
        uint32_t at = index_of_member(book, member);
        struct address_book_peer peer =
            at < book->count ? book->peers[at] : (struct address_book_peer){.id = member->id};

        CHECK(member->id != book->self);
        if (!site_map_node_has_key(member) || member->host[0] == '\0')
            continue;
        memcpy(peer.key, member->key, sizeof peer.key);
        /* A node that catches up applies old maps, which must not cut it off again. */
        if (set_host(peer.known, member->host) && !is_confirmed(&peer)) {
            dial(book, &peer, peer.known);
            peer.turn = TURN_KNOWN;
        }
        kept[kept_count++] = peer;
    }
    memcpy(book->peers, kept, kept_count * sizeof *kept);
    book->count = kept_count;
}

const char *address_book_host(const struct address_book *book, const struct site_node *member)
{
    uint32_t at = index_of_member(book, member);

    return at < book->count ? book->peers[at].dialed : member->host;
}

static const char *candidate(const struct address_book *book, const struct address_book_peer *peer)
{
    const char *const hosts[TURN_HINTS] = {peer->known, peer->stated, peer->relayed,
                                           book->former_host};

    return peer->turn < TURN_HINTS ? hosts[peer->turn] : book->hints.hosts[peer->turn - TURN_HINTS];
}

static void dial_next(struct address_book *book, struct address_book_peer *peer, uint64_t now_ms)
{
    uint32_t turns = TURN_HINTS + book->hints.count;

    /* Its sender repeats it for as long as it is true. */
    if (is_same(peer->relayed, peer->dialed))
        peer->relayed[0] = '\0';
    for (uint32_t i = 0; i < turns; i++) {
        const char *host;

        peer->turn = (peer->turn + 1) % turns;
        host = candidate(book, peer);
        if (host[0] != '\0' && !is_same(host, peer->dialed)) {
            dial(book, peer, host);
            peer->dialed_ms = now_ms;
            return;
        }
    }
}

void address_book_step(struct address_book *book, uint32_t at, enum link_reach reach,
                       uint64_t now_ms)
{
    struct address_book_peer *peer = &book->peers[at];

    CHECK(at < book->count);
    peer->is_up = reach == LINK_REACHED;
    peer->was_confirmed |= is_confirmed(peer);
    if (reach == LINK_FAILED && now_ms - peer->dialed_ms >= ADDRESS_BOOK_DIAL_MS)
        dial_next(book, peer, now_ms);
}

bool address_book_is_settled(const struct address_book *book)
{
    for (uint32_t at = 0; at < book->count; at++) {
        if (!book->peers[at].is_up || !is_same(book->peers[at].dialed, book->peers[at].known))
            return false;
    }
    return true;
}

/* ---- FRAME_ADDRESSES ------------------------------------------------------------------------- */

struct entry {
    uint64_t id;
    char host[SITE_HOST_MAX];
};

static void put_entry(uint64_t id, const char *host, struct bytes *out)
{
    bytes_put_u64(out, id);
    bytes_put_string(out, host, strlen(host));
}

void address_book_encode(const struct address_book *book, const char *own_host, struct bytes *out)
{
    uint8_t count = 1;

    for (uint32_t at = 0; at < book->count; at++)
        count += is_confirmed(&book->peers[at]);
    bytes_put_u8(out, count);
    put_entry(book->self, own_host, out);
    for (uint32_t at = 0; at < book->count; at++) {
        if (is_confirmed(&book->peers[at]))
            put_entry(book->peers[at].id, book->peers[at].dialed, out);
    }
}

/* While the link is up, the handshake admits only the process at its other end. Its new address is
 * dialed once. If that fails, the old one is used again, but is no longer confirmed. */
static void take_statement(struct address_book *book, struct address_book_peer *peer,
                           const char *host)
{
    if (set_host(peer->stated, host))
        peer->turn = TURN_KNOWN;
    if (peer->is_up && peer->was_confirmed && !is_same(host, peer->dialed)) {
        dial(book, peer, host);
        peer->turn = TURN_STATED;
    }
}

static void take_entry(struct address_book *book, uint64_t from, const struct entry *entry)
{
    uint32_t at = index_of(book, entry->id);

    if (entry->id == book->self)
        (void)set_host(book->reached_at, entry->host);
    else if (at < book->count && entry->id == from)
        take_statement(book, &book->peers[at], entry->host);
    else if (at < book->count)
        (void)set_host(book->peers[at].relayed, entry->host);
}

enum err address_book_receive(struct address_book *book, uint64_t from, struct slice payload)
{
    struct reader reader = reader_on(payload.data, payload.size);
    struct entry entries[SITE_NODES_MAX + 1] = {0};
    uint32_t count = reader_u8(&reader);

    reader.bad |= count > SITE_NODES_MAX + 1;
    for (uint32_t i = 0; i < count && !reader.bad; i++) {
        entries[i].id = reader_u64(&reader);
        site_map_get_text(&reader, entries[i].host, sizeof entries[i].host);
        reader.bad |= !invitation_is_host(entries[i].host);
    }
    if (reader.bad)
        return err_set(ERR_INVALID, "the list of addresses is malformed");
    for (uint32_t i = 0; i < count && index_of(book, from) < book->count; i++)
        take_entry(book, from, &entries[i]);
    return ERR_OK;
}

/* ---- The site map ---------------------------------------------------------------------------- */

/* An address may still be listed for a member that is off, and has lost it. That does no harm,
 * since no other machine has that member's key. */
bool address_book_update_map(const struct address_book *book, const char *own_host,
                             struct site_map *map)
{
    bool has_changed = false;

    for (struct site_node *member = map->nodes; member < map->nodes + map->node_count; member++) {
        uint32_t at = index_of_member(book, member);

        if (member->id == book->self && is_same(book->reached_at, own_host))
            has_changed |= set_host(member->host, own_host);
        else if (at < book->count && is_confirmed(&book->peers[at]))
            has_changed |= set_host(member->host, book->peers[at].dialed);
    }
    return has_changed;
}

/*
 * address_book.h - finds the peers of a managed site whose addresses have changed.
 *
 * A peer is trusted for its key, so any address may be tried for it. A node that has moved can
 * still connect to the others, and each node regularly sends its peers FRAME_ADDRESSES: its own
 * address, and those of the peers that it has confirmed. After each failure to connect to a peer,
 * the next of these is dialed:
 *
 *    known     from the site map
 *    stated    by the peer itself
 *    relayed   by a third node
 *    guesses   this node's former address, which another may have got, and an operator's hints
 *
 * CONFIRM  An address is confirmed while the peer states it, and has proved its key there. Only a
 *          confirmed address is relayed, or enters the site map. So nobody can make the map name a
 *          wrong address for another node, and a translated address in the map stays.
 * STAY     A link that is up is closed only for the peer's own new statement, or a new address in
 *          the map. So a second process with the peer's key does not displace the first.
 * BYTES    See "Addresses" in docs/internals/protocol.md.
 * Memory   A book holds no pointers. A zeroed one with `self` set is empty.
 * Thread   Any, one at a time. Nothing here does I/O or reads a clock.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_ADDRESS_BOOK_H
#define NODE_CLUSTER_MEMBERSHIP_ADDRESS_BOOK_H

#include "client/common/protocol/peer_hints.h"
#include "replication/link/link.h"

enum { ADDRESS_BOOK_DIAL_MS = 1000 }; /* The shortest time for which one address is dialed. */

/* An empty host is not known. */
struct address_book_peer {
    uint64_t id;
    uint8_t key[SITE_NODE_KEY_SIZE];
    char known[SITE_HOST_MAX], stated[SITE_HOST_MAX], relayed[SITE_HOST_MAX];
    char dialed[SITE_HOST_MAX]; /* The address that the links use. */
    uint64_t dialed_ms;         /* When a failure has last changed it. */
    uint32_t turn;              /* After a failure, the candidate that follows this one is next. */
    bool is_up;                 /* The link was up at `dialed` at the last step. */
    bool was_confirmed;         /* `dialed` has been confirmed at some time. */
};

struct address_book {
    uint64_t self;
    uint64_t version;                /* It grows whenever a dialed address changes. */
    char reached_at[SITE_HOST_MAX];  /* This node's address, as a peer has last confirmed it. */
    char former_host[SITE_HOST_MAX]; /* For the caller to set, like `hints`. */
    struct peer_hints hints;
    uint32_t count;
    struct address_book_peer peers[SITE_NODES_MAX];
};

/** Replace the peers. Those without a key are left out, and one with a new key starts afresh. */
void address_book_set_peers(struct address_book *book, const struct site_node *peers,
                            uint32_t count);
/** The host to dial for a member, borrowed from one of the arguments. */
const char *address_book_host(const struct address_book *book, const struct site_node *member);
/** Record what has come of dialing the peer at index `at`, and turn to the next address if due. */
void address_book_step(struct address_book *book, uint32_t at, enum link_reach reach,
                       uint64_t now_ms);

/** Append the payload of FRAME_ADDRESSES. */
void address_book_encode(const struct address_book *book, const char *own_host, struct bytes *out);
/** Take the untrusted payload of a peer that has proved its key. ERR_INVALID: it is malformed, and
 * has no effect. */
MUST_CHECK enum err address_book_receive(struct address_book *book, uint64_t from,
                                         struct slice payload);

/** For the meta leader: put the confirmed addresses into a map, including `own_host` if a peer has
 * confirmed it. Returns whether the map has changed. */
bool address_book_update_map(const struct address_book *book, const char *own_host,
                             struct site_map *map);
/** Whether every peer is connected at its known address. */
bool address_book_is_settled(const struct address_book *book);

#endif

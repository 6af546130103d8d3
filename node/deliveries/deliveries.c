#include "node/deliveries/deliveries.h"

#include <assert.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>

#include "client/common/net/networks.h"
#include "client/common/protocol/access_revoked.h"
#include "node/worker/report_table.h"
#include "storage/base/check.h"

enum {
    DAY_MS = 86400 * 1000,
    ALIAS_MS = 7 * DAY_MS,
    NOTE_MS = 5000, /* A connection of a regular sender reports a delivery this often. */
    REGULAR_COUNT = 3,
    REPEATED_MS = 2 * NOTE_MS, /* Refusals over this time cannot have a delivery between them. */
    /* An admin who mistypes a token tries less often than this, or for a shorter time. */
    INFERRED_COUNT = 4,
    INFERRED_MS = 20000,
    SOON_MS = 60000,     /* Within this time, one event may be the result of another. */
    ATTEMPT_MS = 300000, /* Clients back off for up to a few minutes. */
    SLOW_MS = 900000,    /* A sender with longer intervals may be a person. */
    WANTED_MS = 2500,
    SHARE_MS = 3600 * 1000, /* A credential that is in use is told to the other nodes this often. */
    DEFERRED_GAP_MS = 35000, /* An agent that is behind is deferred at each of its flushes. */
    CLONE_COUNT = 3,
    DEVICE_MAX = 63,
};

static_assert(REPEATED_MS > NOTE_MS, "a delivery between two such refusals has been reported");
static_assert(WANTED_MS < DELIVERIES_GRACE_S * 1000, "other nodes respond before a stop is shown");
static_assert(DEFERRED_GAP_MS < SOON_MS, "two deferrals alone do not show a sender as behind");
static_assert(INFERRED_MS < ATTEMPT_MS, "attempts are kept until they count");

/* The lowest bit of a key says whether it is that of an alias. */
enum key_of { OF_SENDER = 0, OF_CREDENTIAL = 1, OF_ADDRESS = 3, OF_CLIENT = 5, OF_ATTEMPT = 6 };

/* A REPORT_SENDER. One that is only learned from another node has no place. */
struct known {
    struct deliveries_history history;
    struct place {
        enum port_flows_protocol protocol;
        struct in6_addr address;
        char device[DEVICE_MAX + 1];
    } place;
};

static_assert(offsetof(struct known, history) == 0, "an alias is read like a sender");

/* Refusals without a delivery between them. */
struct streak {
    uint64_t key, first_ms, last_ms;
    uint64_t gap_ms; /* Between the last two, or else the expected time until the second. */
    uint64_t count;
    uint64_t credential; /* 0: it has shown none. */
    uint64_t attempt;    /* The key of the attempts from which it is inferred; 0: it is not. */
    enum deliveries_reason reason;
    struct place place;
    char client[ACCESS_NAME_MAX + 1], cause[ERR_DETAIL_MAX];
    const char *remedy;
};

/* ---- Invariants ---------------------------------------------------------------------------- */

static bool is_alias(uint64_t key)
{
    return (key & 1) != 0;
}

static bool is_valid_history(const struct deliveries_history *history)
{
    return history->count >= 1 && history->count <= REGULAR_COUNT &&
           history->interval_ms <= DAY_MS && memchr(history->client, 0, sizeof history->client);
}

static bool is_valid_streak(const struct streak *streak)
{
    return streak->count >= 1 && streak->first_ms <= streak->last_ms &&
           (streak->attempt == 0 || streak->reason != DELIVERIES_ROWS);
}

/* ---- Keys ---------------------------------------------------------------------------------- */

static uint64_t hash_text(const char *text)
{
    return key_hash(text, strlen(text));
}

static uint64_t make_key(enum key_of of, uint64_t a, uint64_t b, uint64_t c)
{
    const uint64_t words[] = {of, a, b, c};

    return (key_hash(words, sizeof words) & ~UINT64_C(1)) | (of & 1);
}

/* A handshake does not show which protocol of the HTTP port would have followed. */
static enum port_flows_protocol port_of(enum port_flows_protocol protocol)
{
    return protocol == PORT_FLOWS_REMOTE_WRITE || protocol == PORT_FLOWS_OTLP ? PORT_FLOWS_HTTP
                                                                              : protocol;
}

static uint64_t address_key(const struct place *place)
{
    return make_key(OF_ADDRESS, port_of(place->protocol),
                    key_hash(&place->address, sizeof place->address), 0);
}

static uint64_t client_key(const struct place *place, const char *client)
{
    return client[0] != '\0' ? make_key(OF_CLIENT, place->protocol, hash_text(client), 0)
                             : address_key(place);
}

static uint64_t sender_key(const struct place *place, const char *client)
{
    return make_key(OF_SENDER, place->protocol, hash_text(client),
                    place->device[0] != '\0' ? hash_text(place->device) : address_key(place));
}

static uint64_t credential_key(const struct access_key *key)
{
    if (key == NULL || (key->kind != ACCESS_TOKEN && key->kind != ACCESS_CERTIFICATE))
        return 0;
    return make_key(OF_CREDENTIAL, key->kind,
                    key->kind == ACCESS_TOKEN ? key_hash(key->hash, sizeof key->hash)
                                              : hash_text(key->name),
                    0);
}

static struct place place_of(const struct deliveries_peer *sender)
{
    struct place place = {sender->protocol, sender->address, ""};
    const char *device = sender->device != NULL ? sender->device : "";

    DCHECK(sender->protocol < PORT_FLOWS_PROTOCOLS);
    /* Long identifiers often differ only at their ends. */
    if (strlen(device) > DEVICE_MAX)
        (void)snprintf(place.device, sizeof place.device, "%.50s...%08" PRIx32, device,
                       (uint32_t)hash_text(device));
    else
        (void)stpcpy(place.device, device);
    return place;
}

/* Even that of an expired token. NULL: the site has none for the credential. */
static const struct access_client *client_of(const struct deliveries_peer *sender)
{
    if (sender->access == NULL || sender->key == NULL)
        return NULL;
    return sender->key->kind == ACCESS_TOKEN ? access_by_token(sender->access, sender->key->hash)
                                             : access_find(sender->access, sender->key);
}

static bool is_revoked(const struct deliveries_peer *sender)
{
    return sender->access != NULL && sender->key != NULL && sender->key->kind == ACCESS_TOKEN &&
           access_revoked_has(sender->access, sender->key->hash);
}

/* ---- Histories ----------------------------------------------------------------------------- */

static struct report_slot history_slot(uint64_t key, uint64_t now_ms)
{
    return is_alias(key) ? (struct report_slot){REPORT_SENDER_ALIAS, key, now_ms, ALIAS_MS}
                         : (struct report_slot){REPORT_SENDER, key, now_ms, DAY_MS};
}

bool deliveries_find(uint64_t key, uint64_t now_ms, struct deliveries_history *ret_history)
{
    struct known known;

    if (!report_table_get(history_slot(key, now_ms).kind, key, now_ms, sizeof known, &known))
        return false;
    DCHECK(is_valid_history(&known.history));
    *ret_history = known.history;
    return true;
}

/* The history of a key, or a zeroed one. The other nodes will send theirs. */
static struct deliveries_history want(uint64_t key, uint64_t now_ms)
{
    struct deliveries_history history = {0};

    report_table_put((struct report_slot){REPORT_SENDER_WANTED, key, now_ms, WANTED_MS}, NULL, 0);
    (void)deliveries_find(key, now_ms, &history);
    return history;
}

static void keep_newer(void *ctx, void *record)
{
    const struct deliveries_history *learned = ctx;
    struct deliveries_history *own = record;

    if (own->count == 0 || learned->delivered_ms > own->delivered_ms)
        *own = *learned;
}

void deliveries_learn(uint64_t key, const struct deliveries_history *history, uint64_t now_ms)
{
    struct deliveries_history learned = *history;

    if (!is_valid_history(&learned)) /* It comes from the network. */
        return;
    report_table_update(history_slot(key, now_ms),
                        is_alias(key) ? sizeof learned : sizeof(struct known), keep_newer,
                        &learned);
}

static void add_delivery(void *ctx, void *record)
{
    struct known *next = ctx, *known = record;
    const struct deliveries_history *last = &known->history;
    uint64_t now_ms = next->history.delivered_ms;
    uint64_t gap_ms =
        last->count > 0 && now_ms > last->delivered_ms ? now_ms - last->delivered_ms : 0;

    gap_ms = gap_ms < DAY_MS ? gap_ms : DAY_MS;
    next->history.interval_ms =
        gap_ms > last->interval_ms / 2 ? (uint32_t)gap_ms : last->interval_ms / 2;
    next->history.count = last->count + (last->count < REGULAR_COUNT);
    DCHECK(is_valid_history(&next->history));
    *known = *next;
}

/* A node that restarts forgets a credential, and only the others can know it. So they are told,
 * and again now and then, since they restart too. The key spreads those times over the period. */
static void note_credential(uint64_t key, const struct deliveries_history *history)
{
    uint64_t now_ms = history->delivered_ms, phase_ms = key % SHARE_MS;
    struct deliveries_history last;

    if (!deliveries_find(key, now_ms, &last) ||
        (last.delivered_ms + phase_ms) / SHARE_MS != (now_ms + phase_ms) / SHARE_MS)
        report_table_put((struct report_slot){REPORT_SENDER_REQUESTED, key, now_ms, WANTED_MS},
                         NULL, 0);
    report_table_put(history_slot(key, now_ms), history, sizeof *history);
}

static void keep_first(void *history, void *record)
{
    struct deliveries_history *first = record;

    if (first->count == 0)
        *first = *(const struct deliveries_history *)history;
}

uint32_t deliveries_add(const struct deliveries_peer *sender, uint64_t now_ms)
{
    const struct access_client *client = client_of(sender);
    struct known known = {{.delivered_ms = now_ms}, place_of(sender)};
    const struct deliveries_history *history = &known.history;
    uint64_t credential = credential_key(sender->key);

    /* The token was revoked while its write was in flight. A history without the client's name
     * would replace the one that has it. */
    if (client == NULL && is_revoked(sender))
        return 0;
    (void)stpcpy(known.history.client, client != NULL ? client->name : "");
    report_table_update(history_slot(sender_key(&known.place, history->client), now_ms),
                        sizeof known, add_delivery, &known);
    if (credential != 0)
        note_credential(credential, history);
    if (history->count == 1) { /* These two have the latest new sender. */
        report_table_put(history_slot(address_key(&known.place), now_ms), history, sizeof *history);
        report_table_put(history_slot(client_key(&known.place, history->client), now_ms), history,
                         sizeof *history);
    } else { /* Other nodes find it by its address, so that must not expire. */
        report_table_update(history_slot(address_key(&known.place), now_ms), sizeof *history,
                            keep_first, &known.history);
    }
    return history->count < REGULAR_COUNT ? 0 : NOTE_MS;
}

/* ---- Refusals ------------------------------------------------------------------------------ */

/* `ctx` is the latest refusal. The streak begins anew unless it began after its `first_ms`. */
static void extend(void *ctx, void *record)
{
    struct streak next = *(const struct streak *)ctx, *streak = record;
    bool goes_on = streak->count > 0 && streak->first_ms > next.first_ms;

    if (streak->count > 0) {
        if (next.last_ms < streak->last_ms) /* Each worker reads the clock once in a turn. */
            next.last_ms = streak->last_ms;
        next.gap_ms = next.last_ms - streak->last_ms;
    }
    /* A client that backs off doubles its pauses. A much longer one ends its attempts. */
    if (next.attempt != 0 && next.gap_ms > 4 * streak->gap_ms + INFERRED_MS)
        goes_on = false;
    next.first_ms = goes_on ? streak->first_ms : next.last_ms;
    next.count = goes_on ? streak->count + 1 : 1;
    DCHECK(is_valid_streak(&next));
    *streak = next;
}

static void count(enum report_kind kind, uint64_t key, uint64_t valid_ms, struct streak refusal)
{
    DCHECK(is_alias(key) == (kind == REPORT_UNKNOWN));
    refusal.key = key;
    report_table_update((struct report_slot){kind, key, refusal.last_ms, valid_ms}, sizeof refusal,
                        extend, &refusal);
}

static const char *usual_remedy(enum deliveries_reason reason)
{
    if (reason == DELIVERIES_HANDSHAKE)
        return "give the sender the site's CA certificate, and check its clock, the host name that "
               "it uses, and its own certificate if it has one";
    if (reason == DELIVERIES_PLAINTEXT)
        return "turn on TLS in the sender, as with https://, and give it the site's CA certificate";
    if (reason == DELIVERIES_LOGIN)
        return "give the sender a valid token or certificate of a client with the role writer";
    return "correct the sender, or the database or the permission that it needs";
}

/* The site records the use of tokens, so an expired one is known even after a restart. */
static bool has_expired_in_use(const struct deliveries_peer *sender,
                               const struct access_client *client)
{
    return client != NULL && access_find(sender->access, sender->key) == NULL &&
           (client->roles & ACCESS_WRITER) != 0 &&
           client->dates[access_token_at(client, sender->key->hash)].used_s != 0;
}

/* Attribute a refusal by its credential. False: it is of no known sender. */
static bool count_known(const struct deliveries_peer *sender, struct streak refusal)
{
    const struct access_client *client = client_of(sender);
    struct deliveries_history used = {0}, history;

    if (refusal.credential != 0)
        used = want(refusal.credential, refusal.last_ms);
    if (refusal.reason == DELIVERIES_LOGIN && client == NULL && used.count == 0)
        return false;
    (void)stpcpy(refusal.client, client != NULL ? client->name : used.client);
    history = want(sender_key(&refusal.place, refusal.client), refusal.last_ms);
    if (history.count == 0) {
        if (refusal.reason != DELIVERIES_LOGIN ||
            (used.count == 0 && !has_expired_in_use(sender, client)))
            return false;
        refusal.place.device[0] = '\0'; /* It may choose a new identifier for each attempt. */
    }
    refusal.first_ms = history.delivered_ms;
    if (history.count >= REGULAR_COUNT && history.interval_ms <= SLOW_MS)
        refusal.gap_ms = history.interval_ms;
    count(REPORT_SENDER_REFUSED, sender_key(&refusal.place, refusal.client), DAY_MS, refusal);
    return true;
}

void deliveries_refuse(const struct deliveries_peer *sender, enum deliveries_reason reason,
                       const char *cause, const char *remedy, uint64_t now_ms)
{
    struct streak refusal = {.last_ms = now_ms,
                             .credential = credential_key(sender->key),
                             .reason = reason,
                             .place = place_of(sender),
                             .remedy = remedy != NULL ? remedy : usual_remedy(reason)};

    (void)snprintf(refusal.cause, sizeof refusal.cause, "%s", cause);
    if (((reason == DELIVERIES_LOGIN || reason == DELIVERIES_ROWS) &&
         count_known(sender, refusal)) ||
        reason == DELIVERIES_ROWS)
        return;
    for (char *at = refusal.cause; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ' || (unsigned char)*at > '~')
            *at = '?';
    }
    count(REPORT_UNKNOWN, address_key(&refusal.place), PORT_FLOWS_WARNING_MS, refusal);
    refusal.attempt = make_key(OF_ATTEMPT, address_key(&refusal.place) + reason, refusal.credential,
                               hash_text(refusal.place.device) + refusal.place.protocol);
    count(REPORT_UNKNOWN_ATTEMPT, refusal.attempt, ATTEMPT_MS, refusal);
}

/* A sender that is behind still delivers now and then, so only a pause ends such a streak. */
void deliveries_defer(const struct deliveries_peer *sender, const char *cause, uint64_t now_ms)
{
    const struct access_client *client = client_of(sender);
    struct streak deferral = {.last_ms = now_ms, .place = place_of(sender)};

    (void)stpcpy(deferral.client, client != NULL ? client->name : "");
    (void)snprintf(deferral.cause, sizeof deferral.cause, "%s", cause);
    count(REPORT_SENDER_DEFERRED, sender_key(&deferral.place, deferral.client), DEFERRED_GAP_MS,
          deferral);
}

bool deliveries_repeats(const struct deliveries_peer *sender, uint64_t digest, uint64_t now_ms)
{
    const struct access_client *client = client_of(sender);
    struct place place = place_of(sender);
    struct report_slot slot = {REPORT_SENDER_BATCH,
                               sender_key(&place, client != NULL ? client->name : ""), now_ms,
                               ATTEMPT_MS};
    uint64_t last;
    bool repeats =
        report_table_get(slot.kind, slot.key, now_ms, sizeof last, &last) && last == digest;

    report_table_put(slot, &digest, sizeof digest);
    return repeats;
}

void deliveries_excuse(const struct deliveries_peer *sender, bool is_basic, uint64_t now_ms)
{
    struct place place = place_of(sender);
    struct streak last;

    if (report_table_get(REPORT_UNKNOWN, address_key(&place), now_ms, sizeof last, &last) &&
        (last.reason == DELIVERIES_PROBE
             ? last.credential == credential_key(sender->key)
             : is_basic && last.reason == DELIVERIES_LOGIN && last.credential == 0))
        report_table_remove(REPORT_UNKNOWN, last.key);
}

void deliveries_take_over(const struct deliveries_peer *sender, uint64_t now_ms)
{
    const struct access_client *client = client_of(sender);
    struct streak takeover = {.last_ms = now_ms, .place = place_of(sender)};

    (void)stpcpy(takeover.client, client != NULL ? client->name : "");
    count(REPORT_CLONE, sender_key(&takeover.place, takeover.client), SOON_MS, takeover);
}

/* ---- Inferring the sender ------------------------------------------------------------------ */

static bool is_overdue(const struct deliveries_history *history, uint64_t now_ms)
{
    return now_ms > history->delivered_ms + history->interval_ms * UINT64_C(3) / 2 + NOTE_MS;
}

/* Whether a sender was delivering regularly until the refusals began. */
static bool was_active(const struct deliveries_history *history, const struct streak *streak)
{
    return history->count >= REGULAR_COUNT && history->delivered_ms < streak->first_ms &&
           streak->first_ms - history->delivered_ms <= history->interval_ms * UINT64_C(3) + SOON_MS;
}

static bool has_ceased(const struct streak *streak, uint64_t now_ms)
{
    return now_ms > streak->last_ms + 3 * streak->gap_ms + SOON_MS;
}

static void append(void *array, uint64_t key, const void *record, size_t size)
{
    (void)key;
    DCHECK(size == sizeof(struct streak) && is_valid_streak(record));
    bytes_put(array, record, size);
}

#define EACH_STREAK(each, array)                                 \
    for (const struct streak *each = (const void *)(array).data; \
         each != NULL && (const void *)each < (const void *)((array).data + (array).size); each++)

struct inference {
    uint64_t now_ms;
    struct bytes attempts, stops; /* Owned: arrays of struct streak. */
};

static void add_if_persistent(void *ctx, uint64_t key, const void *record, size_t size)
{
    const struct streak *attempts = record;
    struct inference *inference = ctx;

    if (attempts->count >= INFERRED_COUNT &&
        attempts->last_ms >= attempts->first_ms + INFERRED_MS &&
        !has_ceased(attempts, inference->now_ms))
        append(&inference->attempts, key, record, size);
}

static bool may_be_of(const struct streak *attempts, const struct place *place)
{
    const struct place *from = &attempts->place;

    return IN6_ARE_ADDR_EQUAL(&from->address, &place->address) &&
           from->protocol == (attempts->reason == DELIVERIES_HANDSHAKE ? port_of(place->protocol)
                                                                       : place->protocol) &&
           (from->device[0] == '\0' || strcmp(from->device, place->device) == 0);
}

static void infer_stop(void *ctx, uint64_t key, const void *record, size_t size)
{
    struct inference *inference = ctx;
    const struct known *known = record;

    DCHECK(size == sizeof *known && !is_alias(key));
    if (!is_overdue(&known->history, inference->now_ms))
        return;
    EACH_STREAK (attempts, inference->attempts) {
        if (was_active(&known->history, attempts) && may_be_of(attempts, &known->place)) {
            struct streak stop = *attempts;

            stop.key = key;
            stop.place = known->place;
            memcpy(stop.client, known->history.client, sizeof stop.client);
            bytes_put(&inference->stops, &stop, sizeof stop);
            return;
        }
    }
}

/* The sender may have delivered only to other nodes, which can name the newest at an address. */
static void infer_stop_elsewhere(struct inference *inference, const struct streak *attempts)
{
    struct deliveries_history there = want(address_key(&attempts->place), inference->now_ms);
    struct known known = {.place = attempts->place};

    for (int i = 0; there.count > 0 && i < PORT_FLOWS_PROTOCOLS; i++) {
        uint64_t key;

        known.place.protocol = (enum port_flows_protocol)i;
        if (!may_be_of(attempts, &known.place))
            continue;
        key = sender_key(&known.place, there.client);
        known.history = want(key, inference->now_ms);
        infer_stop(inference, key, &known, sizeof known);
    }
}

/* What a credential has proven stays. */
static void put_inferred(void *ctx, void *record)
{
    const struct streak *stop = *(const struct streak **)ctx;
    struct streak *streak = record;

    DCHECK(stop->attempt != 0);
    if (streak->count == 0 || streak->attempt != 0 || streak->last_ms < stop->first_ms)
        *streak = *stop;
}

static void infer_stops(uint64_t now_ms)
{
    struct inference inference = {.now_ms = now_ms};

    (void)report_table_each(REPORT_UNKNOWN_ATTEMPT, now_ms, add_if_persistent, &inference);
    if (inference.attempts.size > 0)
        (void)report_table_each(REPORT_SENDER, now_ms, infer_stop, &inference);
    EACH_STREAK (attempts, inference.attempts)
        infer_stop_elsewhere(&inference, attempts);
    EACH_STREAK (stop, inference.stops)
        report_table_update((struct report_slot){REPORT_SENDER_REFUSED, stop->key, now_ms, DAY_MS},
                            sizeof *stop, put_inferred, &stop);
    bytes_fini(&inference.attempts);
    bytes_fini(&inference.stops);
}

/* ---- Records ------------------------------------------------------------------------------- */

/* A sender that comes back with another client, identifier or address is a new one. */
static bool has_successor(const struct streak *streak, uint64_t now_ms)
{
    struct deliveries_history there = want(address_key(&streak->place), now_ms);
    struct deliveries_history alike = want(client_key(&streak->place, streak->client), now_ms);

    if (there.delivered_ms > streak->last_ms && strcmp(there.client, streak->client) == 0)
        return true;
    return has_ceased(streak, now_ms) &&
           (there.delivered_ms > streak->last_ms || alike.delivered_ms > streak->last_ms);
}

/* A device may give up when its token is refused, so only that counts without further attempts. */
static bool has_stopped(const struct streak *streak, uint64_t now_ms)
{
    struct deliveries_history history = {0};
    bool is_repeated = streak->last_ms >= streak->first_ms + REPEATED_MS;
    bool is_login = streak->reason == DELIVERIES_LOGIN && streak->attempt == 0;

    (void)deliveries_find(streak->key, now_ms, &history);
    if (history.delivered_ms >= streak->first_ms && streak->attempt != 0) {
        report_table_remove(REPORT_UNKNOWN_ATTEMPT, streak->attempt);
        report_table_remove(REPORT_UNKNOWN, address_key(&streak->place));
    }
    if (history.delivered_ms >= streak->first_ms || (!is_login && has_ceased(streak, now_ms))) {
        report_table_remove(REPORT_SENDER_REFUSED, streak->key);
        return false;
    }
    (void)want(streak->key, now_ms);
    if (!is_login)
        return is_repeated && streak->count >= REGULAR_COUNT && is_overdue(&history, now_ms);
    return (is_repeated || (was_active(&history, streak) && is_overdue(&history, now_ms))) &&
           !has_successor(streak, now_ms);
}

/* Browsers fail a handshake before their user accepts the certificate, and not every program that
 * comes to the other ports wants to write. So those count only if they keep trying. */
static bool is_unknown_shown(const struct streak *streak, uint64_t now_ms)
{
    enum port_flows_protocol port = port_of(streak->place.protocol);
    struct deliveries_history history;

    if (streak->reason == DELIVERIES_LOGIN && streak->credential != 0 &&
        deliveries_find(streak->credential, now_ms, &history))
        return false; /* Another node has known it. */
    if (deliveries_find(streak->key, now_ms, &history) && history.delivered_ms > streak->last_ms)
        return false; /* It has been corrected. */
    return (streak->count >= REGULAR_COUNT && streak->last_ms >= streak->first_ms + NOTE_MS) ||
           (streak->reason != DELIVERIES_HANDSHAKE && streak->reason != DELIVERIES_PROBE &&
            (port == PORT_FLOWS_HTTP || port == PORT_FLOWS_MQTT));
}

static void name_sender(const struct streak *streak, const char *address, struct flow *flow)
{
    const char *client = streak->client;

    if (streak->place.device[0] != '\0')
        (void)snprintf(flow->part, sizeof flow->part, "device \"%s\"%s%s", streak->place.device,
                       client[0] != '\0' ? " of client " : "", client);
    else
        (void)snprintf(flow->part, sizeof flow->part, "%s%s at %s",
                       client[0] != '\0' ? "client " : "the sender", client, address);
}

/* The texts may name any client or database, so the record has none, and only admins see them. */
static bool describe(enum report_kind kind, const struct streak *streak, uint64_t now_ms,
                     struct flow *flow)
{
    const struct place *place = &streak->place;
    char address[INET6_ADDRSTRLEN];

    /* An unknown sender must never fail the status. */
    DCHECK(is_alias(streak->key) == (kind == REPORT_UNKNOWN));
    (void)networks_format(&place->address, address);
    flow_init(flow, FLOW_PORT, "",
              port_flows_name(kind == REPORT_UNKNOWN ? port_of(place->protocol) : place->protocol));
    flow->state = FLOW_IDLE;
    name_sender(streak, address, flow);
    if (kind == REPORT_CLONE) {
        flow_set_text(flow->warning, "several devices have this client identifier, and keep "
                                     "disconnecting each other");
        flow_set_text(flow->remedy, "give each its own identifier; one of them is at %s", address);
        return streak->count >= CLONE_COUNT;
    }
    if (streak->remedy != NULL)
        flow_set_text(flow->remedy, "%s", streak->remedy);
    if (kind == REPORT_UNKNOWN) {
        (void)snprintf(flow->part, sizeof flow->part, "unknown senders at %s", address);
        flow_set_text(flow->warning, "refusals: %" PRIu64 "; the last%s%s%s: %s", streak->count,
                      place->device[0] != '\0' ? ", of the device \"" : "", place->device,
                      place->device[0] != '\0' ? "\"" : "", streak->cause);
        return is_unknown_shown(streak, now_ms);
    }
    flow->state = FLOW_FAILING;
    flow->has_succeeded = true;
    flow->quiet_ms = now_ms > streak->first_ms ? now_ms - streak->first_ms : 0;
    if (kind == REPORT_SENDER_DEFERRED) {
        (void)snprintf(flow->part + strlen(flow->part), sizeof flow->part - strlen(flow->part),
                       ", which is behind");
        flow_set_text(flow->cause, "it keeps being told to retry, and may drop rows: %s",
                      streak->cause);
        flow_set_text(flow->remedy, "raise that limit, or let the sender write less");
        return streak->last_ms >= streak->first_ms + SOON_MS;
    }
    flow_set_text(flow->cause, "it has delivered before, but now %s: %s",
                  streak->attempt != 0 ? "connections from its address are refused"
                                       : "it is refused",
                  streak->cause);
    return has_stopped(streak, now_ms);
}

void deliveries_each(uint64_t now_ms, flow_fn take, void *ctx)
{
    static const enum report_kind kinds[] = {REPORT_SENDER_REFUSED, REPORT_SENDER_DEFERRED,
                                             REPORT_CLONE, REPORT_UNKNOWN};

    infer_stops(now_ms);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct bytes streaks = {0};
        struct flow flow;

        (void)report_table_each(kinds[i], now_ms, append, &streaks);
        EACH_STREAK (streak, streaks) {
            if (describe(kinds[i], streak, now_ms, &flow))
                take(ctx, &flow);
        }
        bytes_fini(&streaks);
    }
}

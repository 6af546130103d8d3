/*
 * deliveries.h - who has delivered rows to this node's ports, and who is refused.
 *
 * A port waits for its clients, so silence is no problem. But a sender that has delivered and is
 * now refused has stopped, until it delivers again. README.md has the rules and an example.
 *
 * LIMITS   All is in report_table.h, so a site forgets its senders when all its nodes restart. Then
 *          only an expired token is still known to have been used.
 * Memory   A sender takes about 450 bytes. Nothing that is passed in is retained, but a remedy.
 * Thread   Any. Times are those of worker_now_ms().
 */
#ifndef NODE_DELIVERIES_DELIVERIES_H
#define NODE_DELIVERIES_DELIVERIES_H

#include <netinet/in.h>

#include "client/common/protocol/access.h"
#include "node/worker/port_flows.h"

/** The records of deliveries_each() must last this long, since another node may know better. */
enum { DELIVERIES_GRACE_S = 5 };

/** What a connection has shown of itself. */
struct deliveries_peer {
    enum port_flows_protocol protocol;
    struct in6_addr address;
    const struct access *access;  /* The site's clients. It may be NULL. */
    const struct access_key *key; /* It may be NULL. */
    const char *device;           /* A printable MQTT client identifier, or NULL. */
};

/** Rows of a sender are stored. Returns for how many milliseconds its connection need not say so
 * again. */
uint32_t deliveries_add(const struct deliveries_peer *sender, uint64_t now_ms);

enum deliveries_reason {
    DELIVERIES_HANDSHAKE, /* Its TLS handshake has failed. */
    DELIVERIES_PLAINTEXT, /* It has written without TLS, or with a protocol that the port lacks. */
    DELIVERIES_LOGIN,     /* It may not connect, or is not authenticated. */
    DELIVERIES_PROBE,     /* It has tried an encoding, and will probably fall back on another. */
    DELIVERIES_ROWS,      /* None of its rows were stored. The port itself warns of that. */
};

/** A sender is refused, and repeating its request will not help. `cause` has no secret. `remedy` is
 * static; NULL: the usual one. */
void deliveries_refuse(const struct deliveries_peer *sender, enum deliveries_reason reason,
                       const char *cause, const char *remedy, uint64_t now_ms);

/** A sender is told to repeat its request later, although the site takes writes. */
void deliveries_defer(const struct deliveries_peer *sender, const char *cause, uint64_t now_ms);

/** Note the digest of a batch that was stored only in part. Returns whether the sender's last such
 * batch was the same, in which case this one has delivered nothing. */
bool deliveries_repeats(const struct deliveries_peer *sender, uint64_t digest, uint64_t now_ms);

/** A new connection has delivered, so a probe from its address was no failure. With `is_basic`,
 * neither was a request without credentials, since some clients send them only after a 401. */
void deliveries_excuse(const struct deliveries_peer *sender, bool is_basic, uint64_t now_ms);

/** A young session is closed, because another has the same client identifier. */
void deliveries_take_over(const struct deliveries_peer *sender, uint64_t now_ms);

/** Once a second: pass a record to `take` for each sender that has stopped, each address of unknown
 * ones, and each pair of clones. */
void deliveries_each(uint64_t now_ms, flow_fn take, void *ctx);

/* ---- Between nodes ------------------------------------------------------------------------- */

/** The start of a REPORT_SENDER, and all of a REPORT_SENDER_ALIAS. */
struct deliveries_history {
    uint64_t delivered_ms;
    uint32_t interval_ms; /* The longest recent time between two deliveries. */
    uint32_t count;       /* Of deliveries. It stops growing once the sender counts as regular. */
    char client[ACCESS_NAME_MAX + 1];
};

/** Find this node's history for a key of REPORT_SENDER_WANTED. False: it has none. */
bool deliveries_find(uint64_t key, uint64_t now_ms, struct deliveries_history *ret_history);
/** Take another node's history for a key, if it is valid and newer. */
void deliveries_learn(uint64_t key, const struct deliveries_history *history, uint64_t now_ms);

#endif

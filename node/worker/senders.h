/*
 * senders.h - who has delivered rows to this node's ports, and who is refused.
 *
 * A port waits for its clients, so silence is no problem. But a sender that has delivered and is
 * now refused has stopped, until it delivers again. A *sender* is a client with a protocol, and its
 * MQTT client identifier or else its address. So it outlasts its token, and devices that share one
 * are told apart. A refusal is attributed to a sender:
 *
 *    by its credential   if that has delivered before, even if it has been revoked since
 *    by its address      if it shows no such credential, as after a failed handshake; but only if
 *                        the refusals began when a regular sender there fell silent, and go on
 *
 * A sender has also stopped if it keeps sending one batch that is stored only in part, or if it is
 * told to wait again and again for a minute. Most agents then drop their oldest rows.
 *
 * Other refusals are counted by address. They are warnings, and reports of other kinds, so they can
 * neither fail the status nor displace a known sender.
 *
 * NODES    A sender may deliver to one node and be refused by another. So a node publishes the keys
 *          that it wants to know about, and learns their history from the others. It also tells
 *          them of the credentials that deliver to it, so that those outlast its own restart.
 * LIMITS   All is in report_table.h, so a site forgets its senders when all its nodes restart. Then
 *          only an expired token is still known to have been used.
 * Memory   A sender takes about 450 bytes. Nothing that is passed in is retained, but a remedy.
 * Thread   Any. Times are those of worker_now_ms().
 */
#ifndef NODE_WORKER_SENDERS_H
#define NODE_WORKER_SENDERS_H

#include <netinet/in.h>

#include "client/common/protocol/access.h"
#include "node/worker/port_flows.h"

/** The records of senders_each() must last this long, since another node may know better. */
enum { SENDERS_GRACE_S = 5 };

/** What a connection has shown of itself. */
struct senders_peer {
    enum port_flows_protocol protocol;
    struct in6_addr address;
    const struct access *access;  /* The site's clients. It may be NULL. */
    const struct access_key *key; /* It may be NULL. */
    const char *device;           /* A printable MQTT client identifier, or NULL. */
};

/** Rows of a sender are stored. Returns for how many milliseconds its connection need not say so
 * again. */
uint32_t senders_deliver(const struct senders_peer *sender, uint64_t now_ms);

enum senders_reason {
    SENDERS_HANDSHAKE, /* Its TLS handshake has failed. */
    SENDERS_PLAINTEXT, /* It has written without TLS, or with a protocol that the port lacks. */
    SENDERS_LOGIN,     /* It may not connect, or is not authenticated. */
    SENDERS_PROBE,     /* It has tried an encoding, and will probably fall back on another. */
    SENDERS_ROWS,      /* None of its rows were stored. The port itself warns of that. */
};

/** A sender is refused, and repeating its request will not help. `cause` has no secret. `remedy` is
 * static; NULL: the usual one. */
void senders_refuse(const struct senders_peer *sender, enum senders_reason reason,
                    const char *cause, const char *remedy, uint64_t now_ms);

/** A sender is told to repeat its request later, although the site takes writes. */
void senders_defer(const struct senders_peer *sender, const char *cause, uint64_t now_ms);

/** Note the digest of a batch that was stored only in part. Returns whether the sender's last such
 * batch was the same, in which case this one has delivered nothing. */
bool senders_repeats(const struct senders_peer *sender, uint64_t digest, uint64_t now_ms);

/** A new connection has delivered, so a probe from its address was no failure. With `is_basic`,
 * neither was a request without credentials, since some clients send them only after a 401. */
void senders_excuse(const struct senders_peer *sender, bool is_basic, uint64_t now_ms);

/** A young session is closed, because another has the same client identifier. */
void senders_take_over(const struct senders_peer *sender, uint64_t now_ms);

/** Once a second: pass a record to `take` for each sender that has stopped, each address of unknown
 * ones, and each pair of clones. */
void senders_each(uint64_t now_ms, flow_fn take, void *ctx);

/* ---- Between nodes ------------------------------------------------------------------------- */

/** The start of a REPORT_SENDER, and all of a REPORT_SENDER_ALIAS. */
struct senders_history {
    uint64_t delivered_ms;
    uint32_t interval_ms; /* The longest recent time between two deliveries. */
    uint32_t count;       /* Of deliveries. It stops growing once the sender counts as regular. */
    char client[ACCESS_NAME_MAX + 1];
};

/** Find this node's history for a key of REPORT_SENDER_WANTED. False: it has none. */
bool senders_find(uint64_t key, uint64_t now_ms, struct senders_history *ret_history);
/** Take another node's history for a key, if it is newer. */
void senders_learn(uint64_t key, const struct senders_history *history, uint64_t now_ms);

#endif

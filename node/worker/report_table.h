/*
 * report_table.h - the one table through which a node's threads tell its status what they know.
 *
 * Any worker may serve the status, but what it shows happens on others. They put a *report* here: a
 * record of plain bytes, under a kind and a key, that counts until it expires. A reporter repeats
 * it while it is true, so nothing has to be withdrawn when a connection or a leader goes away.
 *
 *    report_table_put(report_table_name(REPORT_FUTURE_ROWS, name, now_ms, VALID_MS), name, size);
 *
 * LIMITS   Each kind has its own capacity (report_table.c), so a flood of one displaces no other.
 *          In a full kind, a new report replaces the one that was written longest ago.
 * LOSSES   A report that is displaced before it expires, or for which there is no memory, is
 *          logged. It is also a problem of the node, unless its kind is only a sample.
 * Memory   The table owns copies, which are aligned for any structure. It frees nothing that they
 *          point to.
 * Thread   Any. Each kind has a lock, which callbacks run under, so they must not call the table.
 *          Report a request or a second, not each row. Times are those of worker_now_ms().
 */
#ifndef NODE_WORKER_REPORT_TABLE_H
#define NODE_WORKER_REPORT_TABLE_H

#include "storage/base/types.h"

enum report_kind {
    REPORT_FUTURE_ROWS,  /* The name of a database whose size limit is taken by future rows. */
    REPORT_DISCARD,      /* discards.h */
    REPORT_QUOTA,        /* quota_status.h */
    REPORT_OPEN_WRITER,  /* open_writers.h */
    REPORT_PORT_WARNING, /* port_flows.h */
    REPORT_PORT_LOSS,
    REPORT_PORT_FAULT,
    REPORT_SENDER,           /* deliveries.h: one that has delivered. */
    REPORT_SENDER_ALIAS,     /* The same, by a credential, an address or a client. */
    REPORT_SENDER_REFUSED,   /* The refusals of a known sender. */
    REPORT_SENDER_DEFERRED,  /* The requests that it is told to repeat later. */
    REPORT_SENDER_BATCH,     /* Its last batch that was stored in part. */
    REPORT_SENDER_WANTED,    /* A key whose history this node wants from the others. */
    REPORT_SENDER_REQUESTED, /* A key whose history this node tells the others. */
    REPORT_UNKNOWN,          /* The refusals of the unknown senders at an address. */
    REPORT_UNKNOWN_ATTEMPT,  /* Those among them that are alike. */
    REPORT_CLONE,            /* The takeovers of an MQTT client identifier. */
    REPORT_MQTT_BLOCKED,     /* node/write/mqtt/mqtt_trouble.h */
    REPORT_MQTT_DISCARD,
    REPORT_MQTT_STALL, /* node/write/mqtt/mqtt_stall.h */
    REPORT_BROKER,     /* node/write/mqtt/mqtt_subscriber.h */
    REPORT_FOLLOWER,   /* node/cluster/routing/query_followers.h */
    REPORT_RULER,      /* node/rules/schedule/ruler_status.h */
    REPORT_RULE_FLOWS, /* node/rules/schedule/ruler_flows.h */
    REPORT_ROLLUPS,    /* node/rollups/state/rollup_status.h */
    REPORT_UPLINKS,    /* node/api/status/status_uplinks.c */
    REPORT_RATES,      /* node/api/status/status_rates.c */
    REPORT_FINDINGS,   /* node/api/status/status_problems.c */
    REPORT_NODE,       /* node/api/status/status_tasks.h */
    REPORT_HEALTH,     /* node/api/status/status_health.h */
    REPORT_LEDGER,     /* node/site/config/config_problems.h */
    REPORT_BACKUPS,    /* node/site/config/config_backups.h */
    REPORT_KINDS
};

enum { REPORT_TABLE_LOSS_SHOWN_MS = 10 * 60 * 1000, REPORT_TABLE_SENDERS_MAX = 32768 };

/** Which report is written, when, and for how long. */
struct report_slot {
    enum report_kind kind;
    uint64_t key;
    uint64_t now_ms;
    uint64_t valid_ms; /* 0: until it is replaced or removed. */
};

/** The slot of a report whose key is a name. */
static inline struct report_slot report_table_name(enum report_kind kind, const char *name,
                                                   uint64_t now_ms, uint64_t valid_ms)
{
    return (struct report_slot){kind, key_hash(name, strlen(name)), now_ms, valid_ms};
}

/** Add or replace a report. */
void report_table_put(struct report_slot slot, const void *record, size_t size);

/** Let `change` edit a report in place, and renew it. A new or expired one is zeroed first. */
void report_table_update(struct report_slot slot, size_t size,
                         void (*change)(void *ctx, void *record), void *ctx);

void report_table_remove(enum report_kind kind, uint64_t key);

/** Copy a report of at most `capacity` bytes. False: there is none. */
bool report_table_get(enum report_kind kind, uint64_t key, uint64_t now_ms, size_t capacity,
                      void *ret_record);

/** `record` is borrowed for the call. */
typedef void (*report_table_fn)(void *ctx, uint64_t key, const void *record, size_t size);

/** Visit the reports of a kind, the last written one last, and free those that have expired.
 * Returns their number. `visit` may be NULL. */
uint32_t report_table_each(enum report_kind kind, uint64_t now_ms, report_table_fn visit,
                           void *ctx);

/** Whether a kind has no reports, not even expired ones. This takes no lock. */
bool report_table_is_empty(enum report_kind kind);

/** If the status lacks reports of this kind that were lost within REPORT_TABLE_LOSS_SHOWN_MS, what
 * they are about, as a static plural. Otherwise NULL. */
const char *report_table_lost(enum report_kind kind, uint64_t now_ms);

#endif

/*
 * mqtt_roster.h - the sessions on mqtt.port of all workers, by client and client identifier.
 *
 *     mqtt_roster_join() --> current --a newer session joins--> replaced --> mqtt_roster_leave()
 *
 * TAKEOVER  At most one session is current for each pair of client and identifier (MQTT-3.1.4-2 in
 *           3.1.1, MQTT-3.1.4-3 in 5). Without access.required, all devices are one client. The
 *           worker of a replaced session must close it.
 * LIMITS    A new session inherits the place of the one that it replaces, both here and in its
 *           client's limit for connections. So a stale connection never locks its device out.
 * PARKED    The entry of a will outlasts its connection, to learn whether the client comes back. It
 *           counts toward no limit.
 * Memory    Entries are embedded by their owners. Identifiers are compared by a 64-bit hash. The
 *           tables grow by at most two pointers for each entry, and never shrink.
 * Thread    The worker of the entry. Identifiers are spread over 64 locks; no message takes one.
 */
#ifndef NODE_WRITE_MQTT_MQTT_ROSTER_H
#define NODE_WRITE_MQTT_MQTT_ROSTER_H

#include "node/worker/worker.h"

/** A zeroed entry is not in the roster. All members are private. */
struct mqtt_roster_entry {
    struct mqtt_roster_entry *next, **link;
    struct worker *worker;
    struct allowance *seat; /* Its client's (gate.h). NULL: it is anonymous, or replaced. */
    uint64_t hash;          /* Of the client identifier. */
    uint64_t replaced_ms;   /* When it was replaced (worker_now_ms()). */
    bool is_replaced;
    bool is_parked; /* Its seat only identifies its client. */
};

/**
 * Add the session of an authenticated client.
 *
 * count_max  how many sessions may be current
 * ret_older  the worker of the session that this one replaces; NULL: there is none
 * Errors     ERR_LIMIT: `count_max` is reached; ERR_BUSY: the client's limit for connections is;
 *            ERR_NO_MEMORY.
 */
MUST_CHECK enum err mqtt_roster_join(struct mqtt_roster_entry *entry, struct worker *worker,
                                     const struct access_key *key, struct slice identifier,
                                     uint32_t count_max, struct worker **ret_older);

/** After the clients have changed, do for the entry what gate_seat() does. ERR_BUSY. */
MUST_CHECK enum err mqtt_roster_reseat(struct mqtt_roster_entry *entry,
                                       const struct access_key *key);

/** Call `each` for the replaced sessions of a worker. It must not call the roster. */
void mqtt_roster_each_replaced(const struct worker *worker,
                               void (*each)(struct mqtt_roster_entry *entry, uint64_t since_ms));

/** Remove an entry that has joined, and park the zeroed entry `parked` in its place. */
void mqtt_roster_park(struct mqtt_roster_entry *entry, struct mqtt_roster_entry *parked);
/** Whether a newer session has joined with the same client and identifier. */
bool mqtt_roster_is_replaced(const struct mqtt_roster_entry *entry);

/** Remove an entry, which need not have joined, and give up its seat. */
void mqtt_roster_leave(struct mqtt_roster_entry *entry);

#endif

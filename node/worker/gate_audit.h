/*
 * gate_audit.h - who may read the audit trail: admins, and gateways while an uplink is to send it.
 *
 * No permission lets a client change the trail. The meta group and the shards refuse that.
 *
 * Thread   The worker's. The grant belongs to the process, and is under a lock.
 */
#ifndef NODE_WORKER_GATE_AUDIT_H
#define NODE_WORKER_GATE_AUDIT_H

#include "node/worker/worker.h"

struct gate_audit_grant {
    bool by_alias, by_storage; /* A stored uplink has this name of the trail (audit_key.h). */
    struct bytes gateways;     /* Owned: the names of their clients, each a string. */
};

/** Replace the grant, which this takes over. Any thread. */
void gate_audit_grant(struct gate_audit_grant grant);

/** A database that users created under the trail's storage name with an earlier release, or NULL.
 * The site does not serve until it is dropped (old_level.h). The name borrows from `map`.
 * Any thread that owns `map`. */
const char *gate_audit_conflict(const struct schema_map *map, uint32_t level);

/** Whether a name that a client gives stands for the trail. Any thread that owns `map`. */
bool gate_audit_is_trail(const struct schema_map *map, uint32_t level, struct slice name);

/** Whether a key that has a role for the trail may use it. Otherwise this sets a detail. */
bool gate_audit_allows(const struct worker *worker, const struct access_key *key);

#endif

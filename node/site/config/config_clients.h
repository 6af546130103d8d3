/*
 * config_clients.h - notices when the clients, their tokens or their permissions change.
 *
 * It compares snapshots of the clients, so it sees every way of changing them, including a
 * snapshot from another node. A comparison visits only the clients that have changed. Limits and
 * the dates of tokens do not count.
 *
 * Memory   One snapshot, which shares its memory with the meta group's state.
 * Thread   One.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_CLIENTS_H
#define NODE_SITE_CONFIG_CONFIG_CLIENTS_H

#include "client/common/protocol/access.h"

/** A zeroed struct is valid, and has seen nothing. */
struct config_clients {
    struct access seen; /* Owned. */
    bool has_seen;
    uint64_t digest; /* Of `seen`. It is the same on every node that has the same clients. */
    /* Nothing has changed after this log index. The first snapshot counts as a change, since
     * its past is unknown. */
    uint64_t index;
};

/** Take the clients as of a log index. */
void config_clients_follow(struct config_clients *clients, const struct access *access,
                           uint64_t index);
void config_clients_fini(struct config_clients *clients);

#endif

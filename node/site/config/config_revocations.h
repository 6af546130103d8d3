/*
 * config_revocations.h - notices when a client loses a token or a permission.
 *
 * It compares snapshots of the clients, so it sees every way of changing them, including a
 * snapshot from another node. A comparison visits only the clients that have changed. Any change to
 * a client's roles, databases or tag counts, even one that grants more.
 *
 * Memory   One snapshot, which shares its memory with the meta group's state.
 * Thread   One.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_REVOCATIONS_H
#define NODE_SITE_CONFIG_CONFIG_REVOCATIONS_H

#include "client/common/protocol/access.h"

/** A zeroed struct is valid, and has seen nothing. */
struct revocations {
    struct access seen; /* Owned. */
    bool has_seen;
    uint64_t digest; /* Of `seen`. It is the same on every node that has the same clients. */
    /* Nothing was revoked after this log index. The first snapshot counts as a revocation, since
     * its past is unknown. */
    uint64_t index;
};

/** Take the clients as of a log index. */
void config_revocations_follow(struct revocations *revocations, const struct access *access,
                               uint64_t index);
void config_revocations_fini(struct revocations *revocations);

#endif

/*
 * old_level.h - what a node may do while its site is below LEVEL_OLDEST.
 *
 * That is so in the first moments of a new site, and when a site with older data starts. The node
 * applies and saves its logs by the rules of the old level, so the old release can still read its
 * files. It is not ready, and proposes nothing but what node/cluster/meta/meta_level.c needs to
 * leave that level. Queries work, so that a database which is in the way can be exported.
 *
 * Thread   Any. Only worker 0 writes the structure.
 */
#ifndef NODE_WORKER_OLD_LEVEL_H
#define NODE_WORKER_OLD_LEVEL_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

struct node;

/** What keeps the site at its old level. In a zeroed struct, nothing does. */
struct old_level {
    /* The meta leader runs 0.14.0, and has refused to raise the level. Such nodes can serve at the
     * old level, so this one counts as drained. */
    atomic_bool is_refused;
    /* Users have a database with the name of the audit trail (gate_audit.h). */
    atomic_bool has_name_conflict;
    atomic_bool has_risen; /* This node has applied the new level, and only has to save it. */
    uint64_t request_ms;   /* When the leader may be sent the next request to finalize. */
};

/** ERR_UNAVAILABLE, with the remedy: this node has not saved LEVEL_OLDEST yet. */
MUST_CHECK enum err old_level_check(const struct node *node);

#endif

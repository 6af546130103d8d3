/*
 * recovery.h - executes the plans of the restart history (replication/restart/README.md).
 *
 * A plan changes the log and the stores, which is safe only while nothing uses them. So a thread
 * saves the restart history while the node runs, and restarts the node when there is a plan. The
 * start then executes it:
 *
 *     recovery_open()    A stale node gives up its log, or data of an earlier recovery generation
 *                        is set aside. In a site with a map, the node executes the recovery
 *                        command (recovery_follow.h).
 *     (the caller)       The stores are opened, and the log is replayed.
 *     recovery_begin()   Without a map, the node becomes the only voter if that is the plan.
 *                        A new incarnation begins.
 *
 * A plan stays on disk until it has been executed, and each step can be repeated after a crash.
 * Whatever is moved to set-aside-N is never removed.
 *
 * Errors   ERR_IO, ERR_DISK_FULL, ERR_NO_MEMORY, and what each function says.
 * Thread   The main thread, unless a function says otherwise.
 */
#ifndef NODE_CLUSTER_REPAIR_RECOVERY_H
#define NODE_CLUSTER_REPAIR_RECOVERY_H

#include "node/worker/node.h"

struct site_recovery_share;

/** Return the site's id if this is the first start after a restore that has left a recovery
 * command, and otherwise 0. The backup's immutable settings may date from before the site had an
 * id. */
uint64_t recovery_restored_site(const struct node *node);
/** On the meta leader, check that a joining machine's directory is of the same restore as this
 * node's. ERR_INVALID says what differs; ERR_CORRUPT. Any thread. */
MUST_CHECK enum err recovery_check_share(const struct node *node,
                                         const struct site_recovery_share *share);
/** Create `node->witness` and `node->recovered_map`, after rejoin_open(). `log` says how the log is
 * opened. Errors of restart_history_open(); ERR_INVALID: the settings do not fit a restored
 * directory. */
MUST_CHECK enum err recovery_open(struct node *node, const struct log_options *log);
/** After the replay, check that the log and the stores belong together. ERR_CORRUPT: they are from
 * different times, as in a copy that was made file by file while the node ran. */
MUST_CHECK enum err recovery_check_fit(struct node *node);
/** Begin the incarnation and start the thread. Call it after the replay, and before the log's
 * writer starts. */
MUST_CHECK enum err recovery_begin(struct node *node);
/** After the workers have ended: end the thread, save, and free `node->witness`. */
void recovery_close(struct node *node);

/* ---- The operator (recovery_command.c). Any thread
 * --------------------------------------------- */

/** The state of the site, as far as the peers' reports show it. */
struct recovery_site {
    bool stuck;    /* A group has no leader, and no quorum with good data. */
    bool by_group; /* The nodes have different shards, so no one of them can stand for the site. */
    uint64_t most; /* The data node that has the most entries; 0: all are empty. */
    char away[SITE_NODES_MAX * 21]; /* The nodes that do not report, as a list for --lost. */
};
struct recovery_site recovery_assess(struct node *node);

/** Check that this node has the state of every group. ERR_INVALID. */
MUST_CHECK enum err recovery_check_has_all(const struct node *node);

struct recovery_request {
    bool force;
    uint32_t lost_count;
    uint64_t lost[SITE_NODES_MAX]; /* The nodes to retire. */
};

/**
 * Plan a recovery, which restarts the node. If no node is lost and each one has every shard, the
 * whole site continues from this node. Otherwise each group without a quorum continues from its
 * best replica, and all nodes that are not lost must be up.
 *
 * Errors  ERR_INVALID says why not, and what to do.
 */
MUST_CHECK enum err recovery_command(struct node *node, const struct recovery_request *request);

#endif

/*
 * rejoin.h - the groups whose replica this node has to copy from other nodes, or to delete.
 *
 * Copying and deleting block on the disk, so the rejoin thread (rejoin_thread.h) does them, while
 * only a worker may touch a running replica. This module is how the two communicate:
 *
 *     worker                                 rejoin thread
 *     rejoin_behind(), rejoin_removed() ---> puts the group on the list (rejoin_list.h), durably
 *     closes the replica; rejoin_stopped() -> fetches a snapshot, or deletes the folder
 *     starts the replica, or drops its log <- rejoin_command()
 *     rejoin_done() -----------------------> takes the group off the list
 *
 * A start also puts groups on the list, if the log is corrupt or gone, or a state cannot be read.
 * If the log is empty, the thread first finds out from the peers whether this node is new or has
 * lost its disk. docs/adr/rejoining.md explains why no promise is forgotten on the way.
 *
 * Thread   Each section says which.
 */
#ifndef NODE_CLUSTER_REPAIR_STATE_REJOIN_H
#define NODE_CLUSTER_REPAIR_STATE_REJOIN_H

#include "node/cluster/repair/state/rejoin_list.h"

struct fetch_known;
struct group_install;
struct group_state;
struct node;
struct rejoin;

/* ---- Start: the main thread, or the one that opens a worker's groups ------------------------- */

/** Read the list. `fresh` says that the disk is new or the log is gone, so that all groups are
 * lost; if there is a log, that yields ERR_INVALID. Other errors are those of rejoin_list_load()
 * and rejoin_list_save(). */
MUST_CHECK enum err rejoin_open(struct node *node, bool fresh, struct rejoin **ret_rejoin);
/** Handle a corrupt log: mark all groups as lost, and set the log aside. ERR_IO, ERR_DISK_FULL. */
MUST_CHECK enum err rejoin_lose_log(struct rejoin *rejoin);
/** List a group whose log is intact, but whose state cannot be read. ERR_IO, ERR_DISK_FULL. */
MUST_CHECK enum err rejoin_lose_state(struct rejoin *rejoin, uint32_t group);
/** List a group that has a state, but no log. ERR_IO, ERR_DISK_FULL. */
MUST_CHECK enum err rejoin_lose_group(struct rejoin *rejoin, uint32_t group);
/** Handle an empty log: hold all groups until the peers have said whether this node has run before
 * (rejoin_heard.c). */
void rejoin_hold(struct rejoin *rejoin, bool has_state);
/** Free it, after all threads that use it have ended. NULL is allowed. */
void rejoin_free(struct rejoin *rejoin);

/* ---- While the node runs: any thread --------------------------------------------------------- */

/** Whether the groups are held, because it is not known yet whether this node has run before. The
 * workers are woken when the hold ends. */
bool rejoin_holds(const struct rejoin *rejoin);
/** While rejoin_holds(), return ERR_UNAVAILABLE with what the node is waiting for. */
MUST_CHECK enum err rejoin_check_held(struct rejoin *rejoin);
/** Persist that a Raft message has come from `server`, before the message is processed. Returns
 * false if that is not on disk, in which case the message must be dropped. */
bool rejoin_hear(struct rejoin *rejoin, uint64_t server);
/** Build the response to a server whose log is empty. `start` is the random ID of that server's
 * incarnation. A node that is waiting to join a site abstains, so that it helps to found none. */
struct fetch_known rejoin_known(struct rejoin *rejoin, uint64_t server, uint64_t start);

/** Whether the group is on the list without a complete state, so that its replica must not run. */
bool rejoin_is_staging(struct rejoin *rejoin, uint32_t group);
/** Whether the group may have forgotten its promises, and so has no term to report to others. */
bool rejoin_is_lost(struct rejoin *rejoin, uint32_t group);
/** The last leader that the thread has seen of a group that is not started; 0 if unknown. */
uint64_t rejoin_leader(const struct rejoin *rejoin, uint32_t group);
/** Get the first group on the list. Returns false if the list is empty. */
bool rejoin_next(struct rejoin *rejoin, uint32_t *ret_group);
/** Get the first group that keeps the node from being ready, or return false. In a site with a map
 * only the meta group can, since requests for a shard go to its other replicas. */
bool rejoin_blocks_ready(struct rejoin *rejoin, uint32_t *ret_group);

/** A group on the list, as status shows it. */
struct rejoin_progress {
    uint32_t group;
    enum rejoin_state state; /* REJOIN_NOT: it is not known yet whether any group has to rejoin. */
    const char *what;        /* What is being done, or waited for. */
    uint64_t source;         /* The node that the files come from; 0: none yet. */
    uint64_t bytes_done, bytes_total;
};
/** Call `each` for every group on the list. `progress` is borrowed during the call. */
void rejoin_each(struct rejoin *rejoin,
                 void (*each)(void *arg, const struct rejoin_progress *progress), void *arg);

/* ---- The group's worker, or the main thread before the workers run --------------------------- */

/** Get the snapshot from which the group starts, borrowed until rejoin_done() or rejoin_stopped().
 * Returns false if the group starts from its own state. */
bool rejoin_install(struct rejoin *rejoin, uint32_t group, struct group_install *ret_install);
/** Report that the leader's log may begin after `commit`, the last entry that a running replica is
 * sure of. The thread verifies that, and puts the group on the list. */
void rejoin_behind(struct rejoin *rejoin, uint32_t group, uint64_t commit);
/** Report that the replica is closing because it was removed from its group, and may be deleted. */
void rejoin_removed(struct rejoin *rejoin, uint32_t group);
/** Report that the replica has stopped, and nothing uses its folder. `state` describes its log. */
void rejoin_stopped(struct rejoin *rejoin, const struct group_state *state);
/** Report that a replica that started with rejoin_install() has caught up. */
void rejoin_done(struct rejoin *rejoin, uint32_t group);
/** Wake the thread, because the site map has changed. */
void rejoin_wake(struct rejoin *rejoin);

enum rejoin_command {
    REJOIN_NO_COMMAND,
    REJOIN_START, /* Start the replica, with the state that the thread has loaded. */
    REJOIN_DROP,  /* Drop the group's log, durably. */
};
/** Return the command that the thread wants a worker to execute. The thread has at most one command
 * in flight, and wakes the worker concerned. */
enum rejoin_command rejoin_command(const struct rejoin *rejoin, uint32_t *ret_group);
/** Complete the command. If `err` is an error, its detail is taken from the calling thread. */
void rejoin_end_command(struct rejoin *rejoin, enum err err);

/* ---- The directory of the log (rejoin_log.c) ------------------------------------------------- */

/** Check that there is no log. ERR_INVALID: there is one, or the node has no peers; ERR_IO,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err rejoin_check_no_log(const struct node *node);
/** Rename the corrupt log to `log.damaged-EPOCH`. ERR_IO. */
MUST_CHECK enum err rejoin_set_log_aside(const struct node *node);
/* Where rejoin_keep_aside() collects what it moves, before the directory gets its name. */
#define REJOIN_ASIDE_PARTIAL "set-aside-partial"
enum rejoin_keep {
    REJOIN_KEEP_CORRUPT, /* Corrupt logs. */
    REJOIN_KEEP_STATE,   /* Also the states of all groups. */
    REJOIN_KEEP_ALL,     /* Also the log. */
};
/** Move these files to set-aside-EPOCH, permanently. After a crash, another call completes the
 * move. ERR_IO, ERR_DISK_FULL, ERR_NO_MEMORY. */
MUST_CHECK enum err rejoin_keep_aside(const struct node *node, enum rejoin_keep keep);
/** Whether this name in the data directory is a shard's folder without any segment. */
bool rejoin_is_empty_shard(const struct node *node, const char *name);
/** Remove the corrupt logs. */
void rejoin_remove_logs(const struct node *node);
/** Remove a directory of files. It may be missing. ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err rejoin_remove_dir(const struct node *node, const char *dir);

#endif

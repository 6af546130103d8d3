/*
 * rejoin.h - groups whose log or state this node has lost: they rejoin, with what other nodes have.
 *
 *    start: log damaged, disk new, state unreadable -> rejoin_list.h, on disk, before anything else
 *      those groups are not started; a thread (node/repair/rejoin_thread.h) stages their state
 *    node stops and starts, in the same process: the groups start with rejoin_install(), and must
 *      not vote yet
 *    a group has all that it may have promised -> its entry leaves the list
 *
 *    start: nothing in the log -> the thread asks whether this node is new, or has lost its disk
 *
 * Why nothing that was promised is forgotten: docs/adr/0027.
 *
 * Thread   Each function says which.
 */
#ifndef NODE_REPAIR_STATE_REJOIN_H
#define NODE_REPAIR_STATE_REJOIN_H

#include "node/repair/state/rejoin_list.h"

struct fetch_known;
struct group_install;
struct node;
struct rejoin;

/* ---- Start: the main thread, or the one that opens a worker's groups ------------------------- */

/** Read the list. `fresh`: the disk is new, or the log is gone: all groups are lost; ERR_INVALID if
 * there is a log. Other errors as rejoin_list_load() and rejoin_list_save(). */
MUST_CHECK enum err rejoin_open(struct node *node, bool fresh, struct rejoin **ret_rejoin);
/** The log is damaged: all groups are lost, and the log is set aside. ERR_IO, ERR_DISK_FULL. */
MUST_CHECK enum err rejoin_lose_log(struct rejoin *rejoin);
/** The state of a group cannot be read, its log can. ERR_IO, ERR_DISK_FULL. */
MUST_CHECK enum err rejoin_lose_state(struct rejoin *rejoin, uint32_t group);
/** The log was replayed, and it is empty: no group starts before other nodes have said whether this
 * node ran before. `has_state`: the meta group has a saved state. (rejoin_heard.c) */
void rejoin_hold(struct rejoin *rejoin, bool has_state);
/** After all threads that use it have ended. NULL is allowed. */
void rejoin_free(struct rejoin *rejoin);

/* ---- While the node runs: any thread --------------------------------------------------------- */

/** No group may start yet: other nodes are asked whether this one ran before. When that ends, the
 * workers' bells ring. */
bool rejoin_holds(const struct rejoin *rejoin);
/** ERR_UNAVAILABLE while rejoin_holds(), with what the node waits for. */
MUST_CHECK enum err rejoin_check_held(struct rejoin *rejoin);
/** A message of Raft came from that server: write down that it was heard, before the message
 * counts. False: that is not on disk, so the message must not count. */
bool rejoin_hear(struct rejoin *rejoin, uint64_t server);
/** What to tell a server whose log is empty. `start`: the random number of that server's start.
 * A node that waits to join a site abstains, so that it helps to found none. */
struct fetch_known rejoin_known(struct rejoin *rejoin, uint64_t server, uint64_t start);

/** The group is not started: its state is being staged. */
bool rejoin_is_staging(const struct rejoin *rejoin, uint32_t group);
/** The group has forgotten what it may have promised, and has no term to tell others. */
bool rejoin_is_lost(const struct rejoin *rejoin, uint32_t group);
/** The group may go on with the log and the state that it has. */
bool rejoin_keeps_log(const struct rejoin *rejoin, uint32_t group);
/** What the group starts with, borrowed until rejoin_free(). False: with its own state. */
bool rejoin_install(const struct rejoin *rejoin, uint32_t group, struct group_install *ret_install);
/** The server that leads a group which is not started, as the thread heard last; 0: unknown. */
uint64_t rejoin_leader(const struct rejoin *rejoin, uint32_t group);

/** The leader's log may begin after `last`, the last entry of a group that runs. The thread asks,
 * and if it is so, the node stops and starts. */
void rejoin_behind(struct rejoin *rejoin, uint32_t group, uint64_t last);
/** A group that started with rejoin_install() has caught up, and votes again. */
void rejoin_done(struct rejoin *rejoin, uint32_t group);

/** The first group that rejoins, staged or not. False: none does. */
bool rejoin_next(struct rejoin *rejoin, uint32_t *ret_group);
/** Call `each` for every group that rejoins, with what is done or waited for; `what` is borrowed
 * during the call. REJOIN_NOT of group 0: it is not known yet whether any group has to. */
void rejoin_each(struct rejoin *rejoin,
                 void (*each)(void *arg, uint32_t group, enum rejoin_state state, const char *what),
                 void *arg);

/* ---- The directory of the log (rejoin_log.c) ------------------------------------------------- */

/** There is no log. ERR_INVALID: there is, or the node is alone; ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err rejoin_check_no_log(const struct node *node);
/** Rename the damaged log, to log.damaged-EPOCH. ERR_IO. */
MUST_CHECK enum err rejoin_set_log_aside(const struct node *node);
/* Where rejoin_keep_aside() collects what it moves, before the directory gets its name. */
#define REJOIN_ASIDE_PARTIAL "set-aside-partial"
enum rejoin_keep {
    REJOIN_KEEP_DAMAGED, /* Damaged logs. */
    REJOIN_KEEP_STATE,   /* Also the states of all groups. */
    REJOIN_KEEP_ALL,     /* Also the log. */
};
/** Move these into set-aside-EPOCH, for good. After a crash it goes on where it was. ERR_IO,
 * ERR_DISK_FULL, ERR_NO_MEMORY. */
MUST_CHECK enum err rejoin_keep_aside(const struct node *node, enum rejoin_keep keep);
/** Remove the damaged logs. */
void rejoin_remove_logs(const struct node *node);

#endif

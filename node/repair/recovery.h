/*
 * recovery.h - carries out what the node's witness decides (replication/witness/witness.h).
 *
 *    runs    a thread saves what the witness hears; when that has a plan, the node starts again
 *    start   recovery_open()   an old copy gives up its log; data of an earlier era is set aside
 *            the stores are opened, and the log is replayed
 *            recovery_begin()  the node becomes the only voter, if that is the plan; a new life
 *
 * A plan stays on the disk until it is carried out, so each step can be repeated after a crash.
 * What goes into set-aside-N is never removed.
 *
 * Errors   ERR_IO, ERR_DISK_FULL, ERR_NO_MEMORY, and what each function says.
 * Thread   The main thread, unless a function says otherwise.
 */
#ifndef NODE_REPAIR_RECOVERY_H
#define NODE_REPAIR_RECOVERY_H

#include "node/worker/node.h"

/** Make node->witness, after rejoin_open(). Errors of witness_open(). */
MUST_CHECK enum err recovery_open(struct node *node);
/** After the replay. ERR_CORRUPT: log and stores are of different times, as in a copy that was made
 * file by file while the node ran. */
MUST_CHECK enum err recovery_check_fit(struct node *node);
/** After the replay, and before the log's writer starts. */
MUST_CHECK enum err recovery_begin(struct node *node);
/** After the workers have ended: end the thread, save, and free node->witness. */
void recovery_close(struct node *node);

/** How the site is, as far as this node hears. Any thread. */
struct recovery_site {
    bool stuck;    /* A group has no leader, and no majority of the nodes has good data. */
    uint64_t most; /* The node that has the most entries; 0: all are empty. */
};
struct recovery_site recovery_look(struct node *node);

/** Let the site go on from this node. ERR_INVALID: it lacks the state of a group; or, without
 * `force`, the site is not stuck or another node has more. Any thread. */
MUST_CHECK enum err recovery_order(struct node *node, bool force);

#endif

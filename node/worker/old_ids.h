/*
 * old_ids.h - protects the series IDs that libraries before feature level 10 still hold.
 *
 * Such a library never sends a key again once it knows the ID, so no shard may forget an ID that it
 * has. Nodes therefore tell it none, and it keeps sending keys. But it may have *old IDs* from
 * before the upgrade. An upgraded site keeps those until no program has used any for a week:
 *
 *     a node sees a block with old IDs --its report (status_tasks.h)--> the meta leader
 *                                                                             |
 *     every shard's leader keeps the IDs that it has <-- a document exists <--'  (meta_old_ids.c)
 *
 * An idle program has no connection, so only time can tell that it has ended. If it does return
 * with a forgotten ID, its batch fails with an error that says to restart it.
 *
 * Owner    There is one state for the process.
 * Thread   Any. The atomics are relaxed: the IDs count as kept until something else is published.
 */
#ifndef NODE_WORKER_OLD_IDS_H
#define NODE_WORKER_OLD_IDS_H

#include <stdbool.h>
#include <stdint.h>

/** A client has sent old IDs to this node. */
void old_ids_note_use(uint64_t now_ms);
/** Whether one has within the last hour, which is long enough for a meta leader to hear of it. */
bool old_ids_are_used(uint64_t now_ms);

/** Record whether the meta group has released the old IDs. */
void old_ids_publish(bool are_released);
bool old_ids_are_kept(void);

#endif

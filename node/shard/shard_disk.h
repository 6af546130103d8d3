/*
 * shard_disk.h - what a node does about a disk that is full, slow or hangs, or whose seals fail.
 *
 * The rules are those of replication/raft/fitness.h. Worker 0 applies them, and sends the result to
 * all nodes that speak level 2 (FRAME_DISK). A node that should not lead says so to nodes of every
 * level, as one does that is drained (shard_hand_over.c).
 *
 * Thread   The worker that is passed, or the shard's.
 */
#ifndef NODE_SHARD_SHARD_DISK_H
#define NODE_SHARD_SHARD_DISK_H

#include "node/shard/shard.h"
#include "storage/block/entry.h"

/** Set the reserve and the ballast of the log, by the size of the disk. Before the workers run. */
void shard_disk_reserve(const struct node *node, struct log_options *options);
/** Every 100 ms: judge the disk, and report. Only worker 0 does anything. */
void shard_disk_judge(struct worker *worker, uint64_t now_ms);
/** Another node has reported: the payload of a FRAME_DISK, borrowed. */
void shard_disk_hear(struct worker *worker, uint64_t from, const struct buf *payload);
/** Cut off the entries of a message that the disk has no room for. */
void shard_disk_fit(const struct worker *worker, struct group_message *message);
/** Every tick: repeat a failed seal. If another node had better lead, see to it and say true. */
bool shard_disk_tick(struct shard *shard, const struct group_state *state, uint64_t now_ms);

/** Another node had better lead the group. Any thread. */
static inline bool shard_disk_is_unfit(const struct node *node, uint32_t group)
{
    return atomic_load(&node->disk_state.shy) || atomic_load(&node->seals_fail[group]);
}

/** The entry brings rows, and seals fail: it has to wait if the head is full. Others never wait for
 * that, since they may free the space that the seal needs. `entry` may be NULL. */
static inline bool shard_disk_holds_back(const struct shard *shard, const struct buf *entry)
{
    struct entry_header header;

    return atomic_load(&shard->worker->node->seals_fail[shard->number]) && entry != NULL &&
           entry_check(entry->bytes, entry->size, &header) == ERR_OK && header.kind == ENTRY_BLOCK;
}

#endif

/*
 * disk_watch.h - detects a disk that is full, slow or stalled, by comparison with the peers' disks.
 *
 * Worker 0 applies the rules of replication/raft/disk_health.h, publishes the verdict in
 * node->disk_state, and sends it to the peers as FRAME_DISK. A node with an unhealthy disk also
 * declines to lead (peer_reports.h).
 *
 * The same frame carries the report of node/cluster/membership/leader_health.h, so that round trips
 * are measured without further messages or wake-ups.
 *
 * Thread   The worker that is passed, unless a function says otherwise.
 */
#ifndef NODE_CLUSTER_HEALTH_DISK_WATCH_H
#define NODE_CLUSTER_HEALTH_DISK_WATCH_H

#include "node/worker/worker.h"
#include "storage/base/clk.h"
#include "storage/disk/read_watch.h"

/** Size the log's reserve and ballast for this disk. Before the workers start. */
void disk_watch_reserve(const struct node *node, struct log_options *options);
/** Every 100 ms: assess the disk, and report to the peers. Only worker 0 does anything. */
void disk_watch_tick(struct worker *worker, uint64_t now_ms);
/** Handle FRAME_DISK. `payload` is borrowed. */
void disk_watch_receive(struct worker *worker, uint64_t from, const struct frame_header *header,
                        struct buf *payload);
/** Remove the entries of a Raft message for which the disk has no space. */
void disk_watch_fit(const struct worker *worker, uint32_t group, struct group_message *message);

/** Whether another node should lead the group because of this node's disk. Any thread. */
static inline bool disk_watch_is_unfit(const struct node *node, uint32_t group)
{
    const struct disk_state *disk = &node->disk_state;

    return atomic_load(&disk->speed) != DISK_HEALTH_WELL || atomic_load(&node->seals_fail[group]) ||
           (atomic_load(&disk->full) && !atomic_load(&disk->group_full[group])) ||
           read_watch_hangs(clk_coarse_ms());
}

#endif

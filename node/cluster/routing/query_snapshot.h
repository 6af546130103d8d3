/*
 * query_snapshot.h - the log index at which one statement reads each shard.
 *
 * A statement may query a shard several times, and must see the same rows each time. The shard's
 * first response therefore reports its log index. Every later query of the statement names that
 * index, and goes to the same replica as long as that is reachable, even if the leader changes.
 * Another replica can serve the index too, unless it has sealed since (storage/store_history.h).
 * The query then fails with ERR_TOO_OLD; it never sees different rows.
 *
 * Shards retain a state under a short lease, which only a long statement renews. A short statement
 * thus sends no extra messages, and one that vanishes leaves nothing behind.
 *
 * Thread   The worker's.
 */
#ifndef NODE_CLUSTER_ROUTING_QUERY_SNAPSHOT_H
#define NODE_CLUSTER_ROUTING_QUERY_SNAPSHOT_H

#include "storage/query/query.h"

struct worker;

struct query_snapshot_shard {
    uint64_t server;   /* The node that responded last; 0: the shard has not responded yet. */
    uint64_t index;    /* The log index that is read; 0: it is not known. */
    uint64_t renew_ms; /* When the lease is due to be renewed. */
};

struct query_snapshot {
    uint32_t shard_count;
    struct query_snapshot_shard shards[];
};

/** Whether a query is of a kind that can be part of a snapshot. */
static inline bool query_snapshot_serves(const struct query *query)
{
    return !query_tells_state(query) && query->about != QUERY_DATABASES;
}

/** Create a snapshot in which no shard is known yet. Release it with free(). NULL: no memory. */
struct query_snapshot *query_snapshot_new(uint32_t shard_count);
/** Record a shard's response. `index` is 0 if the response had none. */
void query_snapshot_record(struct query_snapshot *snapshot, uint32_t shard, uint64_t server,
                           uint64_t index, uint64_t now_ms);
/** Every 100 ms: renew the leases that are due. */
void query_snapshot_tick(struct query_snapshot *snapshot, struct worker *worker, uint64_t now_ms);

#endif

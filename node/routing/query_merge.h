/*
 * query_merge.h - merge the shards' parts of an aggregate, and make its result.
 *
 *     query_merge_add() ... query_merge_run() --few bytes--> done at once
 *                                  '--many--> pool --> wake() --> query_merge_run() again
 *
 * A large aggregate takes many milliseconds, in which the worker's writers would wait. Parts are
 * merged as they come, so their memory never waits for a shard that waits for memory.
 *
 * Thread    The worker's. The pool has the aggregate while `in_pool` is set.
 */
#ifndef NODE_ROUTING_QUERY_MERGE_H
#define NODE_ROUTING_QUERY_MERGE_H

#include "node/worker/worker.h"
#include "storage/aggregate/aggregate.h"
#include "storage/base/buf.h"

struct query_merge {
    struct worker *worker;
    void (*wake)(struct query_merge *merge);
    bool encodes; /* The result is wanted in `encoded`, too. */

    struct bytes waiting; /* Pointers to the parts that are not merged yet, each counted. */
    uint64_t bytes;       /* Of all parts so far. */
    bool in_pool;

    /* The pool's, while `in_pool` is set. */
    struct pool_job job;
    struct aggregate *aggregate; /* Owned. NULL once the result is made. */
    struct bytes merging;        /* As `waiting`. */
    bool finishes;
    struct columns result;
    struct bytes encoded;
    enum err err;
    struct err_note note;
};

/** Not while `in_pool` is set. A zeroed struct is valid. */
void query_merge_fini(struct query_merge *merge);

/** Take a reference to an encoded part. ERR_NO_MEMORY. */
MUST_CHECK enum err query_merge_add(struct query_merge *merge, struct buf *part);

/**
 * Merge the parts that wait, and make the result if they are `all`. If `in_pool` is set afterwards,
 * call again after wake().
 *
 * Errors   those of aggregate_merge() and aggregate_finish(), also from the pool
 */
MUST_CHECK enum err query_merge_run(struct query_merge *merge, bool all);

#endif

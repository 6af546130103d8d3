/*
 * query.h - a query of the whole site: ask every shard, put the parts together.
 *
 *    client --query_start()--> router_query() to each shard's leader (or to any replica)
 *                                  | rows: passed on as they come
 *                                  | partial aggregates: merged and finished
 *    sink.batch, ..., sink.end <---'
 *
 * A shard whose leader is not known or has just moved is asked again until the query's time is up.
 * A leader may delegate a large scan to a follower, which is then asked for the leader's log index.
 * If that follower fails, the leader is asked for the same index at once. If it is late
 * (query_followers.h), the leader is asked as well, so a shard has at most two requests. The first
 * complete result is used, and the other request is canceled. An error counts only if it is last.
 * Rows come by shard and series, each series in time order; limit is any so many of them.
 *
 * Thread    The worker's.
 */
#ifndef NODE_CLUSTER_ROUTING_QUERY_H
#define NODE_CLUSTER_ROUTING_QUERY_H

#include "client/common/protocol/message.h"
#include "node/worker/worker.h"

struct columns;
struct query_run;
struct query_snapshot;

struct query_sink {
    void *ctx;
    /* Takes encoded columns. Take a reference to keep them. */
    void (*batch)(void *ctx, struct buf *columns);
    /* Called once, after the last batch. The query is freed afterwards. `end` is borrowed. */
    void (*end)(void *ctx, const struct message_query_end *end);
    /* If not NULL, it gets a whole result that this node has made in place of `batch`, not encoded:
     * that of an aggregate, or the slice of one shard. To keep the columns, copy the struct and
     * zero it. Rows of an aggregate's group share the bytes of their tags. */
    void (*whole)(void *ctx, struct columns *columns);
    /* Borrowed until `end` or query_abandon(): the rows to read, which the responses complete. Only
     * one query at a time may read a shard that has not responded yet. NULL: the present rows. */
    struct query_snapshot *snapshot;
    bool is_statement; /* The query belongs to a statement, and those have their own limit. */
};

/* Limit for the queries that one worker runs at a time, apart from those of statements. */
enum { QUERY_RUNS_MAX = 64 };

/** Register the part that holds the queries of a worker. ERR_NO_MEMORY. */
MUST_CHECK enum err query_open(struct worker *worker);

/**
 * Begin. Takes over `message` (decoded, with its strings) also on errors. sink.end may be called
 * before this returns ERR_OK; *ret_run is NULL then.
 *
 * Errors  ERR_INVALID: the query makes no sense; ERR_BUSY: QUERY_RUNS_MAX; ERR_NO_MEMORY
 */
MUST_CHECK enum err query_start(struct worker *worker, struct message_query *message,
                                const struct query_sink *sink, struct query_run **ret_run);
/** The client is gone. The sink is not called any more, and the scans end on all nodes. */
void query_abandon(struct query_run *run);

#endif

/*
 * query_task.h - runs a job (node/query/core/job.h) for a port, which takes the response piece by
 * piece.
 *
 *     query_task_new() --> wake() --> query_task_peek() --> query_task_next() --> wake() ...
 *
 * The next piece is produced as the port sends a copy of the previous one.
 *
 * STEPS    They run on a query thread, except that a few brief ones (job.h) run on the worker in
 *          each turn of its loop. No step runs within a call from a port or a shard.
 * LIMIT    A new task fails with ERR_UNAVAILABLE if too many are waiting for shards.
 * TIME     limits.query_time counts from the latest schema lookup, change or piece, so a streamed
 *          response can last indefinitely.
 * READERS  A piece waits for its reader for limits.idle, or for 3 s if other requests need the
 *          memory that stalled tasks hold.
 * Memory   All of it counts in BUDGET_RESULTS (query_memory.h).
 * Owner    The port. Freeing a task cancels the work in flight, except for changes.
 * Thread   The worker's.
 */
#ifndef NODE_QUERY_EXECUTOR_QUERY_TASK_H
#define NODE_QUERY_EXECUTOR_QUERY_TASK_H

#include "node/query/core/job_task.h"

struct query_task;
struct worker;

/** Register the part that holds the tasks of a worker. ERR_NO_MEMORY. */
MUST_CHECK enum err query_task_open(struct worker *worker);

/** Start a task on the worker `ctx`. This takes ownership of the job, even on failure. ERR_BUSY,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err query_task_new(void *ctx, const struct job_task *with,
                                   struct query_task **ret_task);
/** Get the piece that is ready. It is borrowed until the caller returns or calls one of the next
 * two functions. ERR_END means that none is ready yet, and only `changes` is set. Any other error
 * has ended the task. */
MUST_CHECK enum err query_task_peek(const struct query_task *task, struct job_piece *piece);
/** Release the current piece, which must not be the last, and start producing the next. */
void query_task_next(struct query_task *task);
void query_task_free(struct query_task *task);

#endif

/*
 * query_pool.h - separate threads for queries, so that a seal never queues behind a query.
 *
 * There are two queues, each with `pool_threads` threads. One runs scans, and the other runs the
 * steps of statements, so that a response can be written during a long scan. The second also reads
 * the pieces of files that other nodes copy. A third queue, with one thread, lets short scans pass
 * long ones (node/cluster/shard/shard_query.c).
 *
 * A step cannot be interrupted, and one that sorts a large result takes a long time. Steps that are
 * known to be short therefore have a fourth queue, without threads of its own. They run on a thread
 * for steps if one is idle, and otherwise on the express thread (docs/adr/query-execution.md).
 *
 * The scans of a small query take less time than waking a thread for each. So those of one query
 * may queue together, and a brief one leaves it to the next to wake the worker.
 *
 * Memory   Scans and seals share a budget. They run concurrently only while memory is ample;
 *          otherwise a scan has to pass the pool's turnstile.
 * Thread   That of the given worker. The main thread starts and stops the pool.
 */
#ifndef NODE_WORKER_QUERY_POOL_H
#define NODE_WORKER_QUERY_POOL_H

#include "node/worker/worker.h"

enum query_queue {
    QUERY_QUEUE_SCANS,
    QUERY_QUEUE_STEPS,
    QUERY_QUEUE_EXPRESS,
    QUERY_QUEUE_SHORT_STEPS,
};

/* A step that works on at most so many bytes of results is short: it takes a few milliseconds. */
enum { QUERY_POOL_SHORT_BYTES = 1 << 20 };

/** Start the threads, and set node->query_pool. ERR_NO_MEMORY, ERR_UNAVAILABLE. */
MUST_CHECK enum err query_pool_start(struct node *node);
/** Stop the threads, after all workers have exited. */
void query_pool_stop(struct node *node);

/** As worker_pool(), but on the threads of one of these queues. */
void query_pool_run(struct worker *worker, enum query_queue queue, struct pool_job *job);
/** Call run() and done() of a brief job on the worker itself. Its CPU time is charged to the
 * worker's credit. */
void query_pool_run_here(struct worker *worker, struct pool_job *job);
/** After the worker was woken: call done() of the jobs that have finished. */
void query_pool_collect(struct worker *worker);

/** The worker's latest scan, if it is not done yet and further scans of its query may queue behind
 * it. Those cannot be paused and hold snapshots, so this is NULL while credit or memory is low. */
const struct pool_job *query_pool_scan_to_follow(const struct worker *worker);
/** Whether a new scan would have to wait for a thread, and none of the jobs before it has this
 * signature. It may then be much shorter than they are. */
bool query_pool_waits_for_others(const struct worker *worker, uint32_t signature);

/** Whether new scans and shard queries have to wait for a later tick (cpu_pace.h). */
bool query_pool_pauses(const struct worker *worker);
/** Call this every 100 ms. */
void query_pool_tick(struct worker *worker);

#endif

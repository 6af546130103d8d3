/*
 * query_pool.h - the threads that work for queries, so that no seal waits behind one.
 *
 * There are two lanes of `pool_threads` threads: an answer is written while a long scan runs. The
 * lane of steps also reads the pieces of files that other nodes copy.
 *
 * Memory   Scans and seals share a budget. They run side by side only while memory is ample;
 *          otherwise a scan passes the turnstile of the pool.
 * Thread   That of the worker which is named; start and stop: the main thread.
 */
#ifndef NODE_WORKER_QUERY_POOL_H
#define NODE_WORKER_QUERY_POOL_H

#include "node/worker/worker.h"

enum query_lane { QUERY_LANE_SCANS, QUERY_LANE_STEPS, QUERY_LANES };

/** Set node->query_pool. ERR_NO_MEMORY, ERR_UNAVAILABLE. */
MUST_CHECK enum err query_pool_start(struct node *node);
/** After all workers have ended. */
void query_pool_stop(struct node *node);

/** As worker_pool(). */
void query_pool_run(struct worker *worker, enum query_lane lane, struct pool_job *job);
/** Call run() and done() of a brief job on the worker itself. Its time counts for the pace. */
void query_pool_run_here(struct worker *worker, struct pool_job *job);
/** When the bell rings: call done() of the jobs that have run. */
void query_pool_collect(struct worker *worker);

/** Whether new scans and asks have to wait for a later tick (query_pace.h). */
bool query_pool_pauses(const struct worker *worker);
/** To be called every 100 ms. */
void query_pool_tick(struct worker *worker);

#endif

/*
 * query_requests.h - sends the requests of one step of a job, and collects their complete results.
 *
 *     query_requests_begin() --> query_requests_send() --> done() --> query_requests_decode()
 *                                        ^------- some found no memory -------'
 *
 * A shard's rows count only once it has sent all of them, so a retry never duplicates a row. The
 * opening comment of query_requests.c explains the design.
 *
 * Thread   The worker's, except for query_requests_decode().
 */
#ifndef NODE_QUERY_EXECUTOR_QUERY_REQUESTS_H
#define NODE_QUERY_EXECUTOR_QUERY_REQUESTS_H

#include "node/query/core/job.h"

struct query_requests {
    /* Set by the owner: */
    struct worker *worker;
    struct job_env *env;
    uint32_t consistency;
    uint64_t deadline_ms;
    void (*done)(struct query_requests *requests); /* Called when no request is in flight. */

    struct request_state *each; /* Owned. NULL if there are no requests. */
    uint32_t count, sent, in_flight;
    uint64_t encoded; /* The size of the batches that wait to be decoded. */
    bool sending;
    struct err_note failure; /* The first error other than ERR_LIMIT. */

    /* Owned, and used only on the worker. NULL if the job has no snapshot, or has not queried it
     * yet. */
    struct query_snapshot *snapshot;
    uint32_t snapshot_number; /* job_env.snapshots when it was created. */
};

/** Call this after each step. It releases the snapshot if the job has ended it. */
void query_requests_stepped(struct query_requests *requests);
/** Call this every 100 ms, even during a step. It renews the snapshot's leases. */
void query_requests_tick(struct query_requests *requests, uint64_t now_ms);
/** Release the snapshot, after query_requests_end(). */
void query_requests_fini(struct query_requests *requests);

/** Take the job's requests, and free their previous results. ERR_NO_MEMORY. */
MUST_CHECK enum err query_requests_begin(struct query_requests *requests);
/** Send the requests that have no result yet, a few at a time. done() may be called before this
 * returns. */
void query_requests_send(struct query_requests *requests);
/** Whether the results are so small that decoding them is a brief step. */
bool query_requests_are_small(const struct query_requests *requests);
/** Give the job its results, or return the failure. Call it after done(), on any thread. After
 * ERR_BUSY, query_requests_send() may repeat the requests that failed. */
MUST_CHECK enum err query_requests_decode(struct query_requests *requests);
/** Cancel what is in flight, and forget the requests, if there are any. done() is not called. */
void query_requests_end(struct query_requests *requests);

#endif

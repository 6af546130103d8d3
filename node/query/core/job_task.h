/*
 * job_task.h - what passes between a port and the task that runs a job for it.
 *
 * Thread   The worker's.
 */
#ifndef NODE_QUERY_CORE_JOB_TASK_H
#define NODE_QUERY_CORE_JOB_TASK_H

#include "client/common/protocol/access.h"

struct conn;
struct ingest;
struct job;

/** A fence keeps the writes and deletes of a job from overwriting those of its successor on another
 * node (node/query/executor/write_fence.h). A zeroed struct means no fence. */
struct job_fence {
    struct ingest *ingest; /* Borrowed. It sends its blocks in this epoch. */
    uint64_t producer;
    uint32_t epoch;
};

/** What a port passes to query_task_new(). */
struct job_task {
    struct job *job; /* The task takes ownership. It may outlive the port's request. */
    uint64_t bytes;  /* The memory that the job has allocated outside its account. */
    struct access_key key;
    /* For the audit trail: the client's connection, borrowed for the call, and the static name of
     * its port. NULL for the site's own jobs. */
    const struct conn *conn;
    const char *port;
    uint32_t consistency; /* enum query_consistency */
    uint32_t timeout_ms;  /* If not 0, it lowers limits.query_time. */
    struct job_fence fence;
    /* Called when a piece or an error is ready, and every 100 ms, but never from within a call that
     * the port makes. It may free the task. */
    void (*wake)(void *ctx);
    /* Until when, by worker_now_ms(), the client is certain to have no result. The job changes
     * nothing after that. NULL: there is no client. */
    uint64_t (*awaited_until_ms)(void *ctx);
    void *ctx;
};

/** A piece of a response. Only the last one may be empty. */
struct job_piece {
    struct slice bytes;
    bool last;
    bool broken, changes; /* As in struct job_env, and so is the next. */
    size_t place_size;
};

#endif

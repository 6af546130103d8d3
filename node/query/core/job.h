/*
 * job.h - the work for one response, as a state machine that knows no language, socket or thread.
 *
 * A query has to wait for the schema, for shards and for its client, but must not block a thread
 * while it waits. A job therefore does no I/O. Its task calls step(), and each step says what the
 * job needs next. The task does that, and steps the job again until JOB_DONE or an error.
 *
 *     JOB_LOOKUP    Fetch the part of the schema that env->lookup describes.
 *     JOB_REQUEST   Send env->requests to the shards, and collect their results.
 *     JOB_COMMAND   Execute env->command.
 *     JOB_WRITE     Store the rows in env->write.
 *     JOB_PAUSE     Wait for at least JOB_PAUSE_MS.
 *     JOB_MORE      Send env->out to the client if it is full.
 *
 * A step takes a few milliseconds, and stops writing when job_is_full(). A job may step another job
 * with its own `env`, and pass on what that job needs. It may be freed between any two steps.
 *
 * A *brief* step takes about 0.1 ms at most, and neither reads a file nor waits for a lock. It may
 * run on an event loop, which saves a small query two thread switches for each step.
 *
 * node/query/README.md follows a query through its steps.
 *
 * Memory   A job charges its account before it allocates, and refunds what it frees.
 * Thread   One at a time, but not always the same one.
 */
#ifndef NODE_QUERY_CORE_JOB_H
#define NODE_QUERY_CORE_JOB_H

#include <stdalign.h>

#include "client/common/protocol/access.h"
#include "node/query/core/job_memory.h"
#include "node/query/core/job_rows.h"
#include "node/query/core/job_schema.h"
#include "storage/query/columns.h"
#include "storage/query/query.h"

enum {
    /* The size at which the output is sent. With the row that exceeds it, it usually fits in 64
     * KiB. */
    JOB_PIECE = 60 * 1024,
    JOB_PIECE_CELLS =
        1 << 17, /* Encoded cells may take almost no bytes, so they are limited too. */
    /* The size of the rows of one JOB_WRITE. The last row may exceed it. */
    JOB_ROWS_BYTES = 256 * 1024,
    JOB_PAUSE_MS = 200,
    JOB_SNAPSHOT_RESTARTS_MAX = 3,
    JOB_BRIEF_NAMES = 1024,
    JOB_OPTIONAL_FIELDS = 32768, /* See `is_optional` in struct job_lookup. */
    JOB_BRIEF_BYTES = 64 * 1024, /* The largest result that a brief step processes. */
};

enum job_next { JOB_MORE, JOB_LOOKUP, JOB_REQUEST, JOB_COMMAND, JOB_PAUSE, JOB_DONE, JOB_WRITE };

/** A query that a job sends to the shards, and its complete result. Zero it before the first use;
 * it can then be reused. The task that runs the job sets the consistency level, checks the read
 * permission, and retries the query if a leader changes. */
struct job_request {
    struct query query; /* What it points to must stay valid until the next step. */
    /* ERR_OK, or ERR_LIMIT if the result is too large. It then has no columns, and the job may
     * request less. */
    struct err_note outcome;
    struct columns columns;   /* All batches, joined. An empty result may have no columns. */
    uint64_t charged;         /* The bytes that the account is charged for `columns`. */
    struct query_place next;  /* For a paged query: where the next page starts. */
    struct query_state state; /* For a query for changes: the state of the shard. */
    /* Report ERR_BUSY as ERR_LIMIT, because the job prefers requesting less to waiting for
     * memory. */
    bool yields;
};

/** A command that a job has its task execute: a change to a database, another request to a group's
 * leader, or a delete (node/cluster/routing/erase.h). The first two are sent only once. What it
 * points to must stay valid until the next step. */
struct job_command {
    const struct message_database *change; /* NULL for the other two kinds. */
    struct slice tombstone;
    bool is_local;        /* As in struct message_delete. */
    uint16_t frame;       /* If not 0, the frame type of a request to a group's leader. */
    uint32_t group;       /* 0 for the meta group, or else the shard's number plus 1. */
    struct slice message; /* The payload of that frame. */
    /* Set by the task: the response's payload, valid until the next command. */
    struct slice response;
    struct slice database; /* The task checks that the client may change it. */
    struct err_note outcome;
    bool is_in_doubt; /* It has failed, but may have been applied. A retry would be a new one. */
};

/** Rows to store. The job adds rows until job_is_full(), and then returns JOB_WRITE. The task
 * checks the write permission, retries transient errors within limits.query_time, clears the rows,
 * and restarts that time limit. After an error, some of the rows may have been stored. */
struct job_write {
    /* The storage name (client/common/protocol/policy.h), which must stay valid until the next
     * step. */
    const char *database;
    struct job_rows rows;
    /* The result of the last write: */
    uint64_t stored, rejected; /* Numbers of rows. */
    struct err_note rejection; /* Why the first rejected row was rejected. */
};

/** The part of the schema that a job needs. The list of databases is always included. */
struct job_lookup {
    /* Include the tables of this database and its policies. "" means all databases, and NULL
     * none. */
    const char *database;
    /* If not empty, include only the tables in this set (storage/block/series_selector.h). */
    struct slice tables;
    /* If not empty, this replaces `tables`: include only the fields that can have one of these
     * metric names, provided that no table is plain (node/query/metric_names/metric_name.h). A NUL
     * follows each name. */
    struct slice metrics;
    bool without_fields; /* Give every table a field_count of 0. */
    /* Include every change that any node has acknowledged so far. This costs a round trip to the
     * meta group's leader. */
    bool fresh;
    /* The permissions to check. Each is a u8 of roles, of which the client needs one, and a string
     * that names the database. */
    struct slice permissions;
    /* The tables serve only a hint. They are left out if memory is short, or if the site has more
     * than JOB_OPTIONAL_FIELDS fields. */
    bool is_optional;
    bool rollups;    /* Include the continuous queries. */
    bool watermarks; /* Include the watermarks of the sites that send to this one. */
    bool keeps_time; /* Do not restart the clock of limits.query_time. */
};

/** A statement that changes something, for the audit trail. A job announces it in a step before its
 * first command, and the texts must stay valid until the job is freed. */
struct job_action {
    uint32_t number; /* Higher for each statement; 0: there is none. */
    const char *title;
    char object[NAME_SIZE_MAX + 1];
    struct slice text, params;
    bool is_routine; /* It is not recorded if it needs no command, unless it is denied. */
    uint32_t ended;  /* The number of the last one that has ended, with `outcome`. */
    struct err_note outcome;
};

/** What a task and its job share. It outlives the job. */
struct job_env {
    /* Set by the task: */
    int64_t now_ns; /* The same for the whole request. */
    uint32_t shards, replicas;
    uint32_t level;       /* The site's feature level, which says what all shards can compute. */
    uint64_t deadline_ns; /* As in struct scan_limits. A step that cannot be split checks it. */
    struct job_memory memory;
    /* The job appends its response. The task accounts for the memory, and removes bytes between
     * steps. */
    struct bytes out;
    /* If not 0, so many bytes at the end of a full `out` say where the response can be resumed. The
     * task resets it when it removes them. */
    size_t place_size;
    size_t cells;       /* Those of the runs in `out`. The task resets it likewise. */
    uint64_t taken;     /* The bytes that the task has sent or stored so far. */
    size_t slack;       /* The bytes by which a piece may exceed JOB_PIECE. */
    uint64_t stale_ms;  /* The lag of the stalest replica that has responded. */
    bool snapshot_lost; /* A lost snapshot has caused the current ERR_UNAVAILABLE. */
    /* Set by the task, and valid until the next JOB_LOOKUP: */
    const struct job_schema *schema;
    const struct access_client *client; /* NULL if the client has all permissions. */

    /* Set by the job, to describe what it needs next. There may be any number of requests. */
    struct job_lookup lookup;
    struct job_request *requests;
    uint32_t request_count;
    struct job_command command;
    struct job_write write;
    struct job_action action;
    /* The job changes data, so it continues even if nobody reads the response. Set in its first
     * step. */
    bool changes;
    /* The job failed after sending output, which must not look like a complete response. */
    bool broken;
    /* See job_may_restart(). Each restart lengthens the pause, and the time limit keeps running. */
    uint32_t restarts;
    bool in_snapshot;   /* See job_begin_snapshot(). */
    uint32_t snapshots; /* The number of snapshots that the job has begun. */
};

/** The first member of each kind of job. */
struct job {
    /* Run one step. An error ends the job, and its detail goes to the client. The alignment suits
     * the structs that start with a job, even where pointers have 32 bits. */
    alignas(uint64_t) enum err (*step)(struct job *job, struct job_env *env,
                                       enum job_next *ret_next);
    void (*free)(struct job *job, struct job_env *env);
    /* Handle an error of the task, whose detail is set. If this returns ERR_OK, the job is stepped
     * again. It is NULL if the job cannot recover from any error. */
    enum err (*fail)(struct job *job, struct job_env *env, enum err err);
    /* Whether the next step is certain to be brief, provided that the schema has no more than
     * JOB_BRIEF_NAMES tables and fields. It is NULL if no step is. */
    bool (*is_brief)(const struct job *job);
};

static inline bool job_is_brief(const struct job *job)
{
    return job->is_brief != NULL && job->is_brief(job);
}

/** Whether the job must return JOB_WRITE before it adds more rows. */
static inline bool job_has_enough_rows(const struct job_env *env)
{
    return env->write.rows.bytes.size >= JOB_ROWS_BYTES || env->write.rows.bytes.failed;
}

/** Whether the job must end its step, so that the task can send the output or store the rows. */
static inline bool job_is_full(const struct job_env *env)
{
    return env->out.size >= JOB_PIECE + env->slack ||
           (env->cells >= JOB_PIECE_CELLS && env->out.size > 0) || env->out.failed ||
           job_has_enough_rows(env);
}

/** Append the next piece of a complete response, which may be empty, and advance `written`. Returns
 * JOB_DONE for the last piece, and JOB_MORE for the others. */
static inline enum job_next job_put_piece(struct job_env *env, struct slice response,
                                          size_t *written)
{
    size_t left = response.size - *written, size = left < JOB_PIECE ? left : JOB_PIECE;

    if (size > 0)
        bytes_put(&env->out, response.data + *written, size);
    *written += size;
    return size == left ? JOB_DONE : JOB_MORE;
}

/** Begin a snapshot: all further queries see each shard as the first of them does. If a shard loses
 * that state, the query fails with ERR_UNAVAILABLE, and `snapshot_lost` is set. */
static inline void job_begin_snapshot(struct job_env *env)
{
    env->in_snapshot = true;
    env->snapshots++;
}

/** End the snapshot, so that each further query sees the current rows. */
static inline void job_end_snapshot(struct job_env *env)
{
    env->in_snapshot = false;
}

/** Whether a restart can overcome an error. That is so for a lost snapshot, and for a lack of
 * memory, where jobs that kept their memory would wait for each other. */
static inline bool job_may_restart(const struct job_env *env, enum err err)
{
    return err == ERR_BUSY || (err == ERR_UNAVAILABLE && env->snapshot_lost &&
                               env->restarts < JOB_SNAPSHOT_RESTARTS_MAX);
}

/** Decide whether a job restarts after an error. If so, this discards its output, and the job must
 * free what it holds, return JOB_PAUSE and start again. Its time limit keeps running. */
static inline bool job_restarts(struct job_env *env, enum err err)
{
    if (!job_may_restart(env, err) || env->taken > 0)
        return false;
    bytes_fini(&env->out);
    env->restarts++;
    return true;
}

/** Free the result of a request, and refund its memory. The task also does this before it sends the
 * request again. */
static inline void job_request_clear(struct job_env *env, struct job_request *request)
{
    columns_fini(&request->columns);
    job_memory_refund(&env->memory, request->charged);
    request->charged = 0;
}

#endif

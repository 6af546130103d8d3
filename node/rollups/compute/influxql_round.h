/*
 * influxql_round.h - one round of the continuous queries that read one retention policy.
 *
 * A round finds the windows whose rows have changed since the last round, and computes them again:
 *
 *     read the marks --> deletes and changes become pending windows --> (save) --> clear targets
 *                                                                                       |
 *     remove those deletes from the marks <-- save <-- compute pending windows <--------'
 *
 * It keeps nothing in memory for the next round, because all progress is in the marks
 * (rollup_state.h). It may therefore fail or be canceled at any point, and a new leader simply runs
 * the next one. influxql_round.c has the invariants, and node/rollups/README.md the design.
 *
 * Fence    The job must run with a fence that was opened on all shards before it started. After
 *          `fence_lost` or a cancellation, the next round needs a new fence.
 * Restore  A backup or a recovery may combine a mark with a target that lacks rows which the mark
 *          counts as computed. After marks that another producer has saved, the queries therefore
 *          compute all windows again. Those marks still show which windows have changed.
 * Limits   Each query that is due computes for about a second, newest windows first. The windows
 *          that remain are its backlog. An error in one query does not stop the others.
 * Thread   The job's.
 */
#ifndef NODE_ROLLUPS_COMPUTE_INFLUXQL_ROUND_H
#define NODE_ROLLUPS_COMPUTE_INFLUXQL_ROUND_H

#include "node/query/core/job.h"
#include "node/rollups/state/rollup_state.h"

struct influxql_round_request {
    struct slice source; /* The storage name of the retention policy to read. */
    /* The fence's producer, which changes when the site is restored or recovered. */
    uint64_t producer;
    uint32_t epoch; /* The fence's epoch. */
    /* The IDs of the queries that are not due. Their changed windows become pending, but are
     * computed only if a delete affects the query. */
    const uint64_t *resting;
    uint32_t resting_count;
    /* A shard is waiting for this round before it removes rows, so all queries are due. */
    bool is_urgent;
};

/** The job's output begins with this struct. A report for each query follows, without padding. */
struct influxql_round_outcome {
    struct err_note error; /* If set, the round ended early, and all of its queries have failed. */
    bool fence_lost;       /* A write or a delete has failed, and may still be in flight. */
    int64_t began_ns;
};

struct influxql_round_report {
    uint64_t id;
    bool ran;         /* The query was due. If false, it has computed and written nothing. */
    bool is_complete; /* The target reflects all changes from before the round. */
    int64_t next_ns;  /* When the query is due again; set only if is_complete. */
    uint64_t backlog, windows, skipped, rows, rejected;
    struct rollup_lost lost;  /* The losses of this round and all earlier ones. */
    struct rollup_range kept; /* Deleted rows in these windows may still count in the target. */
    struct err_note error, rejection;
};

/** Create the job, which copies the request. Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err influxql_round_new(const struct influxql_round_request *request,
                                       struct job **ret_job);

#endif

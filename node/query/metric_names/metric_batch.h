/*
 * metric_batch.h - queries the fields that a finder has found, a batch at a time.
 *
 * Each query is a copy of a model, to which the field's database, table and name and the conditions
 * of its selector are added. If a label may stand for a tag that is spelled differently, the tags
 * of the table are requested first.
 *
 * Each query has to find its field among all those of the table, so one query for each would take
 * quadratic time. A query that is not a list therefore has a *run* of entries, which differ only in
 * field and name, and share their names with no other entry. If a run exceeds a limit, it is
 * requested again in shorter runs.
 *
 * Memory   The job's account.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_METRIC_NAMES_METRIC_BATCH_H
#define NODE_QUERY_METRIC_NAMES_METRIC_BATCH_H

#include "node/query/core/arena.h"
#include "node/query/metric_names/metric_finder.h"

/** Set the first four members, whose pointers are borrowed, and zero the rest. */
struct metric_batch {
    const struct metric_finder *finder; /* It must be done. */
    const struct query *model;          /* A range query. */
    const char *label;                  /* The label whose values are listed, or NULL. */
    enum metric_labels labels;

    uint32_t first, count;                 /* The entries of the current batch. */
    uint32_t fields_max;                   /* The most entries of a run. 0 until the first batch. */
    uint16_t starts[METRIC_BATCH_MAX + 1]; /* Where each run starts in the batch, and its end. */
    uint32_t runs;
    uint32_t returned;            /* How many of their responses the caller has received. */
    struct job_request *requests; /* Owned. */
    uint32_t request_count;
    bool lists_tags; /* Whether the requests are for the tags of tables. */
    struct arena names;
};

void metric_batch_fini(struct metric_batch *batch, struct job_env *env);

/**
 * Get the response for the next run, and its first entry. It is borrowed until the next call.
 *
 * Errors   ERR_END if there is none yet. *next then says how the step has to end, and JOB_DONE
 *          means that there are no more. Also ERR_LIMIT, and the errors of the memory account.
 */
MUST_CHECK enum err metric_batch_next(struct metric_batch *batch, struct job_env *env,
                                      const struct metric_entry **ret_entry,
                                      const struct columns **ret_columns, enum job_next *next);

/** Set the time range of a query, in nanoseconds, to cover `first_ms` to `last_ms`, both
 * inclusive. */
void metric_batch_times(int64_t first_ms, int64_t last_ms, struct query *query);

#endif

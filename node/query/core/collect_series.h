/*
 * collect_series.h - adds the steps of integrals, or those of one increase, to a summary, from rows
 * that it reads one series after another.
 *
 * An increase needs the readings of each series around the time range. Series of different
 * databases or policies are different series, even if their tags are equal.
 *
 * For a continuous query, the read of collect_history.h follows.
 *
 * Memory   That of series_walk.h and collect_history.h.
 * Errors   Those of series_walk.h and summary_add(). ERR_END if `only_first` is not enough,
 *          because a counter needs its earlier readings for more than one step.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_CORE_COLLECT_SERIES_H
#define NODE_QUERY_CORE_COLLECT_SERIES_H

#include "node/query/core/collect.h"
#include "node/query/core/series_walk.h"
#include "storage/aggregate/summary.h"

struct collect_series;

/** What to add. All pointers are borrowed until the reader is freed. */
struct collect_series_task {
    struct series_walk_read read; /* It has no lookbacks. Its columns are the fields of the plan. */
    const struct summary_plan *plan;
    struct summary *summary;
    /* For an increase: */
    bool only_first; /* Add only the step into the range, since the summary has the others. */
    const struct collect_rule *rule;
};

MUST_CHECK enum err collect_series_new(struct job_env *env, const struct collect_series_task *task,
                                       struct collect_series **ret_series);
void collect_series_free(struct collect_series *series, struct job_env *env); /* NULL is allowed. */

/** Add one run at most, and increase `work` by about the number of its values. *ret_next is
 * JOB_MORE, JOB_REQUEST or JOB_DONE. */
MUST_CHECK enum err collect_series_step(struct collect_series *series, struct job_env *env,
                                        uint64_t *work, enum job_next *ret_next);

#endif

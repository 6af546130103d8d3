/*
 * influxql_subquery.h - runs the subqueries of a SELECT, and serves that SELECT's requests.
 *
 *     inner SELECT --writes runs of columns--> held_rows <--requests-- outer SELECT
 *
 * The outer SELECT sees the result as tables. The name of a series becomes its table, its tags stay
 * tags, and its columns become fields. An inner SELECT stays within the time range of the outer
 * one, and inherits its sort order and the tags that it groups by. It also inherits the zone and
 * the windows, unless it has its own.
 *
 * Keeping the rows is the last of three ways, which give the same result. A *preview* chooses among
 * them: it plans the outer SELECT with the columns so far, and notes the requests of that plan.
 *
 * 1.  If shards can compute those requests, the inner SELECT is only planned (influxql_pushdown.h).
 * 2.  If its rows turn out to be many, and all requests are aggregates, the rows stream into those.
 * 3.  Otherwise the rows are kept, compressed.
 *
 * Raw rows come series by series if the outer SELECT cannot tell that from their sorted order. If
 * it has a function that works within each series, they stay in the series from which they came,
 * whichever tags the subquery groups by.
 *
 * The inner SELECTs run again if the numbers of a column do not fit the type of its first value.
 * They also run again, and their rows are kept, if one of the first two ways fails.
 *
 * Thread   The job's.
 */
#ifndef NODE_QUERY_INFLUXQL_RUN_INFLUXQL_SUBQUERY_H
#define NODE_QUERY_INFLUXQL_RUN_INFLUXQL_SUBQUERY_H

#include "node/query/influxql/plan/influxql_columns.h"

struct influxql_subquery;

/** `keys` is borrowed and empty. Its plan has been checked, and all its sources are subqueries. The
 * errors are those of job_memory.h. */
MUST_CHECK enum err influxql_subquery_new(struct influxql_keys *keys,
                                          struct influxql_subquery **ret_subquery);
void influxql_subquery_free(struct influxql_subquery *sub); /* NULL is allowed. */

/** Run one step, as a job does. With JOB_DONE the plan has its tables, and its keys. */
MUST_CHECK enum err influxql_subquery_step(struct influxql_subquery *sub, enum job_next *ret_next);

/** After that: step the job of the outer plan, or serve one of its requests. */
MUST_CHECK enum err influxql_subquery_serve(struct influxql_subquery *sub, struct job *outer,
                                            enum job_next *ret_next);

/** Whether the subquery's own part of the next step is brief (job.h). */
bool influxql_subquery_is_brief(const struct influxql_subquery *sub);

/** Whether a list of sources, with its subqueries, can stand for more than one table. */
bool influxql_subquery_has_several_tables(const struct influxql_source *source);

/** Whether a plan is that of a subquery whose raw rows have to stay in their series. */
bool influxql_subquery_keeps_series(const struct influxql_plan *inner);
/** Before each influxql_plan_write() of such a plan: give the number of each row's series within
 * its group. The array has the indexes of that call's times, and is borrowed during it. */
void influxql_subquery_set_origins(const struct influxql_plan *inner, const uint32_t *origins);

/* The next two are implemented in influxql_select.c. */

/** Create the job of a SELECT. `outer` is NULL except for a subquery. Everything is borrowed until
 * the job is freed. */
MUST_CHECK enum err influxql_select_new_inner(const struct influxql_job *with,
                                              const struct influxql_clauses *clauses,
                                              const struct influxql_plan *outer,
                                              struct job **ret_job);
/** The plan of such a job, or NULL until it is complete. No row is written in the step that
 * completes it. */
const struct influxql_plan *influxql_select_plan(const struct job *job);

#endif

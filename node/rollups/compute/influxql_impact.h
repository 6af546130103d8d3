/*
 * influxql_impact.h - reports what a delete, a drop or a shorter retention means for the readers of
 * rows.
 *
 * Uplinks, subscriptions and continuous queries may not have read the rows yet that a statement
 * removes. This job wraps the statement, and examines those readers before it runs:
 *
 *     checks --> for each policy: a drop awaits the rollups --> its readers --> the statement
 *
 * influxql_centers.h adds what the center of each uplink keeps.
 *
 * The findings become the warnings of the statement. With EXPLAIN they become its rows, which are
 * followed by those of influxql_removed.h, and nothing is changed. That is also how the CLI gets
 * its report (cli_impact.h).
 *
 * Errors   A statement fails if it sets a retention that is too short for a continuous query, or if
 *          it drops rows whose rollups are still being computed. A delete that names no policy
 *          fails unless the rollups that it erases are known to have source rows. Apart from that,
 *          a shard that does not respond only becomes a finding. EXPLAIN fails if its statement
 *          would be refused.
 * Thread   The job's.
 */
#ifndef NODE_ROLLUPS_COMPUTE_INFLUXQL_IMPACT_H
#define NODE_ROLLUPS_COMPUTE_INFLUXQL_IMPACT_H

#include "node/query/influxql/plan/influxql_job.h"

/** Create the job for a statement for which influxql_statement_removes() is true; this is an
 * influxql_job_cb. The schema must have been fetched with the continuous queries. Errors: those of
 * influxql_delete_new() and influxql_admin_new(). */
MUST_CHECK enum err influxql_impact_new(const struct influxql_job *with, struct job **ret_job);

/** Whether the statement is an EXPLAIN that counts rows, and so needs the schema's tables. One that
 * begins with EXPLAIN_READERS does not. */
bool influxql_impact_counts_rows(const struct influxql_statement *statement);

#endif

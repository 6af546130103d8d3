/*
 * influxql_continuous.h - the job that runs CREATE CONTINUOUS QUERY and DROP CONTINUOUS QUERY.
 *
 *     read the list --> check the change --> send it --on failure--> pause --> read the list again
 *
 * Both statements succeed if they find nothing to do, so a change whose response was lost is not
 * made twice. A new query is bound to the retention policies that its names refer to at that
 * moment.
 *
 * Thread   The job's.
 */
#ifndef NODE_ROLLUPS_COMPUTE_INFLUXQL_CONTINUOUS_H
#define NODE_ROLLUPS_COMPUTE_INFLUXQL_CONTINUOUS_H

#include "node/query/influxql/plan/influxql_job.h"

/** Create the job; this is an influxql_job_cb. The schema must have been fetched with the
 * continuous queries. */
MUST_CHECK enum err influxql_continuous_new(const struct influxql_job *with, struct job **ret_job);

#endif

/*
 * influxql_frozen.h - the job that runs SHOW FROZEN WINDOWS and RELEASE FROZEN WINDOWS.
 *
 * Both work on the lists of frozen rows (rollup_frozen.h) in the marks of one retention policy. A
 * release that fails may have changed only some marks, and can be repeated.
 *
 * Thread   The job's.
 */
#ifndef NODE_ROLLUPS_COMPUTE_INFLUXQL_FROZEN_H
#define NODE_ROLLUPS_COMPUTE_INFLUXQL_FROZEN_H

#include "node/query/influxql/plan/influxql_job.h"

/** Create the job; this is an influxql_job_cb. Errors: ERR_INVALID, ERR_NOT_FOUND. */
MUST_CHECK enum err influxql_frozen_new(const struct influxql_job *with, struct job **ret_job);

#endif

/*
 * influxql_needs.h - what a statement needs before it runs: permissions, and a view of the schema.
 *
 * Thread   Any.
 */
#ifndef NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_NEEDS_H
#define NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_NEEDS_H

#include "node/query/influxql/plan/influxql_job.h"

/** Add the permissions that a statement needs to a list as in struct job_lookup. A plain CREATE
 * DATABASE needs only the writer role here, so its command must be authorized as well.
 * ERR_NO_MEMORY. */
MUST_CHECK enum err influxql_needs_permissions(const struct influxql_statement *statement,
                                               struct bytes *permissions);
/** Set the tables that a lookup must copy for a statement about tables. The lookup borrows from the
 * statement and from `names`, whose contents are replaced. ERR_NO_MEMORY. */
MUST_CHECK enum err influxql_needs_tables(const struct influxql_statement *statement,
                                          struct bytes *names, struct job_lookup *lookup);
/** Whether a newer schema could change the result of a SELECT, because it has a wildcard, a pattern
 * for names, or an unknown name. A name that is compared with a string is assumed to be a tag. */
bool influxql_needs_fresh_schema(const struct influxql_job *with);
/** Whether a statement, whose text must be short, is a SELECT or a SHOW of names that can be
 * planned in brief steps (job.h). It must have no INTO, time zone or wildcard, no large count as an
 * argument, and only trivial patterns (pattern.h), which stand in FROM or in a condition. */
bool influxql_needs_little(const struct influxql_statement *statement);

/** Whether FROM has a regular expression, for which only a fresh schema has all tables. */
bool influxql_needs_all_tables(const struct influxql_statement *statement);

#endif

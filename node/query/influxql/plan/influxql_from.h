/*
 * influxql_from.h - resolves the sources of a statement to the tables of the site.
 *
 *     cpu    r.cpu    d.r.cpu    d..cpu    /^cp/
 *
 * A database or policy that a source omits comes from ON or from the request. An unknown policy is
 * an error. The names that stand for the default policy (policy_means_default()) do so only for
 * reading: a statement that removes rows needs the policy's own name.
 *
 * Thread   The job's.
 */
#ifndef NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_FROM_H
#define NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_FROM_H

#include "node/query/influxql/plan/influxql_job.h"

/** `table` is NULL if the source is a pattern, or if there is no source. An omitted name is "". */
typedef enum err (*influxql_from_cb)(void *ctx, const char *database, const char *policy,
                                     const char *table);
/** Visit each source, including those of subqueries, or the statement's database if there is none.
 * The client needs permissions for these. Returns the first error of `visit`. */
MUST_CHECK enum err influxql_from_each(const struct influxql_statement *statement,
                                       influxql_from_cb visit, void *ctx);

/** A zeroed struct is empty and valid. */
struct influxql_from {
    /* An owned array, sorted by name and then by database, without duplicates. The tables are
     * borrowed until the next JOB_LOOKUP. */
    const struct job_table **tables;
    uint32_t count;
};

/**
 * Find the tables of a list of sources. Subqueries and unknown tables are skipped.
 *
 * sources  NULL means all tables.
 * Errors   ERR_INVALID or ERR_NOT_FOUND for the database, ERR_LIMIT if a pattern is too slow, and
 *          those of job_memory.h
 */
MUST_CHECK enum err influxql_from_find(const struct influxql_job *with,
                                       const struct influxql_source *sources,
                                       struct influxql_from *ret_from);
void influxql_from_fini(struct influxql_from *from, struct job_env *env);

/** Whether a source stands for one policy, and not for all those of its database. It does if it
 * names one, in SELECT, and in a statement that removes rows if the request names one. */
bool influxql_from_names_policy(const struct influxql_job *with,
                                const struct influxql_source *source);
/** Find the policy of one source that is a table, or of the target. A policy that it names must
 * exist. The result is borrowed until the next JOB_LOOKUP. ERR_INVALID, ERR_NOT_FOUND. */
MUST_CHECK enum err influxql_from_policy(const struct influxql_job *with,
                                         const struct influxql_source *source,
                                         const struct job_database **ret_database);
/** Like influxql_from_policy(), for a storage name. */
MUST_CHECK enum err influxql_from_stored(const struct influxql_site *site, struct slice name,
                                         const struct job_database **ret_database);
/** Like influxql_from_policy(), for the target of the statement or of its pin. */
MUST_CHECK enum err influxql_from_target(const struct influxql_job *with,
                                         const struct job_database **ret_database);

#endif

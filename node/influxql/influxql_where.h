/*
 * influxql_where.h - WHERE as bounds of time, conditions on tags, and a filter for rows.
 *
 *     WHERE --influxql_where_split()--> times, and the rest --influxql_where_put()--> struct query
 *             once                                            for each table
 *
 * Bounds of time are intersected, even under OR. A name is a field if the table has such a field,
 * else a tag; `_name` is the table. What holds of tags alone goes to the index where it can, and
 * host = 'a' OR host = 'b' OR ... is one condition there.
 *
 * Thread   The job's.
 */
#ifndef NODE_INFLUXQL_INFLUXQL_WHERE_H
#define NODE_INFLUXQL_INFLUXQL_WHERE_H

#include "node/influxql/influxql_job.h"

struct time_zone;

struct influxql_where {
    int64_t from_ns; /* Inclusive; INT64_MIN: no bound. */
    int64_t to_ns;   /* Exclusive; INT64_MAX: no bound. Up to from_ns: nothing is to be asked. */
    /* AND, OR, comparisons and booleans, without time. In the statement's tree. NULL: nothing. */
    const struct influxql_expr *rest;
};

static inline bool influxql_where_has_time(const struct influxql_where *where)
{
    return where->from_ns != INT64_MIN || where->to_ns != INT64_MAX;
}

/** `condition` may be NULL, and so may `zone`, for UTC. ERR_INVALID, ERR_LIMIT. */
MUST_CHECK enum err influxql_where_split(const struct influxql_job *with,
                                         const struct influxql_expr *condition,
                                         const struct time_zone *zone,
                                         struct influxql_where *ret_where);

/**
 * Set database, table, times, conditions and filter of a query, and warn of host = "a".
 *
 * Owner    The query points into the tree, the schema and `*ret_memory`, which may be NULL. The
 *          caller frees that with job_memory_free().
 * Errors   ERR_INVALID; ERR_LIMIT: of row_filter.h; those of job_memory.h
 */
MUST_CHECK enum err influxql_where_put(const struct influxql_job *with,
                                       const struct influxql_where *where,
                                       const struct job_table *table, struct query *query,
                                       void **ret_memory);

/** Whether an expression, which may be NULL, names a field of the table. */
bool influxql_where_has_field(const struct influxql_expr *expr, const struct job_table *table);

#endif

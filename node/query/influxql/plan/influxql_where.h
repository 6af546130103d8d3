/*
 * influxql_where.h - splits WHERE into time bounds, conditions on tags, and a filter for rows.
 *
 *     WHERE --influxql_where_split()--> times, and the rest --influxql_where_put()--> struct query
 *             once                                            for each table
 *
 * The bounds enclose all time ranges of the condition. Comparisons of time that the bounds do not
 * decide, such as ranges joined by OR, go to the filter. `a OR b AND time > x` is refused, because
 * InfluxDB applies the time range to `a` too, against the precedence of the operators.
 *
 * A name is a field if the table has such a field, and a tag otherwise; `_name` is the table.
 * Conditions on tags alone use the series index where possible, and host = 'a' OR host = 'b' OR ...
 * becomes a single condition there.
 *
 * Thread   The job's.
 */
#ifndef NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_WHERE_H
#define NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_WHERE_H

#include "node/query/influxql/plan/influxql_job.h"

struct time_zone;

struct influxql_where {
    int64_t from_ns; /* Inclusive. INT64_MIN means no bound. */
    /* Exclusive. INT64_MAX means no bound. If it is at most from_ns, no row matches. */
    int64_t to_ns;
    bool has_end; /* The condition has an upper bound, even if that excludes no time. */
    /* These two consist of AND, OR, comparisons and booleans in the statement's tree. NULL means
     * true. */
    const struct influxql_expr *times; /* Which times within the bounds can match at all. */
    const struct influxql_expr *rest; /* It compares time only under an OR with other conditions. */
    bool filters_time;                /* One of the two compares time. Never for a DELETE. */
    const struct time_zone *zone;     /* Borrowed: the zone of the dates in them. */
    /* Borrowed, or NULL. For a subquery, the caller sets the outer condition, whose `times` apply
     * too. */
    const struct influxql_where *outer;
};

static inline bool influxql_where_has_time(const struct influxql_where *where)
{
    return where->from_ns != INT64_MIN || where->to_ns != INT64_MAX || where->filters_time;
}

/** Validate and split a condition, which may be NULL. A NULL `zone` means UTC. ERR_LIMIT;
 * ERR_INVALID, also for a DELETE whose times are not a single range. */
MUST_CHECK enum err influxql_where_split(const struct influxql_job *with,
                                         const struct influxql_expr *condition,
                                         const struct time_zone *zone,
                                         struct influxql_where *ret_where);

/**
 * Set the database, table, time range, conditions and filter of a query.
 *
 * Owner    The query points into the tree, the schema and `*ret_memory`, which may be NULL. The
 *          caller frees that with job_memory_free().
 * Errors   ERR_INVALID, ERR_LIMIT from row_filter.h, and those of job_memory.h
 */
MUST_CHECK enum err influxql_where_put(const struct influxql_job *with,
                                       const struct influxql_where *where,
                                       const struct job_table *table, struct query *query,
                                       void **ret_memory);

/** Whether an expression has `time` on one side of its operator. */
bool influxql_where_compares_time(const struct influxql_expr *expr);
/** Whether an expression, which may be NULL, names a field of the table. */
bool influxql_where_has_field(const struct influxql_expr *expr, const struct job_table *table);

/** Whether a condition of SHOW TAG VALUES, which may be NULL, refers to the column `value`. That
 * stands for the tag being listed, whereas `value::tag` is a tag that is itself called "value". */
bool influxql_where_has_value(const struct influxql_expr *condition);

/** As influxql_where_put(), with `tag` in the place of that column. The query borrows `tag`. */
MUST_CHECK enum err influxql_where_put_value(const struct influxql_job *with,
                                             const struct influxql_where *where, const char *tag,
                                             const struct job_table *table, struct query *query,
                                             void **ret_memory);

#endif

/*
 * influxql_unknown.h - warns of the tables and fields that a SELECT names, but that do not exist.
 *
 * InfluxQL treats them as empty, so a typo would look like a lack of rows. A statement with such a
 * name has a fresh schema (influxql_needs.h), so the name is certainly unknown. Suggestions come
 * only from the policy or the tables that the statement reads, which its client may list.
 *
 * SELECT INTO is refused instead, since its copy would lack those values.
 *
 * Thread   The job's.
 */
#ifndef NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_UNKNOWN_H
#define NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_UNKNOWN_H

#include "node/query/influxql/plan/influxql_columns.h"

struct influxql_unknown_table {
    const char *name;                 /* Borrowed from the statement. */
    char database[NAME_SIZE_MAX + 1]; /* The storage name of the policy that lacks it. */
};

/** Find the first table of a SELECT, or of its subqueries, that the schema lacks. */
bool influxql_unknown_find_table(const struct influxql_job *with,
                                 struct influxql_unknown_table *ret_table);
/** Warn of it, with the nearest of the tables that the schema has now. With INTO, ERR_INVALID. */
enum err influxql_unknown_report_table(const struct influxql_job *with,
                                       const struct influxql_unknown_table *table);

/** Warn of the names that none of the plan's tables has: those that it selects, and those that its
 * condition compares with a number. With INTO, the first of them goes to the job's `loss`. */
void influxql_unknown_warn_of_fields(const struct influxql_keys *keys);

/** Check the names in GROUP BY, and the columns with ::tag, against keys that have all tags of the
 * tables. ERR_INVALID. */
MUST_CHECK enum err influxql_unknown_check_tags(const struct influxql_keys *keys);

#endif

/*
 * influxql_tables.h - keeps a SELECT over many tables from sending requests for each of them.
 *
 *     FROM --one request--> the tables that have matching series --> batches of like tables
 *
 * A name in WHERE may be a tag in one table and a field in another, and a field may have different
 * types. So a table is dropped only by conditions that are about its tags, and a *batch* has only
 * tables whose queries would be the same. Shards aggregate a batch in one scan (struct
 * query_tables).
 *
 * Thread   The job's.
 */
#ifndef NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_TABLES_H
#define NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_TABLES_H

#include "node/query/influxql/plan/influxql_columns.h"

/** Whether one request for all tables of the database is better than one for each of the plan's. */
bool influxql_tables_are_many(const struct influxql_plan *plan);

/** Add the tags of the plan's tables, from a list of those of all tables. The errors are those of
 * influxql_keys_add_tag(). */
MUST_CHECK enum err influxql_tables_add_tags(struct influxql_keys *keys,
                                             const struct columns *list);

/** Make a query for the tables that have matching series, or return false if that would not help.
 * It replaces the query of influxql_plan_query(). */
bool influxql_tables_search(const struct influxql_plan *plan, struct query *query);
/** Drop the tables that such a request has ruled out, before the plan's tables are merged. The
 * errors are those of job_memory.h. */
MUST_CHECK enum err influxql_tables_keep(struct influxql_plan *plan,
                                         const struct job_request *search);

/** The tag that holds the table in the result of a batch. */
#define INFLUXQL_TABLES_TAG "\ntable"

/**
 * Form a batch of up to `most` tables that starts at tables[at], in the plan's sort order. Returns
 * how many tables it covers, which is 1 if there is no batch.
 *
 * names    Is cleared, and gets the names for struct query_tables.
 */
uint32_t influxql_tables_batch(const struct influxql_plan *plan, uint32_t at, uint32_t most,
                               struct bytes *names);

/** The column of a list that has texts of this kind, or NULL. */
const struct column *influxql_tables_texts(const struct columns *list, enum column_kind kind);

#endif

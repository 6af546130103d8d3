/*
 * table_list.h - an immutable copy of a part of the schema, which jobs on other threads can share.
 *
 * To keep its event loop responsive, the worker copies a large list without sorting it. The first
 * job that needs the list sorts it on its own thread.
 *
 * Memory   All lists together take at most half of the budget for names, apart from lists of up to
 *          MEMORY_SMALL bytes. That is enough for one list of everything that this budget admits.
 *          They do not count in BUDGET_RESULTS, where a job would wait for its own list.
 * Owner    Reference-counted.
 * Thread   Any.
 */
#ifndef NODE_QUERY_EXECUTOR_TABLE_LIST_H
#define NODE_QUERY_EXECUTOR_TABLE_LIST_H

#include "client/common/meta/schema_map.h"
#include "node/query/core/job.h"

struct table_list;

struct table_list_field {
    struct slice database, table, name;
    enum field_type type;
};

/** Copy the tables that a lookup selects. ERR_LIMIT if they are too large for this node, ERR_BUSY
 * if other lists hold the memory, ERR_NO_MEMORY. */
MUST_CHECK enum err table_list_new(const struct schema_map *map, const struct job_lookup *wanted,
                                   struct table_list **ret_list);
/** Copy these fields, which must be distinct and grouped by table. It fails like
 * table_list_new(). */
MUST_CHECK enum err table_list_of_fields(const struct table_list_field *fields, uint32_t count,
                                         struct table_list **ret_list);
struct table_list *table_list_ref(struct table_list *list);
void table_list_unref(struct table_list *list); /* NULL is allowed. */

/** Whether a lookup covers a database, which may be a retention policy. */
bool table_list_wants(const struct job_lookup *wanted, struct slice database);
/** Whether the list was created for an equal lookup. */
bool table_list_serves(const struct table_list *list, const struct job_lookup *wanted);
/** Whether it has at most JOB_BRIEF_NAMES tables and fields. If so, table_list_show() never
 * waits. */
bool table_list_is_small(const struct table_list *list);
/** Fill in the tables of a schema, which borrows them. */
void table_list_show(struct table_list *list, struct job_schema *schema);

#endif

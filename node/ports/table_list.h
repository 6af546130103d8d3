/*
 * table_list.h - a copy of the tables of some databases, which jobs share.
 *
 * The worker only copies. The first job that needs the list sorts it, in its own thread.
 *
 * Memory   In BUDGET_ANSWERS: 52 bytes a field, and its three names.
 * Owner    Counted.
 * Thread   Any.
 */
#ifndef NODE_PORTS_TABLE_LIST_H
#define NODE_PORTS_TABLE_LIST_H

#include "node/query/job_schema.h"
#include "node/worker/schema_map.h"

struct table_list;

/** Copy those of a database and its policies; "": of all. ERR_BUSY, ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err table_list_new(const struct schema_map *map, const char *database,
                                   struct table_list **ret_list);
struct table_list *table_list_ref(struct table_list *list);
void table_list_unref(struct table_list *list); /* NULL is allowed. */

/** The name that it was made with. */
const char *table_list_database(const struct table_list *list);
/** Fill in the tables of a schema, which borrows them. */
void table_list_show(struct table_list *list, struct job_schema *schema);

#endif

/*
 * job_schema.h - a job's read-only copy of the schema: databases, tables, fields and their types.
 *
 * Tables and fields are sorted by strcmp(). A listed table may have no rows left. Tags are not
 * included, because only the shards know them.
 *
 * Owner    The task. It is immutable.
 * Thread   Any.
 */
#ifndef NODE_QUERY_CORE_JOB_SCHEMA_H
#define NODE_QUERY_CORE_JOB_SCHEMA_H

#include "client/common/protocol/message.h"
#include "client/common/protocol/watermarks.h"

struct job_database {
    struct message_database_info info; /* A NUL follows its name. */
    bool is_policy;                    /* It was created as a retention policy. */
};

struct job_field {
    const char *name;
    enum field_type type;
};

/** Compare two fields by name, for qsort(). */
static inline int job_field_compare(const void *a, const void *b)
{
    return strcmp(((const struct job_field *)a)->name, ((const struct job_field *)b)->name);
}

struct job_table {
    const char *database, *name;
    const struct job_field *fields;
    uint32_t field_count;
};

struct job_schema {
    const struct job_database *databases; /* All of them, in order of first creation. */
    uint32_t database_count;
    /* Those that the lookup selected, sorted by database and then by name. */
    const struct job_table *tables;
    uint32_t table_count;
    /* The encoded continuous queries (rollup_list.h), if the lookup included them. */
    struct slice rollups;
    /* NULL unless the lookup included them, and the site is a center (watermarks.h). */
    const struct watermarks *watermarks;
};

/** Find where the values of a series end. `databases` is NULL, or replaces `storage` with a list
 * that ends with NULL. `schema` may be NULL. */
struct watermarks_end job_schema_end(const struct job_schema *schema, const char *storage,
                                     const char *const *databases, const struct tag *tags,
                                     uint32_t count);

/** Wrap databases in a list for resolving policy names. The list borrows them. */
struct policy_list job_schema_policies(const struct job_database *databases, uint32_t count);

/** Find the tables of a database by its storage name. */
const struct job_table *job_schema_tables(const struct job_schema *schema, const char *database,
                                          uint32_t *ret_count);
/** Find a table. Returns NULL if there is none. */
const struct job_table *job_schema_table(const struct job_schema *schema, const char *database,
                                         const char *name);
/** Find a field of a table. Returns NULL if there is none. */
const struct job_field *job_schema_field(const struct job_table *table, const char *name);
/** Find the field that gets the values of `base` that have this type: `base` itself, or a sibling
 * such as NAME_float. Returns NULL if there is none. */
const struct job_field *job_schema_typed(const struct job_table *table, const char *base,
                                         enum field_type type);

#endif

#include "node/query/core/job_schema.h"

#include <stdio.h>
#include <stdlib.h>

/* Count the tables of the databases that sort before this one and, with `also`, its own. */
static uint32_t count_before(const struct job_schema *schema, const char *database, bool also)
{
    uint32_t low = 0, high = schema->table_count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        int order = strcmp(schema->tables[middle].database, database);

        if (order < 0 || (also && order == 0))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct job_table *job_schema_tables(const struct job_schema *schema, const char *database,
                                          uint32_t *ret_count)
{
    uint32_t first = count_before(schema, database, false);

    *ret_count = count_before(schema, database, true) - first;
    return *ret_count == 0 ? NULL : &schema->tables[first];
}

static int compare_table(const void *name, const void *table)
{
    return strcmp(name, ((const struct job_table *)table)->name);
}

const struct job_table *job_schema_table(const struct job_schema *schema, const char *database,
                                         const char *name)
{
    uint32_t count;
    const struct job_table *tables = job_schema_tables(schema, database, &count);

    return count == 0 ? NULL : bsearch(name, tables, count, sizeof *tables, compare_table);
}

static int compare_field(const void *name, const void *field)
{
    return strcmp(name, ((const struct job_field *)field)->name);
}

const struct job_field *job_schema_field(const struct job_table *table, const char *name)
{
    return bsearch(name, table->fields, table->field_count, sizeof *table->fields, compare_field);
}

/* As in payload_retype(), the suffix is repeated while the name is taken by another type. */
const struct job_field *job_schema_typed(const struct job_table *table, const char *base,
                                         enum field_type type)
{
    const struct job_field *field = job_schema_field(table, base);
    const char *suffix = field_type_name(type);
    char name[NAME_SIZE_MAX + 1];

    while (field == NULL || field->type != type) {
        if (snprintf(name, sizeof name, "%s_%s", base, suffix) >= (int)sizeof name ||
            (field = job_schema_field(table, name)) == NULL)
            return NULL;
        base = field->name;
    }
    return field;
}

struct watermarks_end job_schema_end(const struct job_schema *schema, const char *storage,
                                     const char *const *databases, const struct tag *tags,
                                     uint32_t count)
{
    const char *const only[] = {storage, NULL};
    struct watermarks_end end = WATERMARKS_NO_END;

    if (schema == NULL || schema->watermarks == NULL)
        return end;
    for (databases = databases != NULL ? databases : only; *databases != NULL; databases++)
        watermarks_find(schema->watermarks, *databases, tags, count, &end);
    return end;
}

static bool find_policies(const struct policy_list *list, struct slice name,
                          struct policy_state *ret_state)
{
    const struct job_database *databases = list->records;

    for (uint32_t i = 0; i < list->count; i++) {
        if (slice_equal(databases[i].info.name, name)) {
            *ret_state = databases[i].info.policies;
            return true;
        }
    }
    return false;
}

struct policy_list job_schema_policies(const struct job_database *databases, uint32_t count)
{
    return (struct policy_list){find_policies, databases, count};
}

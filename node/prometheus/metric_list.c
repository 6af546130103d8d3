#include "node/prometheus/metric_list.h"

#include <stdlib.h>

#include "client/wire/encoding.h"
#include "node/prometheus/metric_name.h"
#include "node/prometheus/remote_write.h"
#include "storage/base/clk.h"
#include "storage/catalog/pattern.h"
#include "storage/codec/column_string.h"

#define TABLE_LABEL "__table__"
#define FIELD_LABEL "__field__"

enum {
    STEP_MS = 5
}; /* By the clock, since a pattern may take a million times what another does. */

static void free_patterns(struct metric_list *list)
{
    for (uint32_t i = 0; i < QUERY_TAGS_MAX; i++) {
        pattern_free(list->patterns[i]);
        list->patterns[i] = NULL;
    }
}

void metric_list_fini(struct metric_list *list, struct job_env *env)
{
    for (uint32_t i = 0; i < list->count; i++)
        job_memory_free(&env->memory, list->entries[i].name);
    job_memory_free(&env->memory, list->entries);
    free_patterns(list);
    *list = (struct metric_list){0};
}

bool metric_list_decides(const struct query_match *matcher)
{
    return strcmp(matcher->name, SELECTOR_NAME) == 0 || strcmp(matcher->name, TABLE_LABEL) == 0 ||
           strcmp(matcher->name, FIELD_LABEL) == 0;
}

/* ERR_END: a matcher does not hold for the entry under this name. */
static enum err judge(struct metric_list *list, const struct metric_entry *entry, const char *name)
{
    for (uint32_t i = 0; i < entry->selector->count; i++) {
        const struct query_match *matcher = &entry->selector->matchers[i];
        const char *value = strcmp(matcher->name, SELECTOR_NAME) == 0 ? name
                            : strcmp(matcher->name, TABLE_LABEL) == 0 ? entry->table
                            : strcmp(matcher->name, FIELD_LABEL) == 0 ? entry->field
                                                                      : NULL;
        bool fits = false;
        enum err err = ERR_OK;

        if (value == NULL)
            continue;
        if (!query_op_has_pattern(matcher->op))
            fits = strcmp(value, matcher->value) == 0;
        else if (list->patterns[i] == NULL)
            err = selector_pattern(matcher, &list->patterns[i]);
        if (list->patterns[i] != NULL)
            err = pattern_test(list->patterns[i], (struct slice){value, strlen(value)}, &fits);
        if (err != ERR_OK)
            return err;
        if (fits == query_op_is_negated(matcher->op))
            return ERR_END;
    }
    return ERR_OK;
}

static enum err add(struct metric_list *list, struct job_memory *memory, struct metric_entry entry,
                    const char *name)
{
    if (list->count == list->capacity) {
        uint32_t capacity = 2 * list->capacity + 4;
        struct metric_entry *entries =
            job_memory_resize(memory, list->entries, capacity, sizeof entry, "the metrics");

        if (entries == NULL)
            return memory->refused;
        list->entries = entries;
        list->capacity = capacity;
    }
    entry.name = job_memory_take(memory, strlen(name) + 1, 1, "the metrics");
    if (entry.name == NULL)
        return memory->refused;
    memcpy(entry.name, name, strlen(name));
    list->entries[list->count++] = entry;
    return ERR_OK;
}

static enum err try_field(struct metric_list *list, struct job_memory *memory,
                          const struct metric_scope *scope, struct metric_entry entry)
{
    struct slice table = {entry.table, strlen(entry.table)};
    const char *asked = selector_name(entry.selector);
    bool written = strcmp(entry.field, REMOTE_WRITE_FIELD) == 0;
    bool by_table = written && strcmp(asked, entry.table) == 0;
    char classic[RANGE_NAME_ROOM];
    enum err err;

    metric_name_of(entry.table, entry.field, scope->plain_tables, classic);
    entry.classic = scope->classic || !written || encoding_valid(table) < table.size ||
                    (!by_table && strcmp(asked, classic) == 0);
    err = judge(list, &entry, entry.classic && !by_table ? classic : entry.table);
    if (err != ERR_OK)
        return err == ERR_END ? ERR_OK : err;
    return add(list, memory, entry, entry.classic ? classic : entry.table);
}

static int compare(const void *one, const void *other)
{
    const struct metric_entry *a = one, *b = other;
    int order = strcmp(a->name, b->name);

    if (order == 0)
        order = (int)strlen(b->table) - (int)strlen(a->table);
    if (order == 0)
        order = strcmp(a->table, b->table);
    return order != 0 ? order : strcmp(a->field, b->field);
}

enum err metric_list_fill(struct metric_list *list, struct job_env *env,
                          const struct metric_scope *scope, const struct selector *selectors,
                          uint32_t selector_count)
{
    uint32_t table_count = 0;
    const struct job_table *tables = job_schema_tables(env->schema, scope->database, &table_count);
    uint64_t until_ns = clk_now_ns() + STEP_MS * NS_PER_MS;

    while (table_count > 0 && list->selector_at < selector_count) {
        const struct job_table *table = &tables[list->table_at];
        enum err err = ERR_OK;

        if (list->field_at < table->field_count) {
            const struct job_field *field = &table->fields[list->field_at++];
            struct metric_entry entry = {.table = table->name,
                                         .field = field->name,
                                         .selector = &selectors[list->selector_at]};

            if (field->type != FIELD_STRING)
                err = try_field(list, &env->memory, scope, entry);
            if (err != ERR_OK || clk_now_ns() > until_ns)
                return err;
            continue;
        }
        list->field_at = 0;
        if (++list->table_at == table_count) {
            free_patterns(list);
            list->table_at = 0;
            list->selector_at++;
        }
    }
    if (list->count > 1)
        qsort(list->entries, list->count, sizeof *list->entries, compare);
    return ERR_END;
}

/* ---- Tables with series -------------------------------------------------------------------- */

bool metric_list_question(const struct metric_scope *scope, const struct selector *selector,
                          struct query *ret_query)
{
    for (uint32_t i = 0; i < selector->count && selector_name(selector)[0] == '\0'; i++) {
        const struct query_match *matcher = &selector->matchers[i];

        /* A name with _ may be that of another tag in each table. */
        if (matcher->op != QUERY_EQUAL || matcher->value[0] == '\0' ||
            strchr(matcher->name, '_') != NULL)
            continue;
        *ret_query = (struct query){.database = scope->database,
                                    .table = "",
                                    .about = QUERY_VALUES,
                                    .fields = {matcher->name},
                                    .field_count = 1,
                                    .where = {*matcher},
                                    .where_count = 1,
                                    .from_ns = INT64_MIN,
                                    .to_ns = INT64_MAX};
        return true;
    }
    return false;
}

static int compare_names(const void *one, const void *other)
{
    return slice_compare(*(const struct slice *)one, *(const struct slice *)other);
}

enum err metric_list_narrow(struct metric_list *list, struct job_env *env,
                            const struct selector *selector, const struct job_ask *answer)
{
    uint32_t rows = answer->columns.rows, kept = 0;
    struct slice *names = job_memory_take(&env->memory, rows, sizeof *names, "the metrics");

    if (names == NULL)
        return env->memory.refused;
    for (uint32_t at = 0; at < answer->columns.count; at++) {
        const struct column *column = &answer->columns.columns[at];

        for (uint32_t row = 0; column->kind == COLUMN_FIELD && column->text.size > 0 && row < rows;
             row++) {
            uint64_t place = column->present[row] ? column->values[row] : 0;

            names[row] =
                (struct slice){(const char *)column->text.data + column_string_offset(place),
                               column_string_size(place)};
        }
    }
    qsort(names, rows, sizeof *names, compare_names);
    for (uint32_t i = 0; i < list->count; i++) {
        struct metric_entry entry = list->entries[i];
        struct slice table = {entry.table, strlen(entry.table)};

        if (entry.selector != selector ||
            bsearch(&table, names, rows, sizeof *names, compare_names) != NULL)
            list->entries[kept++] = entry;
        else
            job_memory_free(&env->memory, entry.name);
    }
    list->count = kept;
    job_memory_free(&env->memory, names);
    return ERR_OK;
}

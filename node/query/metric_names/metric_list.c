#include "node/query/metric_names/metric_list.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/query/metric_names/metric_name.h"
#include "storage/base/clk.h"
#include "storage/catalog/pattern.h"
#include "storage/codec/column_string.h"
#include "storage/text/encoding.h"
#include "storage/text/quote.h"

#define TABLE_LABEL "__table__"
#define FIELD_LABEL "__field__"

/* A step is limited by the clock, because one regular expression can take a million times as long
 * as another. */
enum { STEP_MS = 5 };

enum { OWN = 1, CONVERTED = 2 }; /* The names of a field, as bits. */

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

bool metric_list_may_use_own_name(const struct selector *selector)
{
    for (uint32_t i = 0; i < selector->count; i++) {
        const struct query_match *matcher = &selector->matchers[i];

        if (strcmp(matcher->name, SELECTOR_NAME) != 0 || query_op_is_negated(matcher->op))
            continue;
        if (matcher->op == QUERY_EQUAL)
            return !metric_name_is_classic(slice_from_text(matcher->value), true);
        for (const char *at = matcher->value; *at != '\0'; at++) {
            if ((*at & 0x80) != 0)
                return true;
        }
    }
    return false;
}

/* ---- Entries ------------------------------------------------------------------------------- */

bool metric_list_converts(const struct metric_scope *scope, const struct metric_entry *entry,
                          enum metric_labels labels)
{
    if (labels == METRIC_LABELS_AS_SELECTED)
        return entry->converts && (scope->escapes || !entry->by_own_name);
    return entry->converts && labels == METRIC_LABELS_CONVERTED;
}

bool metric_list_clash(const struct metric_entry *one, const struct metric_entry *other)
{
    return strcmp(one->name, other->name) == 0 &&
           (strcmp(one->table, other->table) != 0 || strcmp(one->field, other->field) != 0);
}

bool metric_list_clash_by_accident(const struct metric_entry *one, const struct metric_entry *other)
{
    return metric_list_clash(one, other) && (strcmp(one->field, REMOTE_WRITE_FIELD) == 0) ==
                                                (strcmp(other->field, REMOTE_WRITE_FIELD) == 0);
}

enum err metric_list_refuse_clash(const struct metric_entry *one, const struct metric_entry *other)
{
    return err_set(
        ERR_INVALID,
        "several fields have one metric name, so choose one by its own name, or with __table__ and "
        "__field__: %s is field \"%s\" of \"%s\" and \"%s\" of \"%s\"",
        quote(slice_from_text(one->name)).text, quote(slice_from_text(one->field)).text,
        quote(slice_from_text(one->table)).text, quote(slice_from_text(other->field)).text,
        quote(slice_from_text(other->table)).text);
}

static enum err set_name(struct metric_entry *entry, struct job_memory *memory,
                         const struct metric_scope *scope, const struct metric_names *names,
                         bool is_own)
{
    const char *name = is_own ? names->own : names->converted;
    char escaped[METRIC_NAME_ESCAPED_SIZE], *copy;

    entry->is_alias = strcmp(name, names->own) != 0;
    if (scope->escapes && strcmp(name, names->converted) != 0) {
        metric_name_escape(name, escaped);
        name = escaped;
    }
    copy = job_memory_take(memory, strlen(name) + 1, 1, "the metrics");
    if (copy == NULL)
        return memory->refused;
    job_memory_free(memory, entry->name);
    entry->name = memcpy(copy, name, strlen(name));
    return ERR_OK;
}

static enum err add(struct metric_list *list, struct job_memory *memory,
                    const struct metric_scope *scope, struct metric_entry entry,
                    const struct metric_names *names, bool is_own)
{
    enum err err;

    if (list->count == list->capacity) {
        uint32_t capacity = 2 * list->capacity + 4;
        struct metric_entry *entries =
            job_memory_resize(memory, list->entries, capacity, sizeof entry, "the metrics");

        if (entries == NULL)
            return memory->refused;
        list->entries = entries;
        list->capacity = capacity;
    }
    err = set_name(&entry, memory, scope, names, is_own);
    if (err == ERR_OK)
        list->entries[list->count++] = entry;
    return err;
}

static int compare(const void *one, const void *other)
{
    const struct metric_entry *a = one, *b = other;
    int order = strcmp(a->name, b->name);

    if (order == 0)
        order = a->is_alias - b->is_alias;
    if (order == 0)
        order = (int)strlen(b->table) - (int)strlen(a->table);
    if (order == 0)
        order = strcmp(a->table, b->table);
    return order != 0 ? order : strcmp(a->field, b->field);
}

/* Sort the entries, and give their own names to fields that would share a converted one. */
static enum err finish(struct metric_list *list, struct job_memory *memory,
                       const struct metric_scope *scope)
{
    struct metric_entry *entries = list->entries;
    struct metric_names names;
    bool has_renamed = false;

    if (list->count < 2)
        return ERR_OK;
    qsort(entries, list->count, sizeof *entries, compare);
    for (uint32_t first = 0, end = 0; first < list->count; first = end) {
        bool clashes = false;

        while (++end < list->count && strcmp(entries[end].name, entries[first].name) == 0)
            clashes |= metric_list_clash(&entries[first], &entries[end]);
        for (struct metric_entry *entry = &entries[first]; clashes && entry < &entries[end];
             entry++) {
            if (!entry->is_alias || strcmp(selector_name(entry->selector), entry->name) == 0)
                continue;
            metric_name_of(slice_from_text(entry->table), slice_from_text(entry->field),
                           scope->plain_tables, &names);
            if (set_name(entry, memory, scope, &names, true) != ERR_OK)
                return memory->refused;
            has_renamed = true;
        }
    }
    if (has_renamed)
        qsort(entries, list->count, sizeof *entries, compare);
    return ERR_OK;
}

/* ---- Searching the schema ------------------------------------------------------------------ */

/* Whether a text equals or matches the value of a matcher, whether or not that is negated. */
static enum err test(struct metric_list *list, const struct selector *selector, uint32_t at,
                     const char *text, bool *ret_fits)
{
    const struct query_match *matcher = &selector->matchers[at];
    enum err err = ERR_OK;

    if (!query_op_has_pattern(matcher->op)) {
        *ret_fits = strcmp(text, matcher->value) == 0;
        return ERR_OK;
    }
    if (list->patterns[at] == NULL)
        err = selector_pattern(matcher, &list->patterns[at]);
    return err != ERR_OK ? err : pattern_test(list->patterns[at], slice_from_text(text), ret_fits);
}

/* Remove from *found the names that a matcher does not accept. A field that is excluded under one
 * name must not return under the other, so a negated matcher removes both. */
static enum err match_names(struct metric_list *list, const struct metric_entry *entry,
                            const struct metric_names *names, unsigned *found)
{
    const unsigned tried = *found;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < entry->selector->count && *found != 0 && err == ERR_OK; i++) {
        const struct query_match *matcher = &entry->selector->matchers[i];
        const char *text = strcmp(matcher->name, TABLE_LABEL) == 0   ? entry->table
                           : strcmp(matcher->name, FIELD_LABEL) == 0 ? entry->field
                                                                     : NULL;
        unsigned fitting = 0;

        if (!metric_list_decides(matcher))
            continue;
        for (unsigned name = OWN; name <= CONVERTED && err == ERR_OK; name <<= 1) {
            bool fits = false;

            if ((tried & name) != 0)
                err = test(list, entry->selector, i,
                           text != NULL  ? text
                           : name == OWN ? names->own
                                         : names->converted,
                           &fits);
            fitting |= fits ? name : 0;
        }
        if (!query_op_is_negated(matcher->op))
            *found &= fitting;
        else if (fitting != 0)
            *found = 0;
    }
    return err;
}

/* Add a field to the list if it satisfies the selector, under the name that metric_list.h
 * describes. */
static enum err try_field(struct metric_list *list, struct job_memory *memory,
                          const struct metric_scope *scope, struct metric_entry entry)
{
    struct slice table = slice_from_text(entry.table);
    const char *selected_name = selector_name(entry.selector);
    bool is_written = strcmp(entry.field, REMOTE_WRITE_FIELD) == 0, is_same;
    struct metric_names names;
    unsigned found;
    enum err err;

    metric_name_of(table, slice_from_text(entry.field), scope->plain_tables, &names);
    is_same = strcmp(names.own, names.converted) == 0;
    entry.converts = scope->classic || !is_written || encoding_valid(table) < table.size ||
                     (!is_same && strcmp(selected_name, names.converted) == 0);
    found = !entry.converts ? OWN : is_same ? CONVERTED : OWN | CONVERTED;
    err = match_names(list, &entry, &names, &found);
    if (err != ERR_OK || found == 0)
        return err;
    if (is_written) /* A client that gets converted names gets one for an exact own name too. */
        return add(list, memory, scope, entry, &names,
                   !entry.converts || (found == OWN && selected_name[0] == '\0'));
    entry.by_own_name = found == OWN && metric_list_may_use_own_name(entry.selector);
    if (scope->both_names && found == (OWN | CONVERTED))
        err = add(list, memory, scope, entry, &names, true);
    return err != ERR_OK ? err : add(list, memory, scope, entry, &names, found == OWN);
}

static bool have_same_start(struct slice one, struct slice other)
{
    return memcmp(one.data, other.data, one.size < other.size ? one.size : other.size) == 0;
}

/* Whether a regular expression may match a text that starts with one of two others. It looks only
 * at the literal start of each alternative. A | within brackets adds a start, which is harmless. */
static bool may_match_start(const struct query_match *matcher, const struct slice starts[2])
{
    const char *at = matcher->value + (matcher->op >= QUERY_FINDS ? strlen("^(?s:") : 0);
    const char *close = strchr(at, ')');

    if (strstr(at, "(?") != NULL) /* A flag may apply to later alternatives. */
        return true;
    if (at[0] == '(' && close != NULL && close[1] == '\0') /* Grafana writes (a|b). */
        at++;
    for (; at != NULL; at = strchr(at, '|'), at = at != NULL ? at + 1 : NULL) {
        struct slice literal = {at, strcspn(at, "\\.[](){}?*+|^$")};

        /* The last character may be optional. It has at most four bytes. */
        if (at[literal.size] != '\0' && strchr("?*{", at[literal.size]) != NULL)
            literal.size -= literal.size < 4 ? literal.size : 4;
        if (have_same_start(literal, starts[0]) || have_same_start(literal, starts[1]))
            return true;
    }
    return false;
}

/* Returns false if the table's name alone shows that none of its fields can satisfy the selector.
 * This saves most of the search. */
static bool may_have_metrics(const struct metric_scope *scope, const struct selector *selector,
                             const char *table)
{
    char converted[RANGE_NAME_CAPACITY];
    struct slice own = slice_from_text(table);
    struct slice starts[] = {own, {converted, range_labels_put_classic(converted, 0, own, true)}};
    bool may = true;

    for (uint32_t i = 0; i < selector->count && may; i++) {
        const struct query_match *matcher = &selector->matchers[i];
        struct slice value = slice_from_text(matcher->value);

        if (matcher->op == QUERY_EQUAL && strcmp(matcher->name, TABLE_LABEL) == 0)
            may = slice_equal(value, own);
        else if (strcmp(matcher->name, SELECTOR_NAME) != 0 || query_op_is_negated(matcher->op) ||
                 metric_name_is_plain(scope->plain_tables, own))
            continue;
        else if (matcher->op == QUERY_EQUAL)
            may = have_same_start(value, starts[0]) || have_same_start(value, starts[1]);
        else
            may = may_match_start(matcher, starts);
    }
    return may;
}

enum err metric_list_fill(struct metric_list *list, struct job_env *env,
                          const struct metric_scope *scope, const struct selector *selectors,
                          uint32_t selector_count)
{
    uint32_t table_count = 0;
    const struct job_table *tables = job_schema_tables(env->schema, scope->database, &table_count);
    uint64_t until_ns = clk_now_ns() + STEP_MS * NS_PER_MS;
    enum err err = ERR_OK;

    while (table_count > 0 && list->selector_at < selector_count) {
        const struct job_table *table = &tables[list->table_at];
        const struct selector *selector = &selectors[list->selector_at];

        if (list->field_at < table->field_count &&
            (list->field_at > 0 || may_have_metrics(scope, selector, table->name))) {
            const struct job_field *field = &table->fields[list->field_at++];
            struct metric_entry entry = {
                .table = table->name, .field = field->name, .selector = selector};

            if (field->type != FIELD_STRING)
                err = try_field(list, &env->memory, scope, entry);
        } else {
            list->field_at = 0;
            if (++list->table_at == table_count) {
                free_patterns(list);
                list->table_at = 0;
                list->selector_at++;
            }
        }
        if (err != ERR_OK || clk_now_ns() > until_ns)
            return err;
    }
    err = finish(list, &env->memory, scope);
    return err != ERR_OK ? err : ERR_END;
}

/* ---- Tables with series -------------------------------------------------------------------- */

bool metric_list_tables_query(const struct metric_scope *scope, const struct selector *selector,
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

enum err metric_list_narrow(struct metric_list *list, struct job_env *env,
                            const struct selector *selector, const struct job_request *response)
{
    uint32_t rows = response->columns.rows, kept = 0;
    struct slice *names = job_memory_take(&env->memory, rows, sizeof *names, "the metrics");

    if (names == NULL)
        return env->memory.refused;
    for (uint32_t at = 0; at < response->columns.count; at++) {
        const struct column *column = &response->columns.columns[at];

        for (uint32_t row = 0; column->kind == COLUMN_FIELD && column->text.size > 0 && row < rows;
             row++) {
            uint64_t place = column->present[row] ? column->values[row] : 0;

            names[row] =
                (struct slice){(const char *)column->text.data + column_string_offset(place),
                               column_string_size(place)};
        }
    }
    qsort(names, rows, sizeof *names, slice_compare_cb);
    for (uint32_t i = 0; i < list->count; i++) {
        struct metric_entry entry = list->entries[i];
        struct slice table = {entry.table, strlen(entry.table)};

        if (entry.selector != selector ||
            bsearch(&table, names, rows, sizeof *names, slice_compare_cb) != NULL)
            list->entries[kept++] = entry;
        else
            job_memory_free(&env->memory, entry.name);
    }
    list->count = kept;
    job_memory_free(&env->memory, names);
    return ERR_OK;
}

#include "node/influxql/rollup/influxql_clear.h"

#include "storage/block/choice.h"

enum {
    NAMES_SIZE = 16 * 1024, /* With so many bytes of names, a tombstone takes no more tables. */
    CHOICE_SIZE_MAX = TOMBSTONE_SIZE_MAX / 2,
};

static struct slice slice_in(const struct bytes *bytes)
{
    return (struct slice){(const char *)bytes->data, bytes->size};
}

/* ---- Tables -------------------------------------------------------------------------------- */

static bool deletes_from(const struct tombstone *deleted, struct slice table)
{
    if (tombstone_is_wide(deleted))
        return choice_set_has(deleted->tables, table);
    return tombstone_only_table(deleted).size == 0 ||
           slice_equal(tombstone_only_table(deleted), table);
}

bool influxql_clear_applies(const struct influxql_rule *rule, const struct tombstone *deleted)
{
    if (!tombstone_is_wide(deleted))
        return tombstone_only_table(deleted).size == 0 ||
               influxql_rule_reads(rule, tombstone_only_table(deleted));
    for (uint32_t i = 0; i < choice_set_count(deleted->tables); i++) {
        if (influxql_rule_reads(rule, choice_set_text(deleted->tables, i)))
            return true;
    }
    return false;
}

static bool is_affected(const struct influxql_rule *rule, const struct tombstone *deleted,
                        const char *table)
{
    const struct influxql_expr *named = rule->statement.clauses.into->table;

    if (named != NULL)
        return strcmp(named->text, table) == 0;
    return deletes_from(deleted, slice_from_text(table)) &&
           influxql_rule_reads(rule, slice_from_text(table));
}

/* ---- Series -------------------------------------------------------------------------------- */

/* The tag "" stands for the name of the table. */
static bool keeps(const struct influxql_rule *rule, struct slice tag)
{
    return tag.size == 0 ? rule->statement.clauses.into->table == NULL
                         : influxql_rule_keeps(rule, tag);
}

/* Append what the next choice says about the tags that the target has. False: that is nothing. */
static bool put_choice(const struct influxql_rule *rule, struct reader *choices, struct bytes *out)
{
    struct choice_part part = choice_next(choices);
    size_t before = out->size, begun = choice_begin((enum choice_kind)part.kind, out);
    bool narrows;

    if (part.kind == CHOICE_IN || part.kind == CHOICE_NOT_IN) {
        narrows = keeps(rule, part.tag);
        bytes_put_string(out, part.tag.data, part.tag.size);
        bytes_put(out, part.set.data, part.set.size);
    } else {
        narrows = part.kind == CHOICE_ANY;
        while (reader_left(&part.operands) > 0) {
            bool one = put_choice(rule, &part.operands, out);

            narrows = part.kind == CHOICE_ANY ? narrows && one : narrows || one;
        }
    }
    choice_end(begun, out);
    if (!narrows && !out->failed)
        out->size = before;
    return narrows;
}

static void put_conditions(const struct influxql_rule *rule, const struct tombstone *deleted,
                           struct bytes *out)
{
    size_t all = choice_begin(CHOICE_ALL, out);
    bool narrows = false;

    for (uint32_t i = 0; i < deleted->condition_count; i++) {
        struct slice tag = deleted->conditions[i].tag;
        size_t one;

        if (tag.size == 0 || !keeps(rule, tag))
            continue;
        one = choice_begin(deleted->conditions[i].negate ? CHOICE_NOT_IN : CHOICE_IN, out);
        bytes_put_string(out, tag.data, tag.size);
        choice_set_put(&deleted->conditions[i].value, 1, out);
        choice_end(one, out);
        narrows = true;
    }
    choice_end(all, out);
    if (!narrows)
        bytes_clear(out);
}

static void put_series(const struct influxql_rule *rule, const struct tombstone *deleted,
                       struct bytes *out)
{
    struct reader choice = reader_on(deleted->choice.data, deleted->choice.size);

    if (deleted->choice.size > 0)
        (void)put_choice(rule, &choice, out);
    else
        put_conditions(rule, deleted, out);
    if (out->size > CHOICE_SIZE_MAX)
        bytes_clear(out);
}

/* ---- The tombstone ------------------------------------------------------------------------- */

/* Lists of struct slice. */
struct names {
    struct bytes tables, fields;
    size_t size; /* Of the names themselves, in sets. */
};

static void add_name(struct names *names, struct bytes *list, const char *name)
{
    bytes_put(list, &(struct slice){name, strlen(name)}, sizeof(struct slice));
    names->size += strlen(name) + sizeof(uint32_t);
}

static void add_table(struct names *names, const struct influxql_rule *rule,
                      const struct job_table *table)
{
    size_t before = names->fields.size;

    for (uint32_t i = 0; i < table->field_count; i++) {
        if (influxql_rule_writes(rule, table->fields[i].name))
            add_name(names, &names->fields, table->fields[i].name);
    }
    if (names->fields.size > before)
        add_name(names, &names->tables, table->name);
}

static void put_set(struct bytes *list, struct bytes *out)
{
    struct slice *texts = (struct slice *)(void *)list->data;

    choice_set_put(texts, choice_set_sort(texts, (uint32_t)(list->size / sizeof *texts)), out);
}

static enum err encode(const struct influxql_rule *rule, const struct tombstone *deleted,
                       struct rollup_range range, struct names *names, struct bytes *out)
{
    struct bytes key = {0}, tables = {0}, fields = {0}, choice = {0};
    bool failed;

    bytes_put_string(&key, rule->stored.target.data, rule->stored.target.size);
    put_set(&names->tables, &tables);
    put_set(&names->fields, &fields);
    put_series(rule, deleted, &choice);
    failed = key.failed || tables.failed || fields.failed || choice.failed;
    bytes_clear(out);
    if (!failed)
        tombstone_put(&(struct tombstone){.table_key = slice_in(&key),
                                          .first_ns = range.from_ns,
                                          .last_ns = range.to_ns - 1,
                                          .tables = slice_in(&tables),
                                          .choice = slice_in(&choice),
                                          .fields = slice_in(&fields)},
                      out);
    bytes_fini(&key);
    bytes_fini(&tables);
    bytes_fini(&fields);
    bytes_fini(&choice);
    if (failed || out->failed)
        return err_set(ERR_NO_MEMORY, "no memory for a delete");
    if (out->size > TOMBSTONE_SIZE_MAX)
        return err_set(ERR_LIMIT,
                       "the fields to clear after a delete exceed %d bytes of names: "
                       "split the continuous query",
                       (int)TOMBSTONE_SIZE_MAX);
    return ERR_OK;
}

enum err influxql_clear_next(const struct influxql_rule *rule, const struct tombstone *deleted,
                             struct rollup_range range, const struct job_schema *schema,
                             uint32_t *table_at, struct bytes *out)
{
    uint32_t count;
    const struct job_table *tables = job_schema_tables(schema, rule->stored.target.data, &count);
    struct names names = {0};
    enum err err;

    for (; *table_at < count && names.size < NAMES_SIZE; ++*table_at) {
        if (is_affected(rule, deleted, tables[*table_at].name))
            add_table(&names, rule, &tables[*table_at]);
    }
    if (names.tables.failed || names.fields.failed)
        err = err_set(ERR_NO_MEMORY, "no memory for a delete");
    else
        err = names.tables.size == 0 ? ERR_END : encode(rule, deleted, range, &names, out);
    bytes_fini(&names.tables);
    bytes_fini(&names.fields);
    return err;
}

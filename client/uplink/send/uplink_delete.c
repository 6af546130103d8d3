#include "client/uplink/send/uplink_delete.h"

#include <stdlib.h>

#include "storage/block/choice.h"
#include "storage/block/row_set.h"
#include "storage/codec/column_string.h"
#include "storage/query/row_filter.h"

static struct slice slice_of(const struct bytes *bytes)
{
    return (struct slice){(const char *)bytes->data, bytes->size};
}

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "no memory to forward a delete");
}

void uplink_delete_fini(struct uplink_delete *plan)
{
    bytes_fini(&plan->filter);
    bytes_fini(&plan->original);
    bytes_fini(&plan->tables);
    bytes_fini(&plan->rows);
    columns_fini(&plan->series);
    bytes_fini(&plan->names);
    memset(plan, 0, sizeof *plan);
}

/* ---- Tables -------------------------------------------------------------------------------- */

bool uplink_delete_has_table(const struct uplink_delete *plan, const char *table)
{
    return tombstone_is_wide(&plan->tombstone)
               ? choice_set_has(plan->tombstone.tables, slice_from_text(table))
               : slice_equal(tombstone_only_table(&plan->tombstone), slice_from_text(table));
}

static enum err keep_sent_tables(struct uplink_delete *plan, const struct uplink_config *config)
{
    struct slice *kept;
    uint32_t count = 0;

    if (config->table_count == 0)
        return ERR_OK;
    kept = malloc(config->table_count * sizeof *kept);
    if (kept == NULL)
        return no_memory();
    for (uint32_t i = 0; i < config->table_count; i++) {
        if (uplink_delete_has_table(plan, config->tables[i]))
            kept[count++] = slice_from_text(config->tables[i]);
    }
    plan->is_empty = count == 0;
    if (count > 0 && tombstone_is_wide(&plan->tombstone)) {
        choice_set_put(kept, choice_set_sort(kept, count), &plan->tables);
        plan->tombstone.tables = slice_of(&plan->tables);
    }
    free(kept);
    return plan->tables.failed ? no_memory() : ERR_OK;
}

/* ---- Sets of rows -------------------------------------------------------------------------- */

/* Look up each series by itself, since a list of series does not have their ids. A DELETE makes a
 * set for one table at a time; series that the first table lacks are left out. */
static enum err find_series(struct uplink_delete *plan, struct uplink_source *source)
{
    struct tombstone *tombstone = &plan->tombstone;
    struct reader runs = reader_on(tombstone->rows.data, tombstone->rows.size);
    struct slice name = choice_set_text(tombstone->tables, 0);
    struct query_page id = {.on = true, .shard = tombstone->shard};
    char table[NAME_SIZE_MAX + 1] = "";
    uint32_t ids[ROW_SET_RUNS_MAX], count = 0;

    memcpy(table, name.data, name.size < NAME_SIZE_MAX ? name.size : NAME_SIZE_MAX);
    while (reader_left(&runs) > 0) {
        uint32_t series = reader_u32(&runs), before = plan->series.rows;
        enum err err;

        (void)reader_take(&runs, ROW_SET_RUN_SIZE - sizeof series);
        if (count > 0 && series == id.series_first)
            continue;
        id.series_first = id.series_last = series;
        err = source->ops->series(source, table, id, &plan->series);
        if (err != ERR_OK)
            return err;
        ids[count++] = plan->series.rows > before ? series : ROW_SET_NONE;
    }
    row_set_renumber(tombstone->rows, ids, &plan->rows);
    tombstone->rows = slice_of(&plan->rows);
    plan->only_refills = plan->series.rows == 0;
    plan->is_partial = plan->series.rows < count;
    return plan->rows.failed ? no_memory() : ERR_OK;
}

static struct slice value_of(const struct column *tag, uint32_t row)
{
    uint64_t string = tag->present[row] ? tag->values[row] : 0;

    if (column_string_size(string) == 0)
        return (struct slice){"", 0};
    return (struct slice){(const char *)tag->text.data + column_string_offset(string),
                          column_string_size(string)};
}

/* The series whose tags each have a value that one of these has. A tag with too many values is left
 * out, which only widens the choice. */
static enum err choose_series(const struct columns *tags, struct bytes *out)
{
    struct slice *values = malloc(tags->rows * sizeof *values);
    size_t all = choice_begin(CHOICE_ALL, out), empty = out->size;

    if (values == NULL)
        return no_memory();
    for (uint32_t i = 0; i < tags->count; i++) {
        const struct column *tag = &tags->columns[i];
        size_t before = out->size, begun;

        if (tag->kind != COLUMN_TAG)
            continue;
        for (uint32_t row = 0; row < tags->rows; row++)
            values[row] = value_of(tag, row);
        begun = choice_begin(CHOICE_IN, out);
        bytes_put_string(out, tag->name, strlen(tag->name));
        choice_set_put(values, choice_set_sort(values, tags->rows), out);
        choice_end(begun, out);
        if (out->size > TOMBSTONE_SIZE_MAX)
            out->size = before;
    }
    free(values);
    choice_end(all, out);
    if (out->size == empty)
        out->size = 0;
    return out->failed ? no_memory() : ERR_OK;
}

/* ---- The refill ---------------------------------------------------------------------------- */

static void put_comparison(struct slice tag, struct slice value, bool negate, struct bytes *out)
{
    row_filter_put_text(out, ROW_FILTER_TAG, tag);
    row_filter_put_text(out, ROW_FILTER_TEXT, value);
    row_filter_put(out, negate ? ROW_FILTER_NOT_EQUAL : ROW_FILTER_EQUAL);
}

/* A choice has no negation above its leaves, so a leaf that is replaced by true only widens it.
 * The depth of the recursion is at most CHOICE_DEPTH_MAX. */
static void put_choice(struct reader *choice, struct bytes *out) /* NOLINT(misc-no-recursion) */
{
    struct choice_part part = choice_next(choice);
    bool all = part.kind == CHOICE_ALL || part.kind == CHOICE_NOT_IN;
    bool leaf = part.kind == CHOICE_IN || part.kind == CHOICE_NOT_IN;
    bool of_tables = leaf && part.tag.size == 0;

    row_filter_put_bits(out, ROW_FILTER_BOOL, all || of_tables);
    for (uint32_t i = 0; leaf && !of_tables && i < choice_set_count(part.set); i++) {
        put_comparison(part.tag, choice_set_text(part.set, i), all, out);
        row_filter_put(out, all ? ROW_FILTER_AND : ROW_FILTER_OR);
    }
    while (!leaf && reader_left(&part.operands) > 0) {
        put_choice(&part.operands, out);
        row_filter_put(out, all ? ROW_FILTER_AND : ROW_FILTER_OR);
    }
}

/* What does not fit into a filter is read without one. */
static void make_filter(const struct tombstone *tombstone, struct slice series, struct bytes *out)
{
    struct reader choice = reader_on(series.data, series.size);
    bool has_fields;

    if (series.size > 0)
        put_choice(&choice, out);
    for (uint32_t i = 0; i < tombstone->condition_count; i++) {
        put_comparison(tombstone->conditions[i].tag, tombstone->conditions[i].value,
                       tombstone->conditions[i].negate, out);
        if (i > 0)
            row_filter_put(out, ROW_FILTER_AND);
    }
    if (out->size > 0 && (out->failed || row_filter_check(slice_of(out), &has_fields) != ERR_OK))
        bytes_clear(out);
}

/* The center also deletes the names that these fields would have after a conflict of types. The
 * site may have fields of its own by those names. */
static enum err list_fields(struct uplink_delete *plan)
{
    struct bytes set = {0};
    uint32_t count = 0;
    bool failed;

    target_name_fields(plan->tombstone.fields, &set);
    for (uint32_t i = 0; !set.failed && i < choice_set_count(slice_of(&set)); i++) {
        struct slice name = choice_set_text(slice_of(&set), i);

        if (name.size <= NAME_SIZE_MAX) {
            bytes_put(&plan->names, name.data, name.size);
            bytes_put_u8(&plan->names, 0);
            count++;
        }
    }
    failed = set.failed || plan->names.failed;
    bytes_fini(&set);
    if (failed)
        return no_memory();
    for (const char *name = (const char *)plan->names.data;
         count <= QUERY_FIELDS_MAX && plan->field_count < count; name += strlen(name) + 1)
        plan->fields[plan->field_count++] = name;
    return ERR_OK;
}

static enum err plan_rows(struct uplink_delete *plan, struct uplink_source *source)
{
    struct bytes choice = {0};
    enum err err = find_series(plan, source);

    if (err != ERR_OK || plan->only_refills)
        return err;
    err = choose_series(&plan->series, &choice);
    if (err == ERR_OK)
        make_filter(&plan->tombstone, slice_of(&choice), &plan->filter);
    bytes_fini(&choice);
    return err;
}

enum err uplink_delete_plan(struct uplink_delete *plan, struct slice encoded,
                            const struct uplink_config *config, struct uplink_source *source,
                            int64_t cutoff_ns)
{
    struct tombstone *tombstone = &plan->tombstone;
    enum err err;

    uplink_delete_fini(plan);
    bytes_put(&plan->original, encoded.data, encoded.size);
    if (plan->original.failed)
        return no_memory();
    /* Only the tombstone that keeps expired rows hidden fails here. No user has asked for it. */
    plan->is_empty = tombstone_get(plan->original.data, encoded.size, tombstone) != ERR_OK;
    if (plan->is_empty)
        return ERR_OK;
    if (tombstone->rows.size > 0)
        row_set_times(tombstone->rows, &tombstone->first_ns, &tombstone->last_ns);
    if (tombstone->first_ns < cutoff_ns)
        tombstone->first_ns = cutoff_ns;
    plan->is_empty = tombstone->first_ns > tombstone->last_ns;
    err = plan->is_empty ? ERR_OK : keep_sent_tables(plan, config);
    if (err != ERR_OK || plan->is_empty)
        return err;
    if (tombstone->rows.size > 0)
        err = plan_rows(plan, source);
    else
        make_filter(tombstone, tombstone->choice, &plan->filter);
    return err == ERR_OK && tombstone->fields.size > 0 ? list_fields(plan) : err;
}

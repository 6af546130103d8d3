#include "storage/compaction/merge_plan.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/base/integers.h"
#include "storage/codec/column_string.h"
#include "storage/compaction/merge_hidden.h"
#include "storage/compaction/merge_values.h"
#include "storage/segment/segment_writer.h"
#include "storage/snapshot/section_mixed.h"

#define NONE KEY_INDEX_NONE

enum {
    ROW_BYTES = 8,      /* Memory that sorting takes for a row. */
    UNINDEXED_MAX = 32, /* Up to this many fields of a table are searched one by one. */
    /* A table is copied value by value if its rows have less than one of so many fields. */
    SPARSE_FIELDS = 16,
};

/* ---- Counting ------------------------------------------------------------------------------ */

/* The index compares names and the hash from bit 8 on, so this keeps the types of a name apart. */
static uint64_t hash_of(const struct segment_field *field)
{
    return key_hash(field->name.data, field->name.size) + ((uint64_t)field->type << 8);
}

static struct slice name_at(const void *table, uint32_t at)
{
    return ((const struct merge_table *)table)->fields[at].name;
}

/* Add the fields that the index lacks. */
static enum err index_fields(struct merge_table *table)
{
    uint32_t at = table->by_name.used;
    enum err err;

    if (table->field_count <= UNINDEXED_MAX)
        return ERR_OK;
    err = key_index_reserve(&table->by_name, table->field_count - at);
    for (; at < table->field_count && err == ERR_OK; at++)
        key_index_add(&table->by_name, hash_of(&table->fields[at]), at);
    return err;
}

uint32_t merge_plan_field(const struct merge_table *table, const struct segment_field *field,
                          uint32_t hint)
{
    /* Sections list their fields by name, so the next one is usually where the hint says. */
    for (uint32_t i = 0, at = hint; i < table->field_count; i++, at++) {
        const struct segment_field *own;

        at = at < table->field_count ? at : 0;
        own = &table->fields[at];
        if (own->type == field->type && slice_equal_short(own->name, field->name))
            return at;
        if (table->by_name.used > 0)
            return key_index_find(&table->by_name, table, name_at, field->name, hash_of(field));
    }
    return NONE;
}

static enum err add_field(struct merge_table *table, const struct segment_field *field)
{
    char *name = malloc(field->name.size + 1);

    if (name != NULL && !ARRAY_GROW(table->fields, table->field_capacity, table->field_count, 16)) {
        free(name);
        name = NULL;
    }
    if (name == NULL)
        return err_set(ERR_NO_MEMORY, "%u fields", table->field_count + 1);
    memcpy(name, field->name.data, field->name.size);
    table->fields[table->field_count++] =
        (struct segment_field){{name, field->name.size}, field->type};
    return index_fields(table);
}

static void clear_fields(struct merge_table *table)
{
    while (table->field_count > 0)
        free((char *)(uintptr_t)table->fields[--table->field_count].name.data);
    key_index_fini(&table->by_name);
}

static enum err find_table(struct merge_plan *plan, uint32_t position,
                           struct merge_table **ret_table)
{
    struct merge_table **tables;
    struct merge_table *table;

    if (plan->table_at[position] != NONE) {
        *ret_table = plan->tables[plan->table_at[position]];
        return ERR_OK;
    }
    tables = realloc(plan->tables, (plan->table_count + 1) * sizeof(struct merge_table *));
    if (tables != NULL)
        plan->tables = tables;
    table = calloc(1, sizeof *table);
    if (tables == NULL || table == NULL) {
        free(table);
        return err_set(ERR_NO_MEMORY, "%u tables", plan->table_count + 1);
    }
    table->number = catalog_view_table_number(plan->series, position);
    table->shared_min = UINT32_MAX;
    table->mark =
        plan->table_count + 1 < MERGE_MARK_OMITTED ? (uint16_t)(plan->table_count + 1) : 0;
    plan->table_at[position] = plan->table_count;
    plan->tables[plan->table_count++] = table;
    *ret_table = table;
    return ERR_OK;
}

static bool in_filter(const struct merge_plan *plan, int64_t time_ns)
{
    return time_ns >= plan->filter.from_ns && time_ns <= plan->filter.last_ns;
}

static bool is_whole(const struct merge_plan *plan, const struct section *section)
{
    return in_filter(plan, section->time_min_ns) && in_filter(plan, section->time_max_ns);
}

static bool has_times(const struct merge_plan *plan, const struct section *section)
{
    return section->time_min_ns <= plan->filter.last_ns &&
           section->time_max_ns >= plan->filter.from_ns;
}

/* Admission has checked this. Rows in a wrong table would be worse than a failed merge. */
static enum err check_table(struct merge_plan *plan, const struct merge_source *source,
                            const struct merge_table *table)
{
    const uint32_t *positions = source->positions;
    uint16_t *marks = plan->marks;
    uint32_t confirmed = table->mark != 0 ? table->mark : NONE;

    for (size_t run = 0, runs = source->reader.section.runs; run < runs; run++) {
        if (marks[positions[run]] == confirmed || positions[run] == merge_plan_forgotten(plan))
            continue;
        if (catalog_view_table(plan->series, source->ids[run]) != table->number)
            return err_set(ERR_CORRUPT, "section %u: series %u is of another table",
                           source->reader.at, source->ids[run]);
        marks[positions[run]] = table->mark;
    }
    /* Slices select sections by their keys. */
    if (!slice_equal_short(source->reader.section.table_key,
                           catalog_view_table_key(plan->series, table->number)))
        return err_set(ERR_CORRUPT, "section %u: series %u is of another table", source->reader.at,
                       source->ids[0]);
    return ERR_OK;
}

/* The table number of a run. The catalog is only read until check_table() has seen its series. */
static uint32_t table_number(const struct merge_plan *plan, const struct merge_source *source,
                             uint32_t run)
{
    uint16_t mark = plan->marks[source->positions[run]];

    return mark != 0 && mark != MERGE_MARK_OMITTED
               ? plan->tables[mark - 1]->number
               : catalog_view_table(plan->series, source->ids[run]);
}

/* Count the section's rows that pass the filter, for each series. */
static enum err count_runs(struct merge_plan *plan, struct merge_source *source, uint32_t *ret_rows)
{
    const struct section *section = &source->reader.section;
    const uint32_t *positions = source->positions, *counts = source->counts;
    uint32_t runs = section->runs, *of_series = plan->rows, rows = 0;
    enum err err;

    if (is_whole(plan, section) && !source->has_forgotten && !merge_hidden_some(plan, source)) {
        for (uint32_t run = 0; run < runs; run++)
            of_series[positions[run]] += counts[run];
        *ret_rows = section->rows;
        return ERR_OK;
    }
    err = merge_hidden_times(plan, source);
    for (uint32_t run = 0, row = 0; run < runs && err == ERR_OK; run++) {
        uint32_t passed = 0;

        for (uint32_t end = row + counts[run]; row < end; row++)
            passed += in_filter(plan, source->times_ns[row]) && !merge_hidden_row(source, row);
        if (positions[run] == merge_plan_forgotten(plan))
            continue;
        of_series[positions[run]] += passed;
        rows += passed;
    }
    *ret_rows = rows;
    return err;
}

/* Roughly the bytes of strings in a section: in a block their share before LZ4; in a chunk a
 * multiple of the packed size, because a few of its rows can need all of its repeated strings. */
enum { CHUNK_TEXT_GROWS = 8 };

static uint64_t text_bytes(const struct merge_source *source, uint32_t rows, uint64_t packed)
{
    const struct block_header *header = &source->reader.view.header;

    if (source->reader.block != NULL)
        return (uint64_t)header->body_raw_size * rows / header->rows;
    return packed * CHUNK_TEXT_GROWS * rows / source->reader.section.rows;
}

static enum err read_present(struct merge_source *source, uint32_t field)
{
    enum err err = merge_plan_reserve_present(source);

    return err != ERR_OK ? err : section_read_present(&source->reader, field, &source->present);
}

/* Whether a row that count_runs() has counted has a field. It has read the section's times. */
static enum err check_remains(const struct merge_plan *plan, struct merge_source *source,
                              uint32_t field, bool *ret_remains)
{
    enum err err = read_present(source, field);
    uint32_t run = 0, end = source->counts[0];

    *ret_remains = false;
    for (uint32_t i = 0; err == ERR_OK && i < source->present.count && !*ret_remains; i++) {
        uint32_t row = source->present.rows[i];

        while (row >= end)
            end += source->counts[++run];
        *ret_remains = source->positions[run] != merge_plan_forgotten(plan) &&
                       in_filter(plan, source->times_ns[row]) && !merge_hidden_row(source, row);
    }
    return err;
}

/* Add the packed size of a field's strings. Those in a sparse column have none of their own. */
static enum err add_packed(struct merge_source *source, uint32_t field, uint64_t *packed)
{
    struct reader values = {0};
    uint64_t text = 0;
    enum err err = section_packed(&source->reader, field, &values);

    *packed += reader_left(&values);
    if (err != ERR_OK || reader_left(&values) > 0)
        return err;
    err = read_present(source, field);
    for (uint32_t i = 0; err == ERR_OK && i < source->present.count; i++)
        text += column_string_size(source->present.values[i]);
    *packed += text / CHUNK_TEXT_GROWS + 1;
    return err;
}

/* Add the fields of the section to its table, and the size of its strings to the table's text. */
static enum err count_fields(const struct merge_plan *plan, struct merge_table *table,
                             struct merge_source *source, uint32_t rows)
{
    struct section_reader *reader = &source->reader;
    uint64_t packed = 0;
    uint32_t hint = 0, shared = 0;
    enum err err = ERR_OK;

    for (uint32_t i = 0; err == ERR_OK && (err = section_next_field(reader, &i)) == ERR_OK; i++) {
        struct segment_field field = section_field(reader, i);
        uint32_t count = 0, at;

        err = section_values(reader, i, &count);
        if (err != ERR_OK || count == 0)
            continue;
        at = merge_plan_field(table, &field, hint);
        if (at == NONE) {
            bool remains = true;

            if (plan->filter.exact_fields && rows < reader->section.rows)
                err = check_remains(plan, source, i, &remains);
            if (err != ERR_OK || !remains)
                continue;
            at = table->field_count;
            err = add_field(table, &field);
        }
        hint = at + 1;
        table->section_points += count;
        if (field.type != FIELD_STRING)
            shared += count == reader->section.rows;
        else if (err == ERR_OK)
            err = add_packed(source, i, &packed);
    }
    table->section_rows += reader->section.rows;
    table->shared_min = min_u32(table->shared_min, shared);
    if (packed > 0)
        table->text_bytes += text_bytes(source, rows, packed);
    return err == ERR_END ? ERR_OK : err;
}

/* The table of a run of a mixed section. NULL: its rows are left out. */
static enum err find_mixed_table(struct merge_plan *plan, const struct merge_source *source,
                                 uint32_t run, struct merge_table **ret_table)
{
    uint16_t *mark = &plan->marks[source->positions[run]];
    uint32_t position = CATALOG_NONE;
    enum err err;

    *ret_table = *mark != 0 && *mark != MERGE_MARK_OMITTED ? plan->tables[*mark - 1] : NULL;
    if (*mark != 0)
        return ERR_OK;
    err = section_mixed_table(plan->series, source->ids[run], &position);
    *mark = MERGE_MARK_OMITTED;
    if (position == CATALOG_NONE || (plan->filter.tables != NULL && !plan->filter.tables[position]))
        return err;
    err = find_table(plan, position, ret_table);
    if (err == ERR_OK)
        *mark = (*ret_table)->mark;
    return err;
}

/* Most mixed sections have the fields of the one before, which their tables then have already. */
static enum err follow_layout(struct merge_plan *plan, const struct section_reader *reader)
{
    struct bytes layout = {0};

    for (uint32_t i = 0; i < reader->section.fields; i++) {
        bytes_put_slice(&layout, section_field(reader, i).name);
        bytes_put_u8(&layout, (uint8_t)section_field(reader, i).type);
    }
    plan->layout_serial += !slice_equal(bytes_slice(&layout), bytes_slice(&plan->layout));
    bytes_fini(&plan->layout);
    plan->layout = layout;
    return layout.failed ? err_set(ERR_NO_MEMORY, "the fields of a mixed section") : ERR_OK;
}

/* Count `rows` of a series, which have all fields of the section. */
static enum err count_mixed_run(const struct merge_plan *plan, struct merge_table *table,
                                const struct section_reader *reader, uint32_t rows)
{
    uint32_t count = reader->section.fields;
    enum err err = ERR_OK;

    table->rows += rows;
    table->runs++;
    table->section_rows += rows;
    table->section_points += (uint64_t)rows * count;
    if (table->layout == plan->layout_serial)
        return ERR_OK;
    table->layout = plan->layout_serial;
    table->shared_min = min_u32(table->shared_min, count);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        struct segment_field field = section_field(reader, i);

        if (merge_plan_field(table, &field, i) == NONE)
            err = add_field(table, &field);
    }
    return err;
}

static enum err count_mixed(struct merge_plan *plan, struct merge_source *source)
{
    const struct section *section = &source->reader.section;
    bool has_all = is_whole(plan, section);
    enum err err = follow_layout(plan, &source->reader);

    plan->has_mixed = true;
    if (err == ERR_OK)
        err = merge_plan_runs(plan, source, 0, UINT32_MAX);
    if (err == ERR_OK && !has_all)
        err = merge_hidden_times(plan, source);
    for (uint32_t run = 0, row = 0; run < section->runs && err == ERR_OK;
         row += source->counts[run++]) {
        uint32_t rows = source->counts[run];
        struct merge_table *table = NULL;

        for (uint32_t i = 0; i < source->counts[run] && !has_all; i++)
            rows -= !in_filter(plan, source->times_ns[row + i]);
        if (rows > 0)
            err = find_mixed_table(plan, source, run, &table);
        if (err != ERR_OK || table == NULL)
            continue;
        plan->rows[source->positions[run]] += rows;
        err = count_mixed_run(plan, table, &source->reader, rows);
    }
    return err;
}

static enum err count_section(struct merge_plan *plan, struct merge_source *source)
{
    struct merge_table *table = NULL;
    uint32_t runs = source->reader.section.runs, run = 0, number, position, rows = 0;
    enum err err = merge_plan_runs(plan, source, 0, UINT32_MAX);

    while (err == ERR_OK && run < runs && source->positions[run] == merge_plan_forgotten(plan))
        run++;
    if (err != ERR_OK || run == runs)
        return err;
    number = table_number(plan, source, run);
    position = catalog_view_table_position(plan->series, number);
    /* A block that waits for its seal may still have hidden rows of a forgotten table. */
    if (position == CATALOG_NONE && catalog_view_is_forgotten(plan->series, source->positions[run]))
        return ERR_OK;
    if (position == CATALOG_NONE)
        return err_set(ERR_CORRUPT, "section %u: series %u has no table", source->reader.at,
                       source->ids[run]);
    if (plan->filter.tables != NULL && !plan->filter.tables[position])
        return ERR_OK;
    err = find_table(plan, position, &table);
    if (err == ERR_OK && plan->series->tables > 1)
        err = check_table(plan, source, table);
    if (err == ERR_OK)
        err = count_runs(plan, source, &rows);
    if (err != ERR_OK || rows == 0)
        return err;
    table->rows += rows;
    table->runs += runs;
    return count_fields(plan, table, source, rows);
}

static enum err count_rows(struct merge_plan *plan, struct merge_source *source)
{
    return source->reader.section.is_mixed ? count_mixed(plan, source)
                                           : count_section(plan, source);
}

/* Call `count` for each section in the filter's range of time. */
static enum err count_sources(struct merge_plan *plan,
                              enum err (*count)(struct merge_plan *plan,
                                                struct merge_source *source))
{
    struct merge_source source = {0};
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < plan->source_count && err == ERR_OK; i++) {
        /* A seal of many days would otherwise unpack every block for each of them. */
        if (plan->sources[i].rows == 0 || plan->sources[i].time_min_ns > plan->filter.last_ns ||
            plan->sources[i].time_max_ns < plan->filter.from_ns)
            continue;
        err = merge_plan_go_on(plan);
        /* The head may have been in memory for long, so each block is verified once more. */
        if (err == ERR_OK)
            err = merge_plan_open(plan, &plan->sources[i], true, &source);
        for (uint32_t s = 0; err == ERR_OK && s < source.reader.count; s++) {
            section_go(&source.reader, s);
            if (has_times(plan, &source.reader.section))
                err = merge_plan_wrap(count(plan, &source), &source);
        }
    }
    merge_plan_close(&source);
    return err;
}

/* ---- Wide tables --------------------------------------------------------------------------- */

static bool is_dropped_later(const struct merge_filter *filter, struct slice table_key)
{
    for (uint32_t i = 0; i < filter->later_count; i++) {
        const struct tombstone *later = &filter->tombstones[filter->tombstone_count + i];

        if (tombstone_is_whole(later) && tombstone_has_table(later, table_key))
            return true;
    }
    return false;
}

static enum err too_wide(struct slice table_key, uint32_t fields)
{
    struct key_parts parts;

    if (key_parse(table_key.data, table_key.size, &parts) != 0)
        return err_set(ERR_CORRUPT, "a table of %u fields has an invalid key", fields);
    return err_set(ERR_TOO_LARGE,
                   "a segment holds %d fields of a table, but needs %u for \"%.*s\" in database "
                   "\"%.*s\"",
                   SEGMENT_FIELDS_MAX, fields, (int)parts.table.size, parts.table.data,
                   (int)parts.database.size, parts.database.data);
}

/* WIDE in merge.h. */
static enum err check_widths(struct merge_plan *plan)
{
    for (uint32_t t = 0; t < plan->table_count; t++) {
        struct merge_table *table = plan->tables[t];
        struct slice key;

        if (table->field_count <= SEGMENT_FIELDS_MAX)
            continue;
        key = catalog_view_table_key(plan->series, table->number);
        if (!is_dropped_later(&plan->filter, key))
            return too_wide(key, table->field_count);
        clear_fields(table);
        table->text_bytes = 0;
        table->omits_fields = true;
    }
    return ERR_OK;
}

/* ---- Order --------------------------------------------------------------------------------- */

static int compare_tables(const void *a, const void *b)
{
    uint32_t left = (*(struct merge_table *const *)a)->number;
    uint32_t right = (*(struct merge_table *const *)b)->number;

    return (left > right) - (left < right);
}

static int compare_fields(const void *a, const void *b)
{
    const struct segment_field *left = a, *right = b;
    int order = slice_compare(left->name, right->name);

    return order != 0 ? order : (left->type > right->type) - (left->type < right->type);
}

static enum err order_fields(struct merge_plan *plan)
{
    enum err err = ERR_OK;

    for (uint32_t t = 0; t < plan->table_count && err == ERR_OK; t++) {
        struct merge_table *table = plan->tables[t];

        if (table->field_count > 1)
            qsort(table->fields, table->field_count, sizeof *table->fields, compare_fields);
        key_index_fini(&table->by_name);
        err = index_fields(table);
    }
    return err;
}

uint32_t merge_plan_place(const struct merge_plan *plan, uint32_t table)
{
    return plan->table_at[catalog_view_table_position(plan->series, table)];
}

uint32_t merge_plan_place_of(const struct merge_plan *plan, uint32_t position)
{
    if (plan->table_count == 1)
        return 0;
    return merge_plan_place(
        plan, catalog_view_table(plan->series, catalog_view_id(plan->series, position)));
}

/* Sort series by (table, id): count them by table, then put each at its table's next place. */
static enum err order_series(struct merge_plan *plan)
{
    uint32_t *next = calloc(plan->table_count + 1, sizeof *next);
    uint32_t sum = 0;

    if (plan->table_count > 0) /* Deletes may have left no table, and so no array. */
        qsort(plan->tables, plan->table_count, sizeof(struct merge_table *), compare_tables);
    for (uint32_t t = 0; t < plan->table_count; t++)
        plan->table_at[catalog_view_table_position(plan->series, plan->tables[t]->number)] = t;
    for (uint32_t position = 0; position < plan->series->series; position++)
        plan->order_count += plan->rows[position] > 0;
    plan->order = malloc((plan->order_count + 1) * sizeof *plan->order);
    if (next == NULL || plan->order == NULL) {
        free(next);
        return err_set(ERR_NO_MEMORY, "order of %u series", plan->order_count);
    }
    for (uint32_t position = 0; position < plan->series->series; position++)
        if (plan->rows[position] > 0)
            next[merge_plan_place_of(plan, position)]++;
    for (uint32_t t = 0; t < plan->table_count; t++) {
        uint32_t count = next[t];

        next[t] = sum;
        sum += count;
    }
    for (uint32_t position = 0; position < plan->series->series; position++)
        if (plan->rows[position] > 0)
            plan->order[next[merge_plan_place_of(plan, position)]++] = position;
    free(next);
    return ERR_OK;
}

/* ---- Items --------------------------------------------------------------------------------- */

static void choose_form(struct merge_table *table)
{
    uint32_t fields = table->field_count;

    table->form = SEGMENT_FORM_BITS;
    table->words = segment_row_words(fields);
    table->items = table->rows;
    if (table->shared_min == fields && fields >= 1 && fields <= SEGMENT_COMPLETE_FIELDS_MAX) {
        table->form = SEGMENT_FORM_COMPLETE;
        table->words = 1 + fields;
    } else if (fields > SEGMENT_BITS_FIELDS_MAX ||
               table->section_points * SPARSE_FIELDS < table->section_rows * fields) {
        table->form = SEGMENT_FORM_VALUES;
        table->words = sizeof(struct segment_value) / sizeof(uint64_t);
        table->items = 0;
    }
}

/* The table of a series if it has rows that are copied value by value, and otherwise NULL. */
static struct merge_table *sparse_table_of(const struct merge_plan *plan, uint32_t position)
{
    struct merge_table *table =
        plan->rows[position] > 0 ? plan->tables[merge_plan_place_of(plan, position)] : NULL;

    return table != NULL && table->form == SEGMENT_FORM_VALUES ? table : NULL;
}

static enum err count_values(struct merge_plan *plan, struct merge_source *source)
{
    uint32_t runs = source->reader.section.runs, run = 0;
    enum err err = merge_plan_runs(plan, source, 0, UINT32_MAX);
    struct merge_table *table;

    while (err == ERR_OK && run < runs && plan->rows[source->positions[run]] == 0)
        run++;
    table = err == ERR_OK && run < runs ? sparse_table_of(plan, source->positions[run]) : NULL;
    if (table == NULL)
        return err;
    err = merge_hidden_times(plan, source);
    if (err == ERR_OK)
        err = merge_values_count(source);
    for (uint32_t at = 0, row = 0; at < runs && err == ERR_OK; at++) {
        uint32_t position = source->positions[at];
        uint64_t items = 0;

        for (uint32_t end = row + source->counts[at]; row < end; row++)
            if (in_filter(plan, source->times_ns[row]) && !merge_hidden_row(source, row))
                items += source->widths[row];
        if (plan->rows[position] == 0)
            continue;
        plan->items[position] = (uint32_t)min_u64(plan->items[position] + items, UINT32_MAX);
        table->items += items;
    }
    return err;
}

/* The rows of a sparse table differ in size, so they are read once more to count their values. */
static enum err count_items(struct merge_plan *plan)
{
    bool has_sparse = false;

    for (uint32_t t = 0; t < plan->table_count; t++) {
        choose_form(plan->tables[t]);
        has_sparse |= plan->tables[t]->form == SEGMENT_FORM_VALUES;
    }
    plan->items = plan->rows;
    if (!has_sparse)
        return ERR_OK;
    plan->keeps_mixed = plan->has_mixed = false;
    plan->items = malloc(((size_t)plan->series->series + 1) * sizeof *plan->items);
    if (plan->items == NULL)
        return err_set(ERR_NO_MEMORY, "counting the values of %u series", plan->series->series);
    for (uint32_t position = 0; position <= plan->series->series; position++)
        plan->items[position] = sparse_table_of(plan, position) != NULL ? 0 : plan->rows[position];
    return count_sources(plan, count_values);
}

uint64_t merge_plan_item_bytes(const struct merge_table *table)
{
    return ROW_BYTES + table->words * sizeof(uint64_t) + table->text_bytes / (table->items + 1);
}

/* Slices of equal size are as few as full ones, and take less memory. */
static uint64_t slice_bytes(const struct merge_plan *plan)
{
    uint64_t bytes = 0;

    for (uint32_t t = 0; t < plan->table_count; t++)
        bytes += plan->tables[t]->items * merge_plan_item_bytes(plan->tables[t]);
    return bytes / (bytes / (plan->memory > 0 ? plan->memory : 1) + 1) + 1;
}

enum err merge_plan_init(struct merge_plan *plan, const struct snapshot_source *sources,
                         uint32_t count, const struct catalog_view *series,
                         const struct merge_filter *filter, size_t memory,
                         const struct merge_control *control)
{
    enum err err;

    *plan = (struct merge_plan){.sources = sources,
                                .source_count = count,
                                .series = series,
                                .filter = *filter,
                                .memory = memory,
                                .keeps_mixed = filter->tombstone_count + filter->later_count == 0,
                                .control = control != NULL ? *control : (struct merge_control){0}};
    plan->rows = calloc((size_t)series->series + 1, sizeof *plan->rows);
    plan->table_at = malloc(((size_t)series->tables + 1) * sizeof *plan->table_at);
    plan->marks = calloc((size_t)series->series + 1, sizeof *plan->marks);
    if (plan->rows == NULL || plan->marks == NULL || plan->table_at == NULL) {
        err = err_set(ERR_NO_MEMORY, "counting the rows of %u series", series->series);
    } else {
        memset(plan->table_at, 0xff, series->tables * sizeof *plan->table_at);
        err = catalog_deleted_new(series, filter->tombstones, filter->tombstone_count,
                                  &plan->deleted);
    }
    if (err == ERR_OK)
        err = count_sources(plan, count_rows);
    free(plan->marks);
    plan->marks = NULL;
    if (err == ERR_OK)
        err = check_widths(plan);
    if (err == ERR_OK && filter->exact_fields)
        err = order_fields(plan);
    if (err == ERR_OK)
        err = order_series(plan);
    if (err == ERR_OK)
        err = count_items(plan);
    if (err == ERR_OK)
        plan->slice_bytes = slice_bytes(plan);
    else
        merge_plan_fini(plan);
    return err;
}

void merge_plan_fini(struct merge_plan *plan)
{
    for (uint32_t t = 0; t < plan->table_count; t++) {
        struct merge_table *table = plan->tables[t];

        clear_fields(table);
        free(table->fields);
        free(table);
    }
    catalog_deleted_free(plan->deleted);
    bytes_fini(&plan->layout);
    free(plan->tables);
    if (plan->items != plan->rows)
        free(plan->items);
    free(plan->rows);
    free(plan->order);
    free(plan->table_at);
    free(plan->cuts);
    *plan = (struct merge_plan){0};
}

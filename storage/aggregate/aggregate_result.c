/*
 * aggregate_result.c - makes the result of an aggregate: its rows, sorted, as columns.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/aggregate/aggregate_order.h"
#include "storage/aggregate/aggregate_table.h"
#include "storage/codec/column_string.h"

enum { AHEAD = 16 }; /* Rows by which cells are fetched early: sorted, they lie far apart. */

/* All arrays are owned. */
struct result {
    struct slice *names; /* The tags that get a column. */
    uint32_t name_count;
    struct slice *tags; /* By group, then by name: the values. */
    uint64_t *prefixes; /* By group: bytes of its first tag, which decide most comparisons. */
    uint32_t *groups;   /* Sorted by their tags. */
    uint32_t *ends;     /* By group: where its rows end in `rows`. */
    uint32_t *rows;     /* Those that have values, sorted. */
    uint32_t row_count;
    uint32_t *fields; /* In the order of their columns. */
};

static enum err no_memory(const struct aggregate *aggregate)
{
    return err_set(ERR_NO_MEMORY, "aggregate: no memory for a result of %u rows",
                   aggregate->row_count);
}

/* Tags are in an aggregate once a group, and in its result once a row. A query that names them
 * has few, so its result stays small unless it has more rows than a batch. */
static enum err check_size(const struct aggregate *aggregate, uint32_t rows, uint32_t tags,
                           size_t size)
{
    if ((!aggregate->query->but && rows <= COLUMNS_ROWS_MAX) ||
        (uint64_t)rows * tags * size <= aggregate->memory_max)
        return ERR_OK;
    return err_set(ERR_LIMIT,
                   "the result has %u rows of %u tags, and would need more than %" PRIu64
                   " bytes: use wider windows, fewer tags or a shorter time range",
                   rows, tags, aggregate->memory_max);
}

/* ---- Tags ---------------------------------------------------------------------------------- */

static struct reader key_of(const struct aggregate *aggregate, uint32_t group)
{
    return reader_on(aggregate->groups.keys[group].data, aggregate->groups.keys[group].size);
}

/* Where a name is among the sorted names, or belongs. Mostly that is `guess`. */
static uint32_t find_name(const struct result *result, struct slice name, uint32_t guess)
{
    uint32_t low = 0, high = result->name_count;

    if (guess < high && slice_equal(result->names[guess], name))
        return guess;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (slice_compare(result->names[middle], name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static enum err list_names(const struct aggregate *aggregate, struct result *result)
{
    const struct query *query = aggregate->query;
    struct slice *names = result->names;

    for (uint32_t i = 0; i < query->group_count && !query->but; i++)
        names[result->name_count++] = slice_from_text(query->group_by[i]);
    for (uint32_t group = 0; group < aggregate->groups.count && query->but; group++) {
        struct reader key = key_of(aggregate, group);
        struct tag tag;

        for (uint32_t at = 0; aggregate_table_next_tag(&key, &tag); at++) {
            at = find_name(result, tag.name, at);
            if (at < result->name_count && slice_equal(names[at], tag.name))
                continue;
            if (result->name_count == COLUMNS_MAX)
                return err_set(ERR_LIMIT, "more than %d columns in a result", COLUMNS_MAX);
            memmove(names + at + 1, names + at, (result->name_count++ - at) * sizeof *names);
            names[at] = tag.name;
        }
    }
    return check_size(aggregate, aggregate->groups.count, result->name_count, sizeof *result->tags);
}

static enum err list_tags(const struct aggregate *aggregate, struct result *result)
{
    result->tags =
        calloc((size_t)aggregate->groups.count * result->name_count + 1, sizeof *result->tags);
    if (result->tags == NULL)
        return no_memory(aggregate);
    for (uint32_t group = 0; group < aggregate->groups.count; group++) {
        struct slice *values = result->tags + (size_t)group * result->name_count;
        struct reader key = key_of(aggregate, group);
        bool but = aggregate->query->but;
        struct tag tag;

        for (uint32_t at = 0; at < result->name_count; at++)
            values[at].data = but ? "" : reader_string(&key, TAG_VALUE_SIZE_MAX, &values[at].size);
        for (uint32_t at = 0; but && aggregate_table_next_tag(&key, &tag); at++) {
            at = find_name(result, tag.name, at);
            values[at] = tag.value;
        }
    }
    return ERR_OK;
}

/* ---- Order --------------------------------------------------------------------------------- */

/* Take the first bytes after those that the first tags of all groups share. */
static void list_prefixes(struct result *result, uint32_t groups)
{
    const struct slice *tags = result->tags;
    size_t step = result->name_count, shared = tags->size;

    for (size_t group = 1; group < groups && shared > 0; group++) {
        struct slice tag = tags[group * step];
        size_t at = 0;

        while (at < shared && at < tag.size && tag.data[at] == tags->data[at])
            at++;
        shared = at;
    }
    for (size_t group = 0; group < groups; group++) {
        struct slice tag = tags[group * step];
        uint64_t prefix = 0;

        for (size_t at = shared; at < shared + sizeof prefix; at++)
            prefix = prefix << 8 | (at < tag.size ? (uint8_t)tag.data[at] : 0u);
        result->prefixes[group] = prefix;
    }
}

static int compare_groups(const void *a, const void *b, void *arg)
{
    const struct result *result = arg;
    size_t first = *(const uint32_t *)a, second = *(const uint32_t *)b, count = result->name_count;
    int order = 0;

    if (result->prefixes[first] != result->prefixes[second])
        return result->prefixes[first] < result->prefixes[second] ? -1 : 1;
    for (size_t i = 0; i < count && order == 0; i++)
        order = slice_compare(result->tags[first * count + i], result->tags[second * count + i]);
    return order;
}

static int compare_rows(const void *a, const void *b, void *arg)
{
    const struct aggregate_row *rows = arg;
    int64_t x = rows[*(const uint32_t *)a].window, y = rows[*(const uint32_t *)b].window;

    return (x > y) - (x < y);
}

static int compare_fields(const void *a, const void *b, void *arg)
{
    const struct aggregate_field *fields = arg;

    return strcmp(fields[*(const uint32_t *)a].name, fields[*(const uint32_t *)b].name);
}

/* A minimum or maximum is NaN only if all values were. Where NaN is no value, it is none. */
static void drop_nans(struct aggregate *aggregate)
{
    if (!aggregate->query->skip_nan || (aggregate->agg != QUERY_MIN && aggregate->agg != QUERY_MAX))
        return;
    for (uint32_t i = 0; i < aggregate->field_count; i++) {
        struct aggregate_field *field = &aggregate->fields[i];

        for (uint32_t row = 0; row < field->count && field->type == FIELD_FLOAT; row++)
            if (aggregate_order_nan(field->cells[row].as.bits))
                field->cells[row] = (struct aggregate_cell){0};
    }
}

static bool has_cell(const struct aggregate_field *field, uint32_t row)
{
    return row < field->count && field->cells[row].count > 0;
}

static bool has_cells(const struct aggregate *aggregate, uint32_t row)
{
    for (uint32_t i = 0; i < aggregate->field_count; i++)
        if (has_cell(&aggregate->fields[i], row))
            return true;
    return false;
}

/* Sort by counting. That keeps the rows of a group as they came, which is by time unless one had to
 * be searched. */
static void order_rows(const struct aggregate *aggregate, struct result *result)
{
    uint32_t groups = aggregate->groups.count;

    for (uint32_t i = 0; i < groups; i++)
        result->groups[i] = i;
    list_prefixes(result, groups);
    qsort_r(result->groups, groups, sizeof *result->groups, compare_groups, result);
    for (uint32_t row = 0; row < aggregate->row_count; row++)
        result->ends[aggregate->rows[row].group] += has_cells(aggregate, row);
    for (uint32_t i = 0; i < groups; i++) {
        uint32_t rows = result->ends[result->groups[i]];

        result->ends[result->groups[i]] = result->row_count;
        result->row_count += rows;
    }
    for (uint32_t row = 0; row < aggregate->row_count; row++)
        if (result->row_count == aggregate->row_count || has_cells(aggregate, row))
            result->rows[result->ends[aggregate->rows[row].group]++] = row;
    for (uint32_t i = 0, start = 0; i < groups && aggregate->hashed > 0; i++) {
        uint32_t *rows = result->rows + start, count = result->ends[result->groups[i]] - start;
        uint32_t sorted = 1;

        while (sorted < count &&
               compare_rows(&rows[sorted - 1], &rows[sorted], aggregate->rows) < 0)
            sorted++;
        if (sorted < count)
            qsort_r(rows, count, sizeof *rows, compare_rows, aggregate->rows);
        start += count;
    }
}

static void order_fields(const struct aggregate *aggregate, struct result *result)
{
    const struct query *query = aggregate->query;
    uint32_t count = 0;

    for (uint32_t i = 0; i < aggregate->field_count; i++)
        result->fields[i] = i;
    qsort_r(result->fields, aggregate->field_count, sizeof *result->fields, compare_fields,
            aggregate->fields);
    for (uint32_t asked = 0; asked < query->field_count; asked++) {
        for (uint32_t i = count; i < aggregate->field_count; i++) {
            uint32_t field = result->fields[i];

            if (strcmp(aggregate->fields[field].name, query->fields[asked]) != 0)
                continue;
            result->fields[i] = result->fields[count];
            result->fields[count++] = field;
            break;
        }
    }
}

/* ---- Into columns --------------------------------------------------------------------------- */

static enum err add_column(struct columns *columns, struct slice name, enum column_kind kind,
                           enum field_type type, struct column **ret_column)
{
    uint32_t at = 0;
    enum err err = columns_column(columns, name, kind, type, &at);

    if (err == ERR_OK)
        *ret_column = &columns->columns[at];
    return err;
}

static enum err put_text(struct column *column, struct slice text, uint64_t *ret_bits)
{
    size_t offset = column->text.size;

    bytes_put(&column->text, text.data, text.size);
    if (column->text.failed || column->text.size > UINT32_MAX)
        return err_set(ERR_NO_MEMORY, "column %s: %zu bytes of text", column->name,
                       offset + text.size);
    *ret_bits = column_string_make((uint32_t)offset, (uint32_t)text.size);
    return ERR_OK;
}

static enum err put_windows(const struct aggregate *aggregate, const struct result *result,
                            struct columns *columns)
{
    struct column *column = NULL;
    enum err err = add_column(columns, (struct slice){"time", 4}, COLUMN_TIME, FIELD_INT, &column);

    if (err != ERR_OK || columns->rows == 0)
        return err;
    memset(column->present, 1, columns->rows);
    for (uint32_t i = 0; i < columns->rows; i++)
        column->values[i] = (uint64_t)aggregate->rows[result->rows[i]].window;
    return ERR_OK;
}

static enum err put_tag(const struct result *result, uint32_t tag, struct columns *columns)
{
    struct column *column = NULL;
    enum err err = add_column(columns, result->names[tag], COLUMN_TAG, FIELD_STRING, &column);

    for (uint32_t i = 0, start = 0, end; start < columns->rows && err == ERR_OK; i++, start = end) {
        uint32_t group = result->groups[i];
        struct slice value = result->tags[(size_t)group * result->name_count + tag];
        uint64_t bits = 0;

        end = result->ends[group] < columns->rows ? result->ends[group] : columns->rows;
        if (value.size == 0 || end == start)
            continue;
        err = put_text(column, value, &bits);
        memset(column->present + start, 1, end - start);
        for (uint32_t row = start; row < end; row++)
            column->values[row] = bits;
    }
    return err;
}

static enum err put_digits(struct column *column, struct int128 sum, uint64_t *ret_bits)
{
    const uint64_t low_limit = UINT64_C(10000000000000000000); /* 2^127 / 10^19 fits 64 bits. */
    bool negative = int128_less(sum, int128_of(0));
    char text[sizeof "-170141183460469231731687303715884105728"], *at = text + sizeof text;
    uint64_t low;
    uint64_t high = int128_low(
        int128_divide_unsigned(negative ? int128_sub(int128_of(0), sum) : sum, low_limit, &low));

    for (int digits = high > 0 ? 19 : 1; digits > 0 || low > 0; digits--, low /= 10)
        *--at = (char)('0' + low % 10);
    for (; high > 0; high /= 10)
        *--at = (char)('0' + high % 10);
    if (negative)
        *--at = '-';
    return put_text(column, (struct slice){at, (size_t)(text + sizeof text - at)}, ret_bits);
}

static enum err put_field(const struct aggregate *aggregate, const struct aggregate_field *field,
                          const struct result *result, struct columns *columns)
{
    struct column *column = NULL;
    enum query_agg agg = aggregate->agg;
    bool exact = true, wraps = aggregate->query->agg == QUERY_DIGEST;
    bool as_digits = aggregate->query->exact_sums && field->type != FIELD_FLOAT;
    enum err err;

    for (uint32_t row = 0; row < field->count && exact && agg == QUERY_SUM && !wraps; row++)
        exact = aggregate_cell_is_exact(agg, field->type, &field->cells[row]);
    err = add_column(columns, (struct slice){field->name, field->name_size}, COLUMN_FIELD,
                     as_digits ? FIELD_STRING : aggregate_cell_type(agg, field->type, exact),
                     &column);
    for (uint32_t i = 0; i < columns->rows && err == ERR_OK; i++) {
        uint32_t row = result->rows[i];

        if (i + AHEAD < columns->rows && result->rows[i + AHEAD] < field->count)
            __builtin_prefetch(&field->cells[result->rows[i + AHEAD]]);
        if (!has_cell(field, row))
            continue;
        column->present[i] = 1;
        if (as_digits)
            err = put_digits(column, field->cells[row].as.sum, &column->values[i]);
        else if (column->type == FIELD_STRING)
            err = put_text(column, field->cells[row].as.text, &column->values[i]);
        else
            column->values[i] = aggregate_cell_bits(agg, field->type, exact, &field->cells[row]);
    }
    return err;
}

static enum err put_times(const struct aggregate_field *field, const struct result *result,
                          struct columns *columns)
{
    struct column *column = NULL;
    enum err err = add_column(columns, (struct slice){field->name, field->name_size}, COLUMN_TIME,
                              FIELD_INT, &column);

    for (uint32_t i = 0; i < columns->rows && err == ERR_OK; i++) {
        if (has_cell(field, result->rows[i])) {
            column->present[i] = 1;
            column->values[i] = (uint64_t)field->cells[result->rows[i]].time_ns;
        }
    }
    return err;
}

/* A scan meets the fields of all series that share a chunk with the selected ones. If they exceed
 * the columns of a result, it gets only those that have values. */
static bool is_omitted(const struct aggregate *aggregate, const struct result *result, uint32_t at)
{
    const struct aggregate_field *field = &aggregate->fields[result->fields[at]];
    bool omits = 1 + result->name_count + aggregate->field_count * (1u + aggregate->query->times) >
                 COLUMNS_MAX;

    for (uint32_t row = 0; row < field->count && omits; row++)
        omits = !has_cell(field, row);
    return omits;
}

static enum err put_all(const struct aggregate *aggregate, const struct result *result,
                        bool is_large, struct columns *columns)
{
    const struct query *query = aggregate->query;
    uint32_t rows = query->limit > 0 && query->limit < result->row_count ? (uint32_t)query->limit
                                                                         : result->row_count;
    enum err err = check_size(aggregate, rows, result->name_count, sizeof(uint64_t) + 1);

    if (err == ERR_OK && !is_large)
        err = columns_rows(columns, rows);
    /* There is no column yet, and no row will be added. */
    columns->capacity = columns->rows = rows;
    if (err == ERR_OK && query->every_ns > 0)
        err = put_windows(aggregate, result, columns);
    for (uint32_t i = 0; i < result->name_count && err == ERR_OK; i++)
        err = put_tag(result, i, columns);
    for (uint32_t i = 0; i < aggregate->field_count && err == ERR_OK; i++)
        if (!is_omitted(aggregate, result, i))
            err = put_field(aggregate, &aggregate->fields[result->fields[i]], result, columns);
    for (uint32_t i = 0; i < aggregate->field_count && query->times && err == ERR_OK; i++)
        if (!is_omitted(aggregate, result, i))
            err = put_times(&aggregate->fields[result->fields[i]], result, columns);
    return err;
}

/* ---- The result ---------------------------------------------------------------------------- */

static void result_fini(struct result *result)
{
    free(result->names);
    free(result->tags);
    free(result->prefixes);
    free(result->groups);
    free(result->ends);
    free(result->rows);
    free(result->fields);
}

/* Each array gets one element more than it needs, because malloc(0) may return NULL. */
static bool result_init(struct result *result, const struct aggregate *aggregate)
{
    size_t groups = (size_t)aggregate->groups.count + 1;

    *result = (struct result){
        .names =
            calloc(aggregate->query->but ? COLUMNS_MAX : QUERY_TAGS_MAX, sizeof *result->names),
        .prefixes = calloc(groups, sizeof *result->prefixes),
        .groups = calloc(groups, sizeof *result->groups),
        .ends = calloc(groups, sizeof *result->ends),
        .rows = calloc((size_t)aggregate->row_count + 1, sizeof *result->rows),
        .fields = calloc((size_t)aggregate->field_count + 1, sizeof *result->fields),
    };
    return result->names != NULL && result->prefixes != NULL && result->groups != NULL &&
           result->ends != NULL && result->rows != NULL && result->fields != NULL;
}

static enum err finish(struct aggregate *aggregate, bool is_large, struct columns *ret_columns)
{
    struct columns columns = {0};
    struct result result;
    enum err err =
        result_init(&result, aggregate) ? list_names(aggregate, &result) : no_memory(aggregate);

    if (err == ERR_OK)
        err = list_tags(aggregate, &result);
    if (err == ERR_OK) {
        drop_nans(aggregate);
        order_rows(aggregate, &result);
        order_fields(aggregate, &result);
        err = put_all(aggregate, &result, is_large, &columns);
    }
    result_fini(&result);
    if (err != ERR_OK) {
        columns_fini(&columns);
        return err;
    }
    *ret_columns = columns;
    return ERR_OK;
}

enum err aggregate_finish(struct aggregate *aggregate, struct columns *ret_columns)
{
    return finish(aggregate, false, ret_columns);
}

enum err aggregate_finish_large(struct aggregate *aggregate, struct columns *ret_columns)
{
    return finish(aggregate, true, ret_columns);
}

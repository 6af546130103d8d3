#include "client/lib/result.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/key_index.h"

/* A row while rows are being sorted. */
struct sort_row {
    int64_t time_ns;
    /* The place of the row's series in the order of all series: see number_series(). */
    uint32_t series;
    uint32_t row;
};

/* What the compare functions of qsort_r() need. */
struct sort_view {
    const struct columns *columns;
    const uint32_t *tags; /* The columns of tags, by name. */
    uint32_t tag_count;
    const char *const *fields; /* The fields in the order of the query. */
    size_t field_count;
};

/* ---- Gathering ----------------------------------------------------------------------------- */

/* Convert the integers of the field that has the name of `other`, if that has floats. */
static void widen_like(struct columns *columns, const struct column *other)
{
    for (uint32_t i = 0; i < columns->count && other->type == FIELD_FLOAT; i++) {
        struct column *column = &columns->columns[i];

        if ((column->type != FIELD_INT && column->type != FIELD_UINT) ||
            column->kind != COLUMN_FIELD || strcmp(column->name, other->name) != 0)
            continue;
        for (uint32_t row = 0; row < columns->rows; row++) {
            uint64_t bits = column->values[row];

            column->values[row] =
                float_to_bits(column->type == FIELD_INT ? (double)(int64_t)bits : (double)bits);
        }
        column->type = FIELD_FLOAT;
    }
}

static enum err add_batch(struct columns *all, const uint8_t *bytes, size_t size, bool widens)
{
    struct columns batch = {0};
    enum err err;

    if (all->count == 0 && all->rows == 0)
        return columns_decode_over(bytes, size, all);
    err = columns_decode(bytes, size, &batch);
    if (err == ERR_OK)
        err = columns_append(all, &batch);
    if (err == ERR_TYPE_CONFLICT && widens) {
        for (uint32_t i = 0; i < batch.count; i++)
            widen_like(all, &batch.columns[i]);
        for (uint32_t i = 0; i < all->count; i++)
            widen_like(&batch, &all->columns[i]);
        err = columns_append(all, &batch);
    }
    columns_fini(&batch);
    return err;
}

enum err result_add(struct millrace_result *result, const uint8_t *bytes, size_t size)
{
    return add_batch(&result->columns, bytes, size, false);
}

enum err result_add_sums(struct millrace_result *result, const uint8_t *bytes, size_t size)
{
    return add_batch(&result->columns, bytes, size, true);
}

void result_clear(struct millrace_result *result)
{
    columns_fini(&result->columns);
}

/* ---- Columns in order ---------------------------------------------------------------------- */

static size_t place_asked(const struct sort_view *view, const struct column *column)
{
    size_t at = 0;

    while (column->kind == COLUMN_FIELD && at < view->field_count &&
           strcmp(view->fields[at], column->name) != 0)
        at++;
    return at;
}

static int compare_columns(const void *left, const void *right, void *arg)
{
    const struct sort_view *view = arg;
    const struct column *a = &view->columns->columns[*(const uint32_t *)left];
    const struct column *b = &view->columns->columns[*(const uint32_t *)right];
    size_t place_a = place_asked(view, a), place_b = place_asked(view, b);

    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;
    if (place_a != place_b)
        return place_a < place_b ? -1 : 1;
    return strcmp(a->name, b->name);
}

/* ---- Rows in order ------------------------------------------------------------------------- */

static int compare_strings(const struct column *column, uint32_t a, uint32_t b)
{
    uint32_t size_a = (uint32_t)(column->values[a] >> 32);
    uint32_t size_b = (uint32_t)(column->values[b] >> 32);
    uint32_t shorter = size_a < size_b ? size_a : size_b;
    int order = 0;

    if (column->present[a] != column->present[b])
        return column->present[a] < column->present[b] ? -1 : 1;
    if (!column->present[a])
        return 0;
    if (shorter > 0)
        order = memcmp(column->text.data + (uint32_t)column->values[a],
                       column->text.data + (uint32_t)column->values[b], shorter);
    if (order != 0 || size_a == size_b)
        return order;
    return size_a < size_b ? -1 : 1;
}

static int compare_tags(const struct sort_view *view, uint32_t a, uint32_t b)
{
    int order = 0;

    for (uint32_t i = 0; i < view->tag_count && order == 0; i++)
        order = compare_strings(&view->columns->columns[view->tags[i]], a, b);
    return order;
}

static int compare_series(const void *left, const void *right, void *arg)
{
    return compare_tags(arg, *(const uint32_t *)left, *(const uint32_t *)right);
}

static int compare_rows(const void *left, const void *right)
{
    const struct sort_row *a = left, *b = right;

    if (a->series != b->series)
        return a->series < b->series ? -1 : 1;
    if (a->time_ns != b->time_ns)
        return a->time_ns < b->time_ns ? -1 : 1;
    /* No two rows compare as equal, so the order is always the same. */
    return a->row < b->row ? -1 : 1;
}

static uint64_t hash_tags(const struct sort_view *view, uint32_t row)
{
    uint64_t hash = 0;

    for (uint32_t i = 0; i < view->tag_count; i++) {
        const struct column *column = &view->columns->columns[view->tags[i]];
        uint64_t value = column->values[row];

        hash = hash * UINT64_C(0x9e3779b97f4a7c15) + column->present[row];
        if (column->present[row])
            hash ^= key_hash(column->text.data + (uint32_t)value, (size_t)(value >> 32));
    }
    return hash;
}

/* Set each row's `series`. There are many rows but few series. So tags are compared here, once for
 * each row and series, and not while rows are sorted. */
static enum err number_series(const struct sort_view *view, struct sort_row *rows)
{
    uint32_t count = view->columns->rows, series_count = 0;
    uint32_t *firsts = malloc(((size_t)count + 1) * sizeof *firsts); /* One row of each series. */
    /* The place of each series, by that row. */
    uint32_t *places = malloc(((size_t)count + 1) * sizeof *places);
    struct key_index index = {0};
    enum err err = firsts && places ? ERR_OK : err_set(ERR_NO_MEMORY, "%u rows", (unsigned)count);

    for (uint32_t row = 0; row < count && err == ERR_OK; row++) {
        uint64_t hash = hash_tags(view, row);
        uint32_t first, probes = 0;

        do
            first = key_index_next(&index, hash, &probes);
        while (first != KEY_INDEX_NONE && compare_tags(view, first, row) != 0);
        if (first == KEY_INDEX_NONE && (err = key_index_reserve(&index, 1)) == ERR_OK) {
            first = firsts[series_count++] = row;
            key_index_add(&index, hash, row);
        }
        rows[row].series = first;
    }
    if (err == ERR_OK) {
        qsort_r(firsts, series_count, sizeof *firsts, compare_series, (void *)view);
        for (uint32_t i = 0; i < series_count; i++)
            places[firsts[i]] = i;
        for (uint32_t row = 0; row < count; row++)
            rows[row].series = places[rows[row].series];
    }
    key_index_fini(&index);
    free(firsts);
    free(places);
    return err;
}

static enum err order_rows(struct millrace_result *result, const struct sort_view *view)
{
    uint32_t count = view->columns->rows;
    const struct column *time = NULL;
    struct sort_row *rows = calloc((size_t)count + 1, sizeof *rows);
    enum err err;

    result->rows = malloc(((size_t)count + 1) * sizeof *result->rows);
    if (!rows || !result->rows) {
        free(rows);
        return err_set(ERR_NO_MEMORY, "a result of %u rows", (unsigned)count);
    }
    for (uint32_t i = 0; i < view->columns->count; i++) {
        if (view->columns->columns[i].kind == COLUMN_TIME)
            time = &view->columns->columns[i];
    }
    for (uint32_t row = 0; row < count; row++) {
        rows[row].row = row;
        rows[row].time_ns = time ? (int64_t)time->values[row] : 0;
    }
    err = number_series(view, rows);
    if (err == ERR_OK)
        qsort(rows, count, sizeof *rows, compare_rows);
    result->row_count = 0;
    for (uint32_t row = 0; row < count; row++) {
        /* Several shards may return the same label. Rows that have only tags are therefore kept
         * once. */
        if (row == 0 || rows[row].series != rows[row - 1].series ||
            view->tag_count < view->columns->count)
            result->rows[result->row_count++] = rows[row].row;
    }
    free(rows);
    return err;
}

static enum err order_columns(struct millrace_result *result, struct sort_view *view)
{
    const struct columns *columns = &result->columns;
    uint32_t *order = malloc(((size_t)columns->count + 1) * sizeof *order);
    uint32_t first_tag = 0;

    if (!order)
        return err_set(ERR_NO_MEMORY, "a result of %u columns", (unsigned)columns->count);
    free(result->order);
    for (uint32_t i = 0; i < columns->count; i++)
        order[i] = i;
    qsort_r(order, columns->count, sizeof *order, compare_columns, view);
    while (first_tag < columns->count && columns->columns[order[first_tag]].kind == COLUMN_TIME)
        first_tag++;
    view->tags = order + first_tag;
    while (first_tag + view->tag_count < columns->count &&
           columns->columns[view->tags[view->tag_count]].kind == COLUMN_TAG)
        view->tag_count++;
    result->order = order;
    return ERR_OK;
}

enum err result_keep(struct millrace_result *result, const char *const *fields, size_t field_count)
{
    struct sort_view view = {
        .columns = &result->columns, .fields = fields, .field_count = field_count};
    uint32_t count = result->columns.rows;

    free(result->rows);
    result->rows = malloc(((size_t)count + 1) * sizeof *result->rows);
    if (!result->rows)
        return err_set(ERR_NO_MEMORY, "a result of %u rows", (unsigned)count);
    for (uint32_t row = 0; row < count; row++)
        result->rows[row] = row;
    result->row_count = count;
    return order_columns(result, &view);
}

enum err result_order(struct millrace_result *result, const char *const *fields, size_t field_count,
                      uint64_t limit)
{
    struct sort_view view = {
        .columns = &result->columns, .fields = fields, .field_count = field_count};
    enum err err = order_columns(result, &view);

    if (err == ERR_OK)
        err = order_rows(result, &view);
    if (err == ERR_OK)
        result_cut(result, false, limit);
    return err;
}

void result_cut(struct millrace_result *result, bool descending, uint64_t limit)
{
    for (uint32_t at = 0; descending && at < result->row_count / 2; at++) {
        uint32_t row = result->rows[at];

        result->rows[at] = result->rows[result->row_count - 1 - at];
        result->rows[result->row_count - 1 - at] = row;
    }
    if (limit > 0 && result->row_count > limit)
        result->row_count = (uint32_t)limit;
}

/* ---- Reading (millrace.h) ------------------------------------------------------------------ */

static const struct column *column_at(const struct millrace_result *result, size_t column)
{
    return &result->columns.columns[result->order[column]];
}

bool result_find(const struct millrace_result *result, enum column_kind kind, const char *name,
                 size_t *ret_column)
{
    for (size_t i = 0; i < result->columns.count; i++) {
        if (column_at(result, i)->kind == kind && strcmp(column_at(result, i)->name, name) == 0) {
            *ret_column = i;
            return true;
        }
    }
    return false;
}

struct slice result_text(const struct millrace_result *result, size_t row, size_t column)
{
    struct millrace_value value = {0};

    if (column >= result->columns.count || !millrace_result_get(result, row, column, &value) ||
        value.type != MILLRACE_STRING_TYPE)
        return (struct slice){"", 0};
    return (struct slice){value.as.s.data, value.as.s.size};
}

int64_t result_time_ns(const struct millrace_result *result, size_t row)
{
    if (result->columns.count == 0 || column_at(result, 0)->kind != COLUMN_TIME)
        return 0;
    return (int64_t)column_at(result, 0)->values[result->rows[row]];
}

void result_fini(struct millrace_result *result)
{
    columns_fini(&result->columns);
    free(result->rows);
    free(result->order);
    *result = (struct millrace_result){0};
}

void millrace_result_free(struct millrace_result *result)
{
    if (!result)
        return;
    result_fini(result);
    free(result);
}

size_t millrace_result_rows(const struct millrace_result *result)
{
    return result->row_count;
}

size_t millrace_result_columns(const struct millrace_result *result)
{
    return result->columns.count;
}

const char *millrace_result_name(const struct millrace_result *result, size_t column)
{
    return column_at(result, column)->name;
}

enum millrace_kind millrace_result_kind(const struct millrace_result *result, size_t column)
{
    return (enum millrace_kind)column_at(result, column)->kind;
}

enum millrace_type millrace_result_type(const struct millrace_result *result, size_t column)
{
    return (enum millrace_type)column_at(result, column)->type;
}

uint64_t millrace_result_stale_ms(const struct millrace_result *result)
{
    return result->stale_ms;
}

int millrace_result_get(const struct millrace_result *result, size_t row, size_t at,
                        struct millrace_value *ret_value)
{
    const struct column *column = column_at(result, at);
    uint32_t place = result->rows[row];
    uint64_t bits = column->values[place];

    if (!column->present[place])
        return 0;
    ret_value->name = column->name;
    ret_value->type = (enum millrace_type)column->type;
    switch (column->type) {
    case FIELD_FLOAT:
        memcpy(&ret_value->as.f, &bits, sizeof ret_value->as.f);
        break;
    case FIELD_BOOL:
        ret_value->as.b = bits != 0;
        break;
    case FIELD_STRING:
        ret_value->as.s.data = bits >> 32 ? (const char *)column->text.data + (uint32_t)bits : "";
        ret_value->as.s.size = (size_t)(bits >> 32);
        break;
    default:
        ret_value->as.u = bits; /* Signed and unsigned integers share the same bits. */
        break;
    }
    return 1;
}

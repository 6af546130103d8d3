#include "storage/aggregate/aggregate.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/aggregate/aggregate_cell.h"
#include "storage/aggregate/aggregate_order.h"
#include "storage/aggregate/aggregate_table.h"
#include "storage/base/check.h"
#include "storage/codec/column_int.h"
#include "storage/codec/column_time.h"
#include "storage/query/marker.h"

/* ---- Groups, rows, fields ------------------------------------------------------------------ */

enum err aggregate_new(const struct query *query, uint64_t memory_max,
                       struct aggregate **ret_aggregate)
{
    struct aggregate *aggregate;

    if (query->agg == QUERY_RAW || query->agg >= QUERY_AGG_END)
        return err_set(ERR_INVALID, "unknown aggregate number %" PRIu32, query->agg);
    if (query->every_ns < 0)
        return err_set(ERR_INVALID, "invalid window of %" PRId64 " ns: the width must be positive",
                       query->every_ns);
    aggregate = calloc(1, sizeof *aggregate);
    if (aggregate == NULL)
        return err_set(ERR_NO_MEMORY, "aggregate: no memory to start");
    if (bytes_add(&aggregate->key, 1) == NULL) { /* So that the key's data is never NULL. */
        free(aggregate);
        return err_set(ERR_NO_MEMORY, "aggregate: no memory to start");
    }
    aggregate->query = query;
    aggregate->agg = query->agg == QUERY_DIGEST ? QUERY_SUM : (enum query_agg)query->agg;
    aggregate->shift_ns = query->every_ns > 0 ? query->origin_ns % query->every_ns : 0;
    if (aggregate->shift_ns < 0)
        aggregate->shift_ns += query->every_ns;
    aggregate->horizon_ns = INT64_MAX;
    aggregate->memory_max = memory_max;
    *ret_aggregate = aggregate;
    return ERR_OK;
}

void aggregate_set_horizon(struct aggregate *aggregate, int64_t horizon_ns)
{
    CHECK(horizon_ns == INT64_MAX || aggregate->agg == QUERY_LAST);
    aggregate->horizon_ns = horizon_ns;
}

bool aggregate_is_empty(const struct aggregate *aggregate)
{
    return aggregate->row_count == 0;
}

uint64_t aggregate_bytes(const struct aggregate *aggregate)
{
    return aggregate->memory;
}

void aggregate_clear(struct aggregate *aggregate)
{
    for (uint32_t i = 0; i < aggregate->field_count; i++) {
        struct aggregate_field *field = &aggregate->fields[i];
        bool may_own = field->type == FIELD_STRING || aggregate->memory != aggregate->charged;

        for (uint32_t row = 0; row < field->count && may_own; row++)
            aggregate_cell_fini(aggregate->agg, field->type, &field->cells[row]);
        field->count = 0;
    }
    for (uint32_t group = 0; group < aggregate->groups.count; group++)
        aggregate->latest[group].row = 0;
    if (aggregate->hashed > 0)
        memset(aggregate->row_slots, 0, aggregate->slot_count * sizeof *aggregate->row_slots);
    aggregate->row_count = aggregate->hashed = aggregate->row_last = 0;
    aggregate->memory = aggregate->charged;
}

void aggregate_free(struct aggregate *aggregate)
{
    if (aggregate == NULL)
        return;
    aggregate_clear(aggregate);
    for (uint32_t i = 0; i < aggregate->field_count; i++) {
        free(aggregate->fields[i].cells);
        free(aggregate->fields[i].name);
    }
    free(aggregate->fields);
    free(aggregate->latest);
    free(aggregate->runs);
    free(aggregate->rows);
    free(aggregate->row_slots);
    block_arena_fini(&aggregate->arena);
    bytes_fini(&aggregate->key);
    free(aggregate);
}

enum err aggregate_group(struct aggregate *aggregate, const struct slice *tag_values,
                         uint32_t *ret_group)
{
    struct bytes *key = &aggregate->key;

    bytes_clear(key);
    for (uint32_t i = 0; i < aggregate->query->group_count; i++)
        bytes_put_string(key, tag_values[i].data, tag_values[i].size);
    return aggregate_table_group(aggregate, ret_group);
}

enum err aggregate_series(struct aggregate *aggregate, const struct key_parts *series,
                          uint32_t *ret_group)
{
    aggregate_table_write_key(aggregate, series);
    return aggregate_table_group(aggregate, ret_group);
}

enum err aggregate_field(struct aggregate *aggregate, struct slice name, enum field_type type,
                         uint32_t *ret_field)
{
    uint32_t hash = (uint32_t)key_hash(name.data, name.size);
    enum err err;

    if (!aggregate_cell_takes(aggregate->agg, type)) {
        if (aggregate->query->field_count > 0)
            return err_set(ERR_INVALID,
                           "field %.*s is of type %s, which does not support this aggregate",
                           (int)name.size, name.data, field_type_name(type));
        *ret_field = AGGREGATE_SKIP;
        return ERR_OK;
    }
    for (uint32_t i = 0; i < aggregate->field_count; i++) {
        const struct aggregate_field *field = &aggregate->fields[i];

        if (field->name_hash != hash ||
            !slice_equal((struct slice){field->name, field->name_size}, name))
            continue;
        if (field->type != type)
            return err_set(ERR_TYPE_CONFLICT, "field %s is stored as %s and as %s", field->name,
                           field_type_name(field->type), field_type_name(type));
        *ret_field = i;
        return ERR_OK;
    }
    err = aggregate_table_add_field(aggregate, name, type);
    if (err == ERR_OK)
        *ret_field = aggregate->field_count - 1;
    return err;
}

/* ---- Adding rows --------------------------------------------------------------------------- */

/* The first row after `at` whose time is after `last_ns`, or `end`. It is probably `guess` rows
 * away, because most rows come at a steady rate. */
static uint32_t window_end(const int64_t *times_ns, uint32_t at, uint32_t end, int64_t last_ns,
                           uint32_t guess)
{
    uint32_t high, step = 1;

    if (guess < end - at && times_ns[at + guess - 1] <= last_ns && times_ns[at + guess] > last_ns)
        return at + guess;
    if (times_ns[end - 1] <= last_ns)
        return end;
    /* Most windows are short: double the step until it is too far, then halve the range. `at` is in
     * the window, `high` is not. */
    while (at + step < end && times_ns[at + step] <= last_ns) {
        at += step;
        step *= 2;
    }
    high = at + step < end ? at + step : end;
    while (high - at > 1) {
        uint32_t middle = at + (high - at) / 2;

        if (times_ns[middle] <= last_ns)
            at = middle;
        else
            high = middle;
    }
    return high;
}

bool aggregate_needs_times(const struct aggregate *aggregate)
{
    return aggregate->agg == QUERY_FIRST || aggregate->agg == QUERY_LAST || aggregate->query->times;
}

/* Adjacent runs of the same row become one, so that all series of a group are added at once. Not
 * for aggregates that read times, which need runs whose times ascend. */
static bool joins_runs(const struct aggregate *aggregate)
{
    return !aggregate_needs_times(aggregate);
}

static inline enum err add_run(struct aggregate *aggregate, uint32_t row, uint32_t start,
                               uint32_t rows)
{
    enum err err;

    if (aggregate->run_count > 0 && joins_runs(aggregate)) {
        struct aggregate_run *before = &aggregate->runs[aggregate->run_count - 1];

        if (before->cell == row && before->start + before->rows == start) {
            before->rows += rows;
            return ERR_OK;
        }
    }
    err = aggregate->run_count < aggregate->run_capacity ? ERR_OK
                                                         : aggregate_table_make_runs(aggregate, 1);
    if (err == ERR_OK)
        aggregate->runs[aggregate->run_count++] = (struct aggregate_run){start, rows, row};
    return err;
}

void aggregate_begin(struct aggregate *aggregate, const int64_t *times_ns)
{
    aggregate->times_ns = times_ns;
    aggregate->run_count = 0;
}

enum err aggregate_rows(struct aggregate *aggregate, uint32_t group, uint32_t start, uint32_t rows)
{
    const int64_t *times_ns = aggregate->times_ns;
    int64_t every_ns = aggregate->query->every_ns, first_ns = 0, last_ns = INT64_MIN;
    uint32_t before = 1;

    CHECK(group < aggregate->groups.count);
    for (uint32_t at = start, end = start + rows, next = end; at < end; at = next) {
        uint32_t row;
        enum err err;

        if (every_ns > 0) {
            /* Usually it is the next window. Finding it by division would take longer than the rest
             * of this loop. */
            if (at > start && last_ns < INT64_MAX - every_ns &&
                times_ns[at] <= last_ns + every_ns) {
                first_ns = last_ns + 1;
                last_ns += every_ns;
            } else {
                first_ns = aggregate_table_window(aggregate, times_ns[at], &last_ns);
            }
            next = window_end(times_ns, at, end, last_ns, before);
            before = next - at;
        }
        err = aggregate_table_find(aggregate, first_ns, group, &row);
        if (err == ERR_OK)
            err = add_run(aggregate, row, at, next - at);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

/* As window_end(), for a stride that goes on after `last_ns`. A division takes longer than all else
 * that is done for a short window. */
static uint32_t stride_window_end(const struct column_time_stride *stride, uint32_t at,
                                  int64_t last_ns, uint32_t guess)
{
    if (guess < stride->rows - at && column_time_at(stride, at + guess - 1) <= last_ns &&
        column_time_at(stride, at + guess) > last_ns)
        return at + guess;
    return (uint32_t)((last_ns - stride->first_ns) / stride->step_ns) + 1;
}

enum err aggregate_stride(struct aggregate *aggregate, uint32_t group,
                          const struct column_time_stride *stride)
{
    const int64_t every_ns = aggregate->query->every_ns;
    const int64_t end_ns = column_time_at(stride, stride->rows - 1);
    int64_t last_ns, first_ns = aggregate_table_window(aggregate, stride->first_ns, &last_ns);

    CHECK(group < aggregate->groups.count);
    for (uint32_t at = 0, before = 1, next;; at = next) {
        uint32_t row;
        enum err err = aggregate_table_find(aggregate, first_ns, group, &row);

        next = last_ns >= end_ns ? stride->rows : stride_window_end(stride, at, last_ns, before);
        before = next - at;
        if (err == ERR_OK)
            err = add_run(aggregate, row, stride->start + at, next - at);
        if (err != ERR_OK || next == stride->rows)
            return err;
        if (stride->step_ns <= every_ns && last_ns <= INT64_MAX - every_ns) {
            first_ns = last_ns + 1;
            last_ns += every_ns;
        } else {
            first_ns = aggregate_table_window(aggregate, column_time_at(stride, next), &last_ns);
        }
    }
}

enum err aggregate_singles(struct aggregate *aggregate, const uint32_t *groups, uint32_t rows)
{
    const int64_t *times_ns = aggregate->times_ns;
    int64_t first_ns = INT64_MAX, last_ns = INT64_MIN;
    bool joins = joins_runs(aggregate);
    uint32_t count = 0, before = UINT32_MAX;
    enum err err = ERR_OK;

    CHECK(aggregate->run_count == 0);
    for (uint32_t at = 0; at < rows; at++) {
        uint32_t row = 0;

        if (times_ns[at] < first_ns || times_ns[at] > last_ns)
            first_ns = aggregate_table_window(aggregate, times_ns[at], &last_ns);
        err = aggregate_table_find(aggregate, first_ns, groups[at], &row);
        if (err == ERR_OK && count == aggregate->run_capacity)
            err = aggregate_table_make_runs(aggregate, count + 1);
        if (err != ERR_OK)
            break;
        if (row == before && joins)
            aggregate->runs[count - 1].rows++;
        else
            aggregate->runs[count++] = (struct aggregate_run){at, 1, row};
        before = row;
    }
    aggregate->run_count = count;
    return err;
}

static enum err add_to_cells(struct aggregate *aggregate, const struct aggregate_field *field,
                             const struct aggregate_run *runs, uint32_t run_count,
                             const struct aggregate_column *column)
{
    if (!aggregate_table_is_timed(aggregate, field->type))
        return aggregate_cell_add(aggregate->agg, field->type, field->cells, runs, run_count,
                                  column, &aggregate->memory);
    aggregate_timed_add(aggregate->agg, field->type, field->cells, runs, run_count, column);
    return ERR_OK;
}

bool aggregate_skips_some(const struct query *query)
{
    return query->skip_nan ||
           (query->markers && (query->agg == QUERY_SUM || query->agg == QUERY_MEAN));
}

/* How many values there are before the first NaN that is to be skipped. */
static uint32_t count_numbers(const struct query *query, const uint64_t *bits, uint32_t count)
{
    uint32_t at = 0;

    while (at < count &&
           !(aggregate_order_nan(bits[at]) && (query->skip_nan || marker_is(bits[at]))))
        at++;
    return at;
}

/* Add runs. From the first NaN on that is to be skipped, add the pieces between NaNs. */
static enum err add_column(struct aggregate *aggregate, const struct aggregate_field *field,
                           const struct aggregate_run *runs, uint32_t run_count,
                           const struct aggregate_column *column)
{
    const uint64_t *bits = column->bits;
    const struct query *query = aggregate->query;
    uint32_t i =
        aggregate_skips_some(query) && field->type == FIELD_FLOAT && bits != NULL ? 0 : run_count;
    enum err err;

    while (i < run_count &&
           count_numbers(query, bits + runs[i].start, runs[i].rows) == runs[i].rows)
        i++;
    err = add_to_cells(aggregate, field, runs, i, column);
    for (; i < run_count; i++) {
        struct aggregate_run piece = runs[i];

        for (uint32_t end = piece.start + piece.rows; piece.start < end && err == ERR_OK;
             piece.start += piece.rows + 1) {
            piece.rows = count_numbers(query, bits + piece.start, end - piece.start);
            err = add_to_cells(aggregate, field, &piece, piece.rows > 0, column);
        }
    }
    return err;
}

enum err aggregate_values(struct aggregate *aggregate, uint32_t field_at, const uint8_t *present,
                          const uint64_t *bits, const char *text)
{
    const struct aggregate_column column = {aggregate->times_ns, present, bits, text};
    const struct aggregate_field *field = &aggregate->fields[field_at];
    enum err err;

    CHECK(field_at < aggregate->field_count);
    err = aggregate_table_make_cells(aggregate, field_at);
    if (err == ERR_OK)
        err = add_column(aggregate, field, aggregate->runs, aggregate->run_count, &column);
    return err == ERR_OK ? aggregate_table_check(aggregate) : err;
}

enum err aggregate_part(struct aggregate *aggregate, uint32_t group, int64_t time_ns,
                        uint32_t field, const struct aggregate_cell *part)
{
    int64_t last_ns;
    uint32_t row;
    enum err err;

    CHECK(group < aggregate->groups.count);
    CHECK(field < aggregate->field_count);
    err = aggregate_table_find(aggregate, aggregate_table_window(aggregate, time_ns, &last_ns),
                               group, &row);
    return err == ERR_OK ? aggregate_table_combine(aggregate, field, row, part) : err;
}

const struct aggregate_run *aggregate_runs(const struct aggregate *aggregate, uint32_t *ret_count)
{
    *ret_count = aggregate->run_count;
    return aggregate->runs;
}

enum err aggregate_add_sums(struct aggregate *aggregate, uint32_t field_at, unsigned form,
                            const struct simd_run *runs, uint32_t run_count,
                            const struct column_int_sums *sums)
{
    const struct aggregate_field *field = &aggregate->fields[field_at];
    enum err err = aggregate_table_make_cells(aggregate, field_at);

    CHECK(aggregate->agg == QUERY_SUM || aggregate->agg == QUERY_MEAN);
    if (err == ERR_OK)
        aggregate_cell_add_sums(field->cells, runs, run_count,
                                field->type == FIELD_FLOAT ? aggregate_sum_unit(form) : 1, sums);
    return err;
}

enum err aggregate_add_extremes(struct aggregate *aggregate, uint32_t field_at,
                                const struct simd_run *runs, uint32_t run_count,
                                const uint64_t *bits)
{
    const struct aggregate_field *field = &aggregate->fields[field_at];
    enum err err = aggregate_table_make_cells(aggregate, field_at);

    CHECK(aggregate->agg == QUERY_MIN || aggregate->agg == QUERY_MAX);
    if (err == ERR_OK)
        aggregate_cell_add_extremes(aggregate->agg, field->type, field->cells, runs, run_count,
                                    bits);
    return err;
}

enum err aggregate_add_values(struct aggregate *aggregate, uint32_t field_at,
                              const struct simd_run *runs, uint32_t run_count, const uint64_t *bits)
{
    const struct aggregate_column column = {.bits = bits};
    const struct aggregate_field *field = &aggregate->fields[field_at];
    enum err err = aggregate_table_make_cells(aggregate, field_at);

    CHECK(aggregate->agg != QUERY_FIRST);
    CHECK(aggregate->agg != QUERY_LAST);
    for (uint32_t i = 0; i < run_count && err == ERR_OK; i++) {
        const struct aggregate_run run = {runs[i].first, (uint32_t)(runs[i].end - runs[i].first),
                                          runs[i].into};

        err = add_column(aggregate, field, &run, 1, &column);
    }
    return err == ERR_OK ? aggregate_table_check(aggregate) : err;
}

bool aggregate_one_window(const struct aggregate *aggregate, int64_t time_ns, int64_t other_ns)
{
    int64_t last_ns;

    return aggregate_table_window(aggregate, time_ns, &last_ns) ==
           aggregate_table_window(aggregate, other_ns, &last_ns);
}

#include "node/query/core/fill.h"

#include "node/query/core/series_unknown.h"
#include "storage/base/check.h"

#include <math.h>

uint8_t fill_value(const struct fill_rule *rule, unsigned type, uint64_t *ret_bits)
{
    if (type == FIELD_UINT)
        return points_code(exact_store(exact_load(rule->value_type, rule->value), ret_bits));
    *ret_bits = field_type_is_number(type) ? points_cast(rule->value_type, type, rule->value) : 0;
    return 1;
}

void fill_begin(struct fill *fill, struct series_run *earliest, const struct series_run *start,
                bool descending)
{
    int64_t first_ns, last_ns;

    fill->cursor = series_set_cursor(earliest, descending);
    fill->start = start;
    fill->done = earliest == NULL && start == NULL;
    fill->has_previous = false;
    if (fill->done || fill->rule.kind == FILL_NONE)
        return;
    first_ns = start == NULL && fill->from_ns == INT64_MIN
                   ? series_set_time(earliest, 0)
                   : windows_start(fill->windows, start != NULL ? fill->start_ns : fill->from_ns);
    last_ns = windows_start(fill->windows, fill->to_ns - 1);
    fill->next_ns = descending ? last_ns : first_ns;
    fill->last_ns = descending ? first_ns : last_ns;
}

static double windows_between(const struct fill *fill, int64_t time_ns, int64_t other_ns)
{
    uint64_t span_ns = (uint64_t)time_ns - (uint64_t)other_ns;

    return round((double)(time_ns < other_ns ? -span_ns : span_ns) /
                 (double)fill->windows->every_ns);
}

/* Find the last value before an empty window in time, and return whether there is one. In
 * descending order, that is the point which has not been read yet. */
static bool carry(const struct fill *fill, uint64_t *bits)
{
    const struct series_cursor *cursor = &fill->cursor;

    if (cursor->descending && cursor->run != NULL)
        *bits = points_cast(cursor->run->type, fill->type, cursor->run->bits[cursor->at]);
    else if (!cursor->descending && fill->has_previous)
        *bits = fill->previous;
    else if (fill->start != NULL)
        *bits = points_cast(fill->start->type, fill->type, fill->start->bits[0]);
    else
        return false;
    return true;
}

bool fill_is_unknown(const struct fill *fill, int64_t start_ns)
{
    return (fill->has_end && start_ns >= fill->end_ns) ||
           series_unknown_has(fill->unknown, start_ns);
}

/* Compute the value of an empty window, and return its presence code, which is 0 for null. */
static uint8_t fill_window(const struct fill *fill, int64_t time_ns, uint64_t *bits)
{
    const struct series_run *run = fill->cursor.run;
    double before, after, slope;

    if (fill->rule.kind == FILL_VALUE)
        return fill_value(&fill->rule, fill->type, bits);
    *bits = fill->previous;
    if (fill_is_unknown(fill, time_ns))
        return 0;
    if (fill->rule.kind == FILL_CARRY)
        return carry(fill, bits);
    if (fill->rule.kind != FILL_LINEAR)
        return fill->rule.kind == FILL_PREVIOUS && fill->has_previous;
    if (!fill->has_previous || run == NULL || !field_type_is_number(fill->type))
        return 0;
    before = points_number(fill->type, fill->previous);
    after =
        points_number(fill->type, points_cast(run->type, fill->type, run->bits[fill->cursor.at]));
    slope = (after - before) /
            windows_between(fill, series_set_time(run, fill->cursor.at), fill->previous_ns);
    after = slope * windows_between(fill, time_ns, fill->previous_ns);
    *bits = points_cast(FIELD_FLOAT, fill->type, float_to_bits(before + after));
    return 1;
}

/* Copy points of the cursor's run to the rows from `row` on, as long as their timestamps match
 * those rows. Returns the first row that was not set. */
static uint32_t take_points(struct fill *fill, uint32_t row, uint32_t rows, int64_t *times_ns,
                            struct points to)
{
    const struct series_run *run = fill->cursor.run;
    uint32_t start = row, step = fill->cursor.descending ? UINT32_MAX : 1;
    bool any_time = fill->rule.kind == FILL_NONE;

    for (uint32_t at = fill->cursor.at; at < run->count && row < rows; at += step, row++) {
        if (any_time)
            times_ns[row] = series_set_time(run, at);
        else if (times_ns[row] != series_set_time(run, at))
            break;
        to.bits[row] = run->bits[at];
        to.present[row] = run->present == NULL || run->present[at];
    }
    for (uint32_t i = start; run->type != to.type && i < row; i++)
        to.bits[i] = points_cast(run->type, to.type, to.bits[i]);
    if (row > start) {
        fill->has_previous = true;
        fill->previous = to.bits[row - 1];
        fill->previous_ns = times_ns[row - 1];
        series_set_advance(&fill->cursor, row - start);
    }
    return row;
}

uint32_t fill_read(struct fill *fill, uint32_t capacity, int64_t *times_ns, struct points *points)
{
    uint32_t rows = 0;

    DCHECK(!fill->done);
    DCHECK(capacity > 0);
    points->type = fill->type;
    if (fill->rule.kind == FILL_NONE) {
        while (rows < capacity && fill->cursor.run != NULL)
            rows = take_points(fill, rows, capacity, times_ns, *points);
        fill->done = fill->cursor.run == NULL;
        return rows;
    }
    rows = windows_list(fill->windows, fill->next_ns, fill->last_ns, capacity, times_ns);
    for (uint32_t row = 0, next; row < rows; row = next) {
        next = fill->cursor.run ? take_points(fill, row, rows, times_ns, *points) : row;
        if (next == row)
            points->present[next++] = fill_window(fill, times_ns[row], &points->bits[row]);
    }
    fill->done = fill->cursor.descending ? times_ns[rows - 1] <= fill->last_ns
                                         : times_ns[rows - 1] >= fill->last_ns;
    if (!fill->done)
        fill->next_ns = fill->cursor.descending
                            ? windows_start(fill->windows, times_ns[rows - 1] - 1)
                            : windows_next(fill->windows, times_ns[rows - 1]);
    return rows;
}

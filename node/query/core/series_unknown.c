#include "node/query/core/series_unknown.h"

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/query/marker.h"

/* The periods of a series are one run. Each has its start as the timestamp, and its exclusive end
 * as the value. They ascend, and do not overlap. */

/* ---- The times of two columns, in one order ---- */

struct events {
    struct series_cursor a, b;
};

static struct series_run *column_of(const struct series *series, uint32_t column)
{
    return column > 0 ? series->columns[column] : NULL;
}

static struct events events_of(const struct series *series, uint32_t a, uint32_t b)
{
    return (struct events){series_set_cursor(column_of(series, a), false),
                           series_set_cursor(column_of(series, b), false)};
}

/* No row has the time INT64_MAX, so that stands for the end. */
static int64_t time_of(const struct series_cursor *cursor)
{
    return cursor->run != NULL ? series_set_time(cursor->run, cursor->at) : INT64_MAX;
}

static int64_t next_time(const struct events *events)
{
    return min_i64(time_of(&events->a), time_of(&events->b));
}

static void skip_event(struct events *events)
{
    series_set_advance(time_of(&events->a) <= time_of(&events->b) ? &events->a : &events->b, 1);
}

static uint64_t count_events(struct events events)
{
    uint64_t count = 0;

    for (; next_time(&events) != INT64_MAX; count++)
        skip_event(&events);
    return count;
}

/* The point of a column from before the range, or NULL unless it is later than the start value. */
static const struct series_run *after_start(const struct series *series,
                                            const struct series_unknown *from, uint32_t column)
{
    const struct series_run *run = column_of(series, column);
    const struct series_run *start = column_of(series, from->start);

    return run != NULL && start != NULL && series_set_time(run, 0) > series_set_time(start, 0)
               ? run
               : NULL;
}

/* ---- Where to search ---- */

/* The start of the window before the first empty one, or `found_ns` if that is earlier or no window
 * is empty. */
static int64_t before_first_gap(struct series_run *points, const struct windows *windows,
                                int64_t from_ns, int64_t to_ns, int64_t found_ns)
{
    struct series_cursor cursor = series_set_cursor(points, false);
    int64_t next_ns = windows_start(windows, from_ns);

    for (; time_of(&cursor) == next_ns; series_set_advance(&cursor, 1)) {
        from_ns = max_i64(from_ns, next_ns);
        next_ns = windows_next(windows, next_ns);
        if (from_ns >= found_ns || next_ns >= to_ns)
            return found_ns;
    }
    return min_i64(from_ns, found_ns);
}

int64_t series_unknown_search_within(const struct series_set *set,
                                     const struct series_unknown *from,
                                     const struct windows *windows, int64_t from_ns, int64_t to_ns)
{
    int64_t found_ns = from->is_plain && from_ns != INT64_MIN ? to_ns : from_ns;

    for (const struct series *series = set->first; series != NULL && found_ns > from_ns;
         series = series->next)
        found_ns =
            before_first_gap(series->columns[from->filled], windows, from_ns, to_ns, found_ns);
    return found_ns;
}

int64_t series_unknown_search_before(const struct series_set *set,
                                     const struct series_unknown *from, bool is_probed,
                                     int64_t range_ns)
{
    int64_t found_ns = range_ns;

    for (const struct series *series = set->first; series != NULL; series = series->next) {
        const struct series_run *start = column_of(series, from->start);
        const struct series_run *points = series->columns[from->filled];
        const struct series_run *probe = after_start(series, from, from->probe);

        if (start == NULL ||
            (from->is_plain && points != NULL && series_set_time(points, 0) <= range_ns))
            continue;
        if (!is_probed || (probe != NULL && !marker_is(probe->bits[0])))
            found_ns = min_i64(found_ns, series_set_time(start, 0));
    }
    return found_ns;
}

/* ---- Periods ---- */

static bool has_ended_before(const struct series *series, const struct series_unknown *from)
{
    const struct series_run *probe = after_start(series, from, from->probe);

    return (probe != NULL && marker_is(probe->bits[0])) ||
           after_start(series, from, from->start_marker) != NULL;
}

/* Add a period that lasts up to the window of a reading. */
static void add_period(struct series_run *periods, int64_t from_ns, int64_t reading_ns,
                       const struct windows *windows)
{
    int64_t to_ns = reading_ns == INT64_MAX ? INT64_MAX : windows_start(windows, reading_ns);

    if (from_ns >= to_ns ||
        (periods->count > 0 && from_ns < (int64_t)periods->bits[periods->count - 1]))
        return;
    periods->times_ns[periods->count] = (uint64_t)from_ns;
    periods->bits[periods->count++] = (uint64_t)to_ns;
}

static void add_periods(struct series_run *periods, const struct series *series,
                        const struct series_unknown *from, const struct windows *windows)
{
    struct events markers = events_of(series, from->markers, from->first_markers);
    struct events readings = events_of(series, from->readings, from->first_readings);
    int64_t after_reading_ns = INT64_MIN;

    if (has_ended_before(series, from))
        add_period(periods, INT64_MIN, next_time(&readings), windows);
    for (int64_t marker_ns; (marker_ns = next_time(&markers)) != INT64_MAX; skip_event(&markers)) {
        for (; next_time(&readings) < marker_ns; skip_event(&readings))
            after_reading_ns = next_time(&readings) + 1;
        if (next_time(&readings) > marker_ns)
            add_period(periods,
                       from->first_markers > 0 ? after_reading_ns
                                               : windows_start(windows, marker_ns),
                       next_time(&readings), windows);
    }
}

enum err series_unknown_find(struct series_set *set, const struct series_unknown *from,
                             const struct windows *windows)
{
    CHECK(from->markers > 0);
    CHECK(windows->every_ns > 0);
    for (struct series *series = set->first; series != NULL; series = series->next) {
        size_t most = (size_t)count_events(events_of(series, from->markers, from->first_markers)) +
                      has_ended_before(series, from);
        struct series_run *periods;

        if (most == 0)
            continue;
        periods = arena_take(&set->arena, 1, sizeof *periods + 2 * most * sizeof *periods->bits);
        if (periods == NULL)
            return set->arena.memory->refused;
        *periods = (struct series_run){.later = periods,
                                       .earlier = periods,
                                       .type = FIELD_INT,
                                       .times_ns = periods->bits + most};
        add_periods(periods, series, from, windows);
        series->columns[from->markers] = periods->count > 0 ? periods : NULL;
    }
    return ERR_OK;
}

bool series_unknown_has(const struct series_run *periods, int64_t start_ns)
{
    uint32_t low = 0, high = periods != NULL ? periods->count : 0;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (start_ns < series_set_time(periods, middle))
            high = middle;
        else if (start_ns >= (int64_t)periods->bits[middle])
            low = middle + 1;
        else
            return true;
    }
    return false;
}

/*
 * fill.h - reads one column of a series in runs, and adds a row for each empty window.
 *
 * The added rows are generated as they are read, so they take no memory. FILL_PREVIOUS refers to
 * the order of reading, which may be descending. A column without points yields no rows at all,
 * unless it has a start value. Windows that are unknown (series_unknown.h) stay null.
 *
 * Thread   The job's.
 */
#ifndef NODE_QUERY_CORE_FILL_H
#define NODE_QUERY_CORE_FILL_H

#include "node/query/core/series_set.h"
#include "storage/text/windows.h"

enum fill_kind {
    FILL_NONE, /* Add no rows. All other kinds expect points at the starts of windows. */
    FILL_NULL,
    FILL_VALUE,
    FILL_PREVIOUS,
    /* The previous value in time, in either order of reading, or else the start value. */
    FILL_CARRY,
    FILL_LINEAR, /* Interpolate between two numbers. Without them, the row is null. */
};

struct fill_rule {
    enum fill_kind kind;
    unsigned value_type; /* The type of `value`, the number that FILL_VALUE inserts. */
    uint64_t value;
};

struct fill {
    /* Set by the caller: */
    struct fill_rule rule;
    unsigned type;                 /* The type to which points are cast. */
    const struct windows *windows; /* Borrowed. */
    /* As in struct query. Without a lower bound, filling starts at the first point. */
    int64_t from_ns, to_ns;
    int64_t start_ns; /* With a start value, filling starts here instead of at `from_ns`. */
    const struct series_run *unknown; /* Borrowed: the unknown periods of the series, or NULL. */
    /* If `has_end`, no value is carried into windows that begin at `end_ns` or later. */
    bool has_end;
    int64_t end_ns;

    struct series_cursor cursor;
    const struct series_run *start; /* Borrowed. */
    bool done, has_previous;
    int64_t next_ns, last_ns; /* The first and the last window that remain to be read. */
    int64_t previous_ns;
    uint64_t previous;
};

/** Convert the number of a rule to a value of `type`. It becomes "" as a string, and false as a
 * boolean. Returns its presence code (points.h). */
uint8_t fill_value(const struct fill_rule *rule, unsigned type, uint64_t *ret_bits);

/** Whether no value may be carried into a window. */
bool fill_is_unknown(const struct fill *fill, int64_t start_ns);

/** Start reading a column of a series, which stays borrowed. `start` is NULL, or holds the start
 * value: the last one before `start_ns`, which must then be a real bound. */
void fill_begin(struct fill *fill, struct series_run *earliest, const struct series_run *start,
                bool descending);
/** Read up to `capacity` rows into the arrays, and return their number. Call it only while `done`
 * is false. */
uint32_t fill_read(struct fill *fill, uint32_t capacity, int64_t *times_ns, struct points *points);

#endif

/*
 * series_set.h - series with labels and columns of typed points, built from the results of shards.
 *
 *     series host=a <--> series host=b <--> ...         sorted by their labels
 *       column 0: run <--> run                          sorted by time: one run for each result
 *       column 1: run
 *
 * Empty windows take no memory. A point takes 8 bytes if the timestamps of its run are evenly
 * spaced, and 16 otherwise.
 *
 * Memory   All of it is charged. After an error, the set may hold a part of the result.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_CORE_SERIES_SET_H
#define NODE_QUERY_CORE_SERIES_SET_H

#include "node/query/core/arena.h"
#include "storage/query/columns.h"
#include "storage/query/points.h"

struct series_run {
    struct series_run *later, *earlier; /* The runs of a column form a ring. */
    uint32_t count;                     /* At least 1. */
    unsigned type;
    uint64_t first_ns, step_ns; /* They give the timestamps if `times_ns` is NULL. */
    uint64_t *times_ns;
    uint8_t *present; /* NULL if no value is null. */
    uint64_t bits[];
};

struct series {
    struct series *next, *before; /* NULL at the ends. */
    struct slice *labels;         /* A label that the series lacks is empty. */
    struct series_run *columns[]; /* The earliest run of each, or NULL if it is empty. */
};

/** To create an empty set, set the first four members and zero the rest. */
struct series_set {
    struct arena arena;
    const char *const *labels; /* Borrowed: the names of the labels, sorted. */
    uint32_t label_count, column_count;
    struct series *first, *last;
    uint64_t count, points; /* The numbers of series, and of points in all their columns. */
    char *text;             /* Owned: the bytes of all strings. It moves while the set grows. */
    size_t text_size, text_capacity;
};

/** A column of a result, and the column of the set that receives it. */
struct series_source {
    uint32_t column;
    const struct column *values; /* NULL if the result lacks the column. */
    const uint64_t *times_ns;    /* One for each row, or NULL if all rows have `time_ns`. */
    int64_t time_ns;
    bool with_gaps; /* Keep null values as points. */
    /* Skip the rows of series that the set lacks. It is the same in all sources of a result. */
    bool adds_no_series;
    /* Skip those of series that have points in the first source's column. Only that source says. */
    bool fills_empty;
};

/** Borrow a string from a result. Returns "" if the value is null or `column` is NULL. */
struct slice series_set_text(const struct column *column, uint32_t row);

/** Remove all series, and free their memory. */
void series_set_clear(struct series_set *set);

/** Add the points of a result. It must be sorted by the set's labels and then by time, and be later
 * than all points that these columns already have. ERR_LIMIT, ERR_BUSY, ERR_NO_MEMORY. */
MUST_CHECK enum err series_set_add(struct series_set *set, const struct columns *result,
                                   const struct series_source *sources, uint32_t source_count);

/** Remove the latest run of a column, if it has any. Its memory stays in the arena. */
void series_set_drop_run(struct series_set *set, struct series *series, uint32_t column);

/** Subtract from each number of a column the number that `other` has at the same time, with both
 * cast to `type`. A number without such a partner becomes 0. ERR_INVALID: an overflow. */
MUST_CHECK enum err series_set_subtract(struct series_set *set, uint32_t column, uint32_t other,
                                        unsigned type);

/** A position in one column of one series. */
struct series_cursor {
    struct series_run *run; /* NULL after the last point. */
    const struct series_run *start;
    uint32_t at;
    bool descending;
};

static inline struct series_cursor series_set_cursor(struct series_run *earliest, bool descending)
{
    struct series_run *run = earliest && descending ? earliest->earlier : earliest;

    return (struct series_cursor){run, run, run && descending ? run->count - 1 : 0, descending};
}

static inline int64_t series_set_time(const struct series_run *run, uint32_t at)
{
    return (int64_t)(run->times_ns ? run->times_ns[at] : run->first_ns + at * run->step_ns);
}

/** Advance by `count` points, which must all be in the cursor's current run. */
static inline void series_set_advance(struct series_cursor *cursor, uint32_t count)
{
    struct series_run *run = cursor->run;

    cursor->at += cursor->descending ? -count : count;
    if (cursor->at < run->count)
        return;
    run = cursor->descending ? run->earlier : run->later;
    cursor->at = cursor->descending ? run->count - 1 : 0;
    cursor->run = run == cursor->start ? NULL : run;
}

#endif

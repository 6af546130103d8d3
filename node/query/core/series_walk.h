/*
 * series_walk.h - streams the rows of a time range one series after another, oldest row first, and
 * gives each series the last values that it had before that range.
 *
 *     series a     5   |   6   7   8   |       WALK_SERIES with the start 5, WALK_ROWS
 *     series b     2   |               |       WALK_SERIES with the start 2
 *     series c         |       1       |       WALK_SERIES without a start, WALK_ROWS
 *
 * Shards find a last row only by reading backward, which also reverses the series. So the starts
 * are read first, and kept on a stack. Series come in the order of all their tags.
 *
 * A counter needs its readings on both sides of the range, as far as counter.h says. Those are read
 * first too, under a limit for each series that follows what the series need.
 *
 * Memory   That of one row_reader.h at a time, and the key and the value of each start. The start
 *          of a counter usually has COUNTER_RISES levels, and at most twice COUNTER_CHANGES.
 * Errors   Those of row_reader.h. After ERR_BUSY from series_walk_next(), it may be called again.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_CORE_SERIES_WALK_H
#define NODE_QUERY_CORE_SERIES_WALK_H

#include "node/query/core/row_reader.h"
#include "storage/aggregate/summary.h"
#include "storage/scan/scan_value.h"

struct series_walk;

/** A field whose last value before the range is needed. */
struct series_walk_lookback {
    const char *field;
    const char *marker; /* Its marker field (marker.h), or NULL if markers do not end a value. */
    unsigned type;      /* As in struct row_column. */
    bool is_counter;    /* Its start has levels in place of a value. */
    bool is_after;      /* For a counter: those that follow the range. */
    int64_t oldest_ns;  /* Earlier rows are not searched. */
};

/** What to read. All that it points to is borrowed until the walk is freed, except for `query`. */
struct series_walk_read {
    const struct query *query; /* The table, the time range, the conditions and the groups. */
    /* These are as for row_reader_new_merged() and row_reader_select(). */
    const char *const *databases, *const *fields;
    const struct row_column *columns;
    uint32_t field_count, column_count;
    const struct series_walk_lookback *lookbacks;
    uint32_t lookback_count;
    /* Return only the first row of each series that the first lookback would accept. */
    bool only_first;
};

/** The last value of a series before the range. */
struct series_walk_start {
    struct scan_value value; /* It is null if there is none, or if a marker has ended it. */
    int64_t time_ns;
    const struct counter_level *levels; /* Oldest first. Borrowed until the walk is freed. */
    uint32_t level_count;
};

/** The counter of one series. It must not move, since `state` points to `name`. */
struct series_walk_counter {
    struct counter state;
    struct series_walk_start after; /* The caller sets it. */
    char name[84];                  /* Tags that do not fit are left out. */
};

enum series_walk_next {
    WALK_MORE,    /* Nothing is ready yet. */
    WALK_REQUEST, /* As ROW_REQUEST. */
    WALK_SERIES,  /* A series begins, which has a start or rows. */
    WALK_ROWS,    /* The run has further rows of that series. */
    WALK_END,
};

MUST_CHECK enum err series_walk_new(struct job_env *env, const struct series_walk_read *read,
                                    struct series_walk **ret_walk);
void series_walk_free(struct series_walk *walk, struct job_env *env); /* NULL is allowed. */

/** Advance. With WALK_ROWS, *ret_run is borrowed until the next call. */
MUST_CHECK enum err series_walk_next(struct series_walk *walk, struct job_env *env,
                                     enum series_walk_next *ret_next, struct row_run *ret_run);

/** The starts of the current series, one for each lookback. They are borrowed until the next
 * series, and their texts until the walk is freed. */
const struct series_walk_start *series_walk_starts(const struct series_walk *walk);
/** Begin the current series' counter for a call, from the start of lookback number `lookback`. */
void series_walk_begin_counter(const struct series_walk *walk, uint32_t lookback,
                               const struct summary_call *call,
                               struct series_walk_counter *counter);
/** All tags of the current series, borrowed until the next call of series_walk_next(). */
const struct order_tags *series_walk_tags(const struct series_walk *walk);
/** The key of the current series' group (order_key.h), borrowed until the next series. */
struct slice series_walk_group(const struct series_walk *walk);

#endif

/*
 * period_finder.h - divides the time of one series into periods, in each of which a field, or a
 * condition on fields, keeps one value.
 *
 *     rows       a      |   a    b  b       marker    b          |
 *     periods           |-- a --|---- b ----|unknown |-- b --|unknown
 *                      from                                max_age  end
 *
 * The fields that decide are the *keys*. As in time_weighted.h, the value of a key holds until its
 * next value or its staleness marker, but for the maximum age at most. A condition reads the values
 * that hold at each moment, even if they come from different rows, and is unknown if one of them
 * is.
 *
 * The periods are listed without gaps, so that they can serve as the windows of a summary. The
 * first begins at INT64_MIN, and those whose value is unknown are null. Two neighbors never have
 * the same value. The last period is *open*, and all others are final.
 *
 * Memory   17 bytes and the text for each listed period, and one text for each key.
 * Errors   Those of job_memory.h and scan_expression.h. After one, only period_finder_free() is
 *          allowed.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_CORE_PERIOD_FINDER_H
#define NODE_QUERY_CORE_PERIOD_FINDER_H

#include "node/query/core/series_walk.h"

struct period_finder;

/** What defines the periods. All that it points to is borrowed until the finder is freed. */
struct period_rule {
    const struct job_field *keys; /* Their names in the condition, and their types. */
    uint32_t key_count;
    struct slice condition;  /* As in row_filter.h. If it is empty, there is exactly one key. */
    int64_t max_age_ns;      /* 0: a value holds until the next one. */
    int64_t from_ns, end_ns; /* Periods are clipped to this range, whose end is exclusive. */
};

/** The periods of the current series. They are borrowed until the finder changes. */
struct period_list {
    uint32_t count;
    int64_t *starts_ns;
    struct points values;
};

MUST_CHECK enum err period_finder_new(struct job_env *env, const struct period_rule *rule,
                                      struct period_finder **ret_finder);
void period_finder_free(struct period_finder *finder); /* NULL is allowed. */

/** Begin a series, with the start of each key. No value holds beyond its watermarks. */
MUST_CHECK enum err period_finder_begin(struct period_finder *finder,
                                        const struct series_walk_start *starts,
                                        struct watermarks_end watermarks);
/** Add 1 to SCAN_VECTOR_ROWS rows within the range, whose times ascend strictly. Their first
 * columns are the value and then the marker of each key. Nothing stays borrowed. */
MUST_CHECK enum err period_finder_add(struct period_finder *finder, const struct row_run *run);
/** End the series. Its open period is then unknown. */
MUST_CHECK enum err period_finder_end(struct period_finder *finder);

const struct period_list *period_finder_list(const struct period_finder *finder);
/** Remove the final periods from the list. An unknown one takes their place. */
void period_finder_forget(struct period_finder *finder);

#endif

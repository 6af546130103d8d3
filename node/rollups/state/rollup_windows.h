/*
 * rollup_windows.h - which windows a continuous query has to compute, and when.
 *
 * The pending windows of a query are a set of time ranges. They are computed in steps, newest
 * first:
 *
 *     horizon
 *        |    [ late ]        [ late   ]              [ newest  ]      a set of ranges
 *                                              <-- step 2 | step 1     computed from the end
 *
 * A set has a fixed size, because it has to fit into a mark. When it is full, it closes its
 * narrowest gap. It may thus gain windows, which only costs time, but it never loses one. If every
 * range that is added consists of whole windows, so do the ranges of the set.
 *
 * Thread   Any.
 */
#ifndef NODE_ROLLUPS_STATE_ROLLUP_WINDOWS_H
#define NODE_ROLLUPS_STATE_ROLLUP_WINDOWS_H

#include "storage/text/windows.h"

enum { ROLLUP_RANGES_MAX = 256 };

/** The end of the last window that can be computed. It is not INT64_MAX, which a query takes to
 * mean "up to now". */
#define ROLLUP_END_NS (INT64_MAX - 1)

struct rollup_range {
    int64_t from_ns, to_ns; /* The end is exclusive. The range is empty unless from_ns < to_ns. */
};

/** A set of windows. A zeroed set is empty. */
struct rollup_windows {
    uint32_t count;
    /* They ascend, and no two of them touch. The extra one is used only while a range is being
     * added. */
    struct rollup_range ranges[ROLLUP_RANGES_MAX + 1];
};

static inline bool rollup_windows_is_empty(struct rollup_range range)
{
    return range.from_ns >= range.to_ns;
}

static inline struct rollup_range rollup_windows_common(struct rollup_range a,
                                                        struct rollup_range b)
{
    return (struct rollup_range){a.from_ns > b.from_ns ? a.from_ns : b.from_ns,
                                 a.to_ns < b.to_ns ? a.to_ns : b.to_ns};
}

/** Return the smallest range that contains both ranges. */
struct rollup_range rollup_windows_span(struct rollup_range a, struct rollup_range b);
/** Return the windows that contain any time from `first_ns` to `last_ns`, both inclusive. */
struct rollup_range rollup_windows_around(const struct windows *windows, int64_t first_ns,
                                          int64_t last_ns);
/** Return the start of the first window that begins at or after `time_ns`. */
int64_t rollup_windows_first_whole(const struct windows *windows, int64_t time_ns);
/** Count the windows in a range. If their widths vary, the result is an estimate. */
uint64_t rollup_windows_count(const struct windows *windows, struct rollup_range range);

/* ---- Sets ---------------------------------------------------------------------------------- */

void rollup_windows_add(struct rollup_windows *set, struct rollup_range range);
/** Close the narrowest gaps until at most `count_max` ranges remain. That must be at least 1. */
void rollup_windows_coarsen(struct rollup_windows *set, uint32_t count_max);
/** Remove the windows that begin before `horizon_ns`, and return their number. */
uint64_t rollup_windows_expire(struct rollup_windows *set, const struct windows *windows,
                               int64_t horizon_ns);
/** Choose the windows to compute next: the newest adjacent ones, at least one and at most about
 * `count`. The set must not be empty. */
struct rollup_range rollup_windows_step(const struct rollup_windows *set,
                                        const struct windows *windows, uint64_t count);
/** Remove the windows that rollup_windows_step() has just returned. */
void rollup_windows_done(struct rollup_windows *set, struct rollup_range step);
/** Move a random number of the newest windows to `skipped`, but never all. The set must not be
 * empty. */
void rollup_windows_skip(struct rollup_windows *set, const struct windows *windows, uint64_t random,
                         struct rollup_windows *skipped);

/* ---- Time ---------------------------------------------------------------------------------- */

/** Return a width such that every window consists of whole intervals of that width, counted from
 * the windows' offset. Counting rows by such intervals finds the changed windows in any time
 * zone. */
int64_t rollup_windows_grain_ns(const struct windows *windows);
/**
 * Return the time of the first round after `now_ns`.
 *
 * `every_ns` is the interval of RESAMPLE EVERY, or 0 for the default. For windows of up to a
 * minute, the default is their width, but at least a second. For wider windows, it is a tenth of
 * their width, but at least a minute. Unless the interval is longer than a window, there is also a
 * round whenever a window ends.
 */
int64_t rollup_windows_next_round(const struct windows *windows, int64_t every_ns, int64_t now_ns);

#endif

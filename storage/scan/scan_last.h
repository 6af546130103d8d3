/*
 * scan_last.h - the newest value of each field of each series of a region.
 *
 * Only these values are collected, so a region can have many series, and all of their past. Sources
 * are read from the newest to the oldest: of two values with one time, the one found first wins.
 *
 * Sources that are older than the values found for all their series are skipped. Older periods
 * (scan_period.h) are read only for the series that still lack a value.
 *
 * More work is avoided if there are few series:
 *   - A head block is not opened if its directory has none of them.
 *   - A few values of a head block are looked up one by one (block_newest.h), without decoding the
 *     others.
 *
 * If a value is beyond the horizon (present.h), a second search finds those before it. The log
 * indexes of their sources tell which of the two was stored later, as far as that is still known.
 *
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_LAST_H
#define STORAGE_SCAN_SCAN_LAST_H

#include "storage/block/block_newest.h"
#include "storage/last_values/last_cache.h"
#include "storage/scan/scan_regions.h"

struct scan_last;
struct scan_last_cell;

/** Called between two periods, with the times of the one that was read. It may clear `lacks` for
 * the series whose older values do not matter. */
typedef enum err (*scan_last_period_cb)(void *arg, struct scan_last *last,
                                        struct timeline_range times);

struct scan_last {
    struct scan_decode *decode;       /* Borrowed. */
    struct scan_period *period;       /* Borrowed. */
    scan_last_period_cb after_period; /* The caller may set it and its `arg`. */
    void *arg;
    uint64_t budget;               /* Bytes that may be used. */
    uint64_t used;                 /* Bytes that are used. */
    bool full;                     /* The values did not fit the budget: take a smaller region. */
    struct scan_last_cell **cells; /* Owned: by column, then by slot. NULL: no value yet. */
    uint32_t column_capacity;
    struct block_newest block; /* The head block in which values are looked for one by one. */
    uint32_t slots;            /* Series of the region. */
    int64_t known_ns; /* The time of the oldest value once all are found, INT64_MIN before. */
    bool *lacks; /* Owned: by slot, whether older periods are read. NULL in the first period. */
    /* `after_period` has given up a series that lacked a value, or a value has given way. */
    bool is_partial;
    int64_t horizon_ns; /* Of present_horizon(). */
    bool is_ahead;      /* A value is after it. */
    uint64_t rows;      /* Rows that were read since `known_ns` was computed. */
};

void scan_last_init(struct scan_last *last, struct scan_regions *regions);
void scan_last_fini(struct scan_last *last);

/** Drop the values found before, and go through a region of scan_regions_run_series(). The errors
 * of scan_decode_region(), scan_period_enter() and `after_period`. */
MUST_CHECK enum err scan_last_region(struct scan_last *last, const struct scan_region *region);

/** Fail with ERR_LIMIT if the series that have values are certain to be in more groups than the
 * query's `groups_max`. This reads no key, so it saves building an aggregate that is discarded. */
MUST_CHECK enum err scan_last_check_groups(const struct scan_last *last);

/** Hand out one row for each series of the region that has a value, in order of their ids; its time
 * is that of its newest value. Errors: `take`'s; ERR_NO_MEMORY. */
MUST_CHECK enum err scan_last_run(const struct scan_last *last, scan_merge_cb take, void *arg);

/** The value of a column and a series; its text is borrowed. False: there is none. */
bool scan_last_value(const struct scan_last *last, uint32_t column, uint32_t slot,
                     struct last_value *ret_value);

/** Add the values that scan_last_run() hands out to `found`, each with its own time. */
void scan_last_tell(const struct scan_last *last, struct last_found *found);

#endif

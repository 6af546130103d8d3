/*
 * row_set.h - an exact set of rows of one shard, by series id and timestamp, read in place.
 *
 *     for each run: u32 series | u32 count | i64 first | u64 step
 *
 * A run has the timestamps first, first + step, ... of one series, so rows at a regular interval
 * take one run however many they are. A run of one row has step 0. Runs ascend by series and time,
 * and do not overlap. A set has at least one run. From level 7 on a run with count 0 is a *range*,
 * which has every timestamp from first to first + step.
 *
 * Bytes from outside must pass row_set_is_valid() before any other use.
 *
 * Thread   Any.
 */
#ifndef STORAGE_BLOCK_ROW_SET_H
#define STORAGE_BLOCK_ROW_SET_H

#include "storage/base/bytes.h"
#include "storage/base/slice.h"

enum {
    ROW_SET_RUN_SIZE = 24,
    ROW_SET_RUNS_MAX = 4096,
    ROW_SET_SIZE_MAX = ROW_SET_RUNS_MAX * ROW_SET_RUN_SIZE,
};

#define ROW_SET_NONE UINT32_MAX

/** Add a row that sorts after all rows of the set. False: the set is full, or set->failed. */
bool row_set_add(struct bytes *set, uint32_t series, int64_t time_ns);
/** Append a run of `count` rows at equal intervals, or a range if `count` is 0. The caller must
 * keep the runs sorted and within the limit, or validate the set afterward. */
void row_set_put_run(struct bytes *set, uint32_t series, int64_t first_ns, int64_t last_ns,
                     uint32_t count);

bool row_set_is_valid(struct slice set);
bool row_set_has_ranges(struct slice set);
bool row_set_has(struct slice set, uint32_t series, int64_t time_ns);
/** The number, from 1, of the last run that starts at or before a row; 0: there is none. */
uint32_t row_set_run_of(struct slice set, uint32_t series, int64_t time_ns);
/** Whether the set has a row of a series from `id_min` to `id_max`. */
bool row_set_has_series(struct slice set, uint32_t id_min, uint32_t id_max);
/** The earliest and the latest timestamp in the set. */
void row_set_times(struct slice set, int64_t *ret_first_ns, int64_t *ret_last_ns);

/** The number of different series in a set. */
uint32_t row_set_series_count(struct slice set);
/** List those series, in their order, and return their number. It is at most ROW_SET_RUNS_MAX. */
uint32_t row_set_series(struct slice set, uint32_t *ret_ids);
/** Copy a set into the empty `out`, with different series IDs. `ids` has one for each series of the
 * set, in their order, and ROW_SET_NONE omits a series. The result is valid if it is not empty and
 * the IDs are distinct. */
void row_set_renumber(struct slice set, const uint32_t *ids, struct bytes *out);

#endif

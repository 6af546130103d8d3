/*
 * rollup_state.h - the progress of continuous queries, as the `state` of a mark.
 *
 * All queries that read one retention policy share one mark in each shard. Together, the marks say:
 * each window with a change up to `since` has been computed, or is pending. Every mark has the
 * progress of the whole site as it was when that mark was saved, so merging the marks is safe even
 * if only some were saved. A query that a mark does not list has read nothing of that shard.
 *
 *     u8 1 | u64 producer, u32 epoch of the fence | for each query:
 *         u64 id | i64 horizon | i64 from, i64 to of `seen` | u16 ranges | each: i64 from, i64 to
 *
 * Thread   Any.
 */
#ifndef NODE_ROLLUP_ROLLUP_STATE_H
#define NODE_ROLLUP_ROLLUP_STATE_H

#include "node/rollup/rollup_windows.h"
#include "storage/base/bytes.h"

#define ROLLUP_MARK_NAME "continuous-queries"

enum { ROLLUP_STATE_VERSION = 1, ROLLUP_STATE_SIZE_MAX = 20 * 1024 };

struct rollup_progress {
    uint64_t id; /* As in struct rollup. */
    /* The latest cutoff that the source has had; INT64_MIN: none. It stays when a longer retention
     * moves the cutoff back, since the rows do not return. */
    int64_t horizon_ns;
    struct rollup_range seen; /* Contains all windows that were ever pending. */
    struct rollup_windows pending;
};

/** Begin a state. The epoch makes the first save of a new leader differ from the one before, so
 * that the version of the mark changes, and its predecessor can no longer save. */
void rollup_state_begin(uint64_t producer, uint32_t epoch, struct bytes *out);
/** Append one of `count` queries. Its ranges are coarsened so that all fit. */
void rollup_state_put(const struct rollup_progress *progress, uint32_t count, struct bytes *out);

/** The producer of the leader that saved a state; 0: it is empty. */
uint64_t rollup_state_producer(struct slice state);
/** Merge what untrusted bytes say about progress->id into `progress`. They may be empty. ERR_END:
 * they do not list it; ERR_CORRUPT, ERR_VERSION. */
MUST_CHECK enum err rollup_state_merge(struct slice state, struct rollup_progress *progress);

#endif

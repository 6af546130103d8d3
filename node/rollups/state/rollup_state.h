/*
 * rollup_state.h - the progress of continuous queries, which is stored as the `state` of a mark.
 *
 * All queries that read one retention policy share one mark in each shard. Together, these marks
 * guarantee that every window with a change up to their `since` has been computed or is pending.
 *
 * The marks are saved one after another, so a round may fail when only some are saved. Each mark
 * therefore holds the pending windows of the whole site, as they were when it was saved, and a
 * round merges all of them. A query that a mark does not list has read nothing of that shard.
 *
 *     u8 version | u64 producer, u32 epoch of the fence
 *     version 2: i64 checked | i64 needed | i64 working | i64 expired | string frozen
 *     for each query:
 *         u64 id | i64 horizon | i64 from, i64 to of `seen`
 *         version 2: u64 lost windows | i64 from, i64 to of them
 *         u16 ranges | each: i64 from, i64 to
 *
 * Only version 2 is written. The shards read its head to find out when they may remove rows
 * (shard_rollups.c).
 *
 * Thread   Any.
 */
#ifndef NODE_ROLLUPS_STATE_ROLLUP_STATE_H
#define NODE_ROLLUPS_STATE_ROLLUP_STATE_H

#include "node/rollups/state/rollup_frozen.h"
#include "node/rollups/state/rollup_windows.h"
#include "storage/base/err.h"

#define ROLLUP_MARK_NAME "continuous-queries"

enum { ROLLUP_STATE_VERSION = 2, ROLLUP_STATE_SIZE_MAX = 20 * 1024 };

/** The part of a state that applies to all queries of the source. */
struct rollup_head {
    uint8_t version;   /* 0 if the state is empty. */
    uint64_t producer; /* The producer of the leader that saved the state. */
    /* That leader's epoch. It makes the first state of a new leader differ from the previous one,
     * so that the mark gets a new version and the old leader can no longer save it. */
    uint32_t epoch;

    /* Version 1 lacks the remaining members. They are then INT64_MIN, INT64_MIN, INT64_MIN,
     * INT64_MAX and empty. */
    int64_t checked_ns; /* When the last urgent round began, by the site's clock. */
    int64_t needed_ns;  /* The start of the oldest pending window; INT64_MAX if none is pending. */
    int64_t working_ns; /* Like needed_ns, but ignoring the queries that are failing. */
    /* Windows that begin before this time may lack rows that were rejected as too old. */
    int64_t expired_ns;
    struct slice frozen; /* A list as in rollup_frozen.h, borrowed. */
};

/** The number of windows whose result is permanently missing or stale, and a range that contains
 * all of them. */
struct rollup_lost {
    uint64_t count;
    struct rollup_range range;
};

struct rollup_progress {
    uint64_t id; /* The ID of the query, as in struct rollup. */
    /* The latest retention cutoff that the source has ever had; INT64_MIN if it had none. It does
     * not follow the cutoff back when the retention is extended, because the rows do not return. */
    int64_t horizon_ns;
    struct rollup_range seen; /* A range that contains every window that was ever pending. */
    struct rollup_lost lost;
    struct rollup_windows pending;
};

/** Append the head of a state, in version 1 or 2. */
void rollup_state_begin(const struct rollup_head *head, struct bytes *out);
/** Append the progress of one query, out of `count` in all. Its pending ranges are coarsened so
 * that all queries fit. */
void rollup_state_put(const struct rollup_head *head, const struct rollup_progress *progress,
                      uint32_t count, struct bytes *out);

/** Read the head from untrusted bytes, which may be empty. Errors: ERR_CORRUPT, ERR_VERSION. */
MUST_CHECK enum err rollup_state_head(struct slice state, struct rollup_head *ret_head);
/** Find the query progress->id in untrusted bytes, which may be empty, and merge what they say into
 * `progress`. Errors: ERR_END if they do not list the query; ERR_CORRUPT, ERR_VERSION. */
MUST_CHECK enum err rollup_state_merge(struct slice state, struct rollup_progress *progress);

#endif

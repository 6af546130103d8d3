/*
 * compact_plan.h - choose the segments that a shard's leader orders to be merged.
 *
 *     window   | ######## ####  ## ## ## #  |          sizes of a window's segments, oldest first
 *                 full    '-- tier 1   '-- tier 0
 *
 * TIERS     Segments of one database and window are merged when `fanout` of them have about the
 *           same size. So a byte is written once for each power of `fanout` between the size of a
 *           seal and `bytes_max`. Smaller segments between them come along.
 * FULL      A segment of more than half of `bytes_max` is not merged again, and no merged segment
 *           has more than `bytes_max`.
 * OVER      When a window's time is over and nothing was added to it for a while, its remaining
 *           segments become one, unless one of them is nearly all of it.
 * SPANS     A file has a fixed overhead, which a day of a few sensors does not outweigh. Time is
 *           divided into spans of 32 days. Once a span is over, its adjacent small segments become
 *           one under the conditions of OVER. Only databases without a retention take part, since
 *           a retention frees the files of single windows.
 * OUTDATED  When there is nothing else to do, segments of an older version are rewritten alone,
 *           newest first, as far as `convert_bytes` allows.
 * DEAD      A segment is rewritten, alone if need be, if it has rows that are due to be erased
 *           (proof.h), or if most of it is before the cutoff.
 * CUTS      Only segments of one `stretch` are merged, so nothing is merged across a cut.
 * RUNS      Rows of a later segment win over those of an earlier one. So no other segment of the
 *           same database with overlapping times may lie between the inputs, or between them and
 *           the place of the merged segment (manifest.h).
 *
 * Thread    Any; it works on its arguments alone.
 */
#ifndef STORAGE_COMPACTION_COMPACT_PLAN_H
#define STORAGE_COMPACTION_COMPACT_PLAN_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/block/seal_order.h"

struct compact_segment {
    uint64_t number;
    uint32_t database;
    int64_t window_first_ns, window_last_ns;
    int64_t time_min_ns, time_max_ns; /* The time range of its rows, for reclaim.h. */
    uint64_t last_index;              /* The log index up to which it has rows. */
    uint32_t stretch;                 /* How many cuts of its database are below `last_index`. */
    uint64_t bytes;                   /* 0: it has no rows. */
    bool busy;      /* Not to be chosen: it is not made yet, or waits to be dropped. */
    bool corrupt;   /* It is left out of SPANS and OUTDATED, which can wait for its repair. */
    bool dead;      /* To be rewritten: DEAD, above. */
    bool permanent; /* Its database has no retention: SPANS, above. */
    bool outdated;  /* It may shrink in the current version: OUTDATED, above. */
};

struct compact_rules {
    uint32_t fanout;        /* 2 or more: TIERS, above. */
    uint64_t bytes_max;     /* The largest size of a merged segment. */
    int64_t now_ns;         /* Windows that end before it are over. */
    uint64_t quiet_index;   /* Segments up to this log index are old enough for OVER, above. */
    uint64_t convert_bytes; /* The bytes that may be written for OUTDATED, above. */
    /* Whether a database has no retention, for store_plan_compactions(). NULL: all have one. */
    bool (*keeps_all)(const void *ctx, struct slice database);
    /* The bytes that a database may have in this shard, or UINT64_MAX. NULL: none has a limit. */
    uint64_t (*size_limit)(const void *ctx, struct slice database);
    const void *ctx;
};

/** What a conversion writes besides its segment: a seal, and the manifest twice. */
enum { COMPACT_CONVERT_OVERHEAD = 256 * 1024 };

/**
 * Choose up to `most` compactions that have no segment in common.
 *
 * segments   the shard's line-up, in log order: manifest.h
 * Errors     ERR_NO_MEMORY
 */
MUST_CHECK enum err compact_plan(const struct compact_segment *segments, uint32_t count,
                                 const struct compact_rules *rules, uint32_t most,
                                 struct seal_compaction *ret_compactions, uint32_t *ret_count);

/** Whether the inputs are all there, in this order and of one database, and may be merged: RUNS,
 * above. Their places go into `ret_at`, an array of SEAL_INPUTS_MAX. */
bool compact_plan_allows(const struct compact_segment *segments, uint32_t count,
                         const struct seal_compaction *compaction, uint32_t *ret_at);

#endif

/*
 * compact_plan.h - choose the segments that a shard's leader orders to be merged.
 *
 *     window   | ######## ####  ## ## ## #  |          sizes of a window's segments, oldest first
 *                 full    '-- tier 1   '-- tier 0
 *
 * TIERS     Segments of one database and window are merged when `fanout` of them have about the
 *           same size. So a byte is written once for each power of `fanout` between the size of a
 *           seal and `bytes_max`. Smaller segments between them come along. So many segments
 *           of any smaller sizes are also merged if they lie before a larger one.
 * FULL      A segment of more than half of `bytes_max` is not merged again, and no merged segment
 *           has more than `bytes_max`.
 * OVER      When a window's time is over and nothing was added to it for a while, its remaining
 *           segments become one, unless one of them is nearly all of it.
 * SPANS     A file has a fixed overhead, which a day of a few sensors does not outweigh. Time is
 *           divided into spans of 32 days, or of 2 to 16 if that is needed for a retention to
 *           cover 24 of them. Once a span is over, its adjacent small segments become one. So do
 *           those of a span in the far future, which a device with a wrong clock fills. Under a
 *           size limit, the result has at most 1/64 of the limit.
 * PILES     The rules above cannot merge segments that lie between each other's inputs, such as the
 *           oldest parts of seals and the days that some of them cover. Once `fanout` of those have
 *           rows of one day, they are merged by TIERS across windows, with what lies between them.
 *           A large segment of a window that has few others stays as it is, and divides the pile.
 * OUTDATED  When there is nothing else to do, segments of an older version are rewritten alone,
 *           newest first, as far as `convert_bytes` allows.
 * DEAD      A segment is rewritten, alone if need be, if it has rows that are due to be erased
 *           (proof.h). So is one whose expired rows cover half of its time or an eighth of the
 *           retention, unless it is a span that will expire as a whole.
 * CUTS      Only segments of one `stretch` are merged, so nothing is merged across a cut.
 * RUNS      Rows of a later segment win over those of an earlier one. So no other segment of the
 *           same database with overlapping times may lie between the inputs, or between them and
 *           the place of the merged segment (manifest.h). Such a segment divides a merge, and the
 *           parts before and after it are considered on their own.
 * BATCHES   Removing a segment from a large manifest rewrites all of it. A plan therefore has many
 *           compactions if they are small, and a replica adopts them together (compact.h).
 *           Only the records after the first removed one move, so the latest SPANS come first.
 * BUDGET    With a write budget, SPANS wait until `convert_bytes` pays for them and the manifests.
 *
 * The number of segments thus follows the windows that have rows, and the bytes, but not the number
 * of seals. test_compact_plan_loads.c checks that, and how often a byte is rewritten.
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

/** What a database keeps. */
struct compact_retention {
    bool allows_spans; /* The other members are current, and the site's level permits SPANS. */
    uint64_t age_ns;   /* 0: rows do not expire. */
    uint64_t bytes;    /* Its size limit in this shard. 0: there is none. */
};

struct compact_segment {
    uint64_t number;
    uint32_t database;
    int64_t window_first_ns, window_last_ns;
    int64_t time_min_ns, time_max_ns; /* The time range of its rows, for reclaim.h. */
    uint64_t last_index;              /* The log index up to which it has rows. */
    uint32_t stretch;                 /* How many cuts of its database are below `last_index`. */
    uint64_t bytes;                   /* 0: it has no rows. */
    uint64_t expired_ns;              /* How far the cutoff is after `time_min_ns`; 0: it is not. */
    struct compact_retention retention; /* Of its database. */
    bool busy;                /* Not to be chosen: it is not made yet, or waits to be dropped. */
    bool corrupt;             /* It is left out of all rules that can wait for its repair. */
    bool dead;                /* It has rows that are due to be erased: DEAD, above. */
    bool outdated;            /* It may shrink in the current version: OUTDATED, above. */
    uint64_t converted_bytes; /* Its likely size then, if that is far below `bytes`; otherwise 0. */
};

struct compact_rules {
    uint32_t fanout;        /* 2 or more: TIERS, above. */
    uint64_t bytes_max;     /* The largest size of a merged segment. */
    int64_t now_ns;         /* Windows that end before it are over. */
    uint64_t quiet_index;   /* Segments up to this log index are old enough for OVER, above. */
    uint64_t convert_bytes; /* The bytes that may be written for OUTDATED and BUDGET. */
    bool has_budget;        /* BUDGET, above. */
    bool extended;          /* The plan is for an extended seal command (seal_order.h). */
    bool sparse;            /* That command has version 5. */
    /* Unless it is NULL, compact_plan() stores here the least `convert_bytes` with which more could
     * be planned, or 0 if nothing waits for that. */
    uint64_t *ret_needed_bytes;
    /* What a database keeps, for store_plan_compactions(). NULL: that is not known. */
    struct compact_retention (*retention)(const void *ctx, struct slice database);
    /* The bytes that a database may have in this shard, or UINT64_MAX. NULL: none has a limit. */
    uint64_t (*size_limit)(const void *ctx, struct slice database);
    const void *ctx;
};

enum {
    /* What a conversion writes besides its segment: a seal, and the manifest twice. */
    COMPACT_CONVERT_OVERHEAD = 256 * 1024,
    /* A plan may have this many compactions of any size. They run one after the other. */
    COMPACT_LARGE_MAX = 4,
    COMPACT_BATCH_BYTES = 64 * 1024 * 1024, /* Further ones are added up to this size: BATCHES. */
};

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

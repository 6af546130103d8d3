/*
 * reclaim.h - estimate the bytes of replaced rows in a database, and plan merges that free them.
 *
 * A row that is written again has two copies until their segments are merged. A size limit that
 * counted both would evict live rows. Only a merge can tell which rows are copies, so the estimate
 * assumes that a segment replaces the earlier rows in its time range, up to its own size.
 *
 *     log order ->   A1  A2  A3  B2  B3  A4      B2 and B3 have the time ranges of A2 and A3,
 *                        '--- merge --'          so their sizes are the estimate
 *
 * PROGRESS  The estimate covers only segments that fit into one of `bytes_max`. Each merge leaves
 *           fewer segments, so a wrong estimate corrects itself.
 * CUTS      The merges ignore cuts (store_marks.h), which only save traffic.
 * Thread    Any; it works on its arguments alone.
 */
#ifndef STORAGE_COMPACTION_RECLAIM_H
#define STORAGE_COMPACTION_RECLAIM_H

#include "storage/compaction/compact_plan.h"

/** Dead rows up to this fraction of a size limit are left to ordinary compaction. */
enum { RECLAIM_SLACK_PART = 16 };

struct reclaim {
    uint64_t size_limit;                 /* The bytes that the database may have in this shard. */
    uint64_t bytes_max;                  /* The largest size of a merged segment. */
    struct seal_compaction *compactions; /* Borrowed: receives up to `capacity` merges. */
    uint32_t capacity, count;
    uint64_t replaced_bytes; /* The estimate, which does not depend on `capacity`. */
};

/** Examine the segments of one database, which this reorders, and add to the results. */
void reclaim_plan(struct reclaim *reclaim, struct compact_segment *segments, uint32_t count);

#endif

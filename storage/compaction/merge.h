/*
 * merge.h - write one segment, in the order of (table, series, time), out of many sources: blocks
 *           of the head, or segments.
 *
 *     1 plan    count the rows of each series, list the fields of each table (merge_plan.h)
 *     2 slice   take as many series as fit the memory, and copy their rows out of every source,
 *               each to the place of its series, directly or through a bucket (merge_stage.h)
 *     3 emit    for each series: sort by time where needed, join rows of one time field by field
 *               (the later one in the log wins), append them to the segment
 *
 * Steps 2 and 3 repeat until no series is left. The result depends on the rows alone, not on the
 * memory: all replicas write the same bytes.
 *
 * SPARSE    A table whose rows have few of its fields is copied value by value (merge_values.h).
 * FORGOTTEN A lagging replica may still have rows of series that the catalog has forgotten.
 *           They were all hidden, so they are left out, as they were on the leader.
 * FIELDS    A table of the new segment lists the fields of every section that contributes a row, in
 *           the order in which they appear. So omitted rows leave a trace, which a replica cannot
 *           reproduce once their series are forgotten. With `exact_fields`, it lists only those of
 *           the rows that remain, by name. Releases before feature level 10 do not know that rule.
 * WIDE      A segment holds SEGMENT_FIELDS_MAX fields of a table, but older releases accepted more.
 *           Such a merge fails, unless a later delete has dropped that table. Its hidden rows are
 *           then written without values. They must stay, so that a later compaction erases them on
 *           all replicas: one that has forgotten some of their series may have kept their values.
 * MEMORY    `memory` bounds the copied rows. On top come a few words for each series of the shard,
 *           one open source, and one group of the new segment. A series that is too large is cut
 *           by time. Text is planned with its mean size, so a slice of very uneven strings may
 *           take more.
 *
 * Thread    Pool: immutable inputs, blocking writes.
 */
#ifndef STORAGE_COMPACTION_MERGE_H
#define STORAGE_COMPACTION_MERGE_H

#include <stdatomic.h>

#include "storage/catalog/catalog.h"
#include "storage/segment/segment_writer.h"
#include "storage/snapshot/head.h"
#include "storage/snapshot/snapshot.h"

/** Which rows of the sources go into the segment. */
struct merge_filter {
    const bool *tables;       /* Borrowed: by table position, whether to take it. NULL: all. */
    int64_t from_ns, last_ns; /* Rows from the first to the last time, both included. */
    const struct tombstone *tombstones; /* Borrowed: deletes, whose rows are left out. */
    uint32_t tombstone_count;
    uint32_t later_count; /* Further deletes in `tombstones`, which only count for WIDE, above. */
    bool exact_fields;    /* FIELDS, above. */
};

/** How the caller stops or slows a merge. Any member may be NULL. */
struct merge_control {
    const atomic_bool *cancel; /* Any thread may set it to end the merge soon, with ERR_CANCELED. */
    void (*pause)(void *arg);  /* It is called before each source and series, and may sleep. */
    void *pause_arg;
};

/**
 * Merge `count` blocks of the head and append the result.
 *
 * series   knows every id in the blocks
 * memory   bytes for copied rows: MEMORY, above
 * filter   NULL takes every row. A filter may leave no row at all for the writer
 * control  may be NULL
 * Errors   ERR_CORRUPT: a block is damaged, names its log index; ERR_TOO_LARGE: WIDE, above, which
 *          depends on the rows alone; ERR_NO_MEMORY; those of writing
 */
MUST_CHECK enum err merge_blocks(const struct head_block *blocks, uint32_t count,
                                 const struct catalog_view *series,
                                 const struct merge_filter *filter, size_t memory,
                                 const struct merge_control *control,
                                 struct segment_writer *writer);

/**
 * Merge sources of any kind, given in log order: if two have a row of the same series and time, the
 * later one wins. The segment shows what a scan of the sources would.
 *
 * Errors   as merge_blocks(); ERR_CORRUPT names the file of a damaged segment; ERR_IO
 */
MUST_CHECK enum err merge_sources(const struct snapshot_source *sources, uint32_t count,
                                  const struct catalog_view *series,
                                  const struct merge_filter *filter, size_t memory,
                                  const struct merge_control *control,
                                  struct segment_writer *writer);

#endif

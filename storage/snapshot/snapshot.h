/*
 * snapshot.h - what one scan sees: the blocks, segments and series of one moment.
 *
 * The shard's worker makes it in store_snapshot(). Then any one thread reads and frees it. All of
 * it is immutable and counted, so sealing goes on meanwhile. It must be freed before the store is
 * closed, since the series borrow the store's catalog.
 *
 * LOADING   The worker must not wait for the disk, so it only lists the segments. The reader makes
 *           sources of their groups before it scans rows: scan_load().
 * ENDS      A query for first or last rows needs few of the segments in its time range, but only
 *           its scan can tell which. Its snapshot lists none, and has their timeline instead:
 *           scan_period.h.
 * HEAD      A snapshot for a query for rows has only a view of the head. The scan makes sources of
 *           the blocks that it needs, once it knows the query's series: scan_head.h. In any other
 *           snapshot that needs them, all head blocks are sources from the start.
 * ORDER     Sources are in log order: segments oldest first, then head blocks by index. If two
 *           sources have the same series, time and field, the later one wins.
 * GONE      Sources may still have rows that were dropped: cutoffs and tombstones tell which.
 */
#ifndef STORAGE_SNAPSHOT_SNAPSHOT_H
#define STORAGE_SNAPSHOT_SNAPSHOT_H

#include "storage/base/buf.h"
#include "storage/base/err.h"
#include "storage/block/tombstone.h"
#include "storage/catalog/catalog.h"
#include "storage/snapshot/cutoffs.h"
#include "storage/snapshot/head.h"
#include "storage/snapshot/retired.h"

struct query;    /* storage/query/query.h */
struct timeline; /* storage/snapshot/timeline.h */

/** One block of the head, or one group of a segment: section.h reads it. */
struct snapshot_source {
    struct buf *entry;       /* Head: the entry, counted. NULL for a segment. */
    struct segment *segment; /* Segment: counted (segment.h). NULL for the head. */
    uint64_t index;          /* The log index of the head's block, or the segment's last one. */
    uint64_t clean_index; /* Rows that deletes up to this log index hide are not in it any more. */
    uint32_t group;       /* Segment: the group's position. */
    uint32_t size;        /* Head: bytes of the block. */
    uint64_t offset;      /* Head: where the block starts in the entry. */
    uint32_t rows;
    uint32_t fields; /* Segment: how many fields the table has. */
    int64_t time_min_ns, time_max_ns;
    uint32_t series_min, series_max; /* The smallest and largest id of its series. */
    uint32_t table_min, table_max;   /* Table numbers (catalog.h). A head block may have any table:
                                        0 and CATALOG_NONE. */
};

struct snapshot {
    struct snapshot_source *sources; /* Owned, in log order. */
    uint32_t source_count;
    struct head_view head;         /* Owned: blocks that follow the sources. See HEAD, above. */
    struct head_segment *repacked; /* Counted: copies of the oldest of those blocks, or NULL. */
    struct segment **segments;     /* Owned, each counted, in log order. */
    uint32_t segment_count;
    struct timeline *timeline;    /* Counted, or NULL. See ENDS, above. */
    bool loaded;                  /* The groups of `segments` are among the sources. */
    struct catalog_view *series;  /* Owned. */
    struct bytes cutoffs;         /* Owned: cutoffs.h. */
    struct buf *retired;          /* Counted: retired.h. */
    struct bytes hidden;          /* Owned: the encoded tombstones. */
    struct tombstone *tombstones; /* Owned: which rows were deleted. They borrow from `hidden`. */
    uint32_t tombstone_count;
};

void snapshot_free(struct snapshot *snapshot); /* NULL is allowed. */

/** Give a snapshot without segments those that a query needs of its database's timeline, or the
 * timeline itself. Call this after the cutoffs are set. False: there is no memory. */
bool snapshot_select(struct snapshot *snapshot, struct timeline *timeline,
                     const struct query *query);

/** A group of a held segment as a source, which takes over the caller's reference to it. */
struct snapshot_source snapshot_group(struct segment *segment, uint32_t group);

/** Append the groups of a table as sources, which borrow the segment. CATALOG_NONE: of all tables.
 * The errors of segment_hold(). */
MUST_CHECK enum err snapshot_list_groups(struct segment *segment, uint32_t table,
                                         struct bytes *sources);

/** A head block as a source. The reference to its entry is up to the caller. */
struct snapshot_source snapshot_block(const struct head_block *block);

/** Copy a list of tombstones into the snapshot. False: no memory. */
bool snapshot_hide(struct snapshot *snapshot, const struct bytes *tombstones);
/**
 * Find the next tombstone that may hide rows of a table in a source. It hides them if it also
 * matches their series.
 *
 * first_ns, last_ns   times of the rows, both inclusive
 * at                  where to go on in the list: 0 at first, then as the last call left it
 * Returns             NULL if there is none
 */
const struct tombstone *snapshot_hides(const struct snapshot *snapshot,
                                       const struct snapshot_source *source, struct slice table_key,
                                       int64_t first_ns, int64_t last_ns, uint32_t *at);

/** Rows of the database with an earlier time are gone. INT64_MIN: none are. */
int64_t snapshot_cutoff(const struct snapshot *snapshot, struct slice database);
/** Whether all rows of a table in the source are gone. */
bool snapshot_is_gone(const struct snapshot *snapshot, const struct snapshot_source *source,
                      struct slice table_key);

#endif

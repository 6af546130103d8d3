/*
 * proof.h - find out which segments have deleted rows, so that only those are rewritten.
 *
 *      deleted rows are due to be erased: some segments have times of their range
 *                 |
 *      store_proof_begin(): takes out these segments and the deletes      (the leader's worker)
 *                 |
 *      proof_run(): compares the series of each chunk with the deletes    (the compactor's thread)
 *                 |
 *      store_proof_done() --hit---> compact_plan.h has it rewritten       (worker, store_proof.h)
 *                 |--------emptied-> the next order drops it (from level 10; else as a hit)
 *                 '--------clean--> the next order says so: all replicas raise its clean index
 *
 * HIT       Some chunk has a series that a delete names, and times of its range. Whether a single
 *           row has both would take decoding the chunk, so now and then a segment is rewritten for
 *           nothing.
 * EMPTIED   A hit in which each group lies within a delete of all series and fields of its table.
 *           The directory of the segment shows that, so no group is read.
 * CLEAN     No chunk has. That follows from the bytes of the segment, which never change and are
 *           the same on all replicas, and from committed deletes. So it stays true, whichever
 *           replica leads when it is ordered.
 * DAMAGE    A damaged segment is flagged for repair, and looked into again after it.
 * COST      Only groups with times of the range are read: their index and the frame of their
 *           series, one group in memory at a time. One run looks into about PROOF_GROUPS, so that
 *           merges do not wait long.
 */
#ifndef STORAGE_COMPACTION_PROOF_H
#define STORAGE_COMPACTION_PROOF_H

#include <stdatomic.h>

#include "storage/block/seal_order.h"
#include "storage/block/tombstone.h"
#include "storage/catalog/catalog.h"
#include "storage/segment/segment.h"

enum {
    PROOF_SEGMENTS = SEAL_CLEANS_MAX, /* Segments of one job: one order can name them all. */
    PROOF_GROUPS = 1024,              /* After this many groups a run begins no other segment. */
};

struct proof_item {
    struct segment *segment; /* Counted. */
    uint64_t after;          /* Deletes up to this log index were compared earlier. */
    bool asked;              /* The segment was compared with all deletes of the job. */
    bool hit;                /* If `asked`: HIT, above. */
    bool emptied;            /* If `asked`: EMPTIED, above. */
};

struct proof_job {
    uint32_t shard;
    const atomic_bool *cancel; /* store_options.cancel */
    uint64_t upto;             /* Deletes up to this log index are compared. */
    struct proof_item items[PROOF_SEGMENTS];
    uint32_t count;
    struct catalog_view series; /* Owned. */
    struct bytes tombstones;    /* Owned: the deletes. */
};

/** Compare segments with deletes. Any thread. After an error the items that are `asked` count.
 * ERR_CANCELED, ERR_NO_MEMORY; ERR_CORRUPT and ERR_IO name the segment. */
MUST_CHECK enum err proof_run(struct proof_job *job);

void proof_job_free(struct proof_job *job); /* NULL is allowed. */

#endif

/*
 * compact.h - merge several segments into one, in the background, as a seal has ordered it.
 *
 *      a seal's order names the inputs: the manifest lists them          (pool, compact_order.h)
 *                 |
 *      store_compact_begin(): the oldest orders, their inputs counted    (worker)
 *                 |
 *      compact_run(): merge --> NNNNNNNN.mrs, synced, renamed            (a thread of its own)
 *                 |
 *      store_compact_ready(): with the databases of this moment          (worker)
 *                 |
 *      compact_adopt(): manifest replaced                                (pool, between seals)
 *                 |
 *      store_compact_done(): readers find it instead of its inputs       (worker)
 *                 |
 *      files of the inputs go with their last reader                     (segment_remover.h)
 *
 * BATCHES   Adoption rewrites the manifest, which may be much larger than a segment. So a job takes
 *           consecutive compactions up to COMPACT_BATCH_BYTES, and adopts them with one manifest.
 *           If one of them fails, the job ends before it, and the next job begins with it.
 * SAME      The new file depends on the inputs, and on the deletes and cutoffs up to the order, but
 *           on nothing later. So it is the same however late a replica makes it (ADR 0018).
 * CRASH     Before the manifest is replaced, the inputs count: the next start removes the new file
 *           and merges them again. Afterwards the new file counts, and the next start removes what
 *           is left of the inputs.
 * DROPPED   If the inputs were dropped meanwhile, compact_adopt() finds no order any more and
 *           removes the new file.
 * FETCHED   An input may be damaged here while the other replicas have merged theirs and removed
 *           them. Then the merged segment is fetched from them (store_damage.h), and goes through
 *           the same steps without compact_run().
 * MEMORY    merge.h says what `memory` bounds. The inputs are opened a second time for the merge,
 *           so that it leaves the page cache as it is.
 */
#ifndef STORAGE_COMPACTION_COMPACT_H
#define STORAGE_COMPACTION_COMPACT_H

#include "storage/compaction/merge.h"
#include "storage/compaction/seal.h"

/** Seconds until a failed compaction is tried again: a full disk rarely has room sooner. */
enum { COMPACT_RETRY_S = 10 };

/** One compaction of a job. */
struct compact_output {
    struct segment_info info; /* The new segment: what the order says, then what it became. */
    int64_t cutoff_ns;        /* Rows before it are left out. */
    uint16_t version;         /* That of the new segment. */
    bool exact_fields;        /* As in struct compaction. */
    struct segment **inputs;  /* Owned, counted, in log order: all inputs that have files. */
    uint32_t input_count;
    struct segment *segment; /* The new segment, counted; NULL: not made yet, or without rows. */
    bool adopted; /* It has replaced its inputs. False after compact_adopt(): DROPPED, above. */
};

struct compact_job {
    struct sealer *sealer; /* Only compact_adopt() may use it. */
    const struct disk *disk;
    const char *dir;
    uint32_t shard;
    size_t memory;                  /* Bytes that the merge may use: merge.h. */
    struct merge_control control;   /* It has store_options.cancel. The caller may add a pause. */
    struct compact_output *outputs; /* Owned, by number. None is an input of another. */
    uint32_t output_count;          /* At least 1. */
    bool
        is_optional; /* It converts a segment or merges a span, which the write budget may delay. */
    struct catalog_view series; /* Owned. */
    /** The view may lack databases whose segments the manifest still has, so it cannot tell which
     * tombstones are obsolete. */
    bool keeps_tombstones;
    struct bytes tombstones; /* Owned. Once `adopted`, only those that may still hide rows. */

    bool adopted;            /* The manifest on the disk has the new segments. */
    bool gone;               /* All inputs were dropped first: there is no new segment. */
    uint64_t sealed_index;   /* Once `adopted`: the manifest's sealed index. */
    uint64_t manifest_bytes; /* Once `adopted`: what it wrote of the manifest and its copy. */
    uint64_t *replaced;      /* Owned: the numbers of the adopted outputs' inputs, ascending. */
    uint32_t replaced_count;
    struct compactions compactions; /* Once `adopted`: compactions that are not made yet. */
};

/** Make the segments. After an error it may be run again. ERR_CANCELED; ERR_DISK_FULL, before
 * anything is written; ERR_CORRUPT names the damaged input; ERR_TOO_LARGE names a table that has to
 * be dropped first (WIDE in merge.h); ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err compact_run(struct compact_job *job);

/** After compact_run(), while no seal of the shard runs: put the segments into the manifest in
 * place of their inputs. ERR_IO, ERR_DISK_FULL, ERR_NO_MEMORY: the inputs still count. */
MUST_CHECK enum err compact_adopt(struct compact_job *job);

void compact_job_free(struct compact_job *job); /* NULL is allowed. */

#endif

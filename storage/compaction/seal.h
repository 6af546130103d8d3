/*
 * seal.h - write the head up to a log index into segments, and drop what retention lets go.
 *
 *      ENTRY_SEAL applied at index I: everything below I is frozen    (worker)
 *                 |
 *      merge --> segments NNNNNNNN.mrs, synced, renamed               (pool, seal_run())
 *                 |      one for each window of time of each database (seal_parts.h), without
 *                 |      what the order deletes
 *      new series keys --> SERIES.mrc, with older ones that are not forgotten, synced:
 *                 |      catalog_file.h
 *                 |
 *      manifest.mrm replaced: from now on it counts
 *                 |
 *      the head drops the frozen blocks                               (worker, store_seal_done())
 *                 |
 *      files of dropped segments go with their last reader            (segment_remover.h)
 *
 * DROPS      An order may raise a database's cutoff, or drop the whole database (seal_order.h). As
 *            soon as it is applied, no reader sees the rows before it (cutoffs.h, snapshot.h). The
 *            job leaves them out, and drops segments that have no other rows.
 * CUTS       At each of its cuts (seal_order.h), the parts of a database are split again, by
 *            log index. Each segment then has the indexes between two cuts.
 * COMPACTIONS  An order may name segments that are to become one. The job only notes them in the
 *            manifest; compact.h merges them later. An order may also name segments of which
 *            deletes hide nothing: the job notes that, too.
 * SAME EVERYWHERE  What is frozen depends on the log alone: everything applied before the seal's
 *            own entry, with catalog, producers and sums as they were then. So all replicas write
 *            the same segments, whenever they get to it, and after a start the log goes on after I.
 * QUEUE      Seals may be ordered while one is running. Jobs run in the order in which they were
 *            handed out, each after store_seal_done() of the one before. What a failed job has left
 *            undone is done first by the next one, as segments of its own.
 * CRASH      Until the manifest is replaced, the old one counts: the next start removes files that
 *            it does not name, and the log still has the entries.
 */
#ifndef STORAGE_COMPACTION_SEAL_H
#define STORAGE_COMPACTION_SEAL_H

#include <pthread.h>

#include "storage/block/seal_order.h"
#include "storage/catalog/catalog_file.h"
#include "storage/compaction/manifest.h"
#include "storage/snapshot/head.h"

/** What the jobs of a shard work on. While a job is out, only the job uses it. */
struct sealer {
    const struct disk *disk;
    const char *dir; /* The shard's folder; borrowed from the store. */
    /** Taken to replace the manifest, in memory and on the disk, and by other threads that read it
     * (store_damage.h). */
    pthread_mutex_t lock;
    struct manifest manifest;                    /* As it is on the disk. */
    struct spare spares[2];                      /* Of the manifest and its copy. Under the lock. */
    struct catalog_run *runs[CATALOG_FILES_MAX]; /* The files of manifest.catalog; counted. */
    size_t memory;                               /* Bytes that a merge may use: merge.h. */
    const atomic_bool *cancel;                   /* store_options.cancel */
};

/** One frozen part of the log. */
struct seal_job {
    struct sealer *sealer;
    struct seal_job *before;   /* The seal ordered before this one; NULL: that one is done. */
    uint64_t last_index;       /* The log index of the ENTRY_SEAL. */
    struct head_block *blocks; /* Owned, their entries counted: what is frozen. */
    uint32_t block_count;
    struct buf *retired;                    /* Counted: retired.h. */
    struct buf *order;                      /* The ENTRY_SEAL, counted. */
    struct catalog_view series;             /* Owned. */
    uint64_t chain, rows, points;           /* The store's figures, as of last_index. */
    struct bytes producers, cutoffs, marks; /* Owned. Of the store, as of last_index. */

    bool sealed;             /* The seal is done: the manifest on the disk has it. */
    uint64_t manifest_bytes; /* Once `sealed`: what it wrote of the manifest and its copy. */
    /** Owned. Deletes up to last_index; once `sealed`, only those that may still hide rows. */
    struct bytes tombstones;
    struct compactions compactions; /* Once `sealed`: compactions that are not made yet. */
    struct catalog_change change;   /* What the seal has changed in the catalog's files. */
    struct segment **segments;      /* Owned: the new segments, opened, in log order. */
    uint32_t segment_count, segment_capacity;
    uint64_t *dropped; /* Owned: numbers of dropped segments, ascending. */
    uint32_t dropped_count;
    struct seal_clean *cleaned; /* Owned: segments whose clean index was raised. */
    uint32_t cleaned_count;
    struct segment **room; /* Owned: memory for the store's new list of segments. */
};

/** A job that freezes `count` blocks. The caller fills in order, series, sums, producers, cutoffs,
 * marks and tombstones. ERR_NO_MEMORY. */
MUST_CHECK enum err seal_job_new(struct sealer *sealer, const struct head_block *blocks,
                                 uint32_t count, struct seal_job **ret_job);
void seal_job_free(struct seal_job *job); /* NULL is allowed. */

/**
 * Write and sync segments, catalog and manifest. Earlier jobs that have failed are done first.
 *
 * Errors  ERR_IO, ERR_DISK_FULL, ERR_NO_MEMORY, ERR_CORRUPT (a file that has to be read),
 *         ERR_CANCELED. Then the frozen blocks stay in the head, and the next job writes them.
 * Thread  Pool. Blocks on the disk.
 */
MUST_CHECK enum err seal_run(struct seal_job *job);
/** Whether what seal_run() still has to do drops a database or old rows. The same thread. */
bool seal_drops_rows(const struct seal_job *job);

/** As manifest_copy(), for a job. Takes the lock: a segment that is mended may change its size. */
MUST_CHECK enum err seal_copy_manifest(struct sealer *sealer, struct manifest *ret_copy);
/** Under the lock: save such a copy, with the sizes that its segments have by now. */
MUST_CHECK enum err seal_save_manifest(struct sealer *sealer, struct manifest *copy);

/** Remove the file of a segment that is not in the manifest any more, or (`end` ".tmp") of one that
 * was not finished. If that fails, a warning is logged. */
void seal_remove_file(const struct sealer *sealer, uint64_t number, const char *end);

#endif

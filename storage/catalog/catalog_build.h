/*
 * catalog_build.h - make runs (catalog_run.h) from keys in memory, and from older runs.
 *
 *     keys    --> numbers for names, values, shapes --> sorted --> run in memory
 *     runs    --> their lists of values merged, series copied with the new ranks --> run in a file
 *
 * The bytes of a run depend only on the keys, their ids, and how the older runs divide them.
 * So all replicas make the same bytes.
 *
 * MEMORY   catalog_build: about 20 bytes a series, and each value once. catalog_merge: 6 bytes a
 *          series and 4 bytes a value.
 * Thread   The pool's: a series takes about half a microsecond.
 */
#ifndef STORAGE_CATALOG_CATALOG_BUILD_H
#define STORAGE_CATALOG_CATALOG_BUILD_H

#include <stdatomic.h>

#include "storage/catalog/catalog.h"
#include "storage/catalog/catalog_run.h"

/** Make a run in memory of series `first` to `end` - 1 of a view. `cancel` may be NULL.
 * ERR_NO_MEMORY, ERR_CANCELED. */
MUST_CHECK enum err catalog_build(const struct catalog_view *view, uint32_t first, uint32_t end,
                                  uint32_t shard, const atomic_bool *cancel,
                                  struct catalog_run **ret_run);

/** A merge of runs into one. All pointers are borrowed. */
struct catalog_merge {
    struct catalog_run *const *runs; /* Oldest first, with no other run between them. */
    uint32_t count;
    uint32_t shard;
    /** NULL while the shard has forgotten no series. Otherwise the view that ends with these runs:
     * its pending series are left out, at least one other remains, and the run has version 4. */
    const struct catalog_view *view;
    const atomic_bool *cancel; /* May be NULL. */
};

/**
 * Write the merged run into `file` of `disk`. It is not synced.
 *
 * Errors  ERR_CORRUPT: a run's bytes are wrong; ERR_NO_MEMORY, ERR_CANCELED, those of writing
 */
MUST_CHECK enum err catalog_merge(const struct catalog_merge *plan, const struct disk *disk,
                                  struct file *file, struct catalog_run_header *ret_header);

#endif

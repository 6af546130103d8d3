/*
 * split_internal.h - the parts of a split. Private to storage/split.
 *
 *     split_series.c    which child gets a series, and the children's catalogs
 *     split_segment.c   the rows
 *     split_marks.c     tombstones and marks
 */
#ifndef STORAGE_SPLIT_SPLIT_INTERNAL_H
#define STORAGE_SPLIT_SPLIT_INTERNAL_H

#include "storage/split/split.h"
#include "storage/verify/catalog_folder.h"

enum {
    SPLIT_BATCH = 16, /* Children that are written at a time. */
    SPLIT_PATH_SIZE = 4096,
    SPLIT_NO_SHARD = UINT16_MAX,
};

struct split_parent {
    const struct split_options *options;
    const struct disk *disk; /* It cannot change a file. */
    struct manifest manifest;
    struct catalog_folder catalog;
    struct database_map databases;

    /* Owned, by the position of a series in the catalog: its new shard or SPLIT_NO_SHARD, and its
     * ID there. */
    uint16_t *shards;
    uint32_t *ids;
    /* Owned: `table << 32 | position` of each series that has a new shard, ascending. */
    uint64_t *order;
    uint32_t order_count;
};

struct split_child {
    char dir[SPLIT_PATH_SIZE];
    struct manifest manifest; /* It has the child's number. */
    struct catalog_folder catalog;
    struct database_map databases;
};

/** Choose the shard and the ID of each series. ERR_CORRUPT, ERR_NO_MEMORY. */
MUST_CHECK enum err split_series_plan(struct split_parent *parent);
/** The new shard of a series, or SPLIT_NO_SHARD if it is retired, forgotten or unknown. */
uint32_t split_series_find(const struct split_parent *parent, uint32_t id, uint32_t *ret_id);
/** Write a child's catalog, list its files in the manifest, and open it. Errors as split_run(). */
MUST_CHECK enum err split_series_write(const struct split_parent *parent,
                                       struct split_child *child);

/** Divide a segment among up to SPLIT_BATCH children with consecutive numbers, and add the new
 * segments to their manifests. Errors as split_run(). */
MUST_CHECK enum err split_segment_run(const struct split_parent *parent,
                                      const struct segment_info *info, struct split_child *children,
                                      uint32_t count);

/** Put the tombstones and the marks into the manifest of a child that has its segments.
 * ERR_NO_MEMORY, and the errors of put_state(). */
MUST_CHECK enum err split_marks_inherit(const struct split_parent *parent,
                                        struct split_child *child);

/** The new shard of a series key. */
static inline uint32_t split_shard_of(const struct split_options *options, struct slice key)
{
    return key_shard(key_hash(key.data, key.size), options->shards * options->factor);
}

static inline bool split_is_first(const struct split_parent *parent,
                                  const struct split_child *child)
{
    return child->manifest.shard % parent->options->factor == 0;
}

#endif

/*
 * segment_internal.h - the members of a segment. Private to storage/segment.
 *
 * A node has one struct segment for each of its files, so the struct is kept small. The directory
 * and the file descriptor are in the cache.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_INTERNAL_H
#define STORAGE_SEGMENT_SEGMENT_INTERNAL_H

#include <stdatomic.h>

#include "storage/segment/segment.h"
#include "storage/segment/segment_cache.h"

struct segment_directory {
    struct segment_cache_item item;
    uint8_t *bytes;               /* Owned: the names of fields point into it. */
    struct segment_table *tables; /* Owned. */
    struct segment_field *fields; /* Owned: the fields of all tables. */
    struct segment_group *groups; /* Owned: an array of info.groups elements. */
    uint32_t table_count;
    uint64_t layout_hash; /* The hash of the stored tables and fields. It is not 0. */
    bool is_intact;       /* Its checksum matches. Only a salvage goes on without that. */
};

struct segment {
    struct segment_info info;
    const struct disk *disk;
    struct segment_cache_item *file, *directory; /* Its places in the cache. */
    struct segment *next;                        /* The next segment in the remover's queue. */
    /* Written only by the worker that owns the shard. */
    _Atomic uint64_t clean_index;
    struct segment_proof proof;
    bool condemned; /* Its file is removed with the last reference. */

    atomic_bool corrupt;
    bool salvage; /* Ignore wrong checksums in the header, footer and directory. */
    bool once;    /* The file is opened with FILE_ONCE. */
    /* No series is outside these IDs. They narrow when the directory is first read, and outlast it.
     * Each is true by itself, so they need no ordering. */
    _Atomic uint32_t series_min, series_max;
    _Atomic uint64_t layout_hash; /* 0 at first, and then likewise that of the directory. */
    _Atomic uint32_t refs;
    uint32_t shard;
    char path[];
};

/** Check that the size and the header of a file match the segment. */
MUST_CHECK enum err segment_recognize(const struct segment *segment, struct file *file);
/** Fill in `info` and `shard` from the file's header and footer, as the manifest would have
 * them. */
MUST_CHECK enum err segment_describe(struct segment *segment, struct file *file);
/** Read and validate the footer and the directory. The caller owns the item, a struct
 * segment_directory. */
MUST_CHECK enum err segment_read_directory(const struct segment *segment, struct file *file,
                                           struct segment_cache_item **ret_item);
/** Remove the file of a segment that has no references left, and free it (segment_remover.h). */
void segment_remover_take(struct segment *segment);

#endif

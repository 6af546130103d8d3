/*
 * manifest.h - which files of a shard count, what was dropped, and up to which log index.
 *
 * Every seal and compaction ends by replacing the file manifest.mrm, and then its copy
 * (disk/twin.h). Segments and catalog files that it does not name do not count; opening the store
 * removes them. What a seal changes is at the start and at the end of the file, so only a few pages
 * of a large manifest are written (disk/spare.h).
 *
 *     header: u32 magic "MRM1", u32 crc (of all that follows), u16 version, u16 flags, u32 shard
 *     u64 size of the file | sealed index | next segment | chain | rows | points
 *     files of the catalog (catalog_file.h), from version 12 on with what it has forgotten
 *     from version 12 on, if its flag is set: u32 slots, zeros up to their end (SLOTS, below)
 *     u32 segments, then for each: struct segment_info's fields in their order
 *     u32 compactions, then for each: what is known of the segment, cutoff, numbers of its inputs
 *     u32 bytes of cutoffs, cutoffs (cutoffs.h)
 *     u32 bytes of tombstones, tombstones (tombstone.h)
 *     from version 5 on: u32 bytes of retired series, their set (retired.h)
 *     from version 8 on: u32 bytes of marks, marks (marks.h)
 *     from version 10 on: u64 number of the first segment of version 4 or above
 *     from version 13 on: u64 number of the first segment of version 5
 *     producers (producers.h)
 *
 * ORDER     Segments are in log order: by last index, then by number. If two have a row of the same
 *           series and time, the later segment wins. A merged segment takes the place of its last
 *           input, after all others with the same last index.
 * SLOTS     Moving the records of the segments rewrites all their pages. A large manifest therefore
 *           reserves space for some records before the first one. The list of the catalog's files
 *           grows within that space, and dropping old segments adds to it, so later records stay
 *           in place. Only seal commands change the number of slots, so replicas agree on it.
 * LINE-UP   Orders refer to the segments that a shard should have by now. That list depends on the
 *           log alone, whether or not a replica has made them all: manifest_line_up().
 *
 * Thread    Any, one at a time. Saving and loading block.
 */
#ifndef STORAGE_COMPACTION_MANIFEST_H
#define STORAGE_COMPACTION_MANIFEST_H

#include "storage/base/bytes.h"
#include "storage/catalog/catalog_file.h"
#include "storage/catalog/database_map.h"
#include "storage/compaction/compactions.h"
#include "storage/disk/spare.h"
#include "storage/segment/segment.h"

#define MANIFEST_NAME  "manifest.mrm"
#define MANIFEST_MAGIC 0x314d524du /* "MRM1" */

enum {
    MANIFEST_VERSION = 4,
    /* Only with what level 2 brings: retired series, or a tombstone of a whole database. */
    MANIFEST_VERSION_LEVEL_2 = 5,
    MANIFEST_VERSION_LEVEL_4 = 6, /* Only with a wide tombstone. */
    MANIFEST_VERSION_LEVEL_5 = 7, /* Only with a tombstone of level 5. */
    MANIFEST_VERSION_LEVEL_6 = 8, /* Only with marks. */
    /* Only with removals, receipts, a mark that wants pruning, or a tombstone with ranges. */
    MANIFEST_VERSION_LEVEL_7 = 9,
    MANIFEST_VERSION_UPGRADED = 10, /* Only once new segments have version 4. */
    /* Only once a segment number has nine digits. The layout is that of version 10. Releases up to
     * 0.8.1 would remove the files with such names, so this keeps them from opening the shard. */
    MANIFEST_VERSION_LONG_NAMES = 11,
    MANIFEST_VERSION_FORGETTING = 12, /* Only with forgotten series, SLOTS or exact fields. */
    MANIFEST_VERSION_SPARSE = 13,     /* Only once new segments have version 5. */
    MANIFEST_SLOTS_MIN = 5,           /* Enough for the longest list of the catalog's files. */
    MANIFEST_SLOTS_FROM = 1024,       /* A manifest with fewer segments has no slots. */
    MANIFEST_SEGMENTS_MAX = 1 << 20,
    MANIFEST_SIZE_MAX = 256 * 1024 * 1024, /* Bytes: bounds what a reader allocates. */
};

struct manifest {
    uint32_t shard;
    uint64_t sealed_index; /* Everything up to this log index is in the segments. */
    uint64_t next_segment; /* The number of the next new segment. */
    uint64_t chain;        /* store_stats.chain, as of sealed_index. */
    /** Applied up to sealed_index. A row that was written twice counts twice. */
    uint64_t rows, points;
    struct catalog_files catalog;
    uint32_t slots; /* SLOTS, above: 0, or at least MANIFEST_SLOTS_MIN. */
    uint32_t segment_count;
    struct segment_info *segments;  /* Owned, in log order. */
    struct compactions compactions; /* Segments that were ordered and are not made here yet. */
    struct bytes cutoffs;           /* Owned: cutoffs.h. */
    struct bytes tombstones;        /* Owned: deletes that may still hide rows of segments. */
    struct buf *retired;            /* Counted: retired.h. */
    struct bytes marks;             /* Owned: as marks_encode() makes it. */
    struct bytes producers;         /* Owned: as producers_encode() makes it. */
};

void manifest_fini(struct manifest *manifest); /* A zeroed struct is valid. */

/** Insert a segment at its place in log order. ERR_NO_MEMORY, ERR_LIMIT. */
MUST_CHECK enum err manifest_add(struct manifest *manifest, const struct segment_info *info);
/** Remove the segments with these numbers, which ascend. */
void manifest_remove(struct manifest *manifest, const uint64_t *numbers, uint32_t count);
/** Copy everything but producers, cutoffs and tombstones, which are empty in the copy.
 * ERR_NO_MEMORY. */
MUST_CHECK enum err manifest_copy(const struct manifest *from, struct manifest *ret_copy);

/** Compare two segments by log order: negative, 0 or positive. */
int manifest_compare(const struct segment_info *a, const struct segment_info *b);

/** All segments, made or ordered, in log order, without those that become part of another one.
 * free() the array; it borrows from the manifest. ERR_NO_MEMORY. */
MUST_CHECK enum err manifest_line_up(const struct manifest *manifest,
                                     const struct segment_info ***ret_infos, uint32_t *ret_count);

/** Keep only tombstones that may still hide rows of some segment. `list` and `ret_list` may be the
 * same. `databases` has the databases of all segments. ERR_NO_MEMORY. */
MUST_CHECK enum err manifest_keep_tombstones(const struct manifest *manifest,
                                             const struct database_map *databases,
                                             const struct bytes *list, struct bytes *ret_list);

enum { MANIFEST_SEGMENT_SIZE = 13 * 8 + 2 * 4 };

/** One segment in MANIFEST_SEGMENT_SIZE bytes. Reading checks nothing. */
void manifest_put_segment(const struct segment_info *info, struct bytes *out);
struct segment_info manifest_get_segment(struct reader *reader);

void manifest_encode(const struct manifest *manifest, struct bytes *out);
/** Decode and check untrusted bytes. ERR_CORRUPT, ERR_VERSION, ERR_NO_MEMORY. */
MUST_CHECK enum err manifest_decode(const void *bytes, size_t size, struct manifest *ret_manifest);

/** Check only the magic and the checksum. manifest_decode() does that, too. ERR_CORRUPT. */
MUST_CHECK enum err manifest_check(const void *bytes, size_t size);

/** Replace DIR/manifest.mrm and its copy. ERR_IO, ERR_DISK_FULL, ERR_NO_MEMORY. */
MUST_CHECK enum err manifest_save(const struct manifest *manifest, const struct disk *disk,
                                  const char *dir);
/** As manifest_save(), but write only the pages that have changed: twin_update(). */
MUST_CHECK enum err manifest_update(const struct manifest *manifest, struct spare spares[2],
                                    const struct disk *disk, const char *dir);
/** Load the manifest of a shard. One good copy is enough: the other one is written again.
 * ERR_NOT_FOUND: there is no manifest; ERR_CORRUPT names the file; ERR_VERSION, ERR_IO. */
MUST_CHECK enum err manifest_load(const struct disk *disk, const char *dir, uint32_t shard,
                                  struct manifest *ret_manifest);
/** Load a manifest, whatever its shard. Otherwise as manifest_load(). */
MUST_CHECK enum err manifest_load_any(const struct disk *disk, const char *dir,
                                      struct manifest *ret_manifest);
/** Check both copies. ERR_CORRUPT names the one that is missing or damaged. */
MUST_CHECK enum err manifest_verify(const struct disk *disk, const char *dir);

#endif

/*
 * split.h - rewrites the files of one shard into those of the shards that replace it
 * (docs/adr/backup.md).
 *
 *     shard 1 of 4 --+--> shard 2 of 8     key_shard() cuts the hash into ranges, so with `factor`
 *                    '--> shard 3 of 8     times the shards, a *parent* has that many *children*
 *
 * A child is an ordinary shard, which shares no file with its parent.
 *
 * SERIES    Each series that is not retired goes to exactly one child, with a new ID. Retired ones
 *           have no visible rows, and are left out.
 * SEGMENTS  A child has a segment for each one of the parent in which it has rows, with the same
 *           number, window and log indexes. Marks, cutoffs and tombstones thus mean the same rows.
 *           Pending compactions are dropped, and the child's leader plans its own.
 * WRITERS   A child knows no producer, so it takes no block for a duplicate of an earlier one.
 * COUNTERS  Whatever is summed over all shards goes to the first child alone.
 * SAME      The children depend only on the parent's files and the factor.
 * CRASH     The parent is only read. A child's manifest is written last, so a child that has one is
 *           complete. After an error, the caller removes the children's folders.
 * Memory    14 bytes for each series of the parent, and up to 16 children at a time, each with one
 *           group of a segment. The parent is read once for every 16 children.
 * Thread    Any; it blocks on the disk.
 */
#ifndef STORAGE_SPLIT_SPLIT_H
#define STORAGE_SPLIT_SPLIT_H

#include "storage/block/mark.h"
#include "storage/disk/file.h"

/** How evenly a database was divided. Its limits apply to each shard in equal shares. */
struct split_usage {
    struct slice database;        /* Borrowed for the call. */
    uint64_t series, series_most; /* Of all children together, and of the fullest one. */
    uint64_t bytes, bytes_most;   /* The same for the size of its segments. */
    uint64_t parent_bytes;
};

/** All pointers are borrowed. */
struct split_options {
    const struct disk *disk;
    const char *parent;     /* The parent's folder. Its whole log is sealed. */
    const char *to;         /* The directory in which each child gets its folder, shard-N. */
    uint32_t shard, shards; /* The parent's number, and the old number of shards. */
    uint32_t factor;        /* At least 1. */

    /** Append the state of a mark, without the parent's series IDs. Only its owner knows them. */
    enum err (*put_state)(const struct mark *mark, struct bytes *out);
    /** Called at the end, for each database that has series. */
    enum err (*on_usage)(void *arg, const struct split_usage *usage);
    /** Called with the rows of each segment that a child has got. May be NULL. */
    void (*on_rows)(void *arg, uint64_t rows);
    void *arg;
};

/** Write the children of a shard. ERR_CORRUPT names a file of the parent; ERR_NOT_FOUND,
 * ERR_VERSION, ERR_IO, ERR_DISK_FULL, ERR_NO_MEMORY, and the errors of the callbacks. */
MUST_CHECK enum err split_run(const struct split_options *options);

#endif

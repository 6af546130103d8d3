/*
 * segment_hold.h - segments that take neither a descriptor nor their directory while nobody reads.
 *
 *     segment_new() --> idle --segment_hold()--> held: segment_group() and segment_table() work
 *                         ^---segment_release()----'
 *
 * The segments of a store are idle. A cursor holds the one that it reads. segment_open() returns a
 * segment with one hold, which may last until the last reference is dropped. What is not held stays
 * in the cache for a while: segment_cache.h.
 *
 * Thread    Any.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_HOLD_H
#define STORAGE_SEGMENT_SEGMENT_HOLD_H

#include "storage/segment/segment.h"

/** An idle segment with one reference, without a look at the disk. ERR_NO_MEMORY. */
MUST_CHECK enum err segment_new(const struct disk *disk, const char *dir, uint32_t shard,
                                const struct segment_info *info, struct segment **ret_segment);

/** As segment_open(), but the segment is idle. */
MUST_CHECK enum err segment_open_idle(const struct disk *disk, const char *dir, uint32_t shard,
                                      const struct segment_info *info,
                                      struct segment **ret_segment);

/** Keep the segment and its directory in memory. May block on the disk. The errors are those of
 * segment_open(); ERR_CORRUPT and ERR_IO flag it as damaged. */
MUST_CHECK enum err segment_hold(const struct segment *segment);
/** Once for each segment_hold() that worked. NULL is allowed. */
void segment_release(const struct segment *segment);

#endif

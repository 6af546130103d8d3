/*
 * segment_ahead.h - reads ahead in some segments, for a scan that goes from table to table.
 *
 * The groups of a segment are sorted by table. With hundreds of small tables, a group has a few
 * hundred bytes, and its system call costs more than its rows. Each segment therefore gets a
 * buffer, which is filled once two reads lie close together. A scan of a few distant tables reads
 * only what it needs.
 *
 * The bytes are not checked here. The caller verifies those that it uses.
 *
 * Memory   SEGMENT_AHEAD_BYTES for each buffer that is used.
 * Thread   One at a time.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_AHEAD_H
#define STORAGE_SEGMENT_SEGMENT_AHEAD_H

#include "storage/base/bytes.h"
#include "storage/segment/segment.h"

enum { SEGMENT_AHEAD_BYTES = 16 * 1024, SEGMENT_AHEAD_SEGMENTS_MAX = 64 };

struct segment_ahead_buffer {
    uint64_t offset;    /* Where `bytes` are in the file. */
    struct bytes bytes; /* Owned. */
    uint64_t read_end;  /* Where the latest read ended. 0: there has been none. */
};

struct segment_ahead {
    struct segment *const *segments; /* Borrowed until segment_ahead_fini(). */
    uint32_t count;
    struct segment_ahead_buffer buffers[SEGMENT_AHEAD_SEGMENTS_MAX]; /* One for each of those. */
};

/** Give buffers to the first of `segments`, as many as fit into `memory_bytes`. */
void segment_ahead_init(struct segment_ahead *ahead, struct segment *const *segments,
                        uint32_t count, uint64_t memory_bytes);
void segment_ahead_fini(struct segment_ahead *ahead);

/** As segment_read(), with the same errors, for any segment. `ahead` may be NULL. */
MUST_CHECK enum err segment_ahead_read(struct segment_ahead *ahead, const struct segment *segment,
                                       uint64_t offset, void *ret_bytes, size_t size);

#endif

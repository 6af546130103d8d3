/*
 * segment_format.h - sizes and checksums for the writer and the readers of segments.
 *
 *     frame   u32 crc | u32 bytes before LZ4 | the columns of the group's chunks, back to back
 *     index   piece of the chunks | piece of field 0 | piece of field 1 | ...
 *     piece   u32 crc | u32, u32, u32 | 48 bytes for each chunk
 *             chunks: size of the frame of runs, size of the frame of times, 0
 *             field:  size of its frame, offset of its frame (u64)
 *
 * If the group has a field list (segment_list.h), that follows the piece of the chunks. Only fields
 * with columns then have a piece, and it has entries only for the chunks that have one.
 *
 * A frame without columns is left out, and its size is 0. A crc covers the offset of the frame or
 * piece in the file, as a u64, and then its bytes after the crc.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_FORMAT_H
#define STORAGE_SEGMENT_SEGMENT_FORMAT_H

#include <inttypes.h>
#include <stdio.h>

#include "storage/base/crc32c.h"
#include "storage/segment/segment.h"

enum {
    SEGMENT_PATH_SIZE = 4096,
    SEGMENT_FRAME_HEADER = 8,
    SEGMENT_PIECE_HEADER = 16,
    SEGMENT_COLUMNS = 2, /* Columns of a chunk before its fields: runs, times. */
};

static inline uint32_t segment_header_crc(const struct segment_header *header)
{
    return crc32c(0, &header->version, sizeof *header - offsetof(struct segment_header, version));
}

static inline uint32_t segment_footer_crc(const struct segment_footer *footer)
{
    return crc32c(0, &footer->version, sizeof *footer - offsetof(struct segment_footer, version));
}

/** The crc of a frame or piece of `size` bytes at `offset` in the file. */
static inline uint32_t segment_crc(uint64_t offset, const uint8_t *bytes, size_t size)
{
    return crc32c(crc32c(0, &offset, sizeof offset), bytes + sizeof(uint32_t),
                  size - sizeof(uint32_t));
}

/** Bytes of one piece of the index, in a group of `chunks`. */
static inline size_t segment_piece_size(uint32_t chunks)
{
    static_assert(sizeof(struct segment_chunk) == sizeof(struct segment_stats),
                  "one size for both");
    return SEGMENT_PIECE_HEADER + chunks * sizeof(struct segment_chunk);
}

/** Where the index piece of a column is in the file. Column 1 is for the chunks, 2 + i for field i
 * of a group without a field list. */
static inline uint64_t segment_piece_offset(const struct segment_group *group, uint32_t column)
{
    return group->index_offset + (uint64_t)(column - 1) * segment_piece_size(group->chunks);
}

static inline uint64_t segment_list_offset(const struct segment_group *group)
{
    return segment_piece_offset(group, SEGMENT_COLUMNS);
}

/** Bytes of the whole index of a group whose table has `fields`. */
static inline uint64_t segment_index_size(const struct segment_group *group, uint32_t fields)
{
    return group->list_size > 0 ? group->index_size
                                : (fields + UINT64_C(1)) * segment_piece_size(group->chunks);
}

/** A bit for each of 1 to 64 chunks. */
static inline uint64_t segment_all_chunks(uint32_t chunks)
{
    return UINT64_MAX >> (64 - chunks);
}

#endif

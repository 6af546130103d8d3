/*
 * block.h - the block: up to 64 Ki rows of one shard, columnar, LZ4-compressed, checksummed.
 *
 * block_builder.h encodes it once, block_reader.h reads it. The same bytes go through the socket,
 * the log and the links to followers, and stay in the head until its rows are sealed.
 *
 *     header (64) | directory | body
 *
 * All integers little-endian. docs/internals/formats.md is the specification.
 *
 * DIRECTORY  First the *known* series, whose ids the sender knows, ascending and in groups of 32,
 *            so that each id can be read alone: u8 width; u32 first id of each group; for each id
 *            its distance from the first of its group in `width` bits (pack.h). If there are no
 *            known series, all of this is left out. Then the *fresh* series: a u32 slot for each,
 *            which is 0xffffffff until the leader stamps an id into it, and then their keys: varint
 *            size, bytes. A *place* is a position in this list: 0 to known + fresh - 1. Two places
 *            may be the same series, if its id became known while the block was built. So readers
 *            map places to ids, and must not rely on ids that are distinct or ascending.
 *
 * BODY       `body_raw_size` bytes, compressed by LZ4 unless `body_size` is the same. Each table
 *            has a section:
 *              table key, run count, row count, field count,
 *              runs (place, rows of it), times, then each field: name, type, presence, column.
 *            Rows are sorted by (table key, place, time). Rows of the same place and time stay in
 *            the order in which they were added, and the last one counts.
 *            A column starts with its codec number, so new codecs need no new block version.
 *
 * MIXED      In version 3, the first sections may have rows of many tables: block_mixed.h.
 *
 * CHECKSUMS  header_crc covers header bytes 8 to 63, and so the other two sums. directory_crc
 *            covers the directory, body_crc the stored body. When the leader stamps ids it updates
 *            the first two. body_crc stays as the sender made it, all the way to the disk.
 */
#ifndef STORAGE_BLOCK_BLOCK_H
#define STORAGE_BLOCK_BLOCK_H

#include <assert.h>
#include <stdint.h>

#include "storage/base/crc32c.h"
#include "storage/base/types.h"

#define BLOCK_MAGIC 0x3142524du /* "MRB1" */

enum {
    BLOCK_VERSION = 2,
    BLOCK_VERSION_MIXED = 3, /* Only with mixed sections, from feature level 12 on. */
    BLOCK_ROWS_MAX = 65536,
    BLOCK_SERIES_MAX = 65536, /* Places of one directory. */
    BLOCK_TABLES_MAX = 1024,
    BLOCK_ID_GROUP = 32,                   /* Known ids in a group. */
    BLOCK_BODY_RAW_MAX = 64 * 1024 * 1024, /* Bytes. Limits what a reader allocates. */
};

#define BLOCK_ID_NONE 0xffffffffu /* A series without an id yet. */

struct block_header {
    uint32_t magic;          /*  0 */
    uint32_t header_crc;     /*  4 */
    uint16_t version;        /*  8 */
    uint16_t tables;         /* 10: sections; 0 when the block only registers series */
    uint32_t rows;           /* 12 */
    int64_t time_min_ns;     /* 16: of all rows; 0 and 0 when there are none */
    int64_t time_max_ns;     /* 24 */
    uint32_t known;          /* 32: ids in the directory */
    uint32_t fresh;          /* 36: keys in the directory */
    uint32_t directory_size; /* 40: bytes */
    uint32_t directory_crc;  /* 44 */
    uint32_t body_size;      /* 48: bytes as stored */
    uint32_t body_raw_size;  /* 52: bytes before LZ4 */
    uint32_t body_crc;       /* 56 */
    uint32_t points;         /* 60: field values of all rows */
};
static_assert(sizeof(struct block_header) == 64, "stored on disk: the size cannot change");

/** The value that header_crc must have. */
static inline uint32_t block_header_crc(const struct block_header *header)
{
    return crc32c(0, (const uint8_t *)header + 8, sizeof *header - 8);
}

#endif

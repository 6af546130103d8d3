/*
 * segment_list.h - the field list of a group: which fields it has, and where their values are.
 *
 * In a regular group, each chunk has a column and an index entry for every field of the table. With
 * thousands of fields and a few in each row, the index would be far larger than the values. From
 * version 5 on, such a group has a field list. Its chunks have columns only for their frequent
 * fields. All other values of a field are in one *sparse column* for the whole group, which is
 * short enough to need no index.
 *
 *     list           u32 crc | entries | u32 size in the file of each frame of sparse columns
 *     entries        varint count | entry | entry | ...                          by ascending field
 *     entry          varint fields skipped | varint a bit for each chunk that has a column
 *                    varint sparse values | if there are any: varint size of the sparse column
 *     sparse column  their rows in the group, as integers | the values
 *
 * Sparse columns follow each other in frames, which end once they have SEGMENT_LIST_FRAME_BYTES.
 *
 * Private to storage/segment and storage/verify. It does no I/O.
 *
 * TRUST    The bytes may be anything. Memory is bounded by the size of the list, and by
 *          SEGMENT_SPARSE_GROUP_MAX decoded values.
 * Thread   One at a time.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_LIST_H
#define STORAGE_SEGMENT_SEGMENT_LIST_H

#include "storage/base/bytes.h"
#include "storage/block/block_arena.h"
#include "storage/segment/segment.h"

enum { SEGMENT_LIST_FRAME_BYTES = 16 * 1024 };

/** A field that the group has. */
struct segment_listed {
    uint64_t chunks;       /* A bit for each chunk that has a column of it. */
    uint64_t piece_offset; /* If there are any: where its piece of the index is in the file. */
    uint32_t field;
    uint32_t count;       /* The values in its sparse column; 0: it has none. */
    uint32_t frame;       /* The number of that column's frame. */
    uint32_t start, size; /* The column's place in that frame. */

    /* Once segment_list_decode() has succeeded; `rows` is NULL until then. */
    uint64_t sparse_chunks; /* A bit for each chunk that has some of those values. */
    const uint16_t *rows;   /* Their rows in the group, ascending. */
    const uint64_t *values;
    const char *text; /* Borrowed from the frame: the bytes of strings. NULL for other types. */
};

/** A frame of sparse columns. */
struct segment_list_frame {
    uint64_t offset;   /* Where it is in the file. */
    uint32_t size;     /* Its bytes there. */
    uint32_t raw_size; /* The bytes of its columns. */
};

/** A zeroed struct is empty and valid. */
struct segment_list {
    struct block_arena arena; /* All arrays of the list and of its entries. */
    struct segment_listed *entries;
    uint32_t count;
    uint32_t found; /* The last result of segment_list_from(). */
    struct segment_list_frame *frames;
    uint32_t frame_count;
    struct reader encoded; /* Borrowed: the entries as stored, which the segment's hash covers. */
};

void segment_list_fini(struct segment_list *list);

/** Append an entry, of which only `chunks`, `field`, `count` and `size` are used. `next` is the
 * field after that of the entry before, or 0. */
void segment_list_put(const struct segment_listed *entry, uint32_t next, struct bytes *out);

/** Replace the list by that of a group. `reader` has what follows the checksum, and is borrowed.
 * ERR_CORRUPT, ERR_NO_MEMORY; the list is then empty. */
MUST_CHECK enum err segment_list_read(struct segment_list *list, struct reader reader,
                                      const struct segment_group *group, uint32_t field_count);

/** The position of the first entry whose field is `field` or above; `count` if there is none. It is
 * fastest for ascending fields. */
uint32_t segment_list_from(struct segment_list *list, uint32_t field);

/** Decode an entry's sparse column. `frame` has the columns of its frame, and `chunks` are those of
 * the group, which has `chunk_count`. ERR_CORRUPT, ERR_NO_MEMORY. */
MUST_CHECK enum err segment_list_decode(struct segment_list *list, struct segment_listed *entry,
                                        enum field_type type, const uint8_t *frame,
                                        const struct segment_chunk *chunks, uint32_t chunk_count);

/** The position of the first decoded value whose row is `row` or above. */
uint32_t segment_list_value_from(const struct segment_listed *entry, uint32_t row);

#endif

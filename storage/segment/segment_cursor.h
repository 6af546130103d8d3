/*
 * segment_cursor.h - read one group of a segment: its index first, then only the frames that are
 * needed.
 *
 *     open(group) --> chunks --> stats of a field --> frame of a column --> its part of a chunk
 *                     index      index                LZ4                   packed
 *
 * Everything is checked against its checksum, and against the index and the directory above it. It
 * is kept until the next group is opened. A frame never takes more memory than LZ4 can make of its
 * bytes in the file, and at most SEGMENT_FRAME_MAX.
 *
 * If the group has a field list, a field's sparse column is decoded whole when the field is first
 * needed. Callers see the same chunks either way: the index entries that the file lacks are
 * computed from those values.
 *
 * A small group is read whole when it is opened, because a system call costs as much as copying
 * several KiB. Its parts are still checked only when they are needed.
 *
 * Thread   One at a time for each cursor. A segment may have many cursors.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_CURSOR_H
#define STORAGE_SEGMENT_SEGMENT_CURSOR_H

#include <stdbool.h>

#include "storage/base/bytes.h"
#include "storage/codec/column.h"
#include "storage/segment/segment.h"
#include "storage/segment/segment_list.h"

struct segment_ahead; /* storage/segment/segment_ahead.h */

/** A column of the open group: 0 has the runs, 1 the times, 2 + i the values of field i. The
 * frames of sparse columns follow the last field. */
struct segment_cursor_column {
    bool has_stats;            /* `stats`, `offset` and `size` are those of the open group. */
    bool lacks_stats;          /* `stats` does not count the values of its sparse column yet. */
    bool has_frame;            /* `raw` is that of the open group. */
    uint64_t chunks;           /* Fields only: a bit for each chunk whose entry is in the file. */
    uint64_t piece_offset;     /* Fields only: where those entries' piece is in the file. */
    uint64_t offset;           /* Where its frame is in the file. */
    uint32_t size;             /* Bytes of the frame in the file. */
    uint32_t raw_size;         /* Bytes of `raw`. */
    const uint8_t *raw;        /* The columns of all chunks: in the frame or in `decompressed`. */
    struct bytes stored;       /* Owned: the frame, unless the group was read whole. */
    struct bytes decompressed; /* Owned: the columns, if the frame was compressed. */
    /** Fields only: the index entry of each chunk. */
    struct segment_stats stats[SEGMENT_GROUP_CHUNKS];
};

struct segment_cursor {
    const struct segment *segment; /* Held until fini or the next open. NULL: none is open. */
    const struct segment_group *group;
    const struct segment_table *table;
    struct segment_chunk chunks[SEGMENT_GROUP_CHUNKS]; /* The chunks of the open group. */
    struct segment_cursor_column **columns;            /* Owned; each is made when first used. */
    uint32_t column_capacity;                          /* Columns that `columns` can take. */
    struct bytes whole;                                /* Owned: the open group; empty if large. */
    struct bytes piece; /* Owned: a piece of a large group's index. */
    /* If the group has a field list: */
    bool has_list;            /* `list` and `first_rows` are those of the open group. */
    bool has_sparse;          /* All its sparse columns are decoded. */
    struct segment_list list; /* Owned. */
    struct bytes list_bytes;  /* Owned: the list, unless the group was read whole. */
    uint32_t first_rows[SEGMENT_GROUP_CHUNKS]; /* Where each chunk begins in the group. */
    struct segment_stats *absent; /* Owned: the entries of every field that the group lacks. */
    uint64_t numbers[2 * SEGMENT_CHUNK_ROWS]; /* Scratch for a chunk's ids and rows. */
    uint32_t counted; /* The chunk whose rows per run are in `numbers`, plus 1; 0 if none. */
    struct segment_ahead *ahead; /* Borrowed, or NULL. The caller may set it. A swap leaves it. */
};

/** A zeroed struct is valid. */
void segment_cursor_fini(struct segment_cursor *cursor);

/** Exchange what two cursors have open. */
void segment_cursor_swap(struct segment_cursor *one, struct segment_cursor *other);

/** Go to another group and read the part of its index about chunks. ERR_CORRUPT, ERR_IO,
 * ERR_NO_MEMORY, ERR_NO_FILES, like all functions below. */
MUST_CHECK enum err segment_cursor_open(struct segment_cursor *cursor,
                                        const struct segment *segment, uint32_t group);

/** Read and check every piece of the open group's index, and every frame. */
MUST_CHECK enum err segment_cursor_load(struct segment_cursor *cursor);

/** Read the field list, if the open group has one. The functions below do so when they need it. */
MUST_CHECK enum err segment_cursor_load_list(struct segment_cursor *cursor);

/** The index entry of a field in a chunk. Borrowed until the next open. */
MUST_CHECK enum err segment_cursor_stats(struct segment_cursor *cursor, uint32_t chunk,
                                         uint32_t field, const struct segment_stats **ret_stats);

/** The number of values of a field in a chunk. Unlike segment_cursor_stats(), it computes nothing
 * else about sparse values. */
MUST_CHECK enum err segment_cursor_count(struct segment_cursor *cursor, uint32_t chunk,
                                         uint32_t field, uint32_t *ret_count);

/** Skip fields that a chunk lacks: advance *field to one that may have values in it, or to the
 * table's number of fields. It decodes all sparse columns of the group. */
MUST_CHECK enum err segment_cursor_skip_fields(struct segment_cursor *cursor, uint32_t chunk,
                                               uint32_t *field);

/** What a field takes in the file. A sparse column counts with its share of its frame. */
struct segment_sizes {
    uint64_t stored, packed; /* After and before LZ4. */
};
/** The sizes of a column of the group: 0 has the runs, 1 the times, 2 + i the values of field i. */
MUST_CHECK enum err segment_cursor_sizes(struct segment_cursor *cursor, uint32_t column,
                                         struct segment_sizes *ret_sizes);

/** The series id, ascending, and the row count of each run of a chunk: chunk->runs of them. */
MUST_CHECK enum err segment_cursor_runs(struct segment_cursor *cursor, uint32_t chunk,
                                        uint32_t *ids, uint32_t *counts);
/** The times of a chunk, as column_time_put() wrote them. Borrowed until the next open. */
MUST_CHECK enum err segment_cursor_packed_times(struct segment_cursor *cursor, uint32_t chunk,
                                                struct reader *ret_times);
/** The times of a chunk: chunk->rows of them. */
MUST_CHECK enum err segment_cursor_times(struct segment_cursor *cursor, uint32_t chunk,
                                         int64_t *times_ns);
/** Only the times of runs `first` to `end` - 1, each in its own place. The others are undefined. */
MUST_CHECK enum err segment_cursor_some_times(struct segment_cursor *cursor, uint32_t chunk,
                                              uint32_t first, uint32_t end, int64_t *times_ns);
/** The packed values of a field, as column_put_dense_values() wrote them. The chunk has some.
 * Borrowed until the next open. Empty if they are in a sparse column. */
MUST_CHECK enum err segment_cursor_packed(struct segment_cursor *cursor, uint32_t chunk,
                                          uint32_t field, struct reader *ret_values);
/** Decode a field of a chunk, as block_read_field() does. *ret_strings is borrowed until the next
 * open. */
MUST_CHECK enum err segment_cursor_field(struct segment_cursor *cursor, uint32_t chunk,
                                         uint32_t field, uint8_t *present, uint64_t *values,
                                         const char **ret_strings);
/** As block_read_present(): the values of a field in a chunk, each with its row. */
MUST_CHECK enum err segment_cursor_present(struct segment_cursor *cursor, uint32_t chunk,
                                           uint32_t field, struct column_present *present);
/** As segment_cursor_field(), but only rows `first` to `end` - 1 are defined. If that is just the
 * first or the last row, the index may know its value, and then the column is not read. */
MUST_CHECK enum err segment_cursor_some_values(struct segment_cursor *cursor, uint32_t chunk,
                                               uint32_t field, uint32_t first, uint32_t end,
                                               uint8_t *present, uint64_t *values,
                                               const char **ret_strings);

#endif

/*
 * segment_pack.h - packs rows of one table into columns and index entries, until a group is full.
 *
 *     rows --add--> one chunk's arrays --end of chunk--> columns[]: packed bytes, entries
 *
 * Private to segment_writer.c, except for segment_pack_stats(), which checks use as well.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_PACK_H
#define STORAGE_SEGMENT_SEGMENT_PACK_H

#include <stdbool.h>

#include "storage/base/bytes.h"
#include "storage/segment/segment_writer.h"

/** A column of the group: 0 has the runs, 1 the times, 2 + i the values of field i. */
struct segment_pack_column {
    struct bytes frame;   /* Owned: the packed chunks, back to back. */
    struct bytes entries; /* Owned: a segment_chunk (column 1) or segment_stats for each chunk. */
    uint64_t *values;     /* Owned, fields only: the values of the current chunk, by row. */
    uint64_t *bitmap;     /* Owned, fields only: the rows of the current chunk that have one. */
    uint32_t count;       /* How many `values` there are. */
    struct bytes text;    /* Owned, FIELD_STRING only: the bytes of the current chunk's strings. */
};

struct segment_pack {
    enum column_codec codec;             /* The highest codec to try. The owner sets it once. */
    struct segment_table table;          /* The fields are borrowed. */
    struct segment_pack_column *columns; /* Owned. */
    uint32_t column_capacity;            /* Columns that `columns` can take. */
    uint32_t words;                      /* Words of a row: segment_writer.h. */
    bool has_bits;                       /* The rows say which fields they have. */
    bool has_strings;                    /* Some field is a FIELD_STRING. */
    uint32_t rows_max; /* Rows of a chunk: SEGMENT_CHUNK_ROWS, or fewer if there are many fields. */

    /* The current chunk. */
    uint32_t rows, runs;
    /* All its rows have all fields, which are few and no strings. While that is so, the columns
     * have only their `values`: `count` is 0 and `bitmap` is empty. */
    bool is_complete;
    size_t text;                          /* Bytes of all its strings. */
    int64_t times_ns[SEGMENT_CHUNK_ROWS]; /* The time of each row. */
    uint64_t ids[SEGMENT_CHUNK_ROWS];     /* The series id of each run. */
    uint64_t counts[SEGMENT_CHUNK_ROWS];  /* The rows of each run. */
    uint64_t scratch[SEGMENT_CHUNK_ROWS]; /* For column_time_put(). */

    /* The chunks of the group that are packed. */
    struct segment_group group; /* Rows, points and ranges of all packed chunks. */
    size_t packed;              /* Bytes of their columns. */
};

/** A zeroed struct is valid. */
void segment_pack_fini(struct segment_pack *pack);

/** Begin a table. The last group must have been written and cleared. `is_complete`: its rows
 * come without bits (segment_writer.h). ERR_NO_MEMORY. */
MUST_CHECK enum err segment_pack_table(struct segment_pack *pack, const struct segment_table *table,
                                       bool is_complete);

/** Add rows of a series, as segment_writer_rows() gets them, to the current chunk. *ret_taken is
 * how many fit: at least one if the chunk is empty. ERR_NO_MEMORY. */
MUST_CHECK enum err segment_pack_rows(struct segment_pack *pack, uint32_t id, const uint64_t *rows,
                                      const char *const *texts, uint32_t count,
                                      uint32_t *ret_taken);

/** Pack the current chunk, which has rows. ERR_NO_MEMORY. */
MUST_CHECK enum err segment_pack_end_chunk(struct segment_pack *pack);

/** Begin an empty group. */
void segment_pack_clear(struct segment_pack *pack);

/** The index entry for the values of a chunk: `count` of them, 0 to SEGMENT_CHUNK_ROWS, in the
 * order of their rows. `end` is 0. */
struct segment_stats segment_pack_stats(enum field_type type, const uint64_t *values,
                                        uint32_t count);

#endif

/*
 * segment_pack.h - packs rows of one table into columns and index entries, until a group is full.
 *
 *     rows   --add--> the chunk's arrays --.                 .--> columns[]: packed bytes, entries
 *                                           +--end of chunk--+
 *     values --add--> the chunk's cells ---'                 '--> the group's sparse cells
 *
 * COST     With SEGMENT_FORM_VALUES and sparse columns, a chunk costs nothing for the fields that
 *          it lacks. A group costs a few steps for each field of the table.
 *
 * Private to segment_writer.c, except for segment_pack_stats(), which checks use as well.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_PACK_H
#define STORAGE_SEGMENT_SEGMENT_PACK_H

#include <stdbool.h>

#include "storage/base/bytes.h"
#include "storage/segment/segment_cells.h"
#include "storage/segment/segment_writer.h"

/** A column of the group: 0 has the runs, 1 the times, 2 + i the values of field i. */
struct segment_pack_column {
    struct bytes frame;   /* Owned: the packed chunks, back to back. */
    struct bytes entries; /* Owned: a segment_chunk (column 1) or segment_stats for each of them. */
    uint64_t chunks;      /* Fields only: a bit for each chunk that has an entry. */
    uint32_t size;        /* For the writer: the bytes of the frame in the file. */

    /* Fields only, and not with SEGMENT_FORM_VALUES: the current chunk. */
    uint32_t count;    /* How many `values` there are. */
    uint64_t *values;  /* Owned: the values, by row. */
    uint64_t *bitmap;  /* Borrowed from `values`: the rows that have one. */
    struct bytes text; /* Owned, FIELD_STRING only: the bytes of the strings. */
};

struct segment_pack {
    enum column_codec codec;    /* The highest codec to try. The owner sets it once. */
    bool allows_sparse;         /* Groups may have field lists. The owner sets it once. */
    struct segment_table table; /* The fields are borrowed. */
    enum segment_form form;
    struct segment_pack_column *columns; /* Owned. */
    uint32_t column_capacity;            /* Columns that `columns` can take. */
    uint32_t words;                      /* Words of a row: segment_writer.h. */
    bool has_strings;                    /* Some field is a FIELD_STRING. */
    uint32_t rows_max; /* Rows of a chunk. Without sparse columns, many fields make them fewer. */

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
    struct segment_cells cells;           /* With SEGMENT_FORM_VALUES: all its values. */

    /* The chunks of the group that are packed. */
    struct segment_group group;  /* Rows, points and ranges of all packed chunks. */
    size_t packed;               /* Bytes of their columns. */
    bool needs_list;             /* Some chunk has no entry for some field. */
    struct segment_cells sparse; /* The values that are in no column of a chunk. */

    struct segment_cells_column taken; /* What was last taken of `cells` or of `sparse`. */
};

/** A zeroed struct is valid. */
void segment_pack_fini(struct segment_pack *pack);

/** Begin a table. The last group must have been written and cleared. ERR_NO_MEMORY. */
MUST_CHECK enum err segment_pack_table(struct segment_pack *pack, const struct segment_table *table,
                                       enum segment_form form);

/** Add rows of a series, as segment_writer_rows() gets them, to the current chunk. *ret_taken is
 * how many fit: at least one if the chunk is empty. ERR_NO_MEMORY. */
MUST_CHECK enum err segment_pack_rows(struct segment_pack *pack, uint32_t id, const uint64_t *rows,
                                      const char *const *texts, uint32_t count,
                                      uint32_t *ret_taken);

/** Add one row, as segment_writer_values() gets it, to a chunk that has fewer than `rows_max`.
 * False: it does not fit, and the chunk is not empty. The end of the chunk reports errors. */
MUST_CHECK bool segment_pack_values(struct segment_pack *pack, uint32_t id,
                                    const struct segment_value *values, uint32_t count);

/** Pack the current chunk, which has rows. ERR_NO_MEMORY. */
MUST_CHECK enum err segment_pack_end_chunk(struct segment_pack *pack);

/** Whether the group takes no further chunk. */
bool segment_pack_is_full(const struct segment_pack *pack);

/** Append the sparse column of `taken`, which was taken of `sparse`. */
void segment_pack_sparse(const struct segment_pack *pack, struct bytes *out);

/** Begin an empty group. */
void segment_pack_clear(struct segment_pack *pack);

/** The index entry for the values of a chunk: `count` of them, 0 to SEGMENT_CHUNK_ROWS, in the
 * order of their rows. `end` is 0. */
struct segment_stats segment_pack_stats(enum field_type type, const uint64_t *values,
                                        uint32_t count);

#endif

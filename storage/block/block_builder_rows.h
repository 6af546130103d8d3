/*
 * block_builder_rows.h - the rows in a block builder. Private to block_builder.c and
 * block_builder_finish.c.
 *
 *     builder -- series --> the series' key, id and table
 *        |
 *        '----- tables --> rows: series[], times[]
 *                            |
 *                            '-- fields --> rows[], values[] of those rows that have the field
 *
 * Rows and values are kept in columns, in the order in which they came. All arrays are in the arena
 * and grow by doubling.
 */
#ifndef STORAGE_BLOCK_BLOCK_BUILDER_ROWS_H
#define STORAGE_BLOCK_BLOCK_BUILDER_ROWS_H

#include "storage/base/bytes.h"
#include "storage/block/block_arena.h"
#include "storage/block/block_builder.h"
#include "storage/block/key_map.h"

static_assert(BLOCK_ROWS_MAX <= 1 << 16, "a row's number in its table is kept in 16 bits");

struct builder_field {
    struct slice name; /* Borrowed from the table's map. */
    const char *given; /* Where block_builder_numbers() was given the name; NULL: it was not. */
    enum field_type type;
    uint32_t
        next; /* The field that followed this one in an earlier row, and probably will again. */
    uint32_t count;    /* How many values there are. */
    uint32_t capacity; /* Values that the arrays can take. */
    /** The bits of each value; of a string its place in `text` (column_string.h). */
    uint64_t *values;
    uint16_t *rows;         /* The row of each value, ascending. */
    char *text;             /* FIELD_STRING: the bytes of all strings. */
    uint32_t text_size;     /* Bytes of `text` in use. */
    uint32_t text_capacity; /* Bytes that `text` can take. */
};

struct builder_table {
    struct slice key;       /* Borrowed from the builder's map. */
    struct slice mixed_key; /* The part of `key` that a mixed section stores; empty for a table. */
    uint32_t number;
    struct key_map names;         /* Field name -> number. */
    struct builder_field *fields; /* By number. */
    uint32_t field_capacity;      /* Fields that `fields` can take. */
    uint32_t first; /* The field that an earlier row began with. KEY_MAP_NONE: none. */
    uint32_t rows;
    uint32_t row_capacity; /* Rows that the arrays can take. */
    uint32_t *series;      /* The number of each row's series. */
    int64_t *times_ns;     /* The time of each row. */
};

struct builder_series {
    uint32_t id;    /* BLOCK_ID_NONE: none yet. */
    uint32_t table; /* Number of its table. */
};

/* The part of a series that is set only if it has no id, or was added by block_builder_series(). */
struct builder_key {
    uint64_t hash;
    struct slice key; /* In the arena. `data` is NULL if the series had an id when it was added. */
};

struct block_builder {
    struct block_arena arena;
    struct builder_series *series; /* By number. */
    struct builder_key *keys;      /* By number, with the capacity of `series`. */
    uint32_t series_count;
    uint32_t series_capacity; /* Series that `series` can take. */
    uint32_t series_before;   /* Estimate from earlier blocks: the first capacity of this one. */
    /* Hash table of the series, with 2 * series_capacity slots. A slot has the upper half of the
     * hash, then number + 1; 0: empty. NULL with block_builder_add_series(). */
    uint64_t *slots;
    struct key_map table_keys;     /* Table key -> number. */
    struct builder_table **tables; /* By number. */
    uint32_t table_capacity;       /* Tables that `tables` can take. */

    /* Estimated rows, and the fields of the previous block; 0 unless that had a single table. */
    uint32_t rows_before, fields_before;

    uint32_t rows;      /* Rows of all tables. */
    uint32_t points;    /* Values of all rows. */
    size_t encoded_max; /* Upper limit of the encoded size, in bytes. */

    struct builder_table *table; /* The current row's; NULL: there is no current row. */
    uint32_t last;       /* The field that was added last to the current row. KEY_MAP_NONE: none. */
    uint32_t row_points; /* Values of the current row. */

    void *lz4;          /* Owned: the state of LZ4. */
    struct bytes body;  /* For block_builder_finish(): all sections, not compressed. */
    struct bytes piece; /* For block_builder_finish(): one column, then the compressed body. */
};

#endif

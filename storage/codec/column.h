/*
 * column.h - one field of many rows as bytes: which rows have the field, and their values.
 *
 *     presence   0                                                    all rows
 *                1 | bitmap: row i is bit i % 8 of byte i / 8          some
 *                2 | varint values | piece: their rows,               few
 *                    ascending, integers (column_int.h)
 *     values     codec 2 to 5 | as column_int.h, column_float.h or column_string.h say, by type
 *                booleans are integers of 0 and 1
 *
 * A *piece* is a varint size followed by that many bytes, so a reader can skip it. Values start
 * with their codec, so a better codec needs no new version of the block.
 */
#ifndef STORAGE_CODEC_COLUMN_H
#define STORAGE_CODEC_COLUMN_H

#include "storage/base/bytes.h"
#include "storage/base/types.h"

/* ---- Presence ------------------------------------------------------------------------------ */

/** Words of 64 bits in a bitmap of `rows`. */
static inline uint32_t column_words(uint32_t rows)
{
    return (rows + 63) / 64;
}

/** Append which rows have the field: those whose bit is set in `bitmap`. They are `values` of
 * `rows` rows, at least one. */
void column_put_presence(const uint64_t *bitmap, uint32_t rows, uint32_t values, struct bytes *out);

/** Which rows have a field, not decoded yet. */
struct column_presence {
    uint8_t form;       /* 0 to 2, as above. */
    uint32_t values;    /* Rows that have the field. */
    struct reader rest; /* The bytes after the form. Borrowed. */
};

/** Find the presence of `rows` rows and move past it. Sets reader->bad. */
void column_find_presence(struct reader *reader, uint32_t rows,
                          struct column_presence *ret_presence);

/** Decode to one byte for each row: 1 if it has the field, else 0. False: the bytes are damaged. */
bool column_get_presence(const struct column_presence *presence, uint32_t rows,
                         uint8_t *ret_present);

/** Find the last row of `first` to `end` - 1 that has the field; its value is number *ret_at.
 * False: none of them has it, or the bytes are damaged, which sets presence->rest.bad. */
bool column_find_last(struct column_presence *presence, uint32_t rows, uint32_t first, uint32_t end,
                      uint32_t *ret_row, uint32_t *ret_at);

/* ---- Values -------------------------------------------------------------------------------- */

/** Each codec adds forms to the one before. These numbers are stored. */
enum column_codec {
    COLUMN_CODEC_PLAIN = 2, /* Blocks and results, which every release and client reads. */
    COLUMN_CODEC_DENSE = 3, /* Chunks of integers may be dense. */
    COLUMN_CODEC_GRIDS = 4, /* Chunks of floats may be grids, and times may be in minutes. */
    /* Chunks of floats may be dictionaries. These take too long to build for most seals. */
    COLUMN_CODEC_DICTIONARIES = 5,
};

/** Append `count` values of a type: their bits, or for FIELD_STRING their places in `text` (see
 * column_string.h). */
void column_put_values(enum field_type type, const uint64_t *values, uint32_t count,
                       const char *text, struct bytes *out);

/** As column_put_values(), for segments, which only the program that wrote them, or a newer one,
 * reads. It tries the forms of `codec`, 3 to 5, and labels the values with the lowest codec that
 * has the chosen ones. */
void column_put_dense_values(enum column_codec codec, enum field_type type, const uint64_t *values,
                             uint32_t count, const char *text, struct bytes *out);

/** What packing has found out about floats, so that an index need not look at them again. */
struct column_decimals {
    bool are_all;          /* Each is an integer / 10^exponent. If not, the rest is 0. */
    unsigned exponent;     /* 0 to 12. */
    int64_t sum, min, max; /* Of those integers. */
};

/** As column_put_dense_values(), for 1 to COLUMN_CHUNK values of FIELD_FLOAT. */
void column_put_dense_floats(enum column_codec codec, const uint64_t *values, uint32_t count,
                             struct bytes *out, struct column_decimals *ret_decimals);

/** Read `count` values. *ret_text is borrowed from the reader's bytes for FIELD_STRING, else NULL.
 * Sets reader->bad. */
void column_get_values(struct reader *reader, enum field_type type, uint32_t count,
                       uint64_t *ret_values, const char **ret_text);

/** Read at least values `first` to `end` - 1 of `count`, each to its own place; for FIELD_STRING
 * all. The reader stops somewhere after the last one that was asked for. */
void column_get_some_values(struct reader *reader, enum field_type type, uint32_t count,
                            uint32_t first, uint32_t end, uint64_t *ret_values,
                            const char **ret_text);

/** Read value `at` of `count`. Not for FIELD_STRING. Sets reader->bad. */
uint64_t column_get_one_value(struct reader *reader, enum field_type type, uint32_t count,
                              uint32_t at);

/** Read the codec and stop at the first chunk, for column_aggregate.h. Sets reader->bad if the
 * codec is unknown. */
void column_open_values(struct reader *reader);

/** The values of a field, without the rows that lack it. The caller provides both arrays, for as
 * many elements as there are rows. */
struct column_present {
    uint32_t count;
    uint32_t *rows;   /* The row of each value, ascending. */
    uint64_t *values; /* NULL: only the rows are wanted. */
    const char *text; /* As from column_get_values(). */
};

/** Decode a field of `rows` rows in a time that follows its values. False: it is corrupt. */
bool column_get_present(const struct column_presence *presence, uint32_t rows, struct reader values,
                        enum field_type type, struct column_present *present);

/** Move each of the first `count` values to its row. Rows without the field get 0. */
void column_spread(const uint8_t *present, uint32_t rows, uint32_t count, uint64_t *values);

#endif

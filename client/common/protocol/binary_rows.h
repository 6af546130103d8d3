/*
 * binary_rows.h - the payload of a ROWS frame: messages that have the same fields.
 *
 * A ROW frame repeats its header, table and field names for each row, and has its numbers as text.
 * All of that is formatted, encrypted and parsed. This frame names them once:
 *
 *     u16 rows | string prefix | u8 fields | for each field: u8 type, string name
 *     for each row: string suffix | zigzag varint: its time minus the previous | u64 for each field
 *
 * A row means the same as the line that binary_rows_line() makes of it. Its prefix and suffix
 * together are the table and tags, as in line protocol. Field names have no escapes, and values are
 * as in block_builder_value(). The time before the first row is 0, and differences wrap around. A
 * row with a string, or without a timestamp, takes a ROW frame.
 *
 * Errors   A payload is valid or invalid as a whole. What is wrong with only one of its rows, such
 *          as a bad tag or a NaN, is an error of that row's line.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_BINARY_ROWS_H
#define CLIENT_COMMON_PROTOCOL_BINARY_ROWS_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/types.h"
#include "storage/base/varint.h"

enum {
    BINARY_ROWS_MAX = 256,
    BINARY_ROWS_FIELDS_MAX = 255,
    /* The limit for the prefix and all field names together, in bytes. The line of each row repeats
     * them, so a small frame could otherwise stand for very much text. */
    BINARY_ROWS_NAMES_MAX = 8192,
    /* The most that binary_rows_put_row() writes besides the suffix, in bytes. */
    BINARY_ROW_EXTRA_MAX = 2 * VARINT_SIZE_MAX,
};

struct binary_field {
    struct slice name;
    enum field_type type; /* Any but FIELD_STRING. */
};

/* ---- Writing ------------------------------------------------------------------------------- */

/** Begin a payload. Exactly `count` rows must follow, and the limits above must hold. */
void binary_rows_put_header(struct bytes *out, uint32_t count, struct slice prefix,
                            const struct binary_field *fields, uint32_t field_count);

/** Write the start of a row, whose values follow. Returns the byte after it. */
static inline uint8_t *binary_rows_put_row(uint8_t *out, struct slice suffix, int64_t time,
                                           int64_t previous_time)
{
    out = varint_put(out, suffix.size);
    if (suffix.size > 0)
        memcpy(out, suffix.data, suffix.size);
    return varint_put(out + suffix.size, zigzag((uint64_t)time - (uint64_t)previous_time));
}

/** The same for a suffix of under 128 bytes, which the caller has written from out[1] on. */
static inline uint8_t *binary_rows_put_around(uint8_t *out, size_t suffix_size, int64_t time,
                                              int64_t previous_time)
{
    *out = (uint8_t)suffix_size;
    return varint_put(out + 1 + suffix_size, zigzag((uint64_t)time - (uint64_t)previous_time));
}

static inline uint8_t *binary_rows_put_value(uint8_t *out, uint64_t bits)
{
    memcpy(out, &bits, sizeof bits);
    return out + sizeof bits;
}

/* ---- Reading ------------------------------------------------------------------------------- */

struct binary_row {
    struct slice suffix;
    int64_t time;          /* In the connection's unit. */
    const uint8_t *values; /* Eight bytes for each field, not aligned. */
};

/** A payload that has been read. It borrows the payload's bytes. */
struct binary_rows {
    uint32_t count, field_count;
    struct slice prefix;
    struct binary_field fields[BINARY_ROWS_FIELDS_MAX];
    struct binary_row rows[BINARY_ROWS_MAX];
};

/** Read a whole payload. After ERR_INVALID, only `count` is set: to the number of rows that the
 * payload announces, or 0 if that is invalid too. */
MUST_CHECK enum err binary_rows_get(const uint8_t *bytes, size_t size, struct binary_rows *rows);

static inline uint64_t binary_row_value(const struct binary_row *row, uint32_t field)
{
    uint64_t bits;

    memcpy(&bits, row->values + (size_t)field * sizeof bits, sizeof bits);
    return bits;
}

/** About how many bytes of the payload `count` rows take, from `first` on. */
size_t binary_rows_size(const struct binary_rows *rows, uint32_t first, uint32_t count);

/** Append a row as line protocol, with its newline. ERR_INVALID: no line can express it, and `out`
 * may have a part of it. ERR_NO_MEMORY. */
MUST_CHECK enum err binary_rows_line(const struct binary_rows *rows, uint32_t at,
                                     struct bytes *out);

#endif

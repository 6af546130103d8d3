/*
 * columns.h - the result of a query: named, typed columns of equal length, in memory and as bytes.
 *
 * A scan returns them, QUERY_BATCH frames carry them, and the client library gives them to
 * programs. Time comes first, if there is one, then tags, then fields.
 *
 *     present   1 0 0 1 1      A null is *packed* away in the encoded form, and in columns that are
 *     values    a 0 0 b c      built for it, so that a sparse table costs a byte for each empty
 *     packed    a b c          cell. Only the functions that say so take packed columns.
 */
#ifndef STORAGE_QUERY_COLUMNS_H
#define STORAGE_QUERY_COLUMNS_H

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/types.h"
#include "storage/codec/column_string.h"

enum column_kind { COLUMN_TIME = 1, COLUMN_TAG = 2, COLUMN_FIELD = 3 };

struct column {
    char *name; /* Owned, NUL-terminated. */
    enum column_kind kind;
    enum field_type type; /* A COLUMN_TIME is FIELD_INT, in ns; a COLUMN_TAG is FIELD_STRING. */
    uint8_t *present;     /* Owned: 1 for each row that has a value, else 0. */
    uint64_t *values;     /* Owned: their bits; for strings places in `text` (column_string.h). */
    struct bytes text;    /* The bytes of all strings. */
    uint32_t value_count, value_capacity; /* The used and allocated `values`, if they are packed. */
};

struct columns {
    struct column *columns; /* Owned. */
    uint32_t count;
    uint32_t rows;
    uint32_t capacity; /* Rows that the arrays can take. */
    bool is_packed;
};

enum {
    COLUMNS_MAX = 2048,
    COLUMNS_ROWS_MAX = 1 << 20,
    COLUMNS_CELLS_MAX = 1 << 23, /* Most columns times rows that columns_decode() allows: 72 MiB. */
};

/** The string in one row of a column of strings, borrowed. Its data is never NULL. The caller
 * checks whether the row has a value. */
static inline struct slice columns_text(const struct column *column, uint64_t row)
{
    uint64_t place = column->values[row];

    if (column_string_size(place) == 0)
        return (struct slice){"", 0};
    return (struct slice){(const char *)column->text.data + column_string_offset(place),
                          column_string_size(place)};
}

void columns_fini(struct columns *columns); /* A zeroed struct is empty and valid. */

/** Remove all rows, which may be packed; columns and memory stay. */
void columns_clear(struct columns *columns);

/** The first column of this kind and name, or NULL. */
const struct column *columns_find(const struct columns *columns, enum column_kind kind,
                                  const char *name);

/** Find a column, or add one in which no row has a value yet. ERR_NO_MEMORY, ERR_LIMIT,
 * ERR_TYPE_CONFLICT. */
MUST_CHECK enum err columns_column(struct columns *columns, struct slice name,
                                   enum column_kind kind, enum field_type type, uint32_t *ret_at);
/** Add a column whose name, as it is shown, no other of its kind has. The columns may be packed, as
 * for columns_column() and columns_rows(). ERR_NO_MEMORY, ERR_LIMIT. */
MUST_CHECK enum err columns_add(struct columns *columns, struct slice name, enum column_kind kind,
                                enum field_type type, uint32_t *ret_at);
/** The hashes of the names of some columns. A zeroed struct has none. */
struct columns_names {
    uint64_t bits[256];
};
/** As columns_column(), but without a search for most new names, which would take quadratic time in
 * a wide table. All columns of this kind have to be added with the same `names`. */
MUST_CHECK enum err columns_column_among(struct columns *columns, struct columns_names *names,
                                         struct slice name, enum column_kind kind,
                                         enum field_type type, uint32_t *ret_at);
/** Begin a row without values. ERR_NO_MEMORY, ERR_LIMIT. */
MUST_CHECK enum err columns_row(struct columns *columns);
/** Make room for `more` rows. ERR_NO_MEMORY, ERR_LIMIT. */
MUST_CHECK enum err columns_reserve(struct columns *columns, uint32_t more);
/**
 * Begin `count` rows without values. The caller fills in the arrays from columns->rows - count on.
 * ERR_NO_MEMORY, ERR_LIMIT.
 */
MUST_CHECK enum err columns_rows(struct columns *columns, uint32_t count);
/** Set a value of the last row. */
void columns_set(struct columns *columns, uint32_t at, uint64_t bits);
MUST_CHECK enum err columns_set_string(struct columns *columns, uint32_t at, const void *data,
                                       size_t size);
/** Set a number in the last row, and add its field if necessary. Errors as in columns_column(). */
MUST_CHECK enum err columns_set_field(struct columns *columns, const char *name,
                                      enum field_type type, uint64_t bits);
/** Append `count` values to a packed column, for the caller to fill in. There is space for one more
 * after them. NULL: ERR_NO_MEMORY. */
uint64_t *columns_pack(struct column *column, uint32_t count);
/** Move packed values to their rows, for a reader. To build more rows, clear the columns and set
 * `is_packed` again. ERR_NO_MEMORY. */
MUST_CHECK enum err columns_unpack(struct columns *columns);
/** Memory in use, in bytes. */
size_t columns_bytes(const struct columns *columns);

/**
 * Append all rows of `from` to `into`. Columns are matched by name and kind. After an error `into`
 * has the same rows as before, but may have more columns. ERR_NO_MEMORY, ERR_LIMIT,
 * ERR_TYPE_CONFLICT.
 */
MUST_CHECK enum err columns_append(struct columns *into, const struct columns *from);

/** Append the encoded columns, which may be packed, to `out`; out->failed is set if there is no
 * memory. Values are encoded as in blocks (column.h). */
void columns_encode(const struct columns *columns, struct bytes *out);
/** The same in steps: a head, and then each of its `count` columns, which are not packed. */
void columns_encode_head(uint32_t count, uint32_t rows, struct bytes *out);
void columns_encode_column(const struct column *column, uint32_t rows, struct bytes *out);

/** Decode untrusted bytes. Only columns without a name may repeat. ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err columns_decode(const void *bytes, size_t size, struct columns *ret_columns);
/** The same, but replace `columns`, whose memory is used again. An error leaves them empty. */
MUST_CHECK enum err columns_decode_over(const void *bytes, size_t size, struct columns *columns);

#endif

/*
 * statement_block.h - rows of a response as columns, which both sides copy instead of coding cells.
 *
 *     block    = { column }                     the text of an item STATEMENT_BLOCK
 *     column   = u8 0                           all cells are null
 *              | u8 kind, nulls, u64 for each row
 *              | u8 FIELD_STRING, nulls, u16 entry for each row, u16 entries, u32 end of each, text
 *     nulls    = u8 0 | u8 1, u8 for each row, which is 0 for a null
 *
 * This plain form is for HTTP, whose clients have no codecs. The library gets STATEMENT_ENCODED
 * instead, whose text is what columns_encode() writes, with empty names.
 *
 * A block stands for the cells of its rows. Its times are in UTC. Rows with equal strings may share
 * an entry, so a tag is sent once for each series of a block.
 *
 * Owner   A decoded block borrows from its item.
 * Thread  Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_STATEMENT_BLOCK_H
#define CLIENT_COMMON_PROTOCOL_STATEMENT_BLOCK_H

#include "client/common/protocol/statement.h"
#include "storage/query/columns.h"
#include "storage/query/points.h"

enum { STATEMENT_BLOCK_ROWS_MAX = 1024, STATEMENT_BLOCK_COLUMNS_MAX = 8192 };

/** Append an item with the rows `first` to first + rows - 1, of which there are 1 to
 * STATEMENT_BLOCK_ROWS_MAX. Its columns are the times and values[terms[i]], whose presence codes
 * are 0 or 1 in those rows. A NaN becomes null. */
void statement_block_put(const int64_t *times_ns, const struct points *values,
                         const uint32_t *terms, uint32_t term_count, uint32_t first, uint32_t rows,
                         struct bytes *out);

/** The same as STATEMENT_ENCODED, for fewer than COLUMNS_MAX terms. */
void statement_block_encode(const int64_t *times_ns, const struct points *values,
                            const uint32_t *terms, uint32_t term_count, uint32_t first,
                            uint32_t rows, struct bytes *out);

/** A validated column. Its arrays are not aligned. */
struct statement_block_column {
    unsigned kind;          /* That of its cells, or STATEMENT_NULL if it has only nulls. */
    const uint8_t *present; /* NULL if no cell is null. */
    const uint8_t *values;  /* The numbers, or the entries of strings. */
    const uint8_t *ends;    /* NULL if `values` has the strings' places instead of entries. */
    const char *text;
    uint32_t entry_count;
};

/** A zeroed struct has no rows. */
struct statement_block {
    uint32_t rows, count, capacity;
    struct statement_block_column *columns; /* Owned. */
    struct columns decoded;                 /* What the columns of an encoded block borrow. */
};

static inline bool statement_block_is(const struct statement_item *item)
{
    return item->kind == STATEMENT_BLOCK || item->kind == STATEMENT_ENCODED;
}

void statement_block_fini(struct statement_block *block);
/** Decode an untrusted item into a block. ERR_INVALID or ERR_NO_MEMORY leave it without rows. */
MUST_CHECK enum err statement_block_get(const struct statement_item *item,
                                        struct statement_block *block);

static inline bool statement_block_has(const struct statement_block_column *column, uint32_t row)
{
    return column->kind != STATEMENT_NULL && (column->present == NULL || column->present[row] != 0);
}

/** The entry of a row in a plain column of strings, below `entry_count` unless it is null. */
static inline uint32_t statement_block_entry(const struct statement_block_column *column,
                                             uint32_t row)
{
    uint16_t entry;

    memcpy(&entry, column->values + row * sizeof entry, sizeof entry);
    return entry;
}

/** A number that two rows of a column of strings share only if their strings are equal. */
static inline uint64_t statement_block_place(const struct statement_block_column *column,
                                             uint32_t row)
{
    uint64_t place;

    if (column->ends != NULL)
        return statement_block_entry(column, row);
    memcpy(&place, column->values + row * sizeof place, sizeof place);
    return place;
}

struct statement_item statement_block_cell(const struct statement_block_column *column,
                                           uint32_t row);

#endif

/*
 * arrow_column.h - builds the columns of a record batch in Arrow's layout, and hands them over.
 *
 *     arrow_column_begin() --> values, in ascending rows --> arrow_column_export()
 *
 * A row that gets no value is null. Each batch has dictionaries of its own, so memory does not grow
 * with the number of tag values in a result. millrace_unify_dictionaries() merges them afterward.
 *
 * Owner    An exported array or schema owns its memory, and so does each child: a consumer may move
 *          a child out and release it later.
 * Thread   One at a time. Exported structures may be released on any thread.
 */
#ifndef CLIENT_LIB_ARROW_ARROW_COLUMN_H
#define CLIENT_LIB_ARROW_ARROW_COLUMN_H

#include "client/common/protocol/statement.h"
#include "client/millrace_arrow.h"
#include "storage/base/key_index.h"

/** To initialize a column, zero it and set its kind. */
struct arrow_column {
    unsigned kind;  /* An enum field_type, STATEMENT_TIME, or STATEMENT_TAG for a dictionary. */
    uint8_t *valid; /* Owned: a bit for each row. */
    void *values;   /* Owned: 8 bytes, a bit or a dictionary index for each row. */
    /* Owned. The strings, or those of the dictionary, and an int32_t for the start of each. */
    struct bytes text, starts;
    struct key_index index; /* Finds the entries of the dictionary. */
};

/** Allocate the buffers for a batch of up to `rows` rows. Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err arrow_column_begin(struct arrow_column *column, uint32_t rows);
/** Free what was not exported. */
void arrow_column_fini(struct arrow_column *column);

/** Set a number or a time. */
static inline void arrow_column_set(struct arrow_column *column, uint32_t row, uint64_t bits)
{
    column->valid[row / 8] |= (uint8_t)(1u << row % 8);
    ((uint64_t *)column->values)[row] = bits;
}
/** Set `count` numbers, times or booleans from `row` on, from an unaligned array with 8 bytes for
 * each. `present` is NULL if none is null. */
void arrow_column_set_many(struct arrow_column *column, uint32_t row, uint32_t count,
                           const uint8_t *present, const uint8_t *values);
/** Set a row of a dictionary column to the text of an earlier row, which is not null. */
static inline void arrow_column_repeat(struct arrow_column *column, uint32_t row, uint32_t earlier)
{
    column->valid[row / 8] |= (uint8_t)(1u << row % 8);
    ((uint32_t *)column->values)[row] = ((uint32_t *)column->values)[earlier];
}
void arrow_column_set_bool(struct arrow_column *column, uint32_t row, bool value);
/** Set the rows [from, to) of a string or dictionary column. ERR_NO_MEMORY, ERR_LIMIT. */
MUST_CHECK enum err arrow_column_set_text(struct arrow_column *column, uint32_t from, uint32_t to,
                                          struct slice text);

/* If one of the following returns ERR_NO_MEMORY, the caller releases the struct array or schema. */

/** Create a struct array with `count` children, for arrow_column_export() to fill in. */
MUST_CHECK enum err arrow_column_batch(uint32_t rows, uint32_t count, struct ArrowArray *ret_batch);
/** Move the first `rows` rows into `array`. */
MUST_CHECK enum err arrow_column_export(struct arrow_column *column, uint32_t rows,
                                        struct ArrowArray *array);
/** Create a struct schema with `count` children, for arrow_column_describe() to fill in. */
MUST_CHECK enum err arrow_column_schema(uint32_t count, struct ArrowSchema *ret_schema);
MUST_CHECK enum err arrow_column_describe(const struct arrow_column *column, const char *name,
                                          struct ArrowSchema *schema);

#endif

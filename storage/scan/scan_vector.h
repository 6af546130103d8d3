/*
 * scan_vector.h - the operators of a row filter (row_filter.h), applied to many rows at once.
 *
 * scan_value.h defines each operator for single values, and the results here equal those. The usual
 * combinations of types have vectorized loops (scan_simd.h). The others, such as the exact
 * arithmetic of unsigned integers, loop over scan_value_join().
 *
 * A comparison of numbers with a constant becomes an interval of the column's own type. That needs
 * no conversion, and can also be tested against the minimum and maximum of a chunk.
 *
 * A vector has up to SCAN_VECTOR_ROWS rows, and owns nothing. A result borrows from its `buffer`,
 * which no operand may use. Nothing can fail.
 *
 * Thread   Any.
 */
#ifndef STORAGE_SCAN_SCAN_VECTOR_H
#define STORAGE_SCAN_SCAN_VECTOR_H

#include "storage/scan/scan_simd.h"
#include "storage/scan/scan_value.h"

enum { SCAN_VECTOR_ROWS = 1024 };

enum scan_vector_form {
    SCAN_VECTOR_CONSTANT, /* Every row has the value `constant`. */
    SCAN_VECTOR_VALUES,   /* The rows that are `present` have `bits` of `type`. */
    SCAN_VECTOR_MIXED,    /* As above, but `present` has the type of each row's number, or 0. */
    SCAN_VECTOR_MASK,     /* Every row has a boolean, which is in `present`. */
};

struct scan_vector {
    enum scan_vector_form form;
    uint32_t type; /* The enum field_type of all values; 0: they are mixed, or all are null. */
    const uint8_t *present;
    const uint64_t *bits; /* As block_read_field() returns them: 0 if the row has no value. */
    const char *text;     /* The bytes of strings. */
    struct scan_value constant;
};

struct scan_vector_buffer {
    uint64_t bits[SCAN_VECTOR_ROWS];
    uint8_t present[SCAN_VECTOR_ROWS];
};

/** Remembers the interval of one comparison between calls. A zeroed struct is valid. */
struct scan_comparison {
    enum row_filter_op op;
    struct scan_value constant;
    struct scan_interval interval;
};

static inline struct scan_vector scan_vector_constant(struct scan_value value)
{
    return (struct scan_vector){SCAN_VECTOR_CONSTANT, value.type, .constant = value};
}

static inline struct scan_vector scan_vector_mask(const uint8_t *mask)
{
    return (struct scan_vector){SCAN_VECTOR_MASK, FIELD_BOOL, .present = mask};
}

struct scan_value scan_vector_at(const struct scan_vector *vector, uint32_t row);

/** The interval of the values of `type` for which `value op constant` holds, borrowed from
 * `comparison`. NULL: the types or the operator do not allow one. */
const struct scan_interval *scan_vector_interval(struct scan_comparison *comparison,
                                                 enum row_filter_op op, uint32_t type,
                                                 struct scan_value constant);

struct scan_vector scan_vector_abs(const struct scan_vector *vector, uint32_t rows,
                                   struct scan_vector_buffer *buffer);

/** The result of a step that takes two values. */
struct scan_vector scan_vector_join(enum row_filter_op op, const struct scan_vector *a,
                                    const struct scan_vector *b, uint32_t rows,
                                    struct scan_comparison *comparison,
                                    struct scan_vector_buffer *buffer);

/** A mask of the rows whose value is true. It is borrowed from the vector, or is `buffer`. */
const uint8_t *scan_vector_truth(const struct scan_vector *vector, uint32_t rows, uint8_t *buffer);

#endif

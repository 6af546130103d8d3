/*
 * formula.h - arithmetic over several inputs whose rows have the same times, a run at a time.
 *
 *     (a + b) * 8     0: input 0    1: input 1    2: add 0, 1    3: constant 8    4: multiply 2, 3
 *
 * A term uses only terms before it. Any term may be a column of the answer.
 *
 * Thread   Any. A formula does not change while it runs.
 */
#ifndef NODE_QUERY_FORMULA_H
#define NODE_QUERY_FORMULA_H

#include "node/query/arith.h"

enum formula_kind { FORMULA_INPUT, FORMULA_CONSTANT, FORMULA_ARITH };

struct formula_term {
    enum formula_kind kind;
    enum arith_op op;
    unsigned type; /* enum field_type, or 0, if the inputs have the types that were planned. */
    uint32_t left, right; /* Its operands; of an input, `left` is its number. */
    uint64_t bits;        /* Of a constant. */
};

struct formula {
    struct formula_term *terms; /* Borrowed. */
    uint32_t count;
};

/** Bytes of memory that formula_run() needs for up to `rows` rows. */
size_t formula_size(const struct formula *formula, uint32_t rows);

/**
 * Compute all terms for `rows` rows.
 *
 * memory   formula_size() bytes, aligned as by malloc()
 * Returns  the values of each term, borrowed from `memory` and from the inputs
 */
const struct points *formula_run(const struct formula *formula, const struct points *inputs,
                                 uint32_t rows, void *memory);

#endif

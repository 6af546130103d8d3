/*
 * arith.h - operators and mathematical functions over runs of typed values.
 *
 * TYPES    The result is a float if an operand is, or else unsigned if an operand is. Signed
 *          integers can overflow, and their quotient is a float. Unsigned results change their type
 *          instead (points.h), and their quotient is an integer. abs, floor, ceil and round keep
 *          the type, and the other functions return floats. & | ^ take integers and booleans.
 * NULLS    A null operand gives a null result, except that it counts as false next to a boolean.
 *          x / 0 and x % 0 are null, and so is a result of NaN.
 *
 * A formula applies these operations, one run at a time, to inputs whose rows have the same
 * timestamps. It is a list of terms, each of which refers only to earlier ones:
 *
 *     (a + b) * 8     0: input 0    1: input 1    2: add 0, 1    3: constant 8    4: multiply 2, 3
 *
 * Any term may be a column of the result.
 *
 * Thread   Any. Running a formula does not change it.
 */
#ifndef STORAGE_QUERY_ARITH_H
#define STORAGE_QUERY_ARITH_H

#include "storage/query/points.h"

/* The numbers are part of the protocol: append only. */
enum arith_op {
    ARITH_ADD,
    ARITH_SUBTRACT,
    ARITH_MULTIPLY,
    ARITH_DIVIDE,
    ARITH_MODULO,
    ARITH_AND,
    ARITH_OR,
    ARITH_XOR,
    ARITH_POW, /* This and the following are functions. */
    ARITH_LOG,
    ARITH_ATAN2,
    ARITH_ABS, /* This and the following have one operand. */
    ARITH_FLOOR,
    ARITH_CEIL,
    ARITH_ROUND,
    ARITH_SQRT,
    ARITH_EXP,
    ARITH_LN,
    ARITH_LOG2,
    ARITH_LOG10,
    ARITH_SIN,
    ARITH_COS,
    ARITH_TAN,
    ARITH_ASIN,
    ARITH_ACOS,
    ARITH_ATAN,
    ARITH_OP_END
};

/** Find a function by name. Returns ARITH_OP_END if there is none. */
enum arith_op arith_find(const char *name);

/** The type of the result, or 0 if the operation is not defined for these types. For a function of
 * one operand, pass its type twice. */
unsigned arith_type(enum arith_op op, unsigned left, unsigned right);

/** Compute `count` values into `out`, which shares no memory with the operands, and set its
 * type. Nulls get the bits 0. For a function of one operand, pass that operand twice. */
void arith_run(enum arith_op op, const struct points *left, const struct points *right,
               uint32_t count, struct points *out);

enum formula_kind { FORMULA_INPUT, FORMULA_CONSTANT, FORMULA_ARITH };

struct formula_term {
    enum formula_kind kind;
    enum arith_op op;
    unsigned type; /* The planned type of its values (enum field_type), or 0 if that is unknown. */
    uint32_t left, right; /* The terms of its operands. For an input, `left` is its index. */
    uint64_t bits;        /* The value of a constant. */
};

struct formula {
    struct formula_term *terms; /* Borrowed. */
    uint32_t count;
};

/** Bytes of memory that arith_formula_run() needs for up to `rows` rows. */
size_t arith_formula_size(const struct formula *formula, uint32_t rows);

/**
 * Compute all terms for `rows` rows.
 *
 * memory   arith_formula_size() bytes, aligned as by malloc()
 * Returns  the values of each term, borrowed from `memory` and from the inputs
 */
const struct points *arith_formula_run(const struct formula *formula, const struct points *inputs,
                                       uint32_t rows, void *memory);

#endif

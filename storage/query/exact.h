/*
 * exact.h - integer arithmetic that does not wrap, and tests for signed overflow.
 *
 *     100u - 105u = -5      18446744073709551615u - 1 stays exact      2u * 2^63 is a float
 *
 * A result takes the first type that can hold it, so only results beyond 64 bits are rounded. They
 * are the same on every CPU, which they would not be with long double.
 *
 * Thread   Any.
 */
#ifndef STORAGE_QUERY_EXACT_H
#define STORAGE_QUERY_EXACT_H

#include "storage/base/int128.h"
#include "storage/query/row_filter.h"

/** An integer of any size. */
struct exact {
    struct int128 small; /* The number, if its magnitude is below 2^126. */
    double large;        /* Otherwise the number, rounded; 0 if it is small. */
};

/** The value of an integer, an unsigned integer, or a float truncated toward 0. */
struct exact exact_load(unsigned type, uint64_t bits);
/** Encode a number. Returns its type: unsigned if it fits, else integer, else float. */
unsigned exact_store(struct exact value, uint64_t *ret_bits);
/** The nearest float. */
double exact_round(struct exact x);

/** Apply an operator from ROW_FILTER_ADD to ROW_FILTER_MODULO. A quotient is truncated toward 0.
 * The caller has ruled out a division by 0. */
struct exact exact_compute(enum row_filter_op op, struct exact x, struct exact y);
struct exact exact_abs(struct exact x);

/** Whether an operator's result for signed integers is too large for one. For ROW_FILTER_ABS, pass
 * the operand twice. */
static inline bool exact_overflows(enum row_filter_op op, uint64_t x, uint64_t y)
{
    int64_t result;

    if (op == ROW_FILTER_ADD)
        return __builtin_add_overflow((int64_t)x, (int64_t)y, &result);
    if (op == ROW_FILTER_SUBTRACT)
        return __builtin_sub_overflow((int64_t)x, (int64_t)y, &result);
    if (op == ROW_FILTER_MULTIPLY)
        return __builtin_mul_overflow((int64_t)x, (int64_t)y, &result);
    return op == ROW_FILTER_ABS && (int64_t)x == INT64_MIN;
}

/** The same for any of `count` pairs. It is vectorized unless the operands are large. */
bool exact_any_overflows(enum row_filter_op op, const uint64_t *x, const uint64_t *y,
                         uint32_t count);

#endif

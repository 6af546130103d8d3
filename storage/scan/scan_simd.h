/*
 * scan_simd.h - the loops of scan_vector.h, compiled once for each level of CPU, as in simd.h.
 *
 * A mask has a byte for each row, which is 0 or 1. Results never overlap operands. All levels give
 * the same results.
 *
 * Thread   Any.
 */
#ifndef STORAGE_SCAN_SCAN_SIMD_H
#define STORAGE_SCAN_SCAN_SIMD_H

#include "storage/query/row_filter.h"

/** The values of a type whose aggregate_order() is from `low` to `high`, or else all others. */
struct scan_interval {
    uint32_t type; /* An enum field_type. */
    bool is_inverted;
    uint64_t low, high; /* Both are inclusive. */
};

struct scan_simd {
    /** Mark the rows that are present and have a value in the interval. */
    void (*find_within)(const struct scan_interval *interval, const uint64_t *bits,
                        const uint8_t *present, size_t count, uint8_t *ret_mask);

    /** Mark the rows that are present and satisfy a comparison. Both sides have the same type. */
    void (*compare)(enum row_filter_op op, enum field_type type, const uint64_t *a,
                    const uint64_t *b, const uint8_t *present, size_t count, uint8_t *ret_mask);

    /** Apply ROW_FILTER_AND or ROW_FILTER_OR. */
    void (*join_masks)(enum row_filter_op op, const uint8_t *a, const uint8_t *b, size_t count,
                       uint8_t *ret_mask);

    /** Convert FIELD_INT or FIELD_UINT to floats. */
    void (*to_floats)(enum field_type type, const uint64_t *bits, size_t count, uint64_t *ret_bits);

    /** Add, subtract, multiply or divide. */
    void (*join_floats)(enum row_filter_op op, const uint64_t *a, const uint64_t *b, size_t count,
                        uint64_t *ret_bits);

    /** Apply an arithmetic step other than division to signed integers, or a BIT step to any. */
    void (*join_integers)(enum row_filter_op op, const uint64_t *a, const uint64_t *b, size_t count,
                          uint64_t *ret_bits);

    void (*fill)(uint64_t bits, size_t count, uint64_t *ret_bits);

    /** Set the bits of absent rows to 0, in place. */
    void (*clear_absent)(const uint8_t *present, size_t count, uint64_t *bits);

    bool (*has_nan)(const uint64_t *bits, size_t count);
};

/** The loops for cpu_level(). */
const struct scan_simd *scan_simd(void);

#endif

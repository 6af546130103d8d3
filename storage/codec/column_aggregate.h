/*
 * column_aggregate.h - sum, minimum, maximum of a chunk, straight from its packed form.
 *
 * A dashboard that asks for one number a minute needs no single values. Decimals and integers are
 * added up as the integers that are stored. Such results are EXACT: they do not depend on how rows
 * were cut into chunks, on the order of the additions, or on the CPU.
 *
 *     column_open_values(&reader);                          once for each column
 *     for each chunk of COLUMN_CHUNK values (column_int.h), the last may be shorter:
 *         column_aggregate_chunk(&reader, type, count, first, end, &aggregate);
 *
 * Values `first` to `end` - 1 of the chunk are aggregated, and the reader moves past all of it.
 * Only rows that have the field have a value.
 */
#ifndef STORAGE_CODEC_COLUMN_AGGREGATE_H
#define STORAGE_CODEC_COLUMN_AGGREGATE_H

#include <stdbool.h>

#include "storage/base/bytes.h"
#include "storage/base/types.h"
#include "storage/codec/column_int.h"

struct column_aggregate {
    /* True: the results are integers, to be divided by 10^exponent. So for all integers and
     * booleans, with exponent 0, and for floats if all of the chunk are decimals.
     * False: the results are floats. */
    bool exact;
    uint8_t exponent; /* If exact: 0 to 12. */
    /* If exact: an integer, signed unless the type is FIELD_UINT. Else the bits of a float, where
     * -0.0 is below 0.0, and NaN is the result only if all values are NaNs. */
    uint64_t min;
    uint64_t max;     /* The maximum, in the same form as `min`. */
    uint64_t sum_low; /* If exact: the low half of a sum of 128 bits, two's complement. */
    int64_t sum_high; /* If exact: the high half of that sum. */
    /* If not exact. Added in the order that simd.h gives, so it is the same on every CPU; if it is
     * NaN, it always has the same bits. */
    double sum;
};

/**
 * Aggregate values `first` to `end` - 1, at least one, of a chunk of `count` values. Not for
 * FIELD_STRING. Sets reader->bad if the bytes are damaged; for the other values of the chunk, less
 * is checked than by column_get_values().
 */
void column_aggregate_chunk(struct reader *reader, enum field_type type, uint32_t count,
                            uint32_t first, uint32_t end, struct column_aggregate *ret_aggregate);

/**
 * Running sums of a chunk where its runs begin and end, as column_int_get_sums() gives them. They
 * are integers, to be divided by 10^*ret_exponent.
 *
 * Returns  false: some value is neither a decimal nor an integer, or it is 2^50 or more. Then the
 *          reader has not moved, unless it is bad.
 */
bool column_aggregate_sums(struct reader *reader, enum field_type type, uint32_t count,
                           const struct simd_run *runs, uint32_t run_count, uint8_t *ret_exponent,
                           struct column_int_sums *ret_sums);

/**
 * The minimum or maximum of each of many runs of a chunk, as the bits of a value.
 *
 * Returns  false: some float is no decimal. Then the reader has not moved, unless it is bad.
 */
bool column_aggregate_extremes(struct reader *reader, enum field_type type, uint32_t count,
                               bool want_min, const struct simd_run *runs, uint32_t run_count,
                               uint64_t *ret_bits);

/** Move past a chunk. */
void column_aggregate_skip(struct reader *reader, enum field_type type, uint32_t count);

/** The bits of the float integer / 10^exponent: for an exact minimum or maximum of floats. */
uint64_t column_aggregate_float(uint64_t integer, unsigned exponent);

#endif

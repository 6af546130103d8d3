/*
 * column_int.h - 64-bit integers in few bytes. All other columns are built from these.
 *
 * CHUNKS   The values are cut into chunks of COLUMN_CHUNK; the last may be shorter. Each chunk has
 *          the form that is shortest for it. Readers know the number of values from elsewhere.
 *
 *     order 0..3, +4 if patched, +8 if in lanes, +16 if dense | width 0..64 | [patches] | seeds |
 *     base | packed | [patches]
 *
 *          ORDER   What is packed, the residuals: 0 the values, 1 differences of neighbours, 2
 *                  differences of these differences, 3 distances from a straight line.
 *          SEEDS   Order 1: the value before the first one. Order 2: that, and the difference
 *                  before the first one. Order 3: the slope of the line, in steps of 2^-16.
 *          BASE    A residual is base + packed number. Base and seeds are zigzag varints.
 *          PACKED  Numbers of `width` bits, in sequence (pack.h) or in eight lanes (simd.h). Width
 *                  0: there are none, and every residual is the base.
 *          DENSE   Numbers from 0 to 2 in lanes, five in a byte (simd_dense.h); the width is 2.
 *                  Only the functions named `dense` write it, because older programs cannot read
 *                  it.
 *          PATCHES Residuals that are too far from the base for `width` bits. Their number, a
 *                  varint, is before the seeds. After the packed numbers each has a varint, its
 *                  distance from the place after the previous patch, and a zigzag varint, its
 *                  difference from the base, which replaces the packed number.
 *
 *          For order 1 and 2 the writer chooses the seeds so that the first one or two packed
 *          numbers are 0. In sequence they are left out; in lanes they are included.
 *
 * All arithmetic is modulo 2^64, so signed and unsigned numbers are treated alike.
 */
#ifndef STORAGE_CODEC_COLUMN_INT_H
#define STORAGE_CODEC_COLUMN_INT_H

#include <stdbool.h>

#include "storage/base/bytes.h"
#include "storage/codec/simd.h"

enum { COLUMN_CHUNK = 1024 };

/** Append `count` values. */
void column_int_put(const uint64_t *values, uint32_t count, struct bytes *out);
/** As column_int_put(), with dense chunks where they are shorter. Returns whether there is one. */
bool column_int_put_dense(const uint64_t *values, uint32_t count, struct bytes *out);

/** Read `count` values. Sets reader->bad if the bytes are damaged, as all functions below do. */
void column_int_get(struct reader *reader, uint32_t count, uint64_t *ret_values);

/** Read at least values `first` to `end` - 1 of `count`, each to its own place; other places are
 * undefined. The reader stops after the chunk of the last one. */
void column_int_get_some(struct reader *reader, uint32_t count, uint32_t first, uint32_t end,
                         uint64_t *ret_values);

/** Read value `at` of `count`; in most chunks without unpacking any other. The reader stops after
 * its chunk. */
uint64_t column_int_get_one(struct reader *reader, uint32_t count, uint32_t at);
/** The sum, modulo 2^64, of values `first` to `end` - 1 of `count`. The reader stops after the
 * chunk of the last one. */
uint64_t column_int_get_sum(struct reader *reader, uint32_t count, uint32_t first, uint32_t end);
/** Move past `count` values. */
void column_int_skip(struct reader *reader, uint32_t count);

/** One chunk: 1 to COLUMN_CHUNK values. */
void column_int_put_chunk(const uint64_t *values, uint32_t count, struct bytes *out);
/** As column_int_put_chunk(), but dense if that is shorter. Returns whether it is dense. */
bool column_int_put_dense_chunk(const uint64_t *values, uint32_t count, struct bytes *out);
void column_int_get_chunk(struct reader *reader, uint32_t count, uint64_t *ret_values);
/** As column_int_get_chunk(), but faster, for a ret_values that takes COLUMN_CHUNK numbers. Those
 * after the first `count` are undefined. */
void column_int_get_roomy(struct reader *reader, uint32_t count, uint64_t *ret_values);
void column_int_skip_chunk(struct reader *reader, uint32_t count);
uint64_t column_int_get_one_of_chunk(struct reader *reader, uint32_t count, uint32_t at);

/** Consecutive values on a straight line: first, first + step, first + 2 * step, and so on. */
struct column_int_stride {
    uint32_t count;
    uint64_t first, step;
};

enum { COLUMN_INT_STRIDES_MAX = 128 }; /* With more, unpacking the chunk is as fast. */

/**
 * Read one chunk as strides. A chunk of width 0 yields them directly from its patches.
 *
 * may_unpack  also search the values of any other chunk, which costs more than reading them
 * Returns     the number of strides. 0: the chunk is corrupt, needs too many strides, or would
 *             have to be unpacked; the reader's position is then undefined
 */
uint32_t column_int_get_strides(struct reader *reader, uint32_t count, bool may_unpack,
                                struct column_int_stride ret_strides[COLUMN_INT_STRIDES_MAX]);

/* Minimum, maximum and sum of some values of a chunk. */
struct column_int_totals {
    uint64_t min;     /* Signed if column_int_get_totals() was called with has_sign. */
    uint64_t max;     /* Signed under the same condition as `min`. */
    uint64_t sum_low; /* The low half of the sum, which has 128 bits in two's complement. */
    int64_t sum_high; /* The high half of the sum. */
};

/**
 * Read one chunk, and give only the totals of values `first` to `end` - 1, at least one. In lanes
 * this takes a third of the time that reading the values would.
 *
 * has_sign   the values are signed numbers
 */
void column_int_get_totals(struct reader *reader, uint32_t count, uint32_t first, uint32_t end,
                           bool has_sign, struct column_int_totals *ret_totals);

/* Running sums of a chunk, in eight lanes as simd.h has them. */
struct column_int_sums {
    uint64_t before[8]; /* For each lane, the sum of all lanes before it. */
    /* The sum of a lane's values up to `row` is at 8 + row * 8 + lane. Place 0 is for the sum of no
     * value at all; places 1 to 7 are unused. */
    _Alignas(64) uint64_t inside[8 + COLUMN_CHUNK];
};

/**
 * Read one chunk as running sums, if its values are from 0 (signed ones: -2^50) to 2^50 - 1.
 *
 * runs     in ascending order. Only the sums at their places `before` and `last` are defined
 * Returns  false: some value is outside of that range, or the bytes are damaged (reader->bad)
 */
bool column_int_get_sums(struct reader *reader, uint32_t count, bool has_sign,
                         const struct simd_run *runs, uint32_t run_count,
                         struct column_int_sums *ret_sums);

/** The `inverse` for column_int_place(): 2^32 / rows of a lane, rounded up. */
static inline uint32_t column_int_inverse(uint32_t count)
{
    return UINT32_MAX / simd_rows(count) + 1; /* Exact for quotients below 1024 / 8. */
}

/** The place, in any struct column_int_sums of `count` values, of the sum of the first `end`. */
static inline uint16_t column_int_place(uint32_t count, uint32_t inverse, uint32_t end)
{
    uint32_t lane = (uint32_t)((uint64_t)(end - 1) * inverse >> 32);

    return end == 0 ? 0 : (uint16_t)(8 + (end - 1 - lane * simd_rows(count)) * 8 + lane);
}

/** The sum at a place. */
static inline int64_t column_int_sum(const struct column_int_sums *sums, uint16_t place)
{
    return (int64_t)(sums->before[place % 8] + sums->inside[place]);
}

#endif

/*
 * simd.h - loops over numbers, compiled once for each level of CPU (storage/base/cpu.h).
 *
 * LANES    `rows` times 8 numbers are cut into 8 lanes of `rows` each. Neighbours are in the same
 *          lane, and one number of each of the 8 lanes goes through a register at a time:
 *
 *              number    0 ..        rows - 1  ->  lane 0, rows 0 .. rows - 1
 *              number rows ..    2 * rows - 1  ->  lane 1
 *              ...
 *
 *          Each lane is a stream of 64-bit words, in which its numbers have `width` bits each, low
 *          bits first. Word w of lane l is word 8 * w + l of the bytes. So a difference of
 *          neighbours is a subtraction of two registers, with no steps inside a register.
 *
 * DENSE    Numbers from 0 to 2 may be packed five in a byte instead, 1.6 bits each: simd_dense.h.
 *
 * MODEL    How a number follows from the packed one depends on the chunk's order (column_int.h):
 *
 *              0  base + packed
 *              1  number before + base + packed
 *              2  number before + (difference before += base + packed)
 *              3  (slope * i >> 16) + base + packed
 *
 * All arithmetic is modulo 2^64. simd_kernels.c is compiled to one table of functions for each
 * level. All tables give the same bits for the same numbers; every architecture has the scalar one.
 */
#ifndef STORAGE_CODEC_SIMD_H
#define STORAGE_CODEC_SIMD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "storage/base/cpu.h"

enum {
    SIMD_LANES = 8,
    SIMD_ROWS_MAX = 128,
    SIMD_NUMBERS_MAX = SIMD_LANES * SIMD_ROWS_MAX,
    SIMD_ROW_STEP = 8, /* `rows` is a multiple of it: registers are transposed whole. */
    SIMD_ORDERS = 4,
    SIMD_LINE = 3,        /* The order whose model is a straight line. */
    SIMD_NARROW_MAX = 16, /* Up to this width, a lane's sums of running sums fit 32 bits. */
    SIMD_SLOPE_BITS = 16, /* Bits of a slope after the point. */
};

/** Rows of each lane for `count` numbers. The last lanes may be filled up with zeros. */
static inline uint32_t simd_rows(uint32_t count)
{
    return (count + SIMD_LANES * SIMD_ROW_STEP - 1) / (SIMD_LANES * SIMD_ROW_STEP) * SIMD_ROW_STEP;
}

/** Bytes of `rows` times 8 numbers of `width` bits. */
static inline size_t simd_size(uint32_t rows, unsigned width)
{
    return ((size_t)rows * width + 63) / 64 * SIMD_LANES * sizeof(uint64_t);
}

struct simd_span {
    int64_t min; /* INT64_MAX if there were no numbers. */
    int64_t max; /* INT64_MIN if there were no numbers. */
};

/* How packed numbers become the numbers of a chunk. */
struct simd_model {
    unsigned order;  /* 0 to 3 */
    uint64_t base;   /* Added to each packed number. */
    uint64_t before; /* Order 1 and 2: the number before number 0. */
    uint64_t step;   /* Order 2: the difference before that of number 0. Order 3: the slope. */
};

/* Some neighbouring numbers of a chunk, at least one, that are aggregated into one result. */
struct simd_run {
    uint32_t into;         /* Which result: for the caller only. */
    uint16_t first, end;   /* Numbers `first` to `end` - 1. */
    uint16_t before, last; /* column_int_place() of the running sums without and with them. */
    uint16_t window;       /* simd_window() of their count. */
    uint16_t unused;
};

enum { SIMD_WINDOW_MAX = 8 };

/** The width of the windows that cover a run of `count` numbers, at least 1. */
static inline uint16_t simd_window(uint32_t count)
{
    if (count >= SIMD_WINDOW_MAX)
        return SIMD_WINDOW_MAX;
    return (uint16_t)(1u << (31 - (unsigned)__builtin_clz(count)));
}

/* Sums of each lane's packed numbers. The first number of the next lane follows from them. */
struct simd_sums {
    uint64_t sum[SIMD_LANES];    /* The sum of the lane's numbers. */
    uint64_t prefix[SIMD_LANES]; /* The sum of the lane's running sums, one for each row. */
};

struct simd_totals {
    uint64_t sum; /* The sum, modulo 2^64. */
    int64_t min;
    int64_t max;
};

struct simd_float_totals {
    double sum;
    int64_t min; /* simd_float_order() of the minimum. */
    int64_t max; /* simd_float_order() of the maximum. */
};

/* Change i is lasts[i * shift] - firsts[i * shift]. */
struct simd_changes {
    const double *firsts, *lasts; /* Borrowed. */
    uint32_t shift, count;
    double factor, first_weight, change_weight;
};

/** Turns the bits of a float into an integer that sorts as the float does, and back. -0.0 is below
 * 0.0. NaNs are below all numbers if their sign bit is set, else above. */
static inline int64_t simd_float_order(uint64_t bits)
{
    return (int64_t)(bits ^ ((0 - (bits >> 63)) >> 1));
}

struct simd_kernels {
    /** The ranges of the numbers, of their differences, and of the differences of these. */
    void (*find_spans)(const uint64_t *numbers, uint32_t count, struct simd_span ret_spans[3]);

    /** The range of distances from a line with this slope that starts at 0. */
    void (*find_line_span)(const uint64_t *numbers, uint32_t count, uint64_t slope,
                           struct simd_span *ret_span);

    /** The packed numbers of a chunk, before they are packed. With order 1 the first one is 0, with
     * order 2 the first two: the model's `before` and `step` are chosen for that. */
    void (*find_packed)(const uint64_t *numbers, uint32_t count, const struct simd_model *model,
                        uint64_t *ret_packed);

    /** Count the numbers by the bits that their zigzag form needs: ret_counts[0] to [64]. */
    void (*count_widths)(const uint64_t *numbers, uint32_t count, uint32_t *ret_counts);

    /** The positions, ascending, of numbers that need more than `width` bits. Returns how many. */
    uint32_t (*find_wide)(const uint64_t *numbers, uint32_t count, unsigned width,
                          uint16_t *ret_places);

    /** Write simd_size() bytes. Every number is below 2^width. */
    void (*pack)(const uint64_t *numbers, uint32_t rows, unsigned width, uint8_t *out);

    /** Read simd_size() bytes. Packed number `row` of `lane` goes to ret_rows[row * 8 + lane]. */
    void (*unpack)(const uint8_t *in, uint32_t rows, unsigned width, uint64_t *ret_rows,
                   struct simd_sums *ret_sums);

    /** As `pack` and `unpack`, but dense: simd_dense_size() bytes. For pack_dense, `numbers` has at
     * least one, and zeros from `count` up to simd_rows() times 8. */
    void (*pack_dense)(const uint64_t *numbers, uint32_t count, uint8_t *out);
    void (*unpack_dense)(const uint8_t *in, uint32_t count, uint64_t *ret_rows,
                         struct simd_sums *ret_sums);

    /** Make the numbers of a chunk, in their order, from what `unpack` gave. */
    void (*restore)(const uint64_t *packed_rows, uint32_t rows, const struct simd_model *model,
                    const struct simd_sums *sums, uint64_t *ret_numbers);

    /** Sum, minimum and maximum of numbers `first` to `end` - 1, at least one. */
    void (*reduce)(const uint64_t *packed_rows, uint32_t rows, const struct simd_model *model,
                   const struct simd_sums *sums, uint32_t first, uint32_t end,
                   struct simd_totals *ret_totals);

    /** The running sum of a lane's numbers up to row `row` goes to ret_rows[row * 8 + lane], which
     * may be `packed_rows`. Returns the bits that are set in any number + `bias`. */
    uint64_t (*accumulate)(const uint64_t *packed_rows, uint32_t rows,
                           const struct simd_model *model, const struct simd_sums *sums,
                           uint64_t bias, uint64_t *ret_rows);

    /** Read simd_size() bytes of a width up to SIMD_NARROW_MAX. The sum of a lane's running sums of
     * packed numbers, up to row `row`, goes to ret_rows[row * 8 + lane]. */
    void (*sum_narrow)(const uint8_t *in, uint32_t rows, unsigned width, uint32_t *ret_rows);

    /** Find in each run the number for which number ^ flip is greatest, compared as signed numbers.
     * Overwrites `numbers`. */
    void (*find_extremes)(uint64_t *numbers, uint32_t count, uint64_t flip,
                          const struct simd_run *runs, uint32_t run_count, uint64_t *ret_extremes);

    /** The integers of decimals with `exponent` digits after the point. Returns not 0 if some value
     * is no such decimal. */
    uint64_t (*to_integers)(const uint64_t *bits, uint32_t count, unsigned exponent,
                            uint64_t *ret_integers);

    /** The reverse, in place. Returns not 0 if some integer is out of the range of decimals. */
    uint64_t (*to_floats)(uint64_t *values, uint32_t count, unsigned exponent);

    /** Sum, minimum and maximum of at least one integer that `to_integers` has made. */
    void (*reduce_integers)(const uint64_t *integers, uint32_t count,
                            struct simd_totals *ret_totals);

    /** Sum, minimum and maximum. The order of additions is the same on every level: eight sums, of
     * which sum k adds values k, k + 8, ...; then 0 + 4, 1 + 5, 2 + 6 and 3 + 7; of these four
     * 0 + 2 and 1 + 3; and last these two. */
    void (*reduce_floats)(const uint64_t *bits, uint32_t count,
                          struct simd_float_totals *ret_totals);

    /** Divide times by 1000^unit ns, unit 1 to 3. False: some time is not a multiple of that. */
    bool (*divide_times)(const int64_t *times_ns, uint32_t count, unsigned unit,
                         int64_t *ret_times);

    /** The reverse, in place. False: some time is out of range. */
    bool (*multiply_times)(int64_t *times, uint32_t count, unsigned unit);

    /** Whether no time is below the one before it. */
    bool (*times_ascend)(const int64_t *times, uint32_t count);

    /** Write `count` times that are `step` apart. */
    void (*fill_times)(int64_t first, int64_t step, uint32_t count, int64_t *ret_times);

    /** How many times at the start, of at least two, are as far apart as the first two. */
    uint32_t (*count_regular)(const int64_t *times, uint32_t count);

    /** How many values, of at least one, precede the first that is below its predecessor. */
    uint32_t (*count_rising)(const double *values, uint32_t count);

    /** How many values precede the first NaN or infinity. */
    uint32_t (*count_finite)(const double *values, uint32_t count);

    /** Write each change times `factor`. True: for some change, first_weight * first -
     * change_weight * change is negative. It may also be true if that is NaN or -0. */
    bool (*scale_changes)(const struct simd_changes *changes, double *ret_changes);

    /** Add each value to its sum, and what that rounds away to its error (Knuth's two-sum). The
     * arrays do not overlap. */
    void (*add_compensated)(const double *values, uint32_t count, double *sums, double *errors);
};

/** The kernels for cpu_level(). */
const struct simd_kernels *simd_kernels(void);

/** The kernels of a level, even if this CPU cannot run them. NULL: not for this architecture. */
const struct simd_kernels *simd_kernels_of(enum cpu_level level);

#endif

/*
 * aggregate_sum.h - sums of floats that do not depend on the order of the values.
 *
 * Most measured values are decimals, 21.37 = 2137 / 10^2, and their sum is a sum of integers:
 *
 *     decimal   v is the double next to n / 10^e, with 0 <= e <= 12 and -2^51 <= n < 2^51.
 *               n and e are found from v alone, and n / 10^e is the same number for each e that
 *               fits, so the sum does not depend on how a column was packed. Sums are kept
 *               in units of 10^-12 in 128 bits: 2^36 values of the largest size.
 *     other     any other finite value. Its 53 bits are shifted into one of 64 bins. A bin has 128
 *               bits and is for 32 exponents, so this is exact, too. Bins are allocated when first
 *               needed: the values of a window mostly need one or two.
 *     not finite  only sets a flag.
 *
 * Nothing is rounded before aggregate_sum_value(). So the result is the same to the bit, however
 * the rows were cut into runs, chunks and shards.
 */
#ifndef STORAGE_AGGREGATE_AGGREGATE_SUM_H
#define STORAGE_AGGREGATE_AGGREGATE_SUM_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/int128.h"

enum {
    AGGREGATE_SUM_FORM_MAX = 12,
    AGGREGATE_SUM_BINS = 64,
    AGGREGATE_SUM_AT_ONCE = 1024, /* The sum of this many n always fits into 64 bits. */
};

/** The sum of values that are no decimals. */
struct aggregate_bins {
    bool nan, positive, negative; /* There was a NaN, +infinity, -infinity. */
    uint8_t first, count;         /* The bins that are there; all others are 0. */
    struct int128 bins[];         /* From bin `first` on. Bin b is in units of 2^(32 b - 1075). */
};

/** Room for all bins. */
union aggregate_room {
    struct aggregate_bins bins;
    struct int128 all[1 + AGGREGATE_SUM_BINS];
};

struct aggregate_sum {
    struct int128 decimals;      /* The sum of the decimals, in units of 10^-12. */
    struct aggregate_bins *bins; /* Owned. NULL: all values so far were decimals. */
};

/**
 * The sum of at most AGGREGATE_SUM_AT_ONCE floats, if all are decimals with the same e.
 *
 * Returns  true: the sum is *ret_sum / 10^*ret_form
 */
bool aggregate_sum_decimals(const uint64_t *bits, uint32_t count, unsigned *ret_form,
                            int64_t *ret_sum);

/** The *ret_form of aggregate_sum_decimals() for values whose largest magnitude is `size`. -1: that
 * is too large, or not finite. */
int aggregate_sum_form(double size);

/** The n of at most AGGREGATE_SUM_AT_ONCE floats, if all are decimals with the same e, which is
 * *ret_form. */
bool aggregate_sum_numbers(const uint64_t *bits, uint32_t count, unsigned *ret_form,
                           int64_t *ret_numbers);

/** The value of 1 / 10^form in units of 10^-12: 10^(12 - form). */
int64_t aggregate_sum_unit(unsigned form);

/** Add a sum of decimals: `sum` / 10^form. */
void aggregate_sum_add_decimals(struct aggregate_sum *into, unsigned form, int64_t sum);

/** Add floats. *memory grows by what is allocated. ERR_NO_MEMORY. */
MUST_CHECK enum err aggregate_sum_add(struct aggregate_sum *into, const uint64_t *bits,
                                      uint32_t count, uint64_t *memory);

/** Add another sum. ERR_NO_MEMORY; ERR_INVALID: it needs more than 128 bits, as no real sum
 * does. */
MUST_CHECK enum err aggregate_sum_combine(struct aggregate_sum *into,
                                          const struct aggregate_sum *from, uint64_t *memory);

/** The sum, rounded to a double. */
double aggregate_sum_value(const struct aggregate_sum *sum);

void aggregate_sum_put(const struct aggregate_sum *sum, struct bytes *out);
/** Decode untrusted bytes. ret_sum->bins is `room` or NULL. Sets reader->bad. */
void aggregate_sum_get(struct reader *reader, union aggregate_room *room,
                       struct aggregate_sum *ret_sum);

#endif

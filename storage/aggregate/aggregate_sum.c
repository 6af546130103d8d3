#include "storage/aggregate/aggregate_sum.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/types.h"

enum { LANES = 8, BIN_BITS = 32, EXPONENT_BIAS = 1075 };
enum { ALLOCATION_BYTES = 16 }; /* What malloc() adds to each piece. */

#define SIGN       (UINT64_C(1) << 63)
#define NUMBER_MAX 2251799813685248.0 /* 2^51: numbers below it have 15 reliable decimal digits. */
#define ROUNDER    6755399441055744.0 /* 1.5 * 2^52: adding it rounds to an integer. */

static const double powers[AGGREGATE_SUM_FORM_MAX + 1] = {1,   1e1, 1e2, 1e3,  1e4,  1e5, 1e6,
                                                          1e7, 1e8, 1e9, 1e10, 1e11, 1e12};
static const int64_t units[AGGREGATE_SUM_FORM_MAX + 1] = {
    1000000000000, 100000000000, 10000000000, 1000000000, 100000000, 10000000, 1000000,
    100000,        10000,        1000,        100,        10,        1};

/* ---- Decimals ------------------------------------------------------------------------------
 *
 * Only the largest e for which |v| 10^e is below 2^51 has to be tried: a decimal with a smaller e
 * is also one with this e. n is the integer nearest to v 10^e. Since v = n / 10^e (1 + d) with |d|
 * <= 2^-53, the product is off by less than n 2^-52 < 1/2.
 */

int aggregate_sum_form(double size)
{
    for (int form = AGGREGATE_SUM_FORM_MAX; form >= 0; form--)
        if (size * powers[form] < NUMBER_MAX)
            return form;
    return -1;
}

static double largest(const uint64_t *bits, uint32_t count)
{
    uint64_t lanes[LANES] = {0}, most = 0;
    uint32_t i = 0;

    for (; i + LANES <= count; i += LANES)
        for (uint32_t lane = 0; lane < LANES; lane++) {
            uint64_t size = bits[i + lane] << 1; /* Without the sign: sorts by absolute value. */

            lanes[lane] = size > lanes[lane] ? size : lanes[lane];
        }
    for (; i < count; i++)
        lanes[0] = bits[i] << 1 > lanes[0] ? bits[i] << 1 : lanes[0];
    for (uint32_t lane = 0; lane < LANES; lane++)
        most = lanes[lane] > most ? lanes[lane] : most;
    return float_from_bits(most >> 1);
}

/* Find the n of a value that is not too large for `power`. False: it is no decimal. */
static bool number_of(double value, double power, int64_t *ret_number)
{
    double rounded = value * power + ROUNDER;

    *ret_number = (int64_t)(float_to_bits(rounded) - float_to_bits(ROUNDER));
    return (rounded - ROUNDER) / power == value;
}

bool aggregate_sum_decimals(const uint64_t *bits, uint32_t count, unsigned *ret_form,
                            int64_t *ret_sum)
{
    int form = aggregate_sum_form(largest(bits, count));
    double power = form < 0 ? 0 : powers[form];
    uint64_t sums[LANES] = {0}, wrong[LANES] = {0}, sum = 0, any = 0;
    uint32_t i = 0;

    DCHECK(count <= AGGREGATE_SUM_AT_ONCE);
    if (form < 0)
        return false;
    for (; i + LANES <= count; i += LANES)
        for (uint32_t lane = 0; lane < LANES; lane++) {
            double value = float_from_bits(bits[i + lane]);
            double rounded = value * power + ROUNDER;

            sums[lane] += float_to_bits(rounded) - float_to_bits(ROUNDER);
            wrong[lane] |= float_to_bits((rounded - ROUNDER) / power - value);
        }
    for (uint32_t lane = 0; lane < LANES; lane++) {
        sum += sums[lane];
        any |= wrong[lane]; /* If there is no difference, its bits are 0. */
    }
    for (; i < count; i++) {
        int64_t number;

        any |= !number_of(float_from_bits(bits[i]), power, &number);
        sum += (uint64_t)number;
    }
    *ret_form = (unsigned)form;
    *ret_sum = (int64_t)sum;
    return any == 0;
}

bool aggregate_sum_numbers(const uint64_t *bits, uint32_t count, unsigned *ret_form,
                           int64_t *ret_numbers)
{
    int form = aggregate_sum_form(largest(bits, count));
    double power = form < 0 ? 0 : powers[form];
    uint64_t wrong = 0;

    DCHECK(count <= AGGREGATE_SUM_AT_ONCE);
    if (form < 0)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        double value = float_from_bits(bits[i]);
        double rounded = value * power + ROUNDER;

        ret_numbers[i] = (int64_t)(float_to_bits(rounded) - float_to_bits(ROUNDER));
        wrong |= float_to_bits((rounded - ROUNDER) / power - value);
    }
    *ret_form = (unsigned)form;
    return wrong == 0;
}

int64_t aggregate_sum_unit(unsigned form)
{
    CHECK(form <= AGGREGATE_SUM_FORM_MAX);
    return units[form];
}

void aggregate_sum_add_decimals(struct aggregate_sum *into, unsigned form, int64_t sum)
{
    into->decimals = int128_add(into->decimals, int128_product(sum, aggregate_sum_unit(form)));
}

/* ---- Other values -------------------------------------------------------------------------- */

static size_t size_of(unsigned count)
{
    return sizeof(struct aggregate_bins) + count * sizeof(struct int128);
}

/* Have bins, and among them `first` to `end` - 1, which may be none. */
static enum err make_bins(struct aggregate_sum *into, unsigned first, unsigned end,
                          uint64_t *memory)
{
    struct aggregate_bins *old = into->bins, *bins;

    if (old != NULL && (first == end || (first >= old->first && end - old->first <= old->count)))
        return ERR_OK;
    if (old != NULL && old->count > 0) {
        unsigned old_end = (unsigned)old->first + old->count;

        first = old->first < first ? old->first : first;
        end = old_end > end ? old_end : end;
    }
    bins = calloc(1, size_of(end - first));
    if (bins == NULL)
        return err_set(ERR_NO_MEMORY, "aggregate: no memory for a sum of floats");
    *memory += size_of(end - first) + ALLOCATION_BYTES;
    if (old != NULL) {
        *bins = *old;
        for (unsigned i = 0; i < old->count; i++)
            bins->bins[old->first - first + i] = old->bins[i];
        *memory -= size_of(old->count) + ALLOCATION_BYTES;
        free(old);
    }
    bins->first = (uint8_t)first;
    bins->count = (uint8_t)(end - first);
    into->bins = bins;
    return ERR_OK;
}

static enum err add_other(struct aggregate_sum *sum, uint64_t bits, uint64_t *memory)
{
    const uint64_t one = UINT64_C(1) << 52;
    unsigned exponent = (unsigned)(bits >> 52) & 0x7ff, bin = exponent / BIN_BITS;
    uint64_t fraction = bits & (one - 1);
    enum err err = make_bins(sum, bin, bin + (exponent != 0x7ff), memory);
    struct aggregate_bins *into = sum->bins;
    struct int128 number, *total;

    if (err != ERR_OK)
        return err;
    if (exponent == 0x7ff) {
        into->nan |= fraction != 0;
        into->positive |= fraction == 0 && (bits & SIGN) == 0;
        into->negative |= fraction == 0 && (bits & SIGN) != 0;
        return ERR_OK;
    }
    if (exponent == 0)
        exponent = 1; /* A denormal number has no leading one. */
    else
        fraction |= one;
    number = int128_shift_left(int128_of_words(0, fraction), exponent % BIN_BITS);
    total = &into->bins[bin - into->first];
    *total = int128_add(*total, (bits & SIGN) != 0 ? int128_sub(int128_of(0), number) : number);
    return ERR_OK;
}

/* Add values one by one, each to the decimals or to the bins. */
static enum err add_mixed(struct aggregate_sum *into, const uint64_t *bits, uint32_t count,
                          uint64_t *memory)
{
    for (uint32_t i = 0; i < count; i++) {
        double value = float_from_bits(bits[i]);
        int form = aggregate_sum_form(fabs(value));
        int64_t number;
        enum err err;

        if (form >= 0 && number_of(value, powers[form], &number)) {
            aggregate_sum_add_decimals(into, (unsigned)form, number);
            continue;
        }
        err = add_other(into, bits[i], memory);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

enum err aggregate_sum_add(struct aggregate_sum *into, const uint64_t *bits, uint32_t count,
                           uint64_t *memory)
{
    for (uint32_t at = 0, some; at < count; at += some) {
        unsigned form;
        int64_t sum;

        some = count - at < AGGREGATE_SUM_AT_ONCE ? count - at : AGGREGATE_SUM_AT_ONCE;
        if (some >= LANES && aggregate_sum_decimals(bits + at, some, &form, &sum)) {
            aggregate_sum_add_decimals(into, form, sum);
        } else {
            enum err err = add_mixed(into, bits + at, some, memory);

            if (err != ERR_OK)
                return err;
        }
    }
    return ERR_OK;
}

/* ---- Combining ----------------------------------------------------------------------------- */

static enum err overflow(void)
{
    return err_set(ERR_INVALID, "aggregate: a sum of floats overflows 128 bits");
}

enum err aggregate_sum_combine(struct aggregate_sum *into, const struct aggregate_sum *from,
                               uint64_t *memory)
{
    if (int128_add_overflows(&into->decimals, from->decimals))
        return overflow();
    if (from->bins == NULL)
        return ERR_OK;
    if (make_bins(into, from->bins->first, from->bins->first + from->bins->count, memory) != ERR_OK)
        return ERR_NO_MEMORY;
    for (int i = 0; i < from->bins->count; i++) {
        struct int128 *bin = &into->bins->bins[from->bins->first - into->bins->first + i];

        if (int128_add_overflows(bin, from->bins->bins[i]))
            return overflow();
    }
    into->bins->nan |= from->bins->nan;
    into->bins->positive |= from->bins->positive;
    into->bins->negative |= from->bins->negative;
    return ERR_OK;
}

/* Remove zeros at the end first: if fewer than 53 bits are left, only the division rounds. */
static double decimals_as_float(struct int128 decimals)
{
    unsigned form = AGGREGATE_SUM_FORM_MAX;
    int64_t small = (int64_t)int128_low(decimals);

    if (int128_fits_int64(decimals) && small < INT64_C(1) << 53 && small > -(INT64_C(1) << 53))
        return (double)small / powers[form];
    for (; !int128_fits_int64(decimals); form--) {
        int64_t digit;
        struct int128 tenth = int128_divide(decimals, 10, &digit);

        if (form == 0 || digit != 0)
            return int128_to_double(decimals) / powers[form];
        decimals = tenth;
    }
    /* Nearly all sums fit into 64 bits, and dividing 128 bits takes ten times longer. */
    small = (int64_t)int128_low(decimals);
    /* Steps of 8, 4, 2 and 1 digits remove up to 12 zeros. */
    for (unsigned digits = 8; digits > 0; digits /= 2) {
        int64_t step = units[AGGREGATE_SUM_FORM_MAX - digits];

        if (form >= digits && small % step == 0) {
            small /= step;
            form -= digits;
        }
    }
    return (double)small / powers[form];
}

double aggregate_sum_value(const struct aggregate_sum *sum)
{
    const struct aggregate_bins *bins = sum->bins;
    double value = 0;

    if (bins == NULL)
        return decimals_as_float(sum->decimals);
    if (bins->nan || (bins->positive && bins->negative))
        return (double)NAN;
    if (bins->positive || bins->negative)
        return bins->positive ? (double)INFINITY : -(double)INFINITY;
    for (int i = bins->count - 1; i >= 0; i--)
        value +=
            ldexp(int128_to_double(bins->bins[i]), BIN_BITS * (bins->first + i) - EXPONENT_BIAS);
    return value + decimals_as_float(sum->decimals);
}

/* ---- As bytes ------------------------------------------------------------------------------ */

enum { HAS_BINS = 1, HAS_NAN = 2, HAS_POSITIVE = 4, HAS_NEGATIVE = 8, FLAGS_END = 16 };

void aggregate_sum_put(const struct aggregate_sum *sum, struct bytes *out)
{
    const struct aggregate_bins *bins = sum->bins;
    uint64_t used = 0;

    bytes_put(out, &sum->decimals, sizeof sum->decimals);
    bytes_put_u8(out, (uint8_t)(bins == NULL ? 0
                                             : HAS_BINS | (bins->nan ? HAS_NAN : 0) |
                                                   (bins->positive ? HAS_POSITIVE : 0) |
                                                   (bins->negative ? HAS_NEGATIVE : 0)));
    if (bins == NULL)
        return;
    for (uint32_t i = 0; i < bins->count; i++)
        used |= !int128_equal(bins->bins[i], int128_of(0)) ? UINT64_C(1) << (bins->first + i) : 0;
    bytes_put_u64(out, used);
    for (uint32_t i = 0; i < bins->count; i++)
        if (!int128_equal(bins->bins[i], int128_of(0)))
            bytes_put(out, &bins->bins[i], sizeof bins->bins[i]);
}

static struct int128 get_number(struct reader *reader)
{
    const uint8_t *bytes = reader_take(reader, sizeof(struct int128));
    struct int128 number = int128_of(0);

    if (bytes != NULL)
        memcpy(&number, bytes, sizeof number);
    return number;
}

void aggregate_sum_get(struct reader *reader, union aggregate_room *room,
                       struct aggregate_sum *ret_sum)
{
    struct aggregate_sum sum = {.decimals = get_number(reader)};
    unsigned flags = reader_u8(reader);

    if (flags >= FLAGS_END || (flags != 0 && (flags & HAS_BINS) == 0))
        reader->bad = true;
    if (flags != 0 && !reader->bad) {
        uint64_t used = reader_u64(reader);

        room->bins = (struct aggregate_bins){.nan = (flags & HAS_NAN) != 0,
                                             .positive = (flags & HAS_POSITIVE) != 0,
                                             .negative = (flags & HAS_NEGATIVE) != 0};
        sum.bins = &room->bins;
        sum.bins->first = used == 0 ? 0 : (uint8_t)__builtin_ctzll(used);
        for (used >>= sum.bins->first; used != 0; used >>= 1)
            sum.bins->bins[sum.bins->count++] = used & 1 ? get_number(reader) : int128_of(0);
    }
    *ret_sum = sum;
}

#include "storage/query/exact.h"

#include <math.h>
#include <string.h>

#include "storage/base/check.h"

static bool is_negative(struct exact x)
{
    return int128_less(x.small, int128_of(0));
}

static struct exact with_sign(struct int128 value, bool negate)
{
    return (struct exact){.small = negate ? int128_sub(int128_of(0), value) : value};
}

static struct exact from_double(double number)
{
    double size = fabs(number);

    if (isnan(size) || size >= 0x1p126)
        return (struct exact){.large = number};
    return with_sign(int128_of_words((uint64_t)(size / 0x1p64), (uint64_t)fmod(size, 0x1p64)),
                     number < 0);
}

double exact_round(struct exact x)
{
    return x.large != 0 ? x.large : int128_to_double(x.small);
}

/* Convert a magnitude of up to 128 bits. If it has to be rounded, one sticky bit represents the low
 * word. */
static struct exact from_size(struct int128 size, bool negate)
{
    if (int128_high(size) >> 62 == 0)
        return with_sign(size, negate);
    return from_double((double)(int128_high(size) | (int128_low(size) != 0)) *
                       (negate ? -0x1p64 : 0x1p64));
}

struct exact exact_load(unsigned type, uint64_t bits)
{
    if (type != FIELD_FLOAT)
        return (struct exact){.small = type == FIELD_INT ? int128_of((int64_t)bits)
                                                         : int128_of_words(0, bits)};
    return from_double(float_from_bits(bits));
}

unsigned exact_store(struct exact value, uint64_t *ret_bits)
{
    double number;

    if (value.large == 0 && (int128_high(value.small) == 0 || int128_fits_int64(value.small))) {
        *ret_bits = int128_low(value.small);
        return is_negative(value) ? FIELD_INT : FIELD_UINT;
    }
    number = exact_round(value);
    memcpy(ret_bits, &number, sizeof number);
    return FIELD_FLOAT;
}

struct exact exact_abs(struct exact x)
{
    return (struct exact){with_sign(x.small, is_negative(x)).small, fabs(x.large)};
}

/* The quotient or the remainder. */
static struct exact divide(struct exact x, struct exact y, bool wants_remainder)
{
    const struct exact zero = {.small = int128_of(0)};
    struct int128 dividend = exact_abs(x).small, divisor = exact_abs(y).small;
    uint64_t remainder;
    double rest;

    DCHECK(y.large != 0 || !int128_equal(divisor, zero.small));
    if (x.large == 0 && (fabs(y.large) > 0 || int128_less(dividend, divisor)))
        return wants_remainder ? x : zero;
    if (x.large == 0 && y.large == 0 && int128_high(divisor) == 0) {
        struct int128 quotient = int128_divide_unsigned(dividend, int128_low(divisor), &remainder);

        return wants_remainder ? with_sign(int128_of_words(0, remainder), is_negative(x))
                               : with_sign(quotient, is_negative(x) != is_negative(y));
    }
    rest = fmod(exact_round(x), exact_round(y));
    /* x / y alone could round up to the next integer. */
    return from_double(wants_remainder ? rest : round((exact_round(x) - rest) / exact_round(y)));
}

struct exact exact_compute(enum row_filter_op op, struct exact x, struct exact y)
{
    bool small = x.large == 0 && y.large == 0;

    if (op == ROW_FILTER_SUBTRACT)
        y = (struct exact){with_sign(y.small, true).small, -y.large};
    if (op == ROW_FILTER_ADD || op == ROW_FILTER_SUBTRACT) {
        struct exact sum = {.small = int128_add(x.small, y.small)};

        return small ? from_size(exact_abs(sum).small, is_negative(sum))
                     : from_double(exact_round(x) + exact_round(y));
    }
    if (op == ROW_FILTER_MULTIPLY) {
        struct int128 a = exact_abs(x).small, b = exact_abs(y).small;

        if (!small || int128_high(a) != 0 || int128_high(b) != 0)
            return from_double(exact_round(x) * exact_round(y));
        return from_size(int128_product_unsigned(int128_low(a), int128_low(b)),
                         is_negative(x) != is_negative(y));
    }
    return divide(x, y, op == ROW_FILTER_MODULO);
}

bool exact_any_overflows(enum row_filter_op op, const uint64_t *x, const uint64_t *y,
                         uint32_t count)
{
    uint64_t left = 1, right = 1;

    if (op != ROW_FILTER_ABS && (op < ROW_FILTER_ADD || op > ROW_FILTER_MULTIPLY))
        return false;
    /* v ^ v << 1 has a leading zero for each bit that v could do without. */
    for (uint32_t i = 0; i < count; i++) {
        left |= x[i] ^ x[i] << 1;
        right |= y[i] ^ y[i] << 1;
    }
    if (op == ROW_FILTER_MULTIPLY ? __builtin_clzll(left) + __builtin_clzll(right) >= 64
                                  : (left | right) <= INT64_MAX)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        if (exact_overflows(op, x[i], y[i]))
            return true;
    }
    return false;
}

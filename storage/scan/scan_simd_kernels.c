/*
 * The loops of scan_simd.h. SIMD_TABLE is the name of the table, and the compiler's flags choose
 * the instructions. The loops have no branches, so that the compiler vectorizes them.
 */
#include "storage/scan/scan_simd.h"

extern const struct scan_simd SIMD_TABLE;

#define SIGN (UINT64_C(1) << 63)

#define EACH(result, value)            \
    for (size_t i = 0; i < count; i++) \
    (result)[i] = (value)

#define MARK(condition) EACH(ret_mask, (uint8_t)(present[i] & (condition)))

/* ---- Comparisons --------------------------------------------------------------------------- */

static void find_within(const struct scan_interval *interval, const uint64_t *restrict bits,
                        const uint8_t *restrict present, size_t count, uint8_t *restrict ret_mask)
{
    /* Flipping the sign of a value is the same as flipping that of the bound, modulo 2^64. */
    const bool has_sign = interval->type == FIELD_FLOAT || interval->type == FIELD_INT;
    const uint64_t low = interval->low ^ (has_sign ? SIGN : 0);
    const uint64_t width = interval->high - interval->low;
    const uint8_t flip = interval->is_inverted;

    if (interval->type == FIELD_FLOAT)
        MARK(flip ^ ((bits[i] ^ ((0 - (bits[i] >> 63)) >> 1)) - low <= width));
    else
        MARK(flip ^ (bits[i] - low <= width));
}

static void compare_floats(enum row_filter_op op, const uint64_t *restrict a,
                           const uint64_t *restrict b, const uint8_t *restrict present,
                           size_t count, uint8_t *restrict ret_mask)
{
    const uint8_t flip = op == ROW_FILTER_NOT_EQUAL;

    if (op == ROW_FILTER_LESS)
        MARK(float_from_bits(a[i]) < float_from_bits(b[i]));
    else if (op == ROW_FILTER_LESS_EQUAL)
        MARK(float_from_bits(a[i]) <= float_from_bits(b[i]));
    else
        MARK(flip ^ (float_from_bits(a[i]) == float_from_bits(b[i])));
}

static void compare_integers(enum row_filter_op op, uint64_t sign, const uint64_t *restrict a,
                             const uint64_t *restrict b, const uint8_t *restrict present,
                             size_t count, uint8_t *restrict ret_mask)
{
    const uint8_t flip = op == ROW_FILTER_NOT_EQUAL;

    if (op == ROW_FILTER_LESS)
        MARK((a[i] ^ sign) < (b[i] ^ sign));
    else if (op == ROW_FILTER_LESS_EQUAL)
        MARK((a[i] ^ sign) <= (b[i] ^ sign));
    else
        MARK(flip ^ (a[i] == b[i]));
}

static void compare(enum row_filter_op op, enum field_type type, const uint64_t *a,
                    const uint64_t *b, const uint8_t *present, size_t count, uint8_t *ret_mask)
{
    const bool swaps = op == ROW_FILTER_GREATER || op == ROW_FILTER_GREATER_EQUAL;
    const uint64_t *left = swaps ? b : a, *right = swaps ? a : b;

    if (swaps)
        op = row_filter_mirror(op);
    if (type == FIELD_FLOAT)
        compare_floats(op, left, right, present, count, ret_mask);
    else
        compare_integers(op, type == FIELD_INT ? SIGN : 0, left, right, present, count, ret_mask);
}

static void join_masks(enum row_filter_op op, const uint8_t *restrict a, const uint8_t *restrict b,
                       size_t count, uint8_t *restrict ret_mask)
{
    if (op == ROW_FILTER_AND)
        EACH(ret_mask, a[i] & b[i]);
    else
        EACH(ret_mask, a[i] | b[i]);
}

/* ---- Arithmetic ---------------------------------------------------------------------------- */

static void to_floats(enum field_type type, const uint64_t *restrict bits, size_t count,
                      uint64_t *restrict ret_bits)
{
    if (type == FIELD_INT)
        EACH(ret_bits, float_to_bits((double)(int64_t)bits[i]));
    else
        EACH(ret_bits, float_to_bits((double)bits[i]));
}

static void join_floats(enum row_filter_op op, const uint64_t *restrict a,
                        const uint64_t *restrict b, size_t count, uint64_t *restrict ret_bits)
{
    if (op == ROW_FILTER_ADD)
        EACH(ret_bits, float_to_bits(float_from_bits(a[i]) + float_from_bits(b[i])));
    else if (op == ROW_FILTER_SUBTRACT)
        EACH(ret_bits, float_to_bits(float_from_bits(a[i]) - float_from_bits(b[i])));
    else if (op == ROW_FILTER_MULTIPLY)
        EACH(ret_bits, float_to_bits(float_from_bits(a[i]) * float_from_bits(b[i])));
    else
        EACH(ret_bits, float_to_bits(float_from_bits(a[i]) / float_from_bits(b[i])));
}

static void join_integers(enum row_filter_op op, const uint64_t *restrict a,
                          const uint64_t *restrict b, size_t count, uint64_t *restrict ret_bits)
{
    if (op == ROW_FILTER_ADD)
        EACH(ret_bits, a[i] + b[i]);
    else if (op == ROW_FILTER_SUBTRACT)
        EACH(ret_bits, a[i] - b[i]);
    else if (op == ROW_FILTER_MULTIPLY)
        EACH(ret_bits, a[i] * b[i]);
    else if (op == ROW_FILTER_MODULO) /* INT64_MIN % -1 would trap. */
        EACH(ret_bits, b[i] + 1 <= 1 ? 0 : (uint64_t)((int64_t)a[i] % (int64_t)b[i]));
    else if (op == ROW_FILTER_BIT_AND)
        EACH(ret_bits, a[i] & b[i]);
    else if (op == ROW_FILTER_BIT_OR)
        EACH(ret_bits, a[i] | b[i]);
    else
        EACH(ret_bits, a[i] ^ b[i]);
}

/* ---- Presence ------------------------------------------------------------------------------ */

static void fill(uint64_t bits, size_t count, uint64_t *ret_bits)
{
    EACH(ret_bits, bits);
}

static void clear_absent(const uint8_t *restrict present, size_t count, uint64_t *restrict bits)
{
    EACH(bits, bits[i] & (0 - (uint64_t)present[i]));
}

static bool has_nan(const uint64_t *bits, size_t count)
{
    const uint64_t infinity = UINT64_C(0x7ff) << 52;
    uint64_t borrows = 0;

    for (size_t i = 0; i < count; i++)
        borrows |= infinity - (bits[i] & ~SIGN);
    return (borrows & SIGN) != 0;
}

const struct scan_simd SIMD_TABLE = {
    .find_within = find_within,
    .compare = compare,
    .join_masks = join_masks,
    .to_floats = to_floats,
    .join_floats = join_floats,
    .join_integers = join_integers,
    .fill = fill,
    .clear_absent = clear_absent,
    .has_nan = has_nan,
};

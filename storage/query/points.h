/*
 * points.h - a run of values of one series and one type, which the stages of a query pass on.
 *
 * The timestamps and the number of values are passed separately, because all columns of a row share
 * them. The arrays have the layout of a struct column, so a part of a column can serve as a run
 * without being copied.
 *
 * Each value has a *presence code*: 0 for null, and normally 1 otherwise. Arithmetic on unsigned
 * values can give a negative or too large result, as in 3 - 5. Such a result stays in its unsigned
 * run as a signed integer or a float (exact.h), and its code records that type.
 *
 * A signed result that does not fit has the code POINTS_OVERFLOW and no meaningful bits, and so has
 * whatever is computed from it. The stage that would use it fails with points_refuse_overflow(), so
 * a row that is computed and then discarded does no harm.
 *
 * Thread   Any.
 */
#ifndef STORAGE_QUERY_POINTS_H
#define STORAGE_QUERY_POINTS_H

#include <string.h>

#include "storage/query/exact.h"

enum { POINTS_OVERFLOW = UINT8_MAX };

struct points {
    unsigned type;    /* enum field_type, or 0 if it is unknown and all values are null. */
    uint64_t *bits;   /* Borrowed. For strings, these are ranges of `text` (column_string.h). */
    uint8_t *present; /* Borrowed: the presence code of each row. */
    const char *text; /* Borrowed. */
};

/** The presence code of a value of `type` in an unsigned run. */
static inline uint8_t points_code(unsigned type)
{
    return (uint8_t)(type == FIELD_UINT ? 1 : 1 + type);
}

/** The type of a value that has this presence code in a run of `type`. */
static inline unsigned points_type(unsigned type, uint8_t code)
{
    return code > 1 ? code - 1u : type;
}

/** Whether one of the first `count` values is null. */
static inline bool points_have_null(const struct points *points, uint32_t count)
{
    return count > 0 && memchr(points->present, 0, count) != NULL;
}

/** Whether one of the values from `first` to `end` - 1 has overflowed. */
static inline bool points_have_overflow(const struct points *points, uint32_t first, uint32_t end)
{
    return first < end && memchr(points->present + first, POINTS_OVERFLOW, end - first) != NULL;
}

/** Returns ERR_INVALID. */
static inline enum err points_refuse_overflow(void)
{
    return err_set(ERR_INVALID, "integer overflow: a result does not fit into 64 bits: append "
                                "::float to the field, or .0 to a number");
}

/** Set the bits of all nulls to 0, as aggregates expect. */
static inline void points_clear_nulls(const struct points *points, uint32_t count)
{
    uint64_t *bits = points->bits;
    const uint8_t *present = points->present;

    if (!points_have_null(points, count))
        return;
    for (uint32_t i = 0; i < count; i++)
        bits[i] &= -(uint64_t)(present[i] != 0);
}

/** Make each NaN in a run of floats null. */
static inline void points_drop_nans(const struct points *points, uint32_t count)
{
    const uint64_t infinity = UINT64_C(0x7ff) << 52, *bits = points->bits;
    uint64_t any = 0;

    /* The difference is negative for a NaN. Unlike a comparison, it vectorizes on every CPU. */
    for (uint32_t i = 0; i < count; i++)
        any |= infinity - (bits[i] & INT64_MAX);
    for (uint32_t i = 0; any > INT64_MAX && i < count; i++)
        points->present[i] &= (bits[i] & INT64_MAX) <= infinity;
}

/** Convert a number of any type to a float. */
static inline double points_number(unsigned type, uint64_t bits)
{
    if (type != FIELD_FLOAT)
        return type == FIELD_INT ? (double)(int64_t)bits : (double)bits;
    return float_from_bits(bits);
}

/** Integers wrap around here and in points_minus(), so check them with exact_overflows(). */
static inline uint64_t points_plus(unsigned type, uint64_t x, uint64_t y)
{
    return type == FIELD_FLOAT ? float_to_bits(points_number(type, x) + points_number(type, y))
                               : x + y;
}

static inline uint64_t points_minus(unsigned type, uint64_t x, uint64_t y)
{
    return type == FIELD_FLOAT ? float_to_bits(points_number(type, x) - points_number(type, y))
                               : x - y;
}

/** Cast a number to another numeric type. It is truncated toward 0 and clamped to the type's
 * range. */
static inline uint64_t points_cast(unsigned from, unsigned to, uint64_t bits)
{
    double number = points_number(from, bits);

    if (from == FIELD_INT && to == FIELD_UINT)
        return bits > INT64_MAX ? 0 : bits;
    if (from == FIELD_UINT && to == FIELD_INT)
        return bits > INT64_MAX ? INT64_MAX : bits;
    if ((from == FIELD_FLOAT) == (to == FIELD_FLOAT))
        return bits;
    if (to == FIELD_FLOAT)
        return float_to_bits(number);
    if (to == FIELD_UINT)
        return number >= 0x1p64 ? UINT64_MAX : number > 0 ? (uint64_t)number : 0;
    if (number >= 0x1p63)
        return INT64_MAX;
    return (uint64_t)(number > -0x1p63 ? (int64_t)number : INT64_MIN);
}

#endif

/*
 * points.h - a run of values of one series and one type: what the steps of a query hand on.
 *
 * Times and the number of values go beside it, because the columns of a row share them. The arrays
 * have the layout of a struct column, so a part of one is a run without being copied.
 *
 * Thread   Any.
 */
#ifndef NODE_QUERY_POINTS_H
#define NODE_QUERY_POINTS_H

#include "storage/base/types.h"

struct points {
    unsigned type;    /* enum field_type. 0: it is not known, and no value is present. */
    uint64_t *bits;   /* Borrowed. For strings, places in `text` (column_string.h). */
    uint8_t *present; /* Borrowed: 1 for each row that has a value, else 0. */
    const char *text; /* Borrowed. */
};

static inline bool points_is_number(unsigned type)
{
    return type == FIELD_FLOAT || type == FIELD_INT || type == FIELD_UINT;
}

static inline uint64_t points_bits(double number)
{
    uint64_t bits;

    memcpy(&bits, &number, sizeof bits);
    return bits;
}

/** A number of any type as a float. */
static inline double points_number(unsigned type, uint64_t bits)
{
    double number;

    if (type != FIELD_FLOAT)
        return type == FIELD_INT ? (double)(int64_t)bits : (double)bits;
    memcpy(&number, &bits, sizeof number);
    return number;
}

static inline uint64_t points_plus(unsigned type, uint64_t x, uint64_t y)
{
    return type == FIELD_FLOAT ? points_bits(points_number(type, x) + points_number(type, y))
                               : x + y;
}

static inline uint64_t points_minus(unsigned type, uint64_t x, uint64_t y)
{
    return type == FIELD_FLOAT ? points_bits(points_number(type, x) - points_number(type, y))
                               : x - y;
}

/** A number in another type of number. A float is cut towards 0, and to the type's range. */
static inline uint64_t points_cast(unsigned from, unsigned to, uint64_t bits)
{
    double number = points_number(from, bits);

    if ((from == FIELD_FLOAT) == (to == FIELD_FLOAT))
        return bits;
    if (to == FIELD_FLOAT)
        return points_bits(number);
    if (to == FIELD_UINT)
        return number >= 0x1p64 ? UINT64_MAX : number > 0 ? (uint64_t)number : 0;
    if (number >= 0x1p63)
        return INT64_MAX;
    return (uint64_t)(number > -0x1p63 ? (int64_t)number : INT64_MIN);
}

#endif

/*
 * decimal.h - decimal text to the nearest float64 or to an integer, whatever the locale.
 *
 *     -12.50e3  ->  negative, mantissa 1250, exponent 1, fraction
 *
 * Reading and converting are apart, because a suffix (12i, 12u) decides the type after the digits
 * were read. Up to 19 digits with a power of ten within +-19 are exact in 128-bit integers, which
 * covers what machines print; the C library does the rest.
 */
#ifndef CLIENT_WIRE_DECIMAL_H
#define CLIENT_WIRE_DECIMAL_H

#include <stdbool.h>
#include <stdint.h>

/* Limit for the text of a number, in bytes. The longest exact float64 has 767 digits. */
enum { DECIMAL_SIZE_MAX = 800 };

struct decimal {
    uint64_t mantissa; /* All digits as one number. Only valid if `exact`. */
    int32_t exponent;  /* The value is mantissa * 10^exponent; 0 unless `fraction`. */
    bool negative;
    bool fraction;    /* There was a dot or an exponent, so it is not an integer. */
    bool exact;       /* All digits fit the mantissa, and the exponent is small. */
    const char *text; /* Borrowed: the start and end of the number. */
    const char *end;
};

/**
 * Read [-]digits[.digits][e[+-]digits] as far as it goes; a dot needs a digit on one side.
 *
 * Returns the byte after it, or NULL if there is no number at `at`.
 */
const char *decimal_read(const char *at, const char *end, struct decimal *ret_decimal);

/** Convert to the nearest float64; a number that is too small becomes 0. False: it is out of range,
 * or longer than DECIMAL_SIZE_MAX. */
bool decimal_to_float(const struct decimal *decimal, double *ret_value);
/** False: there was a fraction, or it is out of range. */
bool decimal_to_int(const struct decimal *decimal, int64_t *ret_value);
/** False: there was a fraction or a minus sign, or it is out of range. */
bool decimal_to_uint(const struct decimal *decimal, uint64_t *ret_value);

/* Count the digits at the start of eight bytes. After the exclusive or, a digit is a byte below 10.
 * The addition sets bit 7 of all other bytes, and carries nothing into a neighbour. */
static inline unsigned decimal_leading_digits(uint64_t word)
{
    uint64_t off = word ^ 0x3030303030303030u;
    uint64_t others = ((off & 0x7f7f7f7f7f7f7f7fu) + 0x7676767676767676u) | off;

    others &= 0x8080808080808080u;
    return others == 0 ? 8 : (unsigned)__builtin_ctzll(others) / 8;
}

/* Convert eight ASCII digits (or zero bytes) to a number. Each step joins neighbours: digits to
 * pairs, pairs to groups of four, and these to one number. */
static inline uint32_t decimal_eight_value(uint64_t word)
{
    word = (word & 0x0f0f0f0f0f0f0f0fu) * 2561 >> 8;
    word = (word & 0x00ff00ff00ff00ffu) * 6553601 >> 16;
    return (uint32_t)((word & 0x0000ffff0000ffffu) * 42949672960001u >> 32);
}

#endif

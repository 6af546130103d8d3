/*
 * number_text.h - numbers and times as text, as Go writes them.
 *
 * Each function writes at `at` and returns the end of its text, which has no NUL. It may use all
 * NUMBER_TEXT_ROOM bytes from `at` on.
 *
 * Thread   Any.
 */
#ifndef NODE_QUERY_NUMBER_TEXT_H
#define NODE_QUERY_NUMBER_TEXT_H

#include <stdbool.h>
#include <stdint.h>

enum { NUMBER_TEXT_ROOM = 384 };

char *number_text_uint(char *at, uint64_t value);
char *number_text_int(char *at, int64_t value);

/** A float, by its bits, with the fewest digits that read back the same; or NaN, +Inf, -Inf. With
 * `exponents`, one below 1e-6 or from 1e+21 on is written like these. */
char *number_text_float(char *at, uint64_t bits, bool exponents);

static inline bool number_text_is_finite(uint64_t bits)
{
    return (bits >> 52 & 0x7ff) != 0x7ff;
}

/** The date that was written last. Zeroed, it has none. */
struct number_text_date {
    int64_t day;
    char text[16];
};

/** RFC 3339 with up to nine decimals, in a zone that is less than a day ahead of UTC or behind. */
char *number_text_time(char *at, int64_t ns, int32_t offset_s, struct number_text_date *date);

#endif

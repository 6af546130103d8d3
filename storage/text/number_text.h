/*
 * number_text.h - formats numbers and timestamps as text.
 *
 * The functions that take `at` write there, and return the end of their text, which has no NUL.
 * They may use all NUMBER_TEXT_VALUE_SIZE bytes from `at` on, and with NUMBER_PLAIN or NUMBER_JSON
 * all NUMBER_TEXT_CAPACITY.
 *
 * Thread   Any.
 */
#ifndef STORAGE_TEXT_NUMBER_TEXT_H
#define STORAGE_TEXT_NUMBER_TEXT_H

#include "storage/base/bytes.h"
#include "storage/base/types.h"

enum { NUMBER_TEXT_CAPACITY = 384, NUMBER_TEXT_VALUE_SIZE = 40, NUMBER_TEXT_SIZE = 32 };

char *number_text_uint(char *at, uint64_t value);
char *number_text_int(char *at, int64_t value);

/** The leading digits of the integer that was written last. Zeroed, it has none. */
struct number_text_prefix {
    uint64_t value;
    uint32_t size;
    char text[20];
};

/** As number_text_int(), but faster for large numbers that are close together, such as times. */
char *number_text_near(char *at, int64_t value, struct number_text_prefix *prefix);

/* Which floats get an exponent. All have the fewest digits that read back the same. */
enum number_spelling {
    NUMBER_PLAIN,      /* None. This and the next three write NaN, +Inf and -Inf. */
    NUMBER_JSON,       /* Go's JSON: 1e-7, 0.000001, 100000000000000000000, 1e+21. */
    NUMBER_COMPACT,    /* Go's format 'g': 1e-05, 0.0001, 100000, 1e+06. */
    NUMBER_SCIENTIFIC, /* Go's format 'e': 1e+00. */
    NUMBER_PRINTF,     /* As "%.15g": 1e-05, 0.0001, 1e+15, 1234567890123456, nan, -inf. */
};

/** A number, by its bits, or a boolean. */
char *number_text_as(char *at, enum field_type type, uint64_t bits, enum number_spelling spelling);
/** A float as NUMBER_JSON with `exponents`, and otherwise as NUMBER_PLAIN. */
char *number_text_float(char *at, uint64_t bits, bool exponents);
/** A value as the CLI and line protocol spell it. */
static inline char *number_text_value(char *at, enum field_type type, uint64_t bits)
{
    return number_text_as(at, type, bits, NUMBER_PRINTF);
}
/** Append `before`, and then such a value. A failed allocation sets `out->failed`. */
void number_text_put(struct bytes *out, struct slice before, enum field_type type, uint64_t bits);

/** Reserve `size` bytes after the end of `out`. Returns the first, or NULL without memory. */
static inline char *number_text_reserve(struct bytes *out, size_t size)
{
    if (out->capacity - out->size < size) {
        if (bytes_add(out, size) == NULL)
            return NULL;
        out->size -= size;
    }
    return (char *)out->data + out->size;
}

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

/** RFC 3339 in UTC, with as many decimals as `ns` needs, which is less than a second. The text is
 * empty outside the years 0 to 9999, and a year before 1000 has no leading zeros. */
void number_text_utc(int64_t unix_s, uint32_t ns, char out[static NUMBER_TEXT_SIZE]);

#endif

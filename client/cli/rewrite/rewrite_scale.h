/*
 * rewrite_scale.h - the arithmetic of `--scale FIELD=FACTOR[,OFFSET]`.
 *
 * No float holds 0.001, so 1009 * 0.001 is 1.0090000000000001. The two numbers are therefore kept
 * as fractions with one divisor, a power of ten, and a value is divided last. The result for an
 * integer is then exact, or the nearest float. So is that for a reading with up to six decimals:
 * 12.34 times 10 is 123.4, which also takes far less space than 123.39999999999999.
 *
 * INVARIANTS  The result has the same bits on every machine, so a rewrite that is repeated
 *             elsewhere recognizes its own copies. NaN and infinity stay as they are, and so does a
 *             staleness marker.
 * Thread      Any.
 */
#ifndef CLIENT_CLI_REWRITE_REWRITE_SCALE_H
#define CLIENT_CLI_REWRITE_REWRITE_SCALE_H

#include <stdbool.h>

#include "storage/base/types.h"

struct rewrite_scale {
    double factor, offset;
    /* The same numbers, times `divisor`. A divisor of 0 means that they have too many digits. */
    int64_t whole_factor, whole_offset, divisor;
};

/** Parse "FACTOR" or "FACTOR,OFFSET". ERR_INVALID: it is neither, or the factor is 0. */
MUST_CHECK enum err rewrite_scale_parse(const char *text, struct rewrite_scale *ret_scale);

/** The type of a new field that holds the results for a numeric field of the type `from`. */
enum field_type rewrite_scale_type(const struct rewrite_scale *scale, enum field_type from);

/** Convert a value of the type `from` to one of the type `to`. Returns false if the value is no
 * number, or if that type cannot hold the result. */
bool rewrite_scale_apply(const struct rewrite_scale *scale, enum field_type from, uint64_t bits,
                         enum field_type to, uint64_t *ret_bits);

#endif

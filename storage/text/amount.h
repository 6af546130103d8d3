/*
 * amount.h - durations and sizes as people write them, for flags and settings.
 *
 *     duration   100ms  5min  30days  1h30m  1.5h  "2 hours 10 minutes"
 *     size       4096  512KiB  1.5GiB  10GB  "10 gb"          kB is 1000 bytes, KiB and Ki are 1024
 *
 * Case does not matter. Ambiguous amounts are rejected: 3M (minutes or months), months and years,
 * 10G (1000^3 or 1024^3). Fractions of a nanosecond or of a byte are truncated.
 *
 * Errors    ERR_INVALID: the detail says what is expected, and does not repeat the text.
 * Thread    Any.
 */
#ifndef STORAGE_TEXT_AMOUNT_H
#define STORAGE_TEXT_AMOUNT_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/err.h"
#include "storage/base/slice.h"

/** Read a duration from 0s to 292 years. Each number needs a unit. */
MUST_CHECK enum err amount_duration(const char *text, int64_t *ret_ns);
/** Read the value of a command line option. It may also be a number alone, which counts in units of
 * `bare_ns`. With a `bare_ns` of 0, this is amount_duration(). */
MUST_CHECK enum err amount_duration_option(const char *text, int64_t bare_ns, int64_t *ret_ns);
/** Refuse a retention period such as 6m, which is as likely to mean months, and would then erase
 * nearly all rows. That is a number below 60 with the unit m alone. Any other text passes. */
MUST_CHECK enum err amount_check_retention(struct slice text);
/** Read a size of at most 63 bits. A whole number without a unit is bytes. */
MUST_CHECK enum err amount_size(const char *text, uint64_t *ret_bytes);

/** A row in a table of units. A NULL name ends the table. */
struct amount_unit {
    const char *name;
    int64_t factor;
};

/**
 * Read a duration of a query language, such as 1h30m: whole numbers that each have one of `units`,
 * spelled exactly and without blanks. With `in_order`, each unit must come later in the table than
 * the one before it. False: the text is malformed or the sum exceeds 63 bits; no detail is set.
 */
MUST_CHECK bool amount_sum(struct slice text, const struct amount_unit *units, bool in_order,
                           int64_t *ret_sum);

#endif

/*
 * epoch.h - times that are a number of seconds, ms, us or ns since 1970.
 *
 * Each unit is a thousand times the next, so at most one of them puts a number between 1990 and
 * 2100. That is the number's likely unit. A time that lands in 1970 or after 2262, though its
 * number has a likely unit, was probably read with a wrong precision.
 *
 * Thread    Any.
 */
#ifndef STORAGE_TEXT_EPOCH_H
#define STORAGE_TEXT_EPOCH_H

#include <stdint.h>

#include "storage/base/err.h"
#include "storage/base/slice.h"

enum { EPOCH_DOUBT_SIZE = 128 };

#define EPOCH_1990_S INT64_C(631152000)
#define EPOCH_2100_S INT64_C(4102444800)

/** Return the likely unit of a number in ns, or 0 if it has none. */
static inline int64_t epoch_likely_unit(int64_t number)
{
    for (int64_t unit_ns = 1000000000; unit_ns > 0; unit_ns /= 1000, number /= 1000)
        if (number >= EPOCH_1990_S && number < EPOCH_2100_S)
            return unit_ns;
    return 0;
}

/** Return the name of a likely unit: "s", "ms", "us" or "ns". */
static inline const char *epoch_unit_name(int64_t unit_ns)
{
    return unit_ns == 1000000000 ? "s" : unit_ns == 1000000 ? "ms" : unit_ns == 1000 ? "us" : "ns";
}

/** Whether a time that was read in `unit_ns` seems to be in another unit. If so, `out` explains
 * it. */
bool epoch_doubt(int64_t time_ns, int64_t unit_ns, char out[EPOCH_DOUBT_SIZE]);

/* From here on, epoch_check_bare() accepts all times. */
#define EPOCH_BARE_END_NS (EPOCH_2100_S * 1000000)

/**
 * Check a row's timestamp that was read as nanoseconds only because its writer has named no unit.
 * `option` is how to name one, such as "precision=". While this machine's own clock is in 1970, so
 * may be those of its writers, and every timestamp passes.
 *
 * Errors  ERR_INVALID: it has another likely unit.
 */
MUST_CHECK enum err epoch_check_bare(int64_t time_ns, const char *option);

/**
 * Read [-]digits[.digits] exactly. A comma may replace the point. If `unit_ns` is 0, the number is
 * read in its likely unit.
 *
 * Errors  ERR_NOT_FOUND: the text is not such a number. ERR_INVALID: it has no likely unit, or is
 *         out of range. The detail names the --precision that helps, and does not repeat the text.
 */
MUST_CHECK enum err epoch_read(struct slice text, int64_t unit_ns, int64_t *ret_ns);

#endif

#include "storage/text/epoch.h"

#include <inttypes.h>
#include <stdio.h>

#include "storage/base/clk.h"
#include "storage/text/quote.h"

#define BILLION INT64_C(1000000000)

bool epoch_doubt(int64_t time_ns, int64_t unit_ns, char out[EPOCH_DOUBT_SIZE])
{
    /* A unit that is too large gives no time at all. */
    int64_t likely_ns = time_ns < EPOCH_1990_S * BILLION ? epoch_likely_unit(time_ns / unit_ns) : 0;

    if (likely_ns != 0)
        (void)snprintf(out, EPOCH_DOUBT_SIZE,
                       "%" PRId64 " is read as a time in 1970; it looks like --precision %s",
                       time_ns / unit_ns, epoch_unit_name(likely_ns));
    return likely_ns != 0;
}

enum err epoch_check_bare(int64_t time_ns, const char *option)
{
    int64_t likely_ns = time_ns < EPOCH_BARE_END_NS ? epoch_likely_unit(time_ns) : 0;

    if (likely_ns == 0 || clk_wall_ns() < BILLION * 365 * 86400)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "timestamp %" PRId64 " is read as nanoseconds, which is %s: specify %s%s for "
                   "%s, or %sns to store it in 1970",
                   time_ns, quote_time(time_ns).text, option, epoch_unit_name(likely_ns),
                   quote_time(time_ns * likely_ns).text, option);
}

static bool has_digit(struct slice text, size_t at)
{
    return at < text.size && text.data[at] >= '0' && text.data[at] <= '9';
}

enum err epoch_read(struct slice text, int64_t unit_ns, int64_t *ret_ns)
{
    int64_t sign = text.size > 0 && text.data[0] == '-' ? -1 : 1;
    int64_t whole = 0, billionths = 0, likely_ns, ns;
    size_t at = sign < 0;
    bool begins = has_digit(text, at), large = false;

    for (; has_digit(text, at); at++)
        large |= __builtin_mul_overflow(whole, 10, &whole) ||
                 __builtin_add_overflow(whole, sign * (text.data[at] - '0'), &whole);
    if (has_digit(text, at + 1) && (text.data[at] == '.' || text.data[at] == ','))
        for (int64_t place = BILLION / 10; has_digit(text, ++at); place /= 10)
            billionths += sign * (text.data[at] - '0') * place;
    if (!begins || at < text.size)
        return ERR_NOT_FOUND;
    likely_ns = large ? 0 : epoch_likely_unit(whole);
    if (unit_ns == 0 && likely_ns == 0)
        return err_set(ERR_INVALID, "for a Unix timestamp, specify its unit with --precision; "
                                    "otherwise use a date such as 2026-01-31 12:00:00");
    unit_ns = unit_ns == 0 ? likely_ns : unit_ns;
    if (!large && !__builtin_mul_overflow(whole, unit_ns, &ns) &&
        !__builtin_add_overflow(
            ns, unit_ns / BILLION * billionths + unit_ns % BILLION * billionths / BILLION, &ns)) {
        *ret_ns = ns;
        return ERR_OK;
    }
    if (likely_ns == 0)
        return err_set(ERR_INVALID, "expected a time from 1677-09-22 to 2262-04-11");
    return err_set(ERR_INVALID, "it is after the year 2262; it looks like --precision %s",
                   epoch_unit_name(likely_ns));
}

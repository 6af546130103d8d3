#include "node/query/promql/promql_parameter.h"

#include <math.h>
#include <stdlib.h>

#include "node/query/promql/parse/promql_duration.h"
#include "storage/base/utf8.h"
#include "storage/text/quote.h"
#include "storage/text/rfc3339.h"

#define DIGITS "0123456789"

/* What the Go client sends for the earliest and the latest time. */
#define TIME_MIN "-292273086-05-16T16:47:06Z"
#define TIME_MAX "292277025-08-18T07:12:54.999999999Z"

static enum err cannot_parse(const char *text, const char *what)
{
    return err_set(ERR_INVALID, "cannot parse \"%s\" to a valid %s",
                   quote(slice_from_text(text)).text, what);
}

static bool read_seconds(const char *text, double *ret_ms)
{
    char *end;

    if (text[0] == '\0' || text[strspn(text, DIGITS "+-.eE")] != '\0')
        return false;
    *ret_ms = round(strtod(text, &end) * 1000);
    return *end == '\0' && isfinite(*ret_ms);
}

static bool read_rfc3339(const char *text, int64_t *ret_ms)
{
    struct rfc3339 time;

    if (rfc3339_scan(text, &time) != ERR_OK || !time.has_offset || time.has_short_hour ||
        time.year < 1 || abs(time.east_s) >= 24 * 3600)
        return false;
    *ret_ms = (time.wall_s - time.east_s) * 1000 + time.fraction_ns / 1000000;
    return true;
}

/* ---- Parameters ---------------------------------------------------------------------------- */

enum err promql_parameter_time(const char *text, int64_t *ret_ms)
{
    const double most = (double)PROMQL_TIME_MAX_MS;
    double ms = text[0] == '-' ? -most : most;

    if (strcmp(text, TIME_MIN) == 0 || strcmp(text, TIME_MAX) == 0 || read_seconds(text, &ms))
        *ret_ms = (int64_t)fmax(-most, fmin(ms, most));
    else if (!read_rfc3339(text, ret_ms))
        return cannot_parse(text, "timestamp");
    return ERR_OK;
}

enum err promql_parameter_duration(const char *text, int64_t *ret_ms)
{
    double ms;

    if (read_seconds(text, &ms) && fabs(ms) <= (double)PROMQL_DURATION_MAX_MS)
        *ret_ms = (int64_t)ms;
    else if (!promql_duration_read(slice_from_text(text), ret_ms))
        return cannot_parse(text, "duration");
    return ERR_OK;
}

enum err promql_parameter_limit(const char *text, uint64_t *ret_limit)
{
    size_t digits = strspn(text, DIGITS);

    if (digits == 0 || text[digits] != '\0')
        return cannot_parse(text, "limit, which must be a whole number from 0 on");
    *ret_limit = strtoull(text, NULL, 10);
    return ERR_OK;
}

/* Read what follows a single underscore: a code point in hex, and another underscore. Returns 0 if
 * that is invalid. */
static uint32_t take_code(const char **at)
{
    size_t digits = strspn(*at, DIGITS "abcdefABCDEF");
    unsigned long code =
        digits > 0 && digits <= 6 && (*at)[digits] == '_' ? strtoul(*at, NULL, 16) : 0;

    *at += digits + 1;
    return code <= 0x10ffff && (code < 0xd800 || code > 0xdfff) ? (uint32_t)code : 0;
}

void promql_parameter_unescape(char *name)
{
    char plain[NAME_SIZE_MAX + 1], *to = plain;

    if (strncmp(name, "U__", 3) != 0 || name[3] == '\0' || strlen(name) > NAME_SIZE_MAX)
        return;
    for (const char *at = name + 3; *at != '\0';) {
        uint32_t code;

        if (*at != '_' || *++at == '_') {
            *to++ = *at++;
            continue;
        }
        code = take_code(&at);
        if (code == 0)
            return;
        to += utf8_encode(code, to);
    }
    *to++ = '\0';
    memcpy(name, plain, (size_t)(to - plain));
}

#include "storage/text/amount.h"

#include <string.h>
#include <strings.h>

#include "storage/base/utf8.h"

#define BILLION INT64_C(1000000000)

struct unit {
    const char *names; /* With a blank after each. NULL ends a table. */
    int64_t factor;
};

static const struct unit time_units[] = {
    {"ns nsec nanosecond nanoseconds ", 1},
    {"us \xc2\xb5s \xce\xbcs usec microsecond microseconds ", 1000},
    {"ms msec millisecond milliseconds ", 1000000},
    {"s sec secs second seconds ", BILLION},
    {"m min mins minute minutes ", 60 * BILLION},
    {"h hr hrs hour hours ", 3600 * BILLION},
    {"d day days ", 86400 * BILLION},
    {"w wk week weeks ", 604800 * BILLION},
    {NULL, 0},
};

static const struct unit size_units[] = {
    {"b byte bytes ", 1},
    {"kb ", 1000},
    {"mb ", 1000000},
    {"gb ", BILLION},
    {"tb ", 1000 * BILLION},
    {"kib ki ", INT64_C(1) << 10},
    {"mib mi ", INT64_C(1) << 20},
    {"gib gi ", INT64_C(1) << 30},
    {"tib ti ", INT64_C(1) << 40},
    {NULL, 0},
};

/* A number and the word after it. */
struct part {
    int64_t whole, billionths;
    bool too_large;
    bool is_loose; /* It has a fraction or blanks. */
    struct slice word;
};

static const char *skip_blanks(const char *at, const char *end, struct part *part)
{
    for (; at < end && *at == ' '; at++)
        part->is_loose = true;
    return at;
}

static bool take_part(const char **text, const char *end, struct part *part)
{
    const char *at = *text;

    *part = (struct part){.word = {at, 0}};
    if (at == end || !ascii_is_digit(*at))
        return false;
    for (; at < end && ascii_is_digit(*at); at++)
        part->too_large |= __builtin_mul_overflow(part->whole, 10, &part->whole) ||
                           __builtin_add_overflow(part->whole, *at - '0', &part->whole);
    if (end - at > 1 && *at == '.' && ascii_is_digit(at[1])) {
        part->is_loose = true;
        for (int64_t place = BILLION / 10; ++at < end && ascii_is_digit(*at); place /= 10)
            part->billionths += (*at - '0') * place;
    }
    part->word.data = at = skip_blanks(at, end, part);
    for (; at < end && *at != ' ' && !ascii_is_digit(*at); at++)
        part->word.size++;
    *text = skip_blanks(at, end, part);
    return true;
}

static bool is_among(struct slice word, const char *names)
{
    for (; *names != '\0'; names += strcspn(names, " ") + 1)
        if (strcspn(names, " ") == word.size && strncasecmp(names, word.data, word.size) == 0)
            return true;
    return false;
}

static int64_t factor_of(struct slice word, const struct unit *units)
{
    while (units->names != NULL && !is_among(word, units->names))
        units++;
    return units->factor;
}

static bool add_part(const struct part *part, int64_t factor, int64_t *total)
{
    int64_t whole;
    int64_t rest =
        factor / BILLION * part->billionths + factor % BILLION * part->billionths / BILLION;

    return !part->too_large && !__builtin_mul_overflow(part->whole, factor, &whole) &&
           !__builtin_add_overflow(*total, whole, total) &&
           !__builtin_add_overflow(*total, rest, total);
}

enum err amount_duration(const char *text, int64_t *ret_ns)
{
    return amount_duration_option(text, 0, ret_ns);
}

enum err amount_duration_option(const char *text, int64_t bare_ns, int64_t *ret_ns)
{
    const char *end = text + strlen(text);
    bool is_bare = text[strspn(text, "0123456789.")] == '\0';
    int64_t total = 0;

    do {
        struct part part;
        int64_t factor = 0;

        if (take_part(&text, end, &part))
            factor = is_bare && part.word.size == 0 ? bare_ns : factor_of(part.word, time_units);
        if (slice_equal(part.word, (struct slice){"M", 1}))
            return err_set(ERR_INVALID,
                           "M could mean minutes or months: use a unit as in 3min or 90d");
        if (is_among(part.word, "mo mon month months y yr year years "))
            return err_set(ERR_INVALID,
                           "months and years vary in length: use days, such as 30d or 365d");
        if (factor == 0)
            return err_set(ERR_INVALID, "expected a duration such as 300ms, 5min, 1h30m or 30days");
        if (!add_part(&part, factor, &total))
            return err_set(ERR_INVALID, "expected at most 292 years");
    } while (*text != '\0');
    *ret_ns = total;
    return ERR_OK;
}

enum err amount_check_retention(struct slice text)
{
    const char *at = text.data, *end = text.data + text.size;
    struct part part;

    if (!take_part(&at, end, &part) || at != end || !slice_is(part.word, "m") || part.too_large ||
        part.whole == 0 || part.whole >= 60)
        return ERR_OK;
    return err_set(ERR_INVALID, "m could mean minutes or months: write %.*sin, or days such as %dd",
                   (int)(part.word.data + 1 - text.data), text.data, (int)part.whole * 31);
}

enum err amount_size(const char *text, uint64_t *ret_bytes)
{
    bool whole = strchr(text, '.') == NULL;
    int64_t total = 0, factor = 0;
    struct part part;

    if (take_part(&text, text + strlen(text), &part) && *text == '\0')
        factor = part.word.size == 0 ? 1 : factor_of(part.word, size_units);
    if (is_among(part.word, "k m g t "))
        return err_set(ERR_INVALID, "expected %cB (powers of 1000) or %ciB (powers of 1024)",
                       *part.word.data & ~0x20, *part.word.data & ~0x20);
    if (factor == 0 || (factor == 1 && !whole))
        return err_set(ERR_INVALID, "expected a size such as 512KiB, 1.5GiB or 10GB");
    if (!add_part(&part, factor, &total))
        return err_set(ERR_INVALID, "expected fewer than 2^63 bytes");
    *ret_bytes = (uint64_t)total;
    return ERR_OK;
}

bool amount_sum(struct slice text, const struct amount_unit *units, bool in_order, int64_t *ret_sum)
{
    const char *at = text.data, *end = at + text.size;
    int64_t sum = 0;

    do {
        const struct amount_unit *unit = units;
        struct part part;

        if (!take_part(&at, end, &part) || part.is_loose)
            return false;
        while (unit->name != NULL && !slice_equal(part.word, slice_from_text(unit->name)))
            unit++;
        if (unit->name == NULL || !add_part(&part, unit->factor, &sum))
            return false;
        if (in_order)
            units = unit + 1;
    } while (at < end);
    *ret_sum = sum;
    return true;
}

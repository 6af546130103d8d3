#include "client/cli/read/time_format.h"

#include <stdio.h>

#include "client/cli/read/cell.h"
#include "storage/base/clk.h"
#include "storage/base/utf8.h"
#include "storage/text/time_zone.h"
#include "storage/text/zone.h"

enum { TEXT_MAX = 80, DAY_S = 86400 };

#define NUMBERS "YymdjHIMS"
#define WIDTHS  "422232222"

enum { YEAR, SHORT_YEAR, MONTH, DAY, YEAR_DAY, HOUR, SHORT_HOUR, MINUTE, SECOND, NUMBER_COUNT };

struct parts {
    int numbers[NUMBER_COUNT];
    unsigned given; /* A bit for each of them. */
    struct slice month, fraction, half, offset;
};

enum err time_format_check(const char *format)
{
    bool seen[128] = {0}, has_day, needs_day;

    for (const char *at = format; (at = strchr(at, '%')) != NULL; at += 2) {
        if (at[1] == '\0' || strchr(NUMBERS "bpfz*%", at[1]) == NULL)
            return err_set(ERR_INVALID, "expected only %%Y, %%y, %%m, %%b, %%d, %%j, %%H, %%I, "
                                        "%%p, %%M, %%S, %%f, %%z, %%* and %%%%");
        seen[(unsigned char)at[1]] = true;
    }
    has_day = seen['j'] || (seen['d'] && (seen['m'] || seen['b']));
    needs_day = seen['d'] || seen['H'] || seen['I'] || seen['M'] || seen['S'] || seen['f'];
    if (!(seen['Y'] || seen['y']) || (needs_day && !has_day))
        return err_set(ERR_INVALID, "expected a year, a month and a day, as in '%%Y%%m%%d%%H', or "
                                    "only a year and a month, or only a year");
    if (seen['I'] != seen['p'])
        return err_set(ERR_INVALID, "%%I and %%p require each other");
    return ERR_OK;
}

/* ---- Reading ------------------------------------------------------------------------------- */

static bool is_number_at(const char *format)
{
    return format[0] == '%' && format[1] != '\0' && strchr(NUMBERS, format[1]) != NULL;
}

static bool take_number(const char **text, size_t which, bool touches, struct parts *parts)
{
    int width = WIDTHS[which] - '0', digits = 0;

    parts->given |= 1U << which;
    for (parts->numbers[which] = 0; digits < width && ascii_is_digit(**text); digits++)
        parts->numbers[which] = parts->numbers[which] * 10 + *(*text)++ - '0';
    return digits == width || (digits > 0 && !touches && which > SHORT_YEAR);
}

/* Read %H%M or %H%M%S as one number. Returns the bytes of the format that this covers, or 0. */
static size_t take_clock(const char **text, const char *format, struct parts *parts)
{
    size_t size = strncmp(format, "%H%M%S", 6) == 0 ? 6 : strncmp(format, "%H%M", 4) == 0 ? 4 : 0;
    size_t digits = strspn(*text, "0123456789");
    int number = 0;

    if (digits == 0 || digits >= size || is_number_at(format + size) ||
        strncmp(format + size, "%f", 2) == 0)
        return 0;
    while (digits-- > 0)
        number = number * 10 + *(*text)++ - '0';
    number *= size == 4 ? 100 : 1;
    parts->numbers[HOUR] = number / 10000;
    parts->numbers[MINUTE] = number / 100 % 100;
    parts->numbers[SECOND] = number % 100;
    parts->given |= 1U << HOUR;
    return size;
}

static bool take_span(const char **text, size_t size, struct slice *ret_span)
{
    *ret_span = (struct slice){*text, size};
    *text += size;
    return size > 0;
}

/* `directive` is the letter after a %. */
static bool take_other(const char **text, const char *directive, struct parts *parts)
{
    const char *end = *text;
    int32_t east_s;

    switch (*directive) {
    case 'f':
        return take_span(text, strspn(*text, "0123456789"), &parts->fraction);
    case 'z':
        if (!zone_take_offset(&end, &east_s))
            end = *text + (**text == 'Z');
        return take_span(text, (size_t)(end - *text), &parts->offset);
    case '*':
        *text = strchrnul(*text, directive[1]);
        return true;
    case '%':
        return *(*text)++ == '%';
    default:
        while ((*end | 0x20) >= 'a' && (*end | 0x20) <= 'z')
            end++;
        return take_span(text, (size_t)(end - *text),
                         *directive == 'b' ? &parts->month : &parts->half);
    }
}

static bool take_parts(const char *format, const char *text, struct parts *parts)
{
    for (bool good, after_number = false; *format != '\0'; format++) {
        bool is_number = is_number_at(format);
        size_t covered = is_number && !after_number ? take_clock(&text, format, parts) : 0;

        if (covered > 0) {
            format += covered - 1;
            good = true;
        } else if (is_number) {
            format++;
            good = take_number(&text, (size_t)(strchr(NUMBERS, *format) - NUMBERS),
                               after_number || is_number_at(format + 1), parts);
        } else if (*format == '%') {
            good = take_other(&text, ++format, parts);
        } else if (*format == ' ') {
            text += strspn(text, " ");
            good = true;
        } else {
            good = *text++ == *format;
        }
        if (!good)
            return false;
        after_number = is_number;
    }
    return *text == '\0';
}

/* Write the parts in a form of calendar.h, which checks their ranges. */
static size_t write_parts(const struct parts *parts, char *out, size_t capacity)
{
    const int *numbers = parts->numbers;
    int year = numbers[SHORT_YEAR] + (numbers[SHORT_YEAR] < 69 ? 2000 : 1900);
    int month = numbers[MONTH], day = numbers[DAY], size;

    if (parts->given >> YEAR & 1)
        year = numbers[YEAR];
    if (parts->given >> YEAR_DAY & 1) {
        int64_t days = time_zone_month_days(year, 1) + numbers[YEAR_DAY];

        for (month = 1; month < 12 && time_zone_month_days(year, month + 1) < days;)
            month++;
        day = (int)(days - time_zone_month_days(year, month));
    }
    size = parts->month.size > 0 ? snprintf(out, capacity, "%d %.*s %04d", day,
                                            (int)parts->month.size, parts->month.data, year)
                                 : snprintf(out, capacity, "%04d-%d-%d", year, month, day);
    if (parts->given >> HOUR != 0 || parts->offset.size > 0)
        size += snprintf(out + size, capacity - (size_t)size, " %d:%02d:%02d.%.*s%s%.*s%.*s",
                         numbers[parts->half.size > 0 ? SHORT_HOUR : HOUR], numbers[MINUTE],
                         numbers[SECOND], parts->fraction.size < 9 ? (int)parts->fraction.size : 9,
                         parts->fraction.data, parts->fraction.size > 0 ? "" : "0",
                         (int)parts->half.size, parts->half.data, (int)parts->offset.size,
                         parts->offset.data);
    return (size_t)size;
}

enum err time_format_read(const char *format, struct slice text, const int32_t *east_s,
                          struct calendar_time *ret_time)
{
    struct parts parts = {.numbers = {[MONTH] = 1, [DAY] = 1},
                          .month = {"", 0},
                          .fraction = {"", 0},
                          .half = {"", 0},
                          .offset = {"", 0}};
    char copy[TEXT_MAX] = "", plain[3 * TEXT_MAX];
    enum err err = ERR_NOT_FOUND;

    if (text.size > 0 && text.size < sizeof copy)
        memcpy(copy, text.data, text.size);
    if (strlen(copy) == text.size && take_parts(format, copy, &parts))
        err = calendar_read_local((struct slice){plain, write_parts(&parts, plain, sizeof plain)},
                                  NULL, east_s, ret_time);
    return err == ERR_NOT_FOUND ? err_set(ERR_INVALID, "it does not match --time-format") : err;
}

struct time_fraction time_format_fraction(const char *format, struct slice text)
{
    struct parts parts = {0};
    char copy[TEXT_MAX] = "";

    if (strstr(format, "%f") == NULL || text.size >= sizeof copy)
        return (struct time_fraction){0};
    memcpy(copy, text.data, text.size);
    if (!take_parts(format, copy, &parts) || parts.fraction.size == 0)
        return (struct time_fraction){0};
    return time_fraction_read(parts.fraction,
                              parts.fraction.data == copy ||
                                  strchr(".,0123456789", parts.fraction.data[-1]) == NULL);
}

/* ---- Proposing ----------------------------------------------------------------------------- */

static size_t count_digits(struct slice text, size_t at)
{
    size_t count = 0;

    while (at + count < text.size && ascii_is_digit(text.data[at + count]))
        count++;
    return count;
}

/* Give the digits to the directives of `letters`, in that order. Returns how many were used. */
static size_t assign(struct slice text, const char *letters, char format[TIME_FORMAT_SIZE])
{
    const char *letter = letters;
    size_t at = 0, size = 0;

    while (at < text.size && *letter != '\0' && size < TIME_FORMAT_SIZE - 12) {
        size_t digits = count_digits(text, at), width = *letter == 'Y' ? 4 : 2;

        if (digits > 0) {
            format[size++] = '%';
            format[size++] = *letter++;
            at += digits < width ? digits : width;
        } else if (strchr(" -/.:_Th", text.data[at]) != NULL && count_digits(text, at + 1) > 0) {
            format[size++] = text.data[at++];
        } else {
            break;
        }
    }
    if (*letter == '\0' && at < text.size && text.data[at] == '.' && count_digits(text, at + 1)) {
        memcpy(format + size, ".%f", 3);
        size += 3;
        at += 1 + count_digits(text, at + 1);
    }
    /* The end of an interval can be ignored, unlike an offset or PM. It is as long as the start. */
    if (at > 0 && text.size - at > at && text.size - at <= at + 4 &&
        strchr(" /", text.data[at]) != NULL && ascii_is_digit(text.data[text.size - 1])) {
        format[size++] = text.data[at];
        memcpy(format + size, "%*", 2);
        size += 2;
    }
    format[size] = '\0';
    return (size_t)(letter - letters);
}

bool time_format_propose(struct slice text, enum calendar_order order,
                         char ret_format[TIME_FORMAT_SIZE])
{
    static const char *const orders[] = {"YmdHMS", "dmYHMS", "mdYHMS", "dmyHMS", "mdyHMS"};
    static const int32_t utc = 0;
    size_t digits = count_digits(text, 0), date_size = digits > 2 ? 1 : 5;

    /* A reading such as 10.1123 is no date, unlike 20260131.1200. */
    if (digits < 8 && cell_look(text) >= CELL_POINT)
        return false;
    for (size_t i = 0; digits > 0 && i < date_size; i++) {
        size_t turn = order == CALENDAR_MDY && i > 0 ? ((i - 1) ^ 1) + 1 : i;
        char format[TIME_FORMAT_SIZE];
        struct calendar_time time;

        if (assign(text, orders[turn], format) >= 3 &&
            time_format_read(format, text, &utc, &time) == ERR_OK &&
            time.first_ns / NS_PER_S >= time_zone_month_days(1800, 1) * DAY_S &&
            time.first_ns / NS_PER_S < time_zone_month_days(2100, 1) * DAY_S) {
            memcpy(ret_format, format, TIME_FORMAT_SIZE);
            return true;
        }
    }
    return false;
}

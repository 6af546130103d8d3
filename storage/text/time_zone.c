#include "storage/text/time_zone.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "storage/base/bytes.h"
#include "storage/base/utf8.h"

enum { HOUR_S = 3600, DAY_S = 86400, YEAR_FIRST = 1677, YEAR_LAST = 2262 };
enum { FILE_SIZE_MAX = 16384, RULE_SIZE_MAX = 128 }; /* The largest file has under 4 KiB. */

int64_t time_zone_month_days(int year, int month)
{
    static const int before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    bool leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    int past = year - 1;

    /* 719162 days lie between the years 1 and 1970. */
    return past * 365 + past / 4 - past / 100 + past / 400 - 719162 + before[month - 1] +
           (leap && month > 2);
}

/* If two changes fall on one moment, the later one wins. That is how a rule expresses permanent
 * summer time. */
static bool add_period(struct time_zone *zone, int64_t begin_s, int64_t east_s)
{
    if (east_s <= -DAY_S || east_s >= DAY_S || zone->count == TIME_ZONE_PERIODS_MAX ||
        (zone->count > 0 && begin_s < zone->begin_s[zone->count - 1]))
        return false;
    if (zone->count > 0 && begin_s == zone->begin_s[zone->count - 1])
        zone->count--;
    if (zone->count == 0 || east_s != zone->east_s[zone->count - 1]) {
        zone->begin_s[zone->count] = begin_s;
        zone->east_s[zone->count++] = (int32_t)east_s;
    }
    return true;
}

/* ---- The rule at the end ---- */

struct change {
    char form; /* M: a weekday of a month; J: a day from 1, never February 29; else one from 0. */
    int month, week, day;
    int clock_s;
};

static bool take_number(const char **text, int min, int max, int *number)
{
    const char *start = *text;

    for (*number = 0; **text >= '0' && **text <= '9' && *number <= max; ++*text)
        *number = *number * 10 + **text - '0';
    return *text > start && *number >= min && *number <= max;
}

/* A lax check would take the missing file Etc/GMT+5 for a rule. */
static bool take_name(const char **text)
{
#define LETTERS_TEXT "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
    bool quoted = ascii_take(text, '<');
    size_t size = strspn(*text, quoted ? LETTERS_TEXT "0123456789+-" : LETTERS_TEXT);
#undef LETTERS_TEXT

    *text += size;
    return size >= 3 && (!quoted || ascii_take(text, '>'));
}

static bool take_clock(const char **text, int *ret_s)
{
    int sign = !ascii_take(text, '+') && ascii_take(text, '-') ? -1 : 1;
    int hours, minutes = 0, seconds = 0;

    if (!take_number(text, 0, 167, &hours) ||
        (ascii_take(text, ':') && !take_number(text, 0, 59, &minutes)) ||
        (ascii_take(text, ':') && !take_number(text, 0, 59, &seconds)))
        return false;
    *ret_s = sign * (hours * HOUR_S + minutes * 60 + seconds);
    return true;
}

static bool take_change(const char **text, struct change *change)
{
    bool good = ascii_take(text, ',');

    *change = (struct change){.form = **text, .clock_s = 2 * HOUR_S};
    if (ascii_take(text, 'M'))
        good = good && take_number(text, 1, 12, &change->month) && ascii_take(text, '.') &&
               take_number(text, 1, 5, &change->week) && ascii_take(text, '.') &&
               take_number(text, 0, 6, &change->day);
    else
        good = good && take_number(text, ascii_take(text, 'J'), 365, &change->day);
    return good && (!ascii_take(text, '/') || take_clock(text, &change->clock_s));
}

static int64_t change_wall_s(const struct change *change, int year)
{
    int64_t days = time_zone_month_days(year, 1) + change->day;

    if (change->form == 'J') {
        days = change->day < 60 ? days - 1 : time_zone_month_days(year, 3) + change->day - 60;
    } else if (change->form == 'M') {
        days = time_zone_month_days(year, change->month);
        /* 1970 began on a Thursday, which is day 4. Week 5 is the last one. */
        days += ((change->day - 4 - days) % 7 + 7) % 7 + (int64_t)(change->week - 1) * 7;
        days -= days >= time_zone_month_days(year, change->month + 1) ? 7 : 0;
    }
    return days * DAY_S + change->clock_s;
}

static bool apply_rule(const char *text, int64_t after_s, struct time_zone *zone)
{
    struct change ends[2]; /* Of winter and of summer. */
    int west_s[2];

    if (!take_name(&text) || !take_clock(&text, &west_s[0]))
        return false;
    if (*text == '\0')
        return add_period(zone, after_s, -west_s[0]);
    west_s[1] = west_s[0] - HOUR_S;
    if (!take_name(&text) || (*text != ',' && !take_clock(&text, &west_s[1])) ||
        !take_change(&text, &ends[0]) || !take_change(&text, &ends[1]) || *text != '\0')
        return false;
    for (int year = YEAR_FIRST; year <= YEAR_LAST; year++) {
        int64_t at_s[2] = {change_wall_s(&ends[0], year) + west_s[0],
                           change_wall_s(&ends[1], year) + west_s[1]};

        for (int i = 0; i < 2; i++) {
            int ended = i ^ (at_s[1] < at_s[0]);

            if (at_s[ended] > after_s && !add_period(zone, at_s[ended], -west_s[!ended]))
                return false;
        }
    }
    return true;
}

bool time_zone_parse_rule(const char *text, struct time_zone *zone)
{
    const char *at = text;
    char rule[RULE_SIZE_MAX];
    bool lacks_dates;
    int west_s;

    zone->count = 0;
    if (!take_name(&at) || !take_clock(&at, &west_s) || !add_period(zone, INT64_MIN, -west_s))
        return false;
    /* POSIX leaves the default dates of summer time open, and glibc takes those of the US. */
    lacks_dates = *at != '\0' && strchr(at, ',') == NULL;
    return snprintf(rule, sizeof rule, "%s%s", text, lacks_dates ? ",M3.2.0,M11.1.0" : "") <
               RULE_SIZE_MAX &&
           apply_rule(rule, INT64_MIN, zone);
}

/* ---- The file ---- */

struct listing {
    bool is_first_version;
    size_t time_size, change_count, type_count;
    const uint8_t *times, *type_of, *types;
};

static int64_t big_endian(const uint8_t *bytes, size_t size)
{
    uint64_t value = bytes[0] < 0x80 ? 0 : UINT64_MAX;

    for (size_t i = 0; i < size; i++)
        value = value << 8 | bytes[i];
    return (int64_t)value;
}

static bool take_listing(struct reader *reader, size_t time_size, struct listing *listing)
{
    enum { UTC_MARKS, WALL_MARKS, LEAPS, CHANGES, TYPES, LETTERS, COUNTS };
    const uint8_t *head = reader_take(reader, 44);
    size_t counts[COUNTS];

    if (head == NULL || memcmp(head, "TZif", 4) != 0)
        return false;
    for (size_t i = 0; i < COUNTS; i++)
        counts[i] = (uint32_t)big_endian(head + 20 + 4 * i, 4);
    listing->is_first_version = head[4] == 0;
    listing->time_size = time_size;
    listing->change_count = counts[CHANGES];
    listing->type_count = counts[TYPES];
    listing->times = reader_take(reader, counts[CHANGES] * time_size);
    listing->type_of = reader_take(reader, counts[CHANGES]);
    listing->types = reader_take(reader, counts[TYPES] * 6);
    (void)reader_take(reader, counts[LETTERS] + counts[LEAPS] * (time_size + 4) +
                                  counts[WALL_MARKS] + counts[UTC_MARKS]);
    return !reader->bad && counts[TYPES] > 0;
}

static bool take_zone(struct reader *reader, struct time_zone *zone)
{
    char rule[RULE_SIZE_MAX] = "";
    int64_t last_s = INT64_MIN;
    struct listing listing;
    size_t left;

    zone->count = 0;
    if (!take_listing(reader, 4, &listing) ||
        (!listing.is_first_version && !take_listing(reader, 8, &listing)) ||
        !add_period(zone, INT64_MIN, big_endian(listing.types, 4)))
        return false;
    for (size_t i = 0; i < listing.change_count; i++) {
        size_t type = listing.type_of[i];

        last_s = big_endian(listing.times + i * listing.time_size, listing.time_size);
        if (type >= listing.type_count ||
            !add_period(zone, last_s, big_endian(listing.types + 6 * type, 4)))
            return false;
    }
    left = reader_left(reader);
    if (listing.is_first_version)
        return true;
    if (left < 2 || left > sizeof rule || reader->at[0] != '\n' || reader->at[left - 1] != '\n')
        return false;
    memcpy(rule, reader->at + 1, left - 2);
    return left == 2 || apply_rule(rule, last_s, zone);
}

enum err time_zone_decode(const void *bytes, size_t size, struct time_zone *zone)
{
    struct reader reader = reader_on(bytes, size);

    return take_zone(&reader, zone) ? ERR_OK : err_set(ERR_INVALID, "not a valid time zone file");
}

static enum err refuse_name(void)
{
    return err_set(ERR_NOT_FOUND, "expected a tzdata name such as Europe/Berlin; older names may "
                                  "need the package tzdata-legacy");
}

enum err time_zone_load_file(const char *path, struct time_zone *zone)
{
    char bytes[FILE_SIZE_MAX];
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t size;

    if (fd < 0 && (errno == EMFILE || errno == ENFILE))
        return err_set(ERR_NO_FILES, "no file descriptor is available to read the time zone");
    if (fd < 0)
        return refuse_name();
    size = read(fd, bytes, sizeof bytes);
    (void)close(fd);
    return size < 0 ? refuse_name() : time_zone_decode(bytes, (size_t)size, zone);
}

enum err time_zone_load(const char *name, struct time_zone *zone)
{
    const char *folder = getenv("TZDIR");
    char path[PATH_MAX];
    int length = snprintf(path, sizeof path, "%s/%s",
                          folder && *folder == '/' ? folder : "/usr/share/zoneinfo", name);

    if (length >= PATH_MAX || strstr(name, "..") != NULL)
        return refuse_name();
    return time_zone_load_file(path, zone);
}

/* ---- Looking up ---- */

uint32_t time_zone_period(const struct time_zone *zone, int64_t utc_s)
{
    uint32_t low = 0, high = zone->count;

    while (high - low > 1) {
        uint32_t middle = (low + high) / 2;

        if (zone->begin_s[middle] <= utc_s)
            low = middle;
        else
            high = middle;
    }
    return low;
}

int32_t time_zone_offset_s(const struct time_zone *zone, int64_t utc_s)
{
    return zone == NULL ? 0 : zone->east_s[time_zone_period(zone, utc_s)];
}

int64_t time_zone_to_utc_s(const struct time_zone *zone, int64_t wall_s)
{
    return wall_s - time_zone_offset_s(zone, wall_s - time_zone_offset_s(zone, wall_s));
}

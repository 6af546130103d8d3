/*
 * draft_time.c - the timestamp of a row of draft.h: its column, its zone and its value.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/read/cell.h"
#include "client/cli/read/draft.h"
#include "client/cli/read/local_sign.h"
#include "client/cli/read/time_format.h"
#include "storage/base/clk.h"
#include "storage/text/epoch.h"
#include "storage/text/quote.h"
#include "storage/text/zone.h"

/* ---- The zone in a title --------------------------------------------------------------------- */

/*
 * The time zone at the end of the title of a time column.
 *
 *     Date Time, GMT+01:00     Date Time - GMT -07:00     time_utc     Time (UTC+1)
 *     Date-Time (CEST)         Date-Time (PST/PDT)
 */

#define BEFORE_ZONE " ,-_(["

#define ZONE_ADVICE                                                                               \
    "specify its zone, as in --zone Europe/Berlin, --zone UTC, or --zone local for that of this " \
    "machine"
#define DAY_NUMBER_ADVICE "format that column as a date there, and save the file again"

enum { HOUR_S = 3600, DAY_S = 86400, OFFSET_SIZE_MAX = 8, COMPACT_MIN = 4 };
/* A spreadsheet counts days from 1899-12-30. These are its numbers for 1970 and 1990. */
enum { DAY_NUMBER_1970 = 25569, DAY_NUMBER_1990 = 32874 };

/* AST, BST, CST and IST are left out: each is in wide use for more than one offset. */
static const struct {
    const char *names;
    int hours;
} abbreviations[] = {{"HST ", -10}, {"AKST ", -9},    {"PST AKDT ", -8},     {"MST PDT ", -7},
                     {"MDT ", -6},  {"EST CDT ", -5}, {"EDT ", -4},          {"ADT ", -3},
                     {"WET ", 0},   {"CET WEST ", 1}, {"CEST EET SAST ", 2}, {"EEST ", 3},
                     {"AWST ", 8},  {"JST ", 9},      {"AEST ", 10},         {"AEDT ", 11},
                     {"NZST ", 12}, {"NZDT ", 13}};

/* Read what follows GMT or UTC: nothing, +1, +5:30, or a form of zone_take_offset(). */
static bool read_offset(struct slice text, int32_t *ret_east_s)
{
    char padded[OFFSET_SIZE_MAX + 2];
    const char *at = padded;

    text = cell_trim(text);
    *ret_east_s = 0;
    if (text.size == 0 || text.size > OFFSET_SIZE_MAX)
        return text.size == 0;
    (void)snprintf(padded, sizeof padded, "%c%s%.*s", *text.data,
                   text.size == 2 || (text.size > 2 && text.data[2] == ':') ? "0" : "",
                   (int)text.size - 1, text.data + 1);
    return zone_take_offset(&at, ret_east_s) && *at == '\0';
}

static bool read_abbreviation(struct slice text, struct time_title *title)
{
    if (text.size < 3 || text.data[text.size - 1] != 'T')
        return false;
    for (size_t i = 0; i < text.size; i++)
        if ((text.data[i] < 'A' || text.data[i] > 'Z') && text.data[i] != '/')
            return false;
    title->abbreviated = true;
    for (size_t i = 0; i < sizeof abbreviations / sizeof *abbreviations; i++) {
        if (cell_among(text, abbreviations[i].names)) {
            title->has_offset = true;
            title->east_s = abbreviations[i].hours * HOUR_S;
        }
    }
    return true;
}

static bool read_zone(struct slice text, bool bracketed, struct time_title *title)
{
    title->has_offset = text.size >= 3 && cell_among((struct slice){text.data, 3}, "GMT UTC ") &&
                        read_offset((struct slice){text.data + 3, text.size - 3}, &title->east_s);
    return title->has_offset || (bracketed && read_abbreviation(text, title));
}

/* Returns false if the title names no zone. */
static bool time_title_parse(struct slice title, struct time_title *ret_title)
{
    if (title.size > 0 && strchr(")]", title.data[title.size - 1]) != NULL)
        title.size--;
    for (size_t at = 1; at < title.size; at++) {
        struct time_title found = {.name = {title.data, at}};
        char before = title.data[at - 1];

        if (strchr(BEFORE_ZONE, before) == NULL ||
            !read_zone((struct slice){title.data + at, title.size - at}, before == '(', &found))
            continue;
        while (found.name.size > 0 && strchr(BEFORE_ZONE, title.data[found.name.size - 1]) != NULL)
            found.name.size--;
        *ret_title = found;
        return true;
    }
    return false;
}

/* ---- The order of dates ---------------------------------------------------------------------- */

/*
 * Infers the order of day, month and year in the file of a HOBO logger.
 *
 * Its dates look like 01/02/26, in an order that is a preference of the exporting program. The best
 * order is the one that makes the most dates valid and, among those, has the fewest gaps of over a
 * day: in a wrong order, time jumps by a month or a year at midnight. A file of a single day may
 * leave it open.
 */

static void read_as(struct date_order_reading *reading, enum calendar_order order,
                    struct slice text)
{
    static const int32_t utc = 0;
    struct calendar_time time;

    if (calendar_read_local(text, &order, &utc, &time) != ERR_OK)
        return;
    reading->nearby += reading->valid > 0 &&
                       llabs(time.first_ns / NS_PER_S - reading->previous_ns / NS_PER_S) <= DAY_S;
    reading->previous_ns = time.first_ns;
    reading->valid++;
}

static bool is_better(const struct date_order_reading *one, const struct date_order_reading *other)
{
    return one->valid != other->valid ? one->valid > other->valid : one->nearby > other->nearby;
}

/* Take in a timestamp. Returns the best order so far, or CALENDAR_OPEN if no single one is best. */
static enum calendar_order date_order_see(struct date_order *orders, struct slice text)
{
    enum calendar_order best = CALENDAR_OPEN;
    bool is_tied = false;
    size_t digits = 0;

    while (digits < text.size && text.data[digits] >= '0' && text.data[digits] <= '9')
        digits++;
    for (enum calendar_order order = CALENDAR_DMY; order <= CALENDAR_YMD; order++) {
        struct date_order_reading *reading = &orders->readings[order];

        if (digits <= 2)
            read_as(reading, order, text);
        if (is_better(reading, &orders->readings[best])) {
            best = order;
            is_tied = false;
        } else {
            is_tied |= !is_better(&orders->readings[best], reading);
        }
    }
    return is_tied ? CALENDAR_OPEN : best;
}

/* ---- The repeated hour ----------------------------------------------------------------------- */

/*
 * Resolves local times in the hour that repeats when clocks are set back.
 *
 *     01:30   02:00   02:30   02:00   02:30   03:00
 *             first   first   second  second
 *
 * The rows of each series are assumed to be in order, oldest or newest first. A repeated time is
 * the next occurrence after the previous row of its series. It stays unresolved if there is no such
 * occurrence, or if the previous row is so far away that the series may have missed one of them.
 *
 * A file that is sorted by local time has 02:00 02:00 02:30 02:30 instead. It is recognized by two
 * such neighbors with different values, or by two pairs in a series that had no duplicate before.
 *
 * Memory    2.5 MiB, once a row lies near such a change. That holds about 50,000 series; the
 *           repeated times of any others stay unresolved.
 */

enum { SERIES_BITS = 16, PROBES_MAX = 256, NEAR_S = 4 * 3600 };

struct fold_series {
    uint64_t hash; /* It is 0 if the slot is free. */
    int64_t previous_ns;
    /* The step that led to `previous_ns`: negative if time runs backward, and 0 if unknown. */
    int64_t step_ns;
    uint64_t values;     /* A hash of those of the previous row. */
    uint32_t pairs;      /* The repeated times that came twice in a row. */
    bool has_duplicates; /* So did another time. */
    bool is_doubled;     /* So did `previous_ns`. */
};

void draft_fold_clear(struct fold *fold)
{
    free(fold->series);
    fold->series = NULL;
}

/* Whether the time is close enough to a repeated hour that fold_resolve() has to see it. */
static bool fold_is_near(const struct calendar_time *time)
{
    int64_t seconds = time->first_ns / NS_PER_S;

    return time->is_local && zone_offset_s(seconds - NEAR_S) > zone_offset_s(seconds + NEAR_S);
}

/* Return the slot of a series or a free one, or NULL if the table is too full. */
static struct fold_series *find(const struct fold *fold, uint64_t hash)
{
    for (uint64_t i = 0; i < PROBES_MAX; i++) {
        struct fold_series *slot =
            &fold->series[((hash >> (64 - SERIES_BITS)) + i) % (1 << SERIES_BITS)];

        if (slot->hash == hash || slot->hash == 0)
            return slot;
    }
    return NULL;
}

/* Choose the occurrence of a repeated time that comes next in the series' direction. Returns false
 * if both lie behind the previous row, or if the gap is too large to tell. */
static bool choose(const struct fold_series *series, const struct calendar_time *time,
                   int64_t *ret_ns)
{
    bool forwards =
        series->step_ns != 0 ? series->step_ns > 0 : series->previous_ns < time->first_ns;
    int64_t shift_ns = time->last_ns - time->first_ns;
    int64_t nearer_ns = forwards ? time->first_ns : time->last_ns;
    int64_t gap_ns = forwards ? nearer_ns - series->previous_ns : series->previous_ns - nearer_ns;

    /* The same time twice is a duplicate, unless the series has about one row an hour. */
    if (gap_ns < 0 || (gap_ns == 0 && llabs(series->step_ns) > shift_ns / 2)) {
        *ret_ns = forwards ? time->last_ns : time->first_ns;
        return gap_ns + shift_ns >= 0;
    }
    *ret_ns = nearer_ns;
    return gap_ns < 2 * shift_ns;
}

/* Take in a row with the time of its predecessor. Returns whether it is the other occurrence. */
static bool is_pair(struct fold *fold, struct fold_series *series, const struct calendar_time *time,
                    uint64_t values)
{
    series->has_duplicates |= time->first_ns == time->last_ns;
    if (series->has_duplicates)
        return false;
    series->pairs += !series->is_doubled;
    series->is_doubled = true;
    fold->is_paired |= values != series->values || series->pairs > 1;
    return fold->is_paired;
}

/* Take in the next time of the series with this hash, and choose its occurrence. Returns
 * ERR_INVALID if it stays unresolved, or ERR_NO_MEMORY. */
static MUST_CHECK enum err fold_resolve(struct fold *fold, uint64_t series_hash,
                                        const struct calendar_time *time, uint64_t values,
                                        int64_t *ret_ns)
{
    int64_t ns = time->first_ns;
    struct fold_series *series;
    bool continues;

    if (fold->series == NULL)
        fold->series = calloc(1 << SERIES_BITS, sizeof *fold->series);
    if (fold->series == NULL)
        return err_set(ERR_NO_MEMORY, "the previous times of series");
    series = find(fold, series_hash | 1);
    continues = series != NULL && series->hash != 0 &&
                llabs(ns / NS_PER_S - series->previous_ns / NS_PER_S) <= 2 * (int64_t)NEAR_S;
    if (time->last_ns != ns && !(continues && choose(series, time, &ns)))
        return calendar_reject_repeated(time);
    if (continues && ns == series->previous_ns) {
        if (is_pair(fold, series, time, values))
            ns = series->step_ns < 0 ? time->first_ns : time->last_ns;
    } else if (series != NULL) {
        *series = (struct fold_series){.hash = series_hash | 1,
                                       .previous_ns = ns,
                                       .step_ns = continues ? ns - series->previous_ns : 0,
                                       .values = values,
                                       .pairs = continues ? series->pairs : 0,
                                       .has_duplicates = continues && series->has_duplicates};
    }
    *ret_ns = ns;
    return ERR_OK;
}

/* ---- The column ---------------------------------------------------------------------------- */

static bool is_clock(struct slice text)
{
    size_t at = text.size > 1 && text.data[1] >= '0' && text.data[1] <= '9' ? 2 : 1;
    char both[48];
    int64_t ns;
    int size;

    if (text.size < at + 3 || text.size > 24)
        return false;
    size = snprintf(both, sizeof both, "2000-01-01 %.*s", (int)text.size, text.data);
    if (text.data[at] == '.' && text.size == at + 6 && text.data[at + 3] == '.')
        both[11 + at] = both[14 + at] = ':';
    return both[11 + at] == ':' &&
           calendar_read((struct slice){both, (size_t)size}, NULL, &ns) == ERR_OK;
}

/* Whether the text is a date in some order of its parts. */
static bool is_date(struct slice text)
{
    static const int32_t utc = 0;
    struct calendar_time time;
    enum err err = ERR_INVALID;

    for (int i = CALENDAR_DMY; i <= CALENDAR_YMD && err == ERR_INVALID; i++)
        err =
            calendar_read_local(text, &(enum calendar_order){(enum calendar_order)i}, &utc, &time);
    return err == ERR_OK;
}

enum draft_time_kind draft_time_kind(const struct draft *draft, struct slice text)
{
    static const int32_t utc = 0;
    const char *given = draft->options->time_format;
    char format[TIME_FORMAT_SIZE];
    struct calendar_time time;
    int64_t ns;
    enum err err;

    text = cell_trim(text);
    if (given != NULL && time_format_read(given, text, &utc, &time) == ERR_OK)
        return DRAFT_TIME_WHOLE;
    if (text.size <= 8 && is_clock(text) && !is_date(text))
        return DRAFT_TIME_CLOCK;
    if (is_date(text))
        return memchr(text.data, ':', text.size) != NULL || text.size > 12 ? DRAFT_TIME_WHOLE
                                                                           : DRAFT_TIME_DATE;
    if (is_clock(text))
        return DRAFT_TIME_CLOCK;
    err = epoch_read(text, 0, &ns);
    if (err == ERR_OK && ns <= draft->guess_max_ns)
        return DRAFT_TIME_UNIX;
    if (time_format_propose(text, CALENDAR_OPEN, format))
        return DRAFT_TIME_ODD;
    return err == ERR_NOT_FOUND ? DRAFT_TIME_NONE : DRAFT_TIME_NUMBER;
}

unsigned draft_time_rank(const struct draft *draft, struct slice name)
{
    struct time_title title = {.name = name};

    if (draft_is_named(name, draft->options->time_title))
        return 2;
    if (draft->options->time != NULL)
        return draft_is_named(name, draft->options->time);
    if (cell_among(name, "time _time "))
        return memcmp(name.data, "time", 4) == 0 ? 6 : 5;
    if (cell_among(name, "timestamp @timestamp datetime date_time date/time "))
        return 4;
    if (cell_among(name, "date ts "))
        return 2;
    /* HOBOware translates the title, but not the zone at its end. */
    if (time_title_parse(name, &title) &&
        (draft->logger.kind == LOGGER_HOBO || cell_among(title.name, "time ")))
        return 3;
    return cell_among(title.name, "time timestamp datetime date_time date/time date-time ") ||
           draft_is_named(title.name, "date time");
}

/* Signs matter only where this machine's UTC would stand in for --zone. */
static bool seeks_sign(const struct draft *draft)
{
    return draft->surveying && !draft->only_counts && draft->options->zone == NULL &&
           draft->doubts.local_sign.text[0] == '\0';
}

void draft_time_see_words(struct draft *draft, struct slice text)
{
    if (seeks_sign(draft) && local_sign_in_words(text))
        draft->doubts.local_sign = quote(text);
}

void draft_time_see_column(struct draft *draft, struct slice name, struct slice value)
{
    if (draft->time.is_local && seeks_sign(draft) && local_sign_in_column(name, value))
        draft->doubts.local_sign = quote(name);
}

void draft_time_title(struct draft *draft, struct slice first, struct slice title)
{
    (void)snprintf(draft->time_name, sizeof draft->time_name, "%s%s%s", quote(first).text,
                   first.size > 0 ? "," : "", quote(title).text);
    draft->time_reading = 0;
    draft->title = (struct time_title){0};
    draft_time_see_words(draft, first);
    draft_time_see_words(draft, title);
    /* Elsewhere, CET often stands for a zone with summer time. A HOBO file would list both. */
    if (time_title_parse(title, &draft->title) && draft->title.abbreviated &&
        draft->logger.kind != LOGGER_HOBO)
        draft->title.has_offset = false;
}

/* ---- The value ----------------------------------------------------------------------------- */

static void describe(const struct draft *draft, int64_t unit_ns, char out[INTAKE_TEXT_SIZE])
{
    static const char *const orders[] = {[CALENDAR_OPEN] = "",
                                         [CALENDAR_DMY] = ", day first",
                                         [CALENDAR_MDY] = ", month first",
                                         [CALENDAR_YMD] = ", year first"};
    const char *zone = draft->options->zone, *order = orders[draft->dates];
    int minutes = abs(draft->title.east_s) / 60;

    if (unit_ns > NS_PER_S)
        (void)snprintf(out, INTAKE_TEXT_SIZE, "Unix time in %s",
                       unit_ns == 60 * NS_PER_S ? "minutes" : "hours");
    else if (unit_ns != 0)
        (void)snprintf(out, INTAKE_TEXT_SIZE, "Unix time in %s%s", epoch_unit_name(unit_ns),
                       draft->is_time_guessed ? "; if it is no time, use --time" : "");
    else if (draft->time.is_local)
        (void)snprintf(out, INTAKE_TEXT_SIZE, "zone %.80s%s",
                       zone != NULL ? zone : "UTC, like this machine", order);
    else if (draft->title.has_offset && zone == NULL)
        (void)snprintf(out, INTAKE_TEXT_SIZE, "zone %c%02d:%02d from the title%s",
                       draft->title.east_s < 0 ? '-' : '+', minutes / 60, minutes % 60, order);
    else
        (void)snprintf(out, INTAKE_TEXT_SIZE, "offsets from the file%s", order);
}

void draft_time_report(struct draft *draft, int64_t unit_ns)
{
    int64_t reading = unit_ns != 0 ? unit_ns : -1 - 2 * (int)draft->dates - draft->time.is_local;
    struct intake_summary *summary = &draft->summary;
    struct intake_time *time = &summary->times[summary->time_count];

    if (reading == draft->time_reading)
        return;
    draft->time_reading = reading;
    if (summary->time_count == INTAKE_TIMES_MAX)
        return;
    memcpy(time->column, draft->time_name, sizeof time->column);
    describe(draft, unit_ns, time->reading);
    for (const struct intake_time *other = summary->times; other < time; other++)
        if (strcmp(other->column, time->column) == 0 && strcmp(other->reading, time->reading) == 0)
            return;
    summary->time_count++;
}

/* Whether a program wrote the time with the conventions of a region, and thus by its clocks. */
static bool is_regional(const struct draft *draft, struct slice text)
{
    const char *format = draft->options->time_format;

    if (draft->separator == ';' || (text.size > 0 && (text.data[text.size - 1] | 0x20) == 'm'))
        return true; /* The latter is AM or PM. */
    if (format != NULL)
        return strncmp(format, "%Y", 2) != 0;
    return text.size < 4 || cell_look((struct slice){text.data, 4}) != CELL_WHOLE;
}

/* Check what the file has shown so far about its times without an offset. */
static enum err check_signs(const struct draft *draft)
{
    const struct time_doubts *doubts = &draft->doubts;

    if (!doubts->has_local || draft->options->zone != NULL)
        return ERR_OK;
    if (doubts->local_sign.text[0] != '\0')
        return err_set(ERR_CANCELED,
                       "a time has no offset, and \"%s\" suggests local time: " ZONE_ADVICE,
                       doubts->local_sign.text);
    if (doubts->has_offsets || draft->saw_comma)
        return err_set(ERR_CANCELED, "a time has no offset, and %s: " ZONE_ADVICE,
                       doubts->has_offsets ? "others have one"
                                           : "decimal commas suggest local time");
    return ERR_OK;
}

/* Check the zone of a time without an offset. See docs/adr/files.md for when that is UTC. */
static enum err check_zone(const struct draft *draft, struct slice text)
{
    const struct time_title *title = &draft->title;
    const char *zone = draft->options->zone;

    /* The clock of a logger ignores summer time, so only another offset corrects its title. */
    if (zone != NULL && title->has_offset && *zone != '+' && *zone != '-' &&
        title->east_s != zone_offset_s(draft->time.first_ns / NS_PER_S))
        return err_set(ERR_CANCELED,
                       "at \"%s\", --zone contradicts the offset in the title of the time column: "
                       "leave it out, or override the title with an offset such as --zone +01:00",
                       quote(text).text);
    if (zone != NULL)
        return ERR_OK;
    if (title->abbreviated)
        return err_set(ERR_CANCELED,
                       "the zone in the title of the time column does not determine an offset; "
                       "specify it with --zone, such as America/Chicago or -06:00");
    if (draft->options->has_local_zone || is_regional(draft, text))
        return err_set(ERR_CANCELED, "the time \"%s\" has no offset: " ZONE_ADVICE,
                       quote(text).text);
    return check_signs(draft);
}

/* A date in an open order would leave a part of the file stored, so it ends the text. The survey
 * reads on, since a later date may decide it. */
static enum err check_order(struct draft *draft, struct slice text)
{
    struct err_note cause;
    bool is_open;

    err_save(&cause, ERR_INVALID);
    is_open = draft->dates == CALENDAR_OPEN && is_date(text) &&
              calendar_read_local(text, NULL, &(int32_t){0}, &(struct calendar_time){0}) != ERR_OK;
    if (!is_open)
        return err_set(ERR_INVALID, "%s", cause.detail);
    (void)err_set(ERR_CANCELED,
                  "the order of day, month and year in \"%s\" is ambiguous: use --dates dmy, "
                  "--dates mdy or --dates ymd",
                  quote(text).text);
    if (!draft->surveying)
        return ERR_CANCELED;
    if (draft->doubts.order.code == ERR_OK)
        err_save(&draft->doubts.order, err_wrap(ERR_CANCELED, "line %" PRIu64, draft->line));
    return ERR_INVALID;
}

static enum err read_calendar(struct draft *draft, struct slice text)
{
    const struct intake_options *options = draft->options;
    const int32_t *east_s =
        draft->title.has_offset && options->zone == NULL ? &draft->title.east_s : NULL;
    enum err err;

    if (options->time_format != NULL)
        return time_format_read(options->time_format, text, east_s, &draft->time);
    if (draft->surveying && draft->logger.kind == LOGGER_HOBO && options->dates == CALENDAR_OPEN)
        draft->dates = date_order_see(&draft->orders, text);
    err = calendar_read_local(text, &draft->dates, east_s, &draft->time);
    return err == ERR_INVALID ? check_order(draft, text) : err;
}

/* Show the fraction of a time that was just read to the survey, or apply what that has found. */
static enum err settle_fraction(struct draft *draft, struct slice text)
{
    struct time_fraction_survey *survey = &draft->doubts.fractions;
    const char *format = draft->options->time_format;
    struct time_fraction fraction;

    if (draft->ours || (!draft->surveying && !time_fraction_needs_padding(survey)))
        return ERR_OK;
    fraction = format != NULL ? time_format_fraction(format, text) : time_fraction_find(text);
    if (draft->surveying) {
        time_fraction_see(survey, fraction, draft->time.first_ns);
        return ERR_OK;
    }
    if (fraction.value > 0 && fraction.digits < survey->digits_max)
        draft_note(draft, DRAFT_PRECISION,
                   "the fractions of a second lack leading zeros, so that of \"%s\" is read as "
                   ".%0*u",
                   quote(text).text, (int)survey->digits_max, (unsigned)fraction.value);
    return time_fraction_pad(survey, fraction, &draft->time);
}

/* From 2030 on, 2030013112 is a plausible Unix time. But few Unix times are also such dates. */
static void watch_compact(struct draft *draft, struct slice text)
{
    struct time_doubts *doubts = &draft->doubts;
    char format[TIME_FORMAT_SIZE];

    if (doubts->has_plain || doubts->previous_ns == draft->row.time_ns)
        return;
    doubts->has_plain = text.size != 10 || memcmp(text.data, "19", 2) < 0 ||
                        !time_format_propose(text, CALENDAR_OPEN, format);
    doubts->previous_ns = draft->row.time_ns;
    doubts->compact++;
    doubts->example = quote(text);
}

/* Whether the text is the number by which a spreadsheet stores a recent date, such as 46035.33. */
static bool is_day_number(const struct draft *draft, struct slice text)
{
    int64_t day;

    return epoch_read(text, 1, &day) == ERR_OK && day >= DAY_NUMBER_1990 &&
           day <= DAY_NUMBER_1970 + draft->guess_max_ns / NS_PER_S / DAY_S;
}

enum err draft_time_check(const struct draft *draft)
{
    const struct time_doubts *doubts = &draft->doubts;

    if (doubts->order.code != ERR_OK && draft->dates == CALENDAR_OPEN)
        return err_set(ERR_CANCELED, "%s", doubts->order.detail);
    if (doubts->compact >= COMPACT_MIN && !doubts->has_plain)
        return err_set(ERR_CANCELED,
                       "timestamps such as \"%s\" look like dates: use --time-format "
                       "'%%Y%%m%%d%%H', or --precision s for Unix time",
                       doubts->example.text);
    if (doubts->day_numbers > 0 && doubts->day_numbers == doubts->numbers)
        return err_set(ERR_CANCELED,
                       "timestamps such as \"%s\" are no Unix times, but count the days of a "
                       "spreadsheet: " DAY_NUMBER_ADVICE,
                       doubts->example.text);
    if (time_fraction_check(&doubts->fractions) != ERR_OK || check_signs(draft) != ERR_OK)
        return ERR_CANCELED;
    return draft_rivals_check(draft);
}

/* Returns ERR_NOT_FOUND if the text is not a number. */
static enum err read_epoch(struct draft *draft, struct slice text)
{
    int64_t unit_ns = draft->options->unit_ns;
    enum err err = epoch_read(text, unit_ns, &draft->row.time_ns);
    char doubt[EPOCH_DOUBT_SIZE];

    if (err != ERR_OK)
        return err;
    if (unit_ns != 0 && epoch_doubt(draft->row.time_ns, unit_ns, doubt))
        draft_note(draft, DRAFT_PRECISION, "%s", doubt);
    if (unit_ns != 0 && draft->surveying) {
        draft->doubts.numbers++;
        if (is_day_number(draft, text) && draft->doubts.day_numbers++ == 0)
            draft->doubts.example = quote(text);
    }
    if (unit_ns == 0) {
        int64_t whole = 0;

        for (size_t i = 0; i < text.size && text.data[i] >= '0' && text.data[i] <= '9'; i++)
            whole = whole * 10 + (text.data[i] - '0');
        unit_ns = epoch_likely_unit(whole);
        if (draft->surveying)
            watch_compact(draft, text);
        if (draft->row.time_ns > draft->guess_max_ns)
            return err_set(ERR_INVALID,
                           "as Unix time it is %s, in the future; confirm that with --precision %s",
                           quote_time(draft->row.time_ns).text, epoch_unit_name(unit_ns));
    }
    draft_time_report(draft, unit_ns);
    return ERR_OK;
}

/* Add to the error what would help: for a text of an unknown form, the pattern that reads it. */
static enum err reject(const struct draft *draft, struct slice text)
{
    char format[TIME_FORMAT_SIZE];
    struct err_note cause;
    bool is_number = cell_look(text) >= CELL_WHOLE;

    err_save(&cause, ERR_INVALID);
    if (cell_is_error(text))
        return err_set(ERR_INVALID,
                       "invalid timestamp \"%s\": a spreadsheet shows this for a narrow column or "
                       "a failed formula; correct it there, and save the file again",
                       quote(text).text);
    if (draft->options->time_format == NULL && is_day_number(draft, text))
        return err_set(
            ERR_INVALID,
            "invalid timestamp \"%s\": it counts the days of a spreadsheet; " DAY_NUMBER_ADVICE,
            quote(text).text);
    if (is_number && draft->time_reading < 0)
        return err_set(
            ERR_INVALID,
            "invalid timestamp \"%s\": the rows before it have dates; remove the line if "
            "it is a count or a total",
            quote(text).text);
    if (draft->options->time_format != NULL || is_date(text))
        return err_set(ERR_INVALID, "invalid timestamp \"%s\": %s", quote(text).text, cause.detail);
    if (!time_format_propose(text, draft->dates, format))
        return err_set(ERR_INVALID, "invalid timestamp \"%s\": %s%s", quote(text).text,
                       cause.detail,
                       is_number || strncmp(cause.detail, "expected", 8) != 0 ||
                               strstr(cause.detail, "--") != NULL
                           ? ""
                           : "; --time-format reads other forms");
    return err_set(ERR_INVALID, "invalid timestamp \"%s\": use --time-format '%s'%s",
                   quote(text).text, format,
                   is_number          ? ", or --precision for Unix time"
                   : format[1] != 'Y' ? ", and check the order of day and month"
                                      : "");
}

static enum err read_time(struct draft *draft, struct slice text)
{
    enum err err = ERR_NOT_FOUND;

    if (draft->options->time_format == NULL)
        err = read_epoch(draft, text);
    if (err != ERR_NOT_FOUND)
        return err == ERR_OK ? ERR_OK : reject(draft, text);
    err = read_calendar(draft, text);
    if (err == ERR_OK)
        err = settle_fraction(draft, text);
    if (err == ERR_NOT_FOUND)
        err = err_set(ERR_INVALID, "%s",
                      cell_look(text) >= CELL_WHOLE
                          ? "expected plain digits; a spreadsheet rounds long numbers unless their "
                            "column is formatted as text"
                          : "expected a time such as 2026-01-31 12:00:00, or use --time-format");
    if (err != ERR_OK)
        return err == ERR_CANCELED ? err : reject(draft, text);
    draft->row.time_ns = draft->time.first_ns;
    draft_time_report(draft, 0);
    draft->doubts.has_local |= draft->time.is_local;
    draft->doubts.has_offsets |= !draft->time.is_local;
    return draft->time.is_local ? check_zone(draft, text) : ERR_OK;
}

void draft_expect(struct draft *draft, int64_t first_ns, int64_t last_ns)
{
    if (draft->surveying && draft->sink->expect != NULL)
        draft->sink->expect(draft->sink->ctx, draft->row.table, first_ns, last_ns);
}

/* Report all that a time may turn out to be when the survey has ended. `err` is read_time()'s. */
static void expect_time(struct draft *draft, enum err err)
{
    const struct calendar_time *time = &draft->time;
    bool is_guess = draft->logger.kind == LOGGER_HOBO && draft->options->dates == CALENDAR_OPEN;

    if (is_guess || err == ERR_CANCELED ||
        (err != ERR_OK && draft->dates == CALENDAR_OPEN && draft->doubts.order.code != ERR_OK))
        draft_expect(draft, INT64_MIN, INT64_MAX);
    else if (err == ERR_OK && draft->time_reading > 0)
        draft_expect(draft, draft->row.time_ns, draft->row.time_ns);
    else if (err == ERR_OK) /* Its fraction may yet get leading zeros. */
        draft_expect(draft, time->first_ns - (time->first_ns > 0 ? time->first_ns % NS_PER_S : 0),
                     time->last_ns);
}

enum err draft_time(struct draft *draft, struct slice text)
{
    enum err err;

    if (draft->only_counts && draft->sink->expect == NULL)
        return ERR_OK;
    err = read_time(draft, draft->time_text = cell_trim(text));
    if (draft->sink->expect != NULL)
        expect_time(draft, err);
    if (draft->only_counts)
        return ERR_OK;
    if (err != ERR_OK || !draft->surveying)
        return err;
    draft_rivals_row(draft);
    draft->row.time_ns += draft->doubts.fractions.nudge_ns;
    draft->doubts.fractions.nudge_ns = 0;
    return ERR_OK;
}

enum err draft_time_resolve(struct draft *draft)
{
    uint64_t values = 0;
    enum err err;

    if (draft->surveying)
        time_fraction_order(&draft->doubts.fractions,
                            repeats_series_hash(&draft->row, draft->field));
    if (draft->options->zone == NULL || !fold_is_near(&draft->time))
        return ERR_OK;
    for (uint32_t i = 0; i < draft->row.field_count; i++)
        values += key_hash(draft->row.fields[i].text.data, draft->row.fields[i].text.size);
    err = fold_resolve(&draft->fold, repeats_series_hash(&draft->row, draft->field), &draft->time,
                       values, &draft->row.time_ns);
    if (err == ERR_INVALID)
        return err_wrap(err, "\"%s\" is ambiguous, and the order of rows does not resolve it",
                        quote(draft->time_text).text);
    if (err == ERR_OK && draft->time.first_ns != draft->time.last_ns)
        draft_note(draft, DRAFT_FOLD,
                   "\"%s\" occurs twice, because clocks were set back; such times are resolved by "
                   "the order of rows",
                   quote(draft->time_text).text);
    return err;
}

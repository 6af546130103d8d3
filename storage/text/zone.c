#include "storage/text/zone.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

enum { DAY_S = 86400 };

static struct time_zone rules; /* It has no periods until it is set. */

bool zone_take_offset(const char **text, int32_t *ret_east_s)
{
    const char *at = *text + 1;
    int32_t hours, minutes = 0;

    if ((**text != '+' && **text != '-') || strspn(at, "0123456789") < 2)
        return false;
    hours = (at[0] - '0') * 10 + at[1] - '0';
    at += 2;
    if (strspn(at + (*at == ':'), "0123456789") == 2) {
        at += *at == ':';
        minutes = (at[0] - '0') * 10 + at[1] - '0';
        at += 2;
    }
    if (hours > 23 || minutes > 59)
        return false;
    *ret_east_s = (hours * 60 + minutes) * (**text == '+' ? 60 : -60);
    *text = at;
    return true;
}

bool zone_load(const char *name, struct time_zone *zone)
{
    const char *at = name;

    *zone = (struct time_zone){.count = 1, .begin_s = {INT64_MIN}};
    return strcasecmp(name, "UTC") == 0 || (zone_take_offset(&at, zone->east_s) && *at == '\0') ||
           time_zone_load(name, zone) == ERR_OK;
}

/* These need no file, so that they work on a machine without tzdata. */
static bool names_utc(const char *name)
{
    static const char *const names[] = {"UTC",   "UCT",  "GMT",       "GMT0",     "GMT+0",
                                        "GMT-0", "Zulu", "Universal", "Greenwich"};

    if (strncmp(name, "Etc/", 4) == 0)
        name += 4;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcasecmp(name, names[i]) == 0)
            return true;
    }
    return false;
}

enum err zone_load_local(const char *tz, const char *system_path, struct time_zone *zone)
{
    const char *name = tz == NULL ? system_path : tz + (*tz == ':');
    struct stat status;
    enum err err;

    *zone = (struct time_zone){.count = 1, .begin_s = {INT64_MIN}};
    /* A link whose target is missing does name a zone, so it is not followed here. */
    if (*name == '\0' || names_utc(name) ||
        (strcmp(name, system_path) == 0 && lstat(name, &status) != 0 && errno == ENOENT))
        return ERR_OK;
    err = *name == '/' ? time_zone_load_file(name, zone) : time_zone_load(name, zone);
    if (err == ERR_OK || err == ERR_NO_FILES)
        return err;
    if (time_zone_parse_rule(name, zone))
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "%s%.80s is not an installed time zone; correct it, or install the package "
                   "tzdata, and tzdata-legacy for older names",
                   tz != NULL ? "TZ=" : "", tz != NULL ? tz : system_path);
}

static enum err load_own(struct time_zone *zone)
{
    return zone_load_local(getenv("TZ"), "/etc/localtime", zone);
}

bool zone_local_is_utc(void)
{
    struct time_zone own;
    bool is_utc = load_own(&own) == ERR_OK;

    for (uint32_t i = 0; is_utc && i < own.count; i++)
        is_utc = own.east_s[i] == 0;
    return is_utc;
}

enum err zone_set(const char *name)
{
    struct time_zone named;
    enum err err = ERR_OK;

    if (strcasecmp(name, "local") == 0)
        err = load_own(&named);
    else if (!zone_load(name, &named))
        err = err_set(ERR_INVALID,
                      "unknown time zone: expected UTC, local, +01:00, or a tzdata name such as "
                      "Europe/Berlin; older names may need the package tzdata-legacy");
    if (err == ERR_OK)
        rules = named;
    return err;
}

const struct time_zone *zone_rules(void)
{
    return rules.count == 0 ? NULL : &rules;
}

int32_t zone_offset_s(int64_t utc_s)
{
    return time_zone_offset_s(zone_rules(), utc_s);
}

/* The first moment from `from_s` on that has the offset of `to_s`. */
static int64_t find_change(int64_t from_s, int64_t to_s)
{
    int32_t east_s = zone_offset_s(to_s);

    while (from_s < to_s) {
        int64_t middle_s = from_s + (to_s - from_s) / 2;

        if (zone_offset_s(middle_s) == east_s)
            to_s = middle_s;
        else
            from_s = middle_s + 1;
    }
    return to_s;
}

unsigned zone_moments(int64_t wall_s, int64_t *ret_first_s, int64_t *ret_last_s)
{
    /* No zone is a day away from UTC, and none changes twice in two days. */
    int32_t before_s = zone_offset_s(wall_s - DAY_S), after_s = zone_offset_s(wall_s + DAY_S);
    int64_t old_s = wall_s - before_s, new_s = wall_s - after_s;
    bool by_old = before_s == after_s || zone_offset_s(old_s) == before_s;
    bool by_new = before_s != after_s && zone_offset_s(new_s) == after_s;

    if (!by_old && !by_new)
        old_s = new_s = find_change(new_s, old_s);
    *ret_first_s = by_old ? old_s : new_s;
    *ret_last_s = by_new ? new_s : old_s;
    return (unsigned)by_old + (unsigned)by_new;
}

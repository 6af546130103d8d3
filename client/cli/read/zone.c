#include "client/cli/read/zone.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

enum { DAY_S = 86400 };

static bool has_rules;       /* The C library knows the offset. */
static int32_t fixed_east_s; /* The offset otherwise. */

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

/* The C library takes an unknown name for UTC without a word, so look at the file first. */
static enum err load_rules(const char *name)
{
    const char *folder = getenv("TZDIR");
    char setting[PATH_MAX], magic[4];
    bool known = false;
    FILE *file;

    (void)snprintf(setting, sizeof setting, ":%s/%s",
                   folder && *folder == '/' ? folder : "/usr/share/zoneinfo", name);
    file = strstr(name, "..") == NULL ? fopen(setting + 1, "re") : NULL;
    if (file != NULL) {
        known = fread(magic, sizeof magic, 1, file) == 1 && memcmp(magic, "TZif", 4) == 0;
        (void)fclose(file);
    }
    if (!known)
        return err_set(ERR_INVALID, "no such zone: want UTC, local, +01:00, or a name of the "
                                    "package tzdata, such as Europe/Berlin");
    return setenv("TZ", setting, 1) == 0 ? ERR_OK : err_set(ERR_NO_MEMORY, "no memory");
}

enum err zone_set(const char *name)
{
    const char *at = name;
    int32_t east_s = 0;
    enum err err;

    if (strcasecmp(name, "UTC") == 0 || (zone_take_offset(&at, &east_s) && *at == '\0')) {
        has_rules = false;
        fixed_east_s = east_s;
        return ERR_OK;
    }
    err = strcasecmp(name, "local") == 0 ? ERR_OK : load_rules(name);
    if (err != ERR_OK)
        return err;
    tzset();
    has_rules = true;
    return ERR_OK;
}

int32_t zone_offset_s(int64_t utc_s)
{
    time_t moment = utc_s;
    struct tm tm;

    if (!has_rules)
        return fixed_east_s;
    return localtime_r(&moment, &tm) != NULL ? (int32_t)tm.tm_gmtoff : 0;
}

unsigned zone_moments(int64_t wall_s, int64_t *ret_first_s, int64_t *ret_last_s)
{
    /* No zone is a day away from UTC, and none changes twice in two days. */
    int32_t before_s = zone_offset_s(wall_s - DAY_S), after_s = zone_offset_s(wall_s + DAY_S);
    int64_t old_s = wall_s - before_s, new_s = wall_s - after_s;
    bool by_old = before_s == after_s || zone_offset_s(old_s) == before_s;
    bool by_new = before_s != after_s && zone_offset_s(new_s) == after_s;

    while (!by_old && !by_new && new_s < old_s) {
        int64_t middle_s = new_s + (old_s - new_s) / 2;

        if (zone_offset_s(middle_s) == after_s)
            old_s = middle_s;
        else
            new_s = middle_s + 1;
    }
    *ret_first_s = by_old ? old_s : new_s;
    *ret_last_s = by_new ? new_s : old_s;
    return (unsigned)by_old + (unsigned)by_new;
}

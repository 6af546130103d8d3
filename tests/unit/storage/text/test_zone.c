/* The local zone: what $TZ and /etc/localtime can say. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "storage/text/zone.h"

#define BERLIN "/usr/share/zoneinfo/Europe/Berlin"

enum { JULY_S = 1720000000, YEAR_S = 366 * 86400 }; /* Of 2024. */

static struct time_zone zone;

Test(zone, the_local_rules_have_the_exact_changes)
{
    const int64_t spring_s = 1711846800, fall_s = 1729990800; /* Of 2024. */

    cr_assert_null(zone_rules(), "the default is UTC");
    cr_assert_eq(setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1), 0);
    cr_assert_eq(zone_set("local"), ERR_OK);
    cr_assert_eq(zone_offset_s(spring_s - 1), 3600);
    cr_assert_eq(zone_offset_s(spring_s), 7200);
    cr_assert_eq(zone_offset_s(fall_s - 1), 7200);
    cr_assert_eq(zone_offset_s(fall_s), 3600);
}

Test(zone, each_valid_form_of_tz_means_what_it_means_to_the_c_library)
{
    static const char *const values[] = {"",
                                         ":",
                                         "UTC",
                                         "UTC0",
                                         "GMT+2",
                                         "Etc/GMT+5",
                                         "Europe/Berlin",
                                         ":Europe/Berlin",
                                         BERLIN,
                                         (":" BERLIN),
                                         ":ABC-2",
                                         "<+0545>-5:45",
                                         "AEST-10AEDT,M10.1.0,M4.1.0/3",
                                         "ABC3DEF1,J60/0,300/-1:30"};

    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        cr_assert_eq(setenv("TZ", values[i], 1), 0);
        tzset();
        cr_assert_eq(zone_set("local"), ERR_OK, "%s", err_detail());
        for (time_t at_s = JULY_S; at_s < JULY_S + YEAR_S; at_s += 1800) {
            if (zone_offset_s(at_s) != localtime_r(&at_s, &(struct tm){0})->tm_gmtoff)
                cr_assert_fail("TZ=%s differs at %lld", values[i], (long long)at_s);
        }
    }
}

/* POSIX leaves these dates open. The C library is no reference, since it misses them by hours. */
Test(zone, a_rule_without_dates_has_those_of_the_united_states)
{
    static struct time_zone new_york;

    cr_assert(zone_load("America/New_York", &new_york));
    cr_assert_eq(setenv("TZDIR", "/nonexistent", 1), 0); /* Some systems have a file EST5EDT. */
    cr_assert_eq(zone_load_local("EST5EDT", BERLIN, &zone), ERR_OK, "%s", err_detail());
    for (int64_t at_s = JULY_S; at_s < JULY_S + YEAR_S; at_s += 1800) {
        if (time_zone_offset_s(&zone, at_s) != time_zone_offset_s(&new_york, at_s))
            cr_assert_fail("the offsets differ at %lld", (long long)at_s);
    }
}

Test(zone, utc_and_rules_need_no_tzdata)
{
    static const struct {
        const char *tz;
        int32_t east_s;
    } cases[] = {
        {"UTC", 0}, {":Etc/UTC", 0}, {"GMT", 0}, {"CET-1CEST", 7200}, {"ABC5DEF3", -10800}};

    cr_assert_eq(setenv("TZDIR", "/nonexistent", 1), 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_eq(zone_load_local(cases[i].tz, BERLIN, &zone), ERR_OK, "%s", err_detail());
        cr_assert_eq(time_zone_offset_s(&zone, JULY_S), cases[i].east_s, "%s", cases[i].tz);
    }
}

Test(zone, an_unknown_local_zone_is_an_error_that_names_the_package)
{
    static const char *const values[] = {"US/Eastern",   ":US/Eastern",     "CET",    "Etc/GMT+5",
                                         "/nonexistent", "/dev/null",       "+01:00", "AB-1",
                                         "ABC-25",       "ABC-1DEF,M3.5.0", "<+03-3"};

    cr_assert_eq(setenv("TZDIR", "/nonexistent", 1), 0);
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        cr_assert_eq(setenv("TZ", values[i], 1), 0);
        cr_assert_eq(zone_set("local"), ERR_INVALID, "%s", values[i]);
        cr_assert(strstr(err_detail(), values[i]) && strstr(err_detail(), "tzdata-legacy"));
    }
}

Test(zone, a_machine_without_the_file_is_in_utc_but_a_dangling_link_is_an_error)
{
    char dir[] = "/tmp/test_zone.XXXXXX", path[64];

    cr_assert_not_null(mkdtemp(dir));
    (void)snprintf(path, sizeof path, "%s/localtime", dir);
    cr_assert_eq(zone_load_local(NULL, path, &zone), ERR_OK);
    cr_assert_eq(time_zone_offset_s(&zone, JULY_S), 0);
    cr_assert_eq(zone_load_local(path, path, &zone), ERR_OK, "TZ may name that file");

    cr_assert_eq(symlink(BERLIN, path), 0);
    cr_assert_eq(zone_load_local(NULL, path, &zone), ERR_OK);
    cr_assert_eq(time_zone_offset_s(&zone, JULY_S), 7200);

    cr_assert(unlink(path) == 0 && symlink("nowhere", path) == 0);
    cr_assert_eq(zone_load_local(NULL, path, &zone), ERR_INVALID);
    cr_assert_not_null(strstr(err_detail(), path));
    cr_assert(unlink(path) == 0 && rmdir(dir) == 0);
}

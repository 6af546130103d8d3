/* Patterns of timestamps: reading by them, and proposing them. */
#include <criterion/criterion.h>

#include "client/cli/read/time_format.h"

#define DAY_NS INT64_C(1769817600000000000) /* 2026-01-31 */

Test(time_format, reads_each_directive)
{
    static const struct {
        const char *format, *text;
        int64_t ms; /* After the start of the day; -1 if the text is rejected. */
    } examples[] = {
        {"%Y%m%d:%H%M", "20260131:0001", 60000},
        {"%y/%m/%d %H", "26/1/31   1", 3600000},
        {"%d%b%Y %I.%M.%S,%f %p", "31JAN2026 12.00.01,25 am", 1250},
        {"%Y %j %H%M%z", "2026 31 0100+01:00", 0},
        {"%*;%Y-%m-%d%%/%*", "Sa;2026-01-31%/anything", 0},
        {"%Y %j %H%M", "2026 31 950", 35400000},
        {"%Y %j %H%M", "2026 31 5", 300000},
        {"%Y%m%d_%H%M%S", "20260131_102", 62000},
        {"%Y %j %H%M", "2026 31 75", -1},
        {"%Y%m%d%H%M", "20260131950", -1},
        {"%Y-%m", "2026-02", 86400000},
        {"%b %y", "Feb 26", 86400000},
        {"%Y", "2027", INT64_C(335) * 86400000},
        {"%Y-%m", "2026-13", -1},
        {"%Y%m%d%H", "202601311", -1},
        {"%Y%m%d", "2026013100", -1},
        {"%Y%m%d", "20260230", -1},
        {"%Y %j", "2026 366", -1},
        {"%Y %j", "2026 0", -1},
        {"%Y%m%d%%", "20260131", -1},
        {"%Y%m%d", "", -1},
    };

    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++) {
        struct calendar_time time = {0};
        enum err err;

        cr_assert_eq(time_format_check(examples[i].format), ERR_OK);
        err = time_format_read(examples[i].format, slice_from_text(examples[i].text), NULL, &time);
        cr_expect(examples[i].ms < 0
                      ? err == ERR_INVALID
                      : err == ERR_OK && time.first_ns == DAY_NS + examples[i].ms * 1000000,
                  "%s", examples[i].text);
    }
}

Test(time_format, refuses_a_pattern_that_gives_no_definite_time)
{
    static const char *const formats[] = {"",        "%H:%M",    "%Y%d",     "%Y%m %H",
                                          "%Y%m%d%", "%Y%m%d%Q", "%Y%m%d %I"};

    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++)
        cr_expect_eq(time_format_check(formats[i]), ERR_INVALID, "%s", formats[i]);
}

Test(time_format, proposes_a_pattern_only_for_a_time)
{
    static const char *const examples[][2] = {
        {"202401010030", "%Y%m%d%H%M"},
        {"20180101:0000", "%Y%m%d:%H%M"},
        {"04/07/16 00", "%d/%m/%y %H"},
        {"01/31/2026 18.00.00", "%m/%d/%Y %H.%M.%S"},
        {"2026-01-31 00:00 to 2026-02-01 00:00", "%Y-%m-%d %H:%M %*"},
        {"2026-01-31 00.00.00 PM", ""},
        {"2026-01-31 01.00.00 PM Eastern", ""},
        {"2026-01-31 01.00.00 -0500 EST", ""},
        {"46053", ""},
        {"10.1123", ""},
        {"20260131.1200", "%Y%m%d.%H%M"},
        {"12345678", ""},
        {"192.168.1.1", ""},
    };

    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++) {
        char format[TIME_FORMAT_SIZE] = "";

        (void)time_format_propose(slice_from_text(examples[i][0]), CALENDAR_OPEN, format);
        cr_expect_str_eq(format, examples[i][1], "%s: %s", examples[i][0], format);
    }
}

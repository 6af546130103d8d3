/* Fractions of a second, with and without their leading zeros. */
#include "client/cli/read/time_fraction.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "client/cli/read/time_format.h"
#include "storage/base/clk.h"

#define DAY_NS INT64_C(1769817600000000000) /* 2026-01-31 */

static struct time_fraction read_row(const char *format, const char *row,
                                     struct calendar_time *time)
{
    char buffer[64];
    struct slice text = {buffer, (size_t)snprintf(buffer, sizeof buffer, "2026-01-31 00:00:%.*s",
                                                  (int)strcspn(row, "|"), row)};

    cr_assert_eq(format != NULL ? time_format_read(format, text, NULL, time)
                                : calendar_read_local(text, NULL, NULL, time),
                 ERR_OK, "%s", buffer);
    return format != NULL ? time_format_fraction(format, text) : time_fraction_find(text);
}

/* Each row is what follows the minute, and ends with a |. Returns their microseconds. */
static const char *import(const char *format, const char *rows)
{
    static char out[2048];
    struct time_fraction_survey survey = {0};
    struct calendar_time time;
    int size = 0;

    for (const char *row = rows; *row != '\0'; row = strchr(row, '|') + 1) {
        struct time_fraction fraction = read_row(format, row, &time);

        time_fraction_see(&survey, fraction, time.first_ns);
        time_fraction_order(&survey, 1);
    }
    if (time_fraction_check(&survey) != ERR_OK)
        return "refused";
    for (const char *row = rows; *row != '\0'; row = strchr(row, '|') + 1) {
        struct time_fraction fraction = read_row(format, row, &time);

        if (time_fraction_needs_padding(&survey))
            cr_assert_eq(time_fraction_pad(&survey, fraction, &time), ERR_OK);
        size += snprintf(out + size, sizeof out - (size_t)size, "%d|",
                         (int)((time.first_ns - DAY_NS) / 1000));
    }
    return out;
}

Test(time_fraction, bare_digits_count_the_unit_of_the_longest_or_are_refused)
{
    static const char *const examples[][2] = {
        {"00:0|00:5|00:55|00:105|00:950|", "0|5000|55000|105000|950000|"},
        {"00:005|00:055|00:105|", "5000|55000|105000|"},
        {"00:5|00:105|00:250000|", "5|105|250000|"},
        {"00:05|00:50|", "50000|500000|"},
        {"00:0|01:0|", "0|1000000|"},
        {"00:5|00:55|", "refused"},
        {"00:15|01:16|", "refused"},
        {"00:5|00:055|", "refused"},
        {"00:5|00:1055|", "refused"},
    };

    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++)
        cr_expect_str_eq(import("%Y-%m-%d %H:%M:%S:%f", examples[i][0]), examples[i][1], "%s",
                         examples[i][0]);
    cr_expect_str_eq(import("%Y-%m-%d %H:%M:%S%f", "005|015|"), "500000|1500000|");
}

Test(time_fraction, decimal_fractions_are_milliseconds_only_if_their_order_says_so)
{
    static const char *const examples[][2] = {
        {"00.5|00.55|00.105|00.950|", "5000|55000|105000|950000|"},
        {"00.950|00.105|00.55|00.5|", "950000|105000|55000|5000|"},
        {"00.5|00.55|00.105|00.951|", "refused"},
        {"00.91|01.4|01.17|01.30|", "refused"},
        {"00.980|00.990|01.0|01.10|01.20|", "refused"},
        {"00.250|00.5|00.750|01.25|", "250000|500000|750000|1250000|"},
        {"00|00.125|00.25|00.375|00.5|", "0|125000|250000|375000|500000|"},
        {"00.875|00.75|00.625|00.5|", "875000|750000|625000|500000|"},
        {"00.05|00.5|00.55|00.105|", "50000|500000|550000|105000|"},
        {"00.5|01.250|", "500000|1250000|"},
    };

    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++)
        cr_expect_str_eq(import(NULL, examples[i][0]), examples[i][1], "%s", examples[i][0]);
    cr_expect_str_eq(import("%Y-%m-%d %H:%M:%S.%f", "0.5|0.55|0.160|"), "5000|55000|160000|");
}

Test(time_fraction, the_order_of_different_series_shows_nothing)
{
    struct time_fraction_survey survey = {0};

    for (int64_t second = 1; second <= 200; second++) {
        time_fraction_see(&survey, (struct time_fraction){5, 1, false},
                          second * NS_PER_S + 500 * NS_PER_MS);
        time_fraction_order(&survey, 1);
        time_fraction_see(&survey, (struct time_fraction){125, 3, false},
                          second * NS_PER_S + 125 * NS_PER_MS);
        time_fraction_order(&survey, second % 2 ? 2 : 1 + TIME_FRACTION_SERIES);
    }
    cr_assert_eq(time_fraction_check(&survey), ERR_OK);
    cr_assert_not(time_fraction_needs_padding(&survey));
}

Test(time_fraction, many_fractions_without_a_leading_zero_are_milliseconds_unless_trimmed)
{
    for (int is_trimmed = 0; is_trimmed <= 1; is_trimmed++) {
        struct time_fraction_survey survey = {0};

        for (int64_t second = 1; second <= 100; second++)
            time_fraction_see(&survey,
                              second % 9 == 0
                                  ? (struct time_fraction){.value = 25, .digits = 2}
                                  : (struct time_fraction){is_trimmed ? 125 : 120, 3, false},
                              second * NS_PER_S);
        cr_expect_eq(time_fraction_needs_padding(&survey), !is_trimmed);
    }
}

Test(time_fraction, many_rows_in_order_need_no_trailing_zero)
{
    struct time_fraction_survey survey = {0};

    for (int64_t row = 0; row < 100; row++) {
        uint32_t ms = (uint32_t)(row % 10 * 100 + 5);

        time_fraction_see(&survey, (struct time_fraction){ms, ms == 5 ? 1 : 3, false},
                          (1 + row / 10) * NS_PER_S + (ms == 5 ? 500 : ms) * NS_PER_MS);
        time_fraction_order(&survey, 1);
    }
    cr_assert(time_fraction_needs_padding(&survey));
}

Test(time_fraction, rows_after_the_survey_are_padded_or_rejected)
{
    struct time_fraction_survey survey = {0};
    struct calendar_time time = {.first_ns = 500 * NS_PER_MS};

    time_fraction_see(&survey, (struct time_fraction){105, 3, true}, DAY_NS);
    cr_assert_eq(time_fraction_pad(&survey, (struct time_fraction){5, 1, true}, &time), ERR_OK);
    cr_assert_eq(time.first_ns, 5 * NS_PER_MS);
    cr_assert_eq(time_fraction_pad(&survey, (struct time_fraction){1055, 4, true}, &time),
                 ERR_INVALID);
}

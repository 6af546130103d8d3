/* Numbers and times as text, beside what the C library makes of them. */
#include <criterion/criterion.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <time.h>

#include "node/query/number_text.h"

/* Its multiples are spread evenly over all bit patterns. */
#define STRIDE UINT64_C(0x9e3779b97f4a7c15)

static char text[NUMBER_TEXT_ROOM];

static const char *shown(double value, bool exponents)
{
    uint64_t bits;

    memcpy(&bits, &value, sizeof bits);
    *number_text_float(text, bits, exponents) = '\0';
    return text;
}

Test(number_text, floats_have_the_forms_of_go)
{
    static const char *const cases[] = {
        "0",     "-0",       "1",      "-1.5",  "0.1", "1200", "0.000001", "9.9e-7",
        "1e+21", "1.5e+300", "5e-324", "1e+23", "NaN", "+Inf", "-Inf",     "100000000000000000000"};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_assert_str_eq(shown(strtod(cases[i], NULL), true), cases[i]);
    cr_assert_str_eq(shown(1e21, false), "1000000000000000000000");
    cr_assert_str_eq(shown(-2.5e-8, false), "-0.000000025");
}

static bool is_shortest_and_nearest(uint64_t bits)
{
    int digits = 0, seen = 0;
    char theirs[40];
    double value;

    memcpy(&value, &bits, sizeof value);
    if (!isfinite(value) || value == 0)
        return true;
    if (strtod(shown(value, false), NULL) != value || strtod(shown(value, true), NULL) != value)
        return false;
    for (const char *at = text + strspn(text, "-0."); *at != '\0' && *at != 'e'; at++) {
        seen += *at != '.';
        digits = *at > '0' ? seen : digits;
    }
    (void)snprintf(theirs, sizeof theirs, "%.*g", digits - 1, value);
    if (digits > 1 && strtod(theirs, NULL) == value)
        return false;
    (void)snprintf(theirs, sizeof theirs, "%.*g", digits, value);
    return strtod(theirs, NULL) != value || strtold(theirs, NULL) == strtold(text, NULL);
}

Test(number_text, floats_have_the_fewest_digits_that_read_back)
{
    for (uint64_t i = 0; i < 10240; i++) {
        double measured = (double)i / 100;
        uint64_t cases[] = {0, i, i * STRIDE, (i / 5 << 52) + i % 5 - 2,
                            (i * STRIDE >> 6) + (UINT64_C(1023) << 52)};

        memcpy(&cases[0], &measured, sizeof measured);
        for (size_t c = 0; c < sizeof cases / sizeof *cases; c++) {
            if (!is_shortest_and_nearest(cases[c]))
                cr_assert_fail("%" PRIx64 ": %s", cases[c], text);
        }
    }
}

Test(number_text, integers_and_times_are_those_of_the_c_library)
{
    struct number_text_date date = {0};
    char theirs[40];

    for (uint64_t i = 0; i < 5000; i++) {
        int64_t value = (int64_t)(i * STRIDE) >> i % 64;
        time_t s = (int64_t)(i * STRIDE) / 1000000000;

        (void)snprintf(theirs, sizeof theirs, "%" PRId64, value);
        *number_text_int(text, value) = '\0';
        cr_assert_str_eq(text, theirs);
        (void)strftime(theirs, sizeof theirs, "%FT%TZ", gmtime_r(&s, &(struct tm){0}));
        *number_text_time(text, s * 1000000000, 0, &date) = '\0';
        cr_assert_str_eq(text, theirs);
    }
    *number_text_uint(text, UINT64_MAX) = '\0';
    cr_assert_str_eq(text, "18446744073709551615");
    *number_text_time(text, INT64_MIN, -12600, &date) = '\0';
    cr_assert_str_eq(text, "1677-09-20T20:42:43.145224192-03:30");
    *number_text_time(text, -950000000, 3600, &date) = '\0';
    cr_assert_str_eq(text, "1970-01-01T00:59:59.05+01:00");
}

/* Numbers and times as text, beside what the C library makes of them. */
#include <criterion/criterion.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <time.h>

#include "storage/text/number_text.h"
#include "tests/support/seed.h"

/* Its multiples are spread evenly over all bit patterns. */
#define STRIDE UINT64_C(0x9e3779b97f4a7c15)

static char text[NUMBER_TEXT_CAPACITY];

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

Test(number_text, a_prefix_does_not_change_an_integer)
{
    struct number_text_prefix prefix = {0};
    char theirs[40];

    for (uint64_t i = 0; i < 4096; i++) {
        int64_t value = (int64_t)((i / 8 * STRIDE >> i / 8 % 64) + (i % 8 ^ 2) * 30000000);

        *number_text_near(text, value, &prefix) = '\0';
        (void)snprintf(theirs, sizeof theirs, "%" PRId64, value);
        if (strcmp(text, theirs) != 0)
            cr_assert_fail("%s: %s", theirs, text);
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

Test(number_text, utc_matches_the_c_library_from_year_0_to_9999)
{
    const int64_t first = -62167219200, last = 253402300799;
    uint64_t seed = seed_of_run("number_text_utc");
    char expected[NUMBER_TEXT_SIZE];

    for (int round = 0; round < 20000; round++) {
        int64_t any = first + (int64_t)seed_below(&seed, (uint64_t)(last - first));
        time_t seconds = round == 0 ? first : round == 1 ? last : any;
        struct tm parts;

        cr_assert_not_null(gmtime_r(&seconds, &parts));
        cr_assert_gt(strftime(expected, sizeof expected, "%Y-%m-%dT%H:%M:%SZ", &parts), 0);
        number_text_utc(seconds, 0, text);
        cr_assert_str_eq(text, expected);
    }
    number_text_utc(last, 999999990, text);
    cr_assert_str_eq(text, "9999-12-31T23:59:59.99999999Z");
    number_text_utc(first - 1, 0, text);
    cr_assert_str_empty(text);
    number_text_utc(last + 1, 0, text);
    cr_assert_str_empty(text);
}

/* A buffer of the promised size lets the sanitizer see a write beyond it. */
static const char *value_text(enum field_type type, uint64_t bits)
{
    static char small[NUMBER_TEXT_VALUE_SIZE];

    *number_text_value(small, type, bits) = '\0';
    return small;
}

Test(number_text, a_value_has_only_the_digits_that_it_needs)
{
    static const char *const floats[] = {"0",
                                         "-0",
                                         "0.0001",
                                         "1e-05",
                                         "1.2e-05",
                                         "999999999999999",
                                         "1e+15",
                                         "1234567890123456",
                                         "12345678901234568",
                                         "1.234567890123456e+16",
                                         "1e+21",
                                         "0.7999999999999999",
                                         "5e-324",
                                         "-2.2250738585072014e-308",
                                         "inf",
                                         "-inf",
                                         "nan",
                                         "-nan"};
    struct bytes out = {0};

    for (size_t i = 0; i < sizeof floats / sizeof *floats; i++)
        cr_assert_str_eq(value_text(FIELD_FLOAT, float_to_bits(strtod(floats[i], NULL))),
                         floats[i]);
    number_text_put(&out, (struct slice){0}, FIELD_INT, UINT64_MAX);
    number_text_put(&out, slice_from_text(","), FIELD_UINT, UINT64_MAX);
    number_text_put(&out, slice_from_text(" b="), FIELD_BOOL, 1);
    cr_assert(slice_is(bytes_text(&out), "-1,18446744073709551615 b=true"));
    bytes_fini(&out);
}

Test(number_text, each_spelling_has_its_own_limits_for_exponents)
{
    static const struct {
        enum number_spelling spelling;
        const char *texts[8];
    } cases[] = {
        {NUMBER_COMPACT,
         {"-0", "9e-05", "0.0001", "999999.5", "1e+06", "1.048576e+06", "NaN", "+Inf"}},
        {NUMBER_SCIENTIFIC,
         {"0e+00", "-0e+00", "1e+00", "2.5e-01", "1.2e+01", "1e+100", "NaN", "-Inf"}},
    };

    for (size_t i = 0; i < 16; i++) {
        const char *expected = cases[i / 8].texts[i % 8];

        *number_text_as(text, FIELD_FLOAT, float_to_bits(strtod(expected, NULL)),
                        cases[i / 8].spelling) = '\0';
        cr_assert_str_eq(text, expected);
    }
}

/* Only subnormal floats and powers of two can have a shorter text than printf() finds. */
Test(number_text, a_float_value_is_the_first_precision_of_printf_that_reads_back)
{
    uint64_t state = seed_of_run("float_g");

    for (uint64_t i = 0; i < 30000; i++) {
        double value = float_from_bits(seed_next(&state));
        char expected[NUMBER_TEXT_SIZE];

        if (i % 3 > 0) { /* Any number of digits, around the limits of the exponent. */
            (void)snprintf(expected, sizeof expected, "%" PRIu64 "e%d",
                           seed_next(&state) >> seed_below(&state, 64),
                           (int)seed_below(&state, 40) - 24);
            value = strtod(expected, NULL);
        }
        for (int digits = 15; digits <= 17; digits++) {
            (void)snprintf(expected, sizeof expected, "%.*g", digits, value);
            if (strtod(expected, NULL) == value)
                break;
        }
        if (float_to_bits(value) << 12 != 0 && float_to_bits(value) << 1 >> 53 != 0)
            cr_assert_str_eq(value_text(FIELD_FLOAT, float_to_bits(value)), expected);
    }
}

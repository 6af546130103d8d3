/*
 * The arithmetic of --scale.
 */
#include <criterion/criterion.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/cli/rewrite/rewrite_scale.h"

#define REFUSED UINT64_C(0xdeadbeefdeadbeef)

static struct rewrite_scale parsed(const char *text)
{
    struct rewrite_scale scale;

    cr_assert_eq(rewrite_scale_parse(text, &scale), ERR_OK, "%s", text);
    return scale;
}

static uint64_t scaled(const char *text, enum field_type from, uint64_t bits, enum field_type to)
{
    struct rewrite_scale scale = parsed(text);

    return rewrite_scale_apply(&scale, from, bits, to, &bits) ? bits : REFUSED;
}

Test(rewrite_scale, an_integer_gives_the_float_that_its_decimal_would)
{
    for (uint64_t value = 0; value < 20000; value++) {
        char text[32];

        (void)snprintf(text, sizeof text, "%u.%03u", (unsigned)value / 1000,
                       (unsigned)value % 1000);
        cr_assert_eq(scaled("1e-3", FIELD_INT, value, FIELD_FLOAT),
                     float_to_bits(strtod(text, NULL)), "%s", text);
    }
    cr_assert_eq(scaled("0.1,-40", FIELD_INT, 615, FIELD_FLOAT), float_to_bits(21.5));
    cr_assert_eq(scaled("0.27777777777777777777", FIELD_INT, 36, FIELD_FLOAT), float_to_bits(10));
}

Test(rewrite_scale, a_reading_with_decimals_stays_one)
{
    for (int value = -20000; value < 20000; value++)
        cr_assert_eq(scaled("1.8,32", FIELD_FLOAT, float_to_bits(value / 100.0), FIELD_FLOAT),
                     float_to_bits((value * 18 + 32000) / 1000.0), "%d", value);
    cr_assert_eq(scaled("2", FIELD_FLOAT, float_to_bits(M_PI), FIELD_FLOAT),
                 float_to_bits(2 * M_PI));
}

Test(rewrite_scale, integers_stay_exact_or_are_refused)
{
    cr_assert_eq(scaled("0.1", FIELD_UINT, UINT64_MAX - 5, FIELD_UINT), UINT64_MAX / 10);
    cr_assert_eq(scaled("-0.5", FIELD_UINT, UINT64_MAX - 1, FIELD_INT), (uint64_t)-INT64_MAX);
    cr_assert_eq(scaled("1,-1", FIELD_INT, INT64_MAX, FIELD_INT), INT64_MAX - 1);
    cr_assert_eq(scaled("1,1", FIELD_INT, INT64_MAX, FIELD_INT), REFUSED);
    cr_assert_eq(scaled("1,-1", FIELD_INT, (uint64_t)INT64_MIN, FIELD_INT), REFUSED);
    cr_assert_eq(scaled("0.1", FIELD_INT, 15, FIELD_INT), REFUSED);
    cr_assert_eq(scaled("1,-2", FIELD_UINT, 1, FIELD_UINT), REFUSED);
    cr_assert_eq(scaled("0.5", FIELD_INT, (UINT64_C(1) << 53) + 1, FIELD_FLOAT), REFUSED);
    cr_assert_eq(scaled("2", FIELD_BOOL, 1, FIELD_BOOL), REFUSED);
}

Test(rewrite_scale, markers_stay_and_an_overflow_is_refused)
{
    const uint64_t marker = UINT64_C(0x7ff0000000000002);

    cr_assert_eq(scaled("2,1", FIELD_FLOAT, marker, FIELD_FLOAT), marker);
    cr_assert_eq(scaled("10", FIELD_FLOAT, float_to_bits(1e308), FIELD_FLOAT), REFUSED);
    cr_assert_eq(scaled("0.5", FIELD_FLOAT, float_to_bits(1e308), FIELD_FLOAT),
                 float_to_bits(5e307));
}

Test(rewrite_scale, a_new_field_is_a_float_only_for_a_fraction)
{
    struct rewrite_scale whole = parsed("1000.0,2"), negative = parsed("-1"), half = parsed("1,.5");

    cr_assert_eq(rewrite_scale_type(&whole, FIELD_UINT), FIELD_UINT);
    cr_assert_eq(rewrite_scale_type(&negative, FIELD_UINT), FIELD_INT);
    cr_assert_eq(rewrite_scale_type(&half, FIELD_INT), FIELD_FLOAT);
}

Test(rewrite_scale, refuses_what_is_no_factor)
{
    static const char *const texts[] = {"", "0", "0,5", "x", "1,", "1,2,3", "1e999", "nan", "5/9"};
    struct rewrite_scale scale;

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        cr_assert_eq(rewrite_scale_parse(texts[i], &scale), ERR_INVALID, "%s", texts[i]);
}

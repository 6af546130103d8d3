#include <criterion/criterion.h>
#include <math.h>

#include "client/common/formats/field_fit.h"
#include "client/common/formats/line_parse.h"
#include "storage/text/decimal.h"

static const enum field_type numbers[] = {FIELD_FLOAT, FIELD_INT, FIELD_UINT};

/* A value as line protocol writes it. */
static struct line_field parsed(const char *text)
{
    struct line_field field = {0};

    cr_assert(line_parse_value(slice_from_text(text), &field), "%s", text);
    return field;
}

Test(field_fit, a_value_fits_the_types_that_hold_it_exactly)
{
    /* The value, and what it is in a float, an integer and an unsigned field. NULL: a misfit. */
    static const char *const cases[][4] = {
        {"0", "0", "0i", "0u"},
        {"-0", "-0", "0i", "0u"},
        {"7", "7", "7i", "7u"},
        {"-7", "-7", "-7i", NULL},
        {"7.5", "7.5", NULL, NULL},
        {"1e-300", "1e-300", NULL, NULL},
        {"9007199254740991", "9007199254740991", "9007199254740991i", "9007199254740991u"},
        {"9007199254740993", "9007199254740992", NULL, NULL},
        {"-9007199254740993", "-9007199254740992", NULL, NULL},
        {"1e300", "1e300", NULL, NULL},
        {"7i", "7", "7i", "7u"},
        {"-1i", "-1", "-1i", NULL},
        {"9007199254740992i", "9007199254740992", "9007199254740992i", "9007199254740992u"},
        {"9007199254740993i", NULL, "9007199254740993i", "9007199254740993u"},
        {"9007199254740994i", "9007199254740994", "9007199254740994i", "9007199254740994u"},
        {"9223372036854775807i", NULL, "9223372036854775807i", "9223372036854775807u"},
        {"-9223372036854775808i", "-9223372036854775808", "-9223372036854775808i", NULL},
        {"8000000000u", "8e9", "8000000000i", "8000000000u"},
        {"9223372036854775807u", NULL, "9223372036854775807i", "9223372036854775807u"},
        {"9223372036854775808u", "9223372036854775808", NULL, "9223372036854775808u"},
        {"18446744073709551615u", NULL, NULL, "18446744073709551615u"},
        {"true", NULL, NULL, NULL},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        for (size_t to = 0; to < 3; to++) {
            const char *result = cases[i][1 + to];
            struct line_field field = parsed(cases[i][0]);
            struct line_field wanted = result != NULL ? parsed(result) : field;

            cr_expect_eq(field_fit_value(&field, numbers[to]), result != NULL, "%s as %s",
                         cases[i][0], field_type_name(numbers[to]));
            cr_expect(field.type == wanted.type && field.bits == wanted.bits, "%s as %s",
                      cases[i][0], field_type_name(numbers[to]));
        }
    }
}

Test(field_fit, other_kinds_of_values_do_not_mix)
{
    struct line_field one = parsed("1i"), text = {.type = FIELD_STRING, .text = {"1", 1}};
    struct line_field nan = {.type = FIELD_FLOAT, .bits = float_to_bits(NAN)};

    cr_assert(!field_fit_test(&one, FIELD_BOOL) && !field_fit_test(&one, FIELD_STRING));
    cr_assert(!field_fit_test(&text, FIELD_FLOAT) && field_fit_test(&text, FIELD_STRING));
    cr_assert(!field_fit_test(&nan, FIELD_INT) && !field_fit_test(&nan, FIELD_UINT));
}

Test(field_fit, a_cast_also_takes_large_whole_floats)
{
    struct line_field large = parsed("1e18"), too_large = parsed("1e19");

    cr_assert(field_fit_cast(&large, FIELD_INT) && large.bits == UINT64_C(1000000000000000000));
    cr_assert_not(field_fit_cast(&too_large, FIELD_INT));
}

Test(field_fit, a_text_fits_the_types_that_hold_its_number)
{
    static const char *const cases[][4] = {
        {" + 21.5\r\n", "21.5", NULL, NULL},
        {"1450.0", "1450", "1450i", "1450u"},
        {"-1.45e3", "-1450", "-1450i", NULL},
        {"9007199254740993.000000", "9007199254740992", "9007199254740993i", "9007199254740993u"},
        {"18446744073709551616", "18446744073709551616", NULL, NULL},
        {"1e999", NULL, NULL, NULL},
        {"21.5 C", NULL, NULL, NULL},
        {"nan", NULL, NULL, NULL},
        {"+", NULL, NULL, NULL},
        {"", NULL, NULL, NULL},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        for (size_t to = 0; to < 3; to++) {
            const char *result = cases[i][1 + to];
            struct decimal decimal;
            uint64_t bits = 0;
            bool fits = field_fit_read(slice_from_text(cases[i][0]), &decimal) &&
                        field_fit_decimal(&decimal, numbers[to], &bits);

            cr_expect(result != NULL ? fits && bits == parsed(result).bits : !fits, "%s as %s",
                      cases[i][0], field_type_name(numbers[to]));
        }
    }
}

Test(field_fit, identifiers_are_told_from_amounts)
{
    static const char *const identifiers[] = {"0316", "1E5A", "00a0", "0004A30B001C0530", "24E001"};
    static const char *const others[] = {"090",  "1316", "1E+50", "1.5E3", "0.25",
                                         "E001", "dead", "1 kW",  ""};

    for (size_t i = 0; i < sizeof identifiers / sizeof *identifiers; i++)
        cr_expect(field_fit_is_identifier(slice_from_text(identifiers[i])), "%s", identifiers[i]);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        cr_expect_not(field_fit_is_identifier(slice_from_text(others[i])), "%s", others[i]);
}

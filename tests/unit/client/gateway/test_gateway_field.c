#include "client/gateway/gateway_field.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#define WORDS(...) ((const uint16_t[]){__VA_ARGS__})

static char buffer[16 * GATEWAY_TEXT_PER_WORD];

static struct gateway_field holding(enum gateway_type type, uint16_t count)
{
    return (struct gateway_field){.area = GATEWAY_HOLDING, .type = type, .count = count};
}

static struct line_field decoded(struct gateway_field field, const uint16_t *words)
{
    struct line_field value;

    cr_assert(gateway_field_decode(&field, words, buffer, &value));
    return value;
}

static bool has_value(struct gateway_field field, const uint16_t *words)
{
    return gateway_field_decode(&field, words, buffer, &(struct line_field){0});
}

static double scaled(struct gateway_field field, const char *factor, const char *offset,
                     const uint16_t *words)
{
    cr_assert(gateway_field_scale(factor, offset, &field.scale));
    cr_assert_eq(decoded(field, words).type, FIELD_FLOAT);
    return float_from_bits(decoded(field, words).bits);
}

Test(gateway_field, each_order_applies_to_each_width)
{
    static const uint64_t expected[GATEWAY_ORDER_COUNT][3] = {
        [GATEWAY_ABCD] = {0x0102, 0x01020304, 0x0102030405060708},
        [GATEWAY_CDAB] = {0x0102, 0x03040102, 0x0708050603040102},
        [GATEWAY_BADC] = {0x0201, 0x02010403, 0x0201040306050807},
        [GATEWAY_DCBA] = {0x0201, 0x04030201, 0x0807060504030201},
    };

    for (unsigned order = 0; order < GATEWAY_ORDER_COUNT; order++) {
        struct gateway_field fields[] = {holding(GATEWAY_U16, 1), holding(GATEWAY_U32, 2),
                                         holding(GATEWAY_U64, 4)};

        for (int i = 0; i < 3; i++) {
            fields[i].order = order;
            cr_assert_eq(decoded(fields[i], WORDS(0x0102, 0x0304, 0x0506, 0x0708)).bits,
                         expected[order][i]);
        }
    }
}

Test(gateway_field, signs_are_extended_and_only_u64_is_unsigned)
{
    const uint16_t *ones = WORDS(0xffff, 0xffff, 0xffff, 0xffff);

    cr_assert_eq(decoded(holding(GATEWAY_I16, 1), ones).bits, UINT64_MAX);
    cr_assert_eq(decoded(holding(GATEWAY_I32, 2), ones).bits, UINT64_MAX);
    cr_assert_eq(decoded(holding(GATEWAY_U32, 2), ones).bits, UINT32_MAX);
    cr_assert_eq(decoded(holding(GATEWAY_U32, 2), ones).type, FIELD_INT);
    cr_assert_eq(decoded(holding(GATEWAY_I64, 4), ones).type, FIELD_INT);
    cr_assert_eq(decoded(holding(GATEWAY_U64, 4), ones).type, FIELD_UINT);
}

Test(gateway_field, every_scaled_word_is_the_nearest_float_to_its_decimal)
{
    for (int raw = INT16_MIN; raw <= INT16_MAX; raw += 7) {
        struct gateway_field field = holding(GATEWAY_I16, 1);
        struct line_field value;
        char text[32];

        (void)snprintf(text, sizeof text, "%de-2", raw * 10 - 27315);
        if (!gateway_field_scale("0.1", "-273.15", &field.scale) ||
            !gateway_field_decode(&field, WORDS((uint16_t)raw), buffer, &value) ||
            float_from_bits(value.bits) != strtod(text, NULL))
            cr_assert_fail("%d is not scaled to %s", raw, text);
    }
}

Test(gateway_field, floats_are_scaled_as_decimals_and_large_values_do_not_overflow)
{
    const uint16_t *ones = WORDS(0xffff, 0xffff, 0xffff, 0xffff);

    cr_assert_eq(scaled(holding(GATEWAY_U16, 1), "1e3", "0", WORDS(3)), 3000.0);
    cr_assert_eq(scaled(holding(GATEWAY_F32, 2), "1", "0", WORDS(0x41aa, 0x6666)), 21.3);
    cr_assert_eq(scaled(holding(GATEWAY_F32, 2), "1", "-21", WORDS(0x41aa, 0x6666)), 0.3);
    cr_assert_eq(scaled(holding(GATEWAY_U64, 4), "2", "0", ones), 0x1p65);
    cr_assert_eq(scaled(holding(GATEWAY_I64, 4), "4", "0", WORDS(0x4000, 0, 0, 0)), 0x1p64);
}

Test(gateway_field, a_scale_must_be_a_short_decimal)
{
    static const char *const wrong[] = {"", "x", "1/10", "0.1 ", "1e-19", "1e19", "1e99999"};

    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        cr_assert_not(gateway_field_scale(wrong[i], "0", &(struct gateway_scale){0}), "%s",
                      wrong[i]);
}

Test(gateway_field, missing_values_nan_and_infinity_are_no_value)
{
    struct gateway_field field = holding(GATEWAY_I16, 1), huge = holding(GATEWAY_F64, 4);

    field.missing_count = 2;
    field.missing[0] = 0x7fff;
    field.missing[1] = 0x8000;
    cr_assert_not(has_value(field, WORDS(0x8000)));
    cr_assert(has_value(field, WORDS(0)));
    cr_assert_not(has_value(holding(GATEWAY_F32, 2), WORDS(0x7fc0, 0)));
    cr_assert_not(has_value(holding(GATEWAY_F64, 4), WORDS(0xfff0, 0, 0, 0)));
    cr_assert(gateway_field_scale("10", "0", &huge.scale));
    cr_assert_not(has_value(huge, WORDS(0x7fef, 0, 0, 0)));
}

Test(gateway_field, a_bit_counts_from_the_least_significant)
{
    struct gateway_field field = holding(GATEWAY_BIT, 2);

    for (field.bit = 0; field.bit < 32; field.bit++)
        cr_assert_eq(decoded(field, WORDS(0x0002, 0x0008)).bits, field.bit == 3 || field.bit == 17);
}

Test(gateway_field, text_is_trimmed_and_always_utf8)
{
    struct gateway_field field = holding(GATEWAY_TEXT, 2);

    cr_assert(slice_equal(decoded(field, WORDS(0x4120, 0x0042)).text, slice_from_text("A")));
    cr_assert(slice_equal(decoded(field, WORDS(0xc2b0, 0x4320)).text, slice_from_text("°C")));
    cr_assert(slice_equal(decoded(field, WORDS(0xe4f6, 0xfcb0)).text, slice_from_text("äöü°")));
    cr_assert(has_value(field, WORDS(0x2020, 0)));
    field.order = GATEWAY_DCBA;
    cr_assert(slice_equal(decoded(field, WORDS(0x4241, 0x4443)).text, slice_from_text("ABCD")));
}

Test(gateway_field, an_exponent_shifts_the_decimal_point_exactly)
{
    struct gateway_field field = holding(GATEWAY_I16, 1), wide = holding(GATEWAY_U64, 4);

    field.exponent_at = 1;
    cr_assert_eq(scaled(field, "1", "0", WORDS(3, 0xffff)), 0.3);
    cr_assert_eq(scaled(field, "0.001", "1", WORDS(0xffd6, 2)), -3.2);
    field.order = GATEWAY_BADC;
    field.exponent_at = -1;
    cr_assert_eq(scaled(field, "1", "0", WORDS(0xfeff, 0x0700) + 1), 0.07);
    wide.exponent_at = 4;
    cr_assert_eq(scaled(wide, "1", "0", WORDS(0x4000, 0, 0, 0, 10)), 0x1p62 * 1e10);
    cr_assert_eq(scaled(wide, "1", "0", WORDS(0x8000, 0, 0, 0, 1)), 0x1p63 * 10);
}

Test(gateway_field, an_exponent_may_be_not_implemented_but_not_out_of_range)
{
    struct gateway_field field = holding(GATEWAY_U16, 1);

    field.exponent_at = 1;
    cr_assert(!has_value(field, WORDS(1, 0x8000)) &&
              gateway_field_fault(&field, WORDS(1, 0x8000)) == NULL);
    cr_assert(!has_value(field, WORDS(1, 11)) && gateway_field_fault(&field, WORDS(1, 11)) != NULL);
    field.missing[field.missing_count++] = 1;
    cr_assert_null(gateway_field_fault(&field, WORDS(1, 11)));
}

Test(gateway_field, a_range_of_bits_has_the_sign_of_its_type)
{
    struct gateway_field field = holding(GATEWAY_U32, 2);

    field.bit = 12;
    field.bit_count = 8;
    cr_assert_eq(decoded(field, WORDS(0x123f, 0xe456)).bits, 0xfe);
    field.type = GATEWAY_I32;
    cr_assert_eq((int64_t)decoded(field, WORDS(0x123f, 0xe456)).bits, -2);
    field.missing[field.missing_count++] = 0xfe;
    cr_assert_not(has_value(field, WORDS(0x123f, 0xe456)));
}

Test(gateway_field, each_word_of_a_modulo_counter_has_four_digits)
{
    struct gateway_field field = holding(GATEWAY_UMOD10K, 2), wide = holding(GATEWAY_IMOD10K, 4);

    cr_assert_eq(decoded(field, WORDS(65535, 9999)).bits, 655359999);
    cr_assert(!has_value(field, WORDS(1, 10000)) &&
              gateway_field_fault(&field, WORDS(1, 10000)) != NULL);
    wide.order = GATEWAY_CDAB;
    cr_assert_eq(decoded(wide, WORDS(4, 3, 2, 1)).bits, 1000200030004);
    cr_assert_eq((int64_t)decoded(wide, WORDS(0xfffe, 0xfffd, 0, 0)).bits, -30002);
}

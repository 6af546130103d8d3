#include "client/gateway/gateway_field.h"

#include <math.h>
#include <stdlib.h>

#include "client/common/payload/payload_build.h"
#include "client/gateway/gateway_profile.h"
#include "storage/base/check.h"
#include "storage/text/decimal.h"

enum { FLOAT_DECIMALS_MAX = 9 }; /* A float with more decimals is scaled as it is. */
enum { EXPONENT_MAX = 10, EXPONENT_NOT_IMPLEMENTED = INT16_MIN }; /* From SunSpec. */
enum { MODULUS = 10000 };

const char *gateway_field_area_name(enum gateway_area area)
{
    static const char *const names[GATEWAY_AREAS] = {"coil", "discrete", "holding", "input"};

    return names[area];
}

/* ---- Scaling ------------------------------------------------------------------------------- */

static bool read_decimal(const char *text, struct decimal *ret_decimal)
{
    const char *end = text + strlen(text);

    return decimal_read(text + (*text == '+'), end, ret_decimal) == end && ret_decimal->exact &&
           ret_decimal->mantissa <= INT64_MAX;
}

/* The decimal times 10^places, which has no fraction. Returns false if it is too large. */
static bool shift(const struct decimal *decimal, int32_t places, int64_t *ret_value)
{
    int64_t value = decimal->negative ? -(int64_t)decimal->mantissa : (int64_t)decimal->mantissa;

    for (int32_t i = 0; i < decimal->exponent + places && value != 0; i++) {
        if (__builtin_mul_overflow(value, 10, &value))
            return false;
    }
    *ret_value = value;
    return true;
}

bool gateway_field_scale(const char *factor, const char *offset, struct gateway_scale *ret_scale)
{
    struct decimal times, plus;
    struct gateway_scale scale;
    int32_t places = 0;

    if (!read_decimal(factor, &times) || !read_decimal(offset, &plus))
        return false;
    if (-times.exponent > places)
        places = -times.exponent;
    if (-plus.exponent > places)
        places = -plus.exponent;
    if (!shift(&times, places, &scale.factor) || !shift(&plus, places, &scale.offset) ||
        !shift(&(struct decimal){.mantissa = 1}, places, &scale.divisor))
        return false;
    *ret_scale = scale;
    return true;
}

static double scale_roughly(const struct gateway_scale *scale, double value)
{
    double divisor = (double)scale->divisor;

    return value * ((double)scale->factor / divisor) + (double)scale->offset / divisor;
}

/* Scale the value digits / unit. */
static double scale_decimal(const struct gateway_scale *scale, int64_t digits, int64_t unit)
{
    int64_t product, offset, sum;

    if (__builtin_mul_overflow(digits, scale->factor, &product) ||
        __builtin_mul_overflow(unit, scale->offset, &offset) ||
        __builtin_add_overflow(product, offset, &sum))
        return scale_roughly(scale, (double)digits / (double)unit);
    return (double)sum / ((double)scale->divisor * (double)unit);
}

/* Scale the value digits * 10^exponent. */
static double scale_power(const struct gateway_scale *scale, int64_t digits, int exponent)
{
    int64_t power = 1, product;

    for (int i = 0; i < abs(exponent); i++)
        power *= 10;
    if (exponent < 0)
        return scale_decimal(scale, digits, power);
    if (__builtin_mul_overflow(digits, power, &product))
        return scale_roughly(scale, (double)digits * (double)power);
    return scale_decimal(scale, product, 1);
}

static double scale_float(const struct gateway_scale *scale, double value)
{
    int64_t unit = 1;

    for (int places = 0; places <= FLOAT_DECIMALS_MAX; places++, unit *= 10) {
        double digits = rint(value * (double)unit);

        if (fabs(digits) < 0x1p53 && digits / (double)unit == value)
            return scale_decimal(scale, (int64_t)digits, unit);
    }
    return scale_roughly(scale, value);
}

/* ---- Values -------------------------------------------------------------------------------- */

static uint16_t ordered(const struct gateway_field *field, uint16_t word)
{
    return field->order & GATEWAY_BADC ? __builtin_bswap16(word) : word;
}

static uint64_t assemble(const struct gateway_field *field, const uint16_t *words)
{
    uint64_t raw = 0;

    for (int i = 0; i < field->count; i++)
        raw = raw << 16 |
              ordered(field, words[field->order & GATEWAY_CDAB ? field->count - 1 - i : i]);
    return field->bit_count > 0 ? raw >> field->bit & UINT64_MAX >> (64 - field->bit_count) : raw;
}

static bool is_missing(const struct gateway_field *field, uint64_t raw)
{
    for (uint8_t i = 0; i < field->missing_count; i++) {
        if (raw == field->missing[i])
            return true;
    }
    return false;
}

static int exponent_of(const struct gateway_field *field, const uint16_t *words)
{
    return field->exponent_at != 0 ? (int16_t)ordered(field, words[field->exponent_at]) : 0;
}

/* A word of a modulo-10,000 number; 0 is the least significant. */
static int digits_of(const struct gateway_field *field, uint64_t raw, int at)
{
    uint16_t word = (uint16_t)(raw >> 16 * at);

    return field->type == GATEWAY_IMOD10K ? (int16_t)word : word;
}

const char *gateway_field_fault(const struct gateway_field *field, const uint16_t *words)
{
    int exponent = exponent_of(field, words);
    uint64_t raw;

    if (field->exponent_at == 0 && !gateway_field_is_modulo(field))
        return NULL;
    raw = assemble(field, words);
    if (is_missing(field, raw) || exponent == EXPONENT_NOT_IMPLEMENTED)
        return NULL;
    if (abs(exponent) > EXPONENT_MAX)
        return "its exponent is not between -10 and 10; check that address";
    for (int i = 0; gateway_field_is_modulo(field) && i < field->count - 1; i++) {
        if (abs(digits_of(field, raw, i)) >= MODULUS)
            return "a word has more than four digits; check type and order";
    }
    return NULL;
}

static void decode_text(const struct gateway_field *field, const uint16_t *words, char *text,
                        struct line_field *ret_value)
{
    char raw[2 * GATEWAY_WORDS_MAX];
    size_t size;

    CHECK(field->count <= GATEWAY_WORDS_MAX);
    for (int i = 0; i < field->count; i++) {
        raw[2 * i] = (char)(ordered(field, words[i]) >> 8);
        raw[2 * i + 1] = (char)ordered(field, words[i]);
    }
    size = strnlen(raw, 2 * (size_t)field->count);
    while (size > 0 && raw[size - 1] == ' ')
        size--;
    size = encoding_to_utf8((struct slice){raw, size}, text);
    *ret_value =
        (struct line_field){.name = field->name, .type = FIELD_STRING, .text = {text, size}};
}

static double float_of(const struct gateway_field *field, uint64_t raw)
{
    uint32_t bits = (uint32_t)raw;
    float narrow;

    if (field->type == GATEWAY_F64)
        return float_from_bits(raw);
    memcpy(&narrow, &bits, sizeof narrow);
    return isfinite(narrow) ? payload_build_widen(narrow) : narrow;
}

static int64_t integer_of(const struct gateway_field *field, uint64_t raw)
{
    int width = gateway_field_width(field);
    uint64_t sign;
    int64_t sum = 0;

    CHECK(width > 0);
    sign = gateway_field_is_signed(field) ? UINT64_C(1) << (width - 1) : 0;
    if (!gateway_field_is_modulo(field))
        return (int64_t)((raw ^ sign) - sign);
    for (int i = field->count - 1; i >= 0; i--)
        sum = sum * MODULUS + digits_of(field, raw, i);
    return sum;
}

bool gateway_field_decode(const struct gateway_field *field, const uint16_t *words, char *text,
                          struct line_field *ret_value)
{
    const struct gateway_scale *scale = &field->scale;
    struct line_field value = {.name = field->name, .type = FIELD_FLOAT};
    int exponent = exponent_of(field, words);
    uint64_t raw;

    if (field->type == GATEWAY_TEXT) {
        decode_text(field, words, text, ret_value);
        return true;
    }
    raw = gateway_field_area_has_bits(field->area) ? words[0] : assemble(field, words);
    if (is_missing(field, raw) || exponent == EXPONENT_NOT_IMPLEMENTED ||
        gateway_field_fault(field, words) != NULL)
        return false;
    if (field->type == GATEWAY_BIT) {
        value.type = FIELD_BOOL;
        value.bits = raw >> field->bit & 1;
    } else if (field->type == GATEWAY_F32 || field->type == GATEWAY_F64) {
        double number = float_of(field, raw);

        value.bits = float_to_bits(scale->divisor != 0 ? scale_float(scale, number) : number);
    } else if (scale->divisor == 0) {
        value.type = field->type == GATEWAY_U64 ? FIELD_UINT : FIELD_INT;
        value.bits = (uint64_t)integer_of(field, raw);
    } else if (field->type == GATEWAY_U64 && raw > INT64_MAX) {
        value.bits = float_to_bits(scale_roughly(scale, (double)raw * pow(10, exponent)));
    } else {
        value.bits = float_to_bits(scale_power(scale, integer_of(field, raw), exponent));
    }
    if (value.type == FIELD_FLOAT && !isfinite(float_from_bits(value.bits)))
        return false;
    *ret_value = value;
    return true;
}

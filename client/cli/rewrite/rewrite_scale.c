#include "client/cli/rewrite/rewrite_scale.h"

#include <math.h>

#include "client/common/formats/field_fit.h"
#include "storage/base/int128.h"
#include "storage/text/decimal.h"

/* ---- Parsing ------------------------------------------------------------------------------- */

/* Multiply by a power of ten. Returns false if a float would not hold the result exactly. */
static bool shift_digits(uint64_t number, int32_t digits, int64_t *ret_number)
{
    for (; digits > 0 && number <= FIELD_FIT_WHOLE_MAX; digits--)
        number *= 10;
    if (number > FIELD_FIT_WHOLE_MAX)
        return false;
    *ret_number = (int64_t)number;
    return true;
}

static void find_fractions(const struct decimal *factor, const struct decimal *offset,
                           struct rewrite_scale *scale)
{
    int32_t digits = -(factor->exponent < offset->exponent ? factor->exponent : offset->exponent);

    digits = digits > 0 ? digits : 0;
    if (!factor->exact || !offset->exact ||
        !shift_digits(factor->mantissa, factor->exponent + digits, &scale->whole_factor) ||
        !shift_digits(offset->mantissa, offset->exponent + digits, &scale->whole_offset) ||
        !shift_digits(1, digits, &scale->divisor))
        return;
    scale->whole_factor *= factor->negative ? -1 : 1;
    scale->whole_offset *= offset->negative ? -1 : 1;
    while (scale->divisor > 1 && scale->whole_factor % 10 == 0 && scale->whole_offset % 10 == 0) {
        scale->whole_factor /= 10;
        scale->whole_offset /= 10;
        scale->divisor /= 10;
    }
}

enum err rewrite_scale_parse(const char *text, struct rewrite_scale *ret_scale)
{
    size_t size = strcspn(text, ",");
    struct slice rest = slice_from_text(text[size] == ',' ? text + size + 1 : "0");
    struct rewrite_scale scale = {0};
    struct decimal factor, offset;

    if (!field_fit_read((struct slice){text, size}, &factor) || !field_fit_read(rest, &offset) ||
        !decimal_to_float(&factor, &scale.factor) || !decimal_to_float(&offset, &scale.offset))
        return err_set(ERR_INVALID,
                       "expected FIELD=FACTOR[,OFFSET], such as energy=0.001 or temp=1.8,32");
    if (scale.factor == 0)
        return err_set(ERR_INVALID, "a factor of 0 would erase the values; a fraction has a point, "
                                    "as in 0.5");
    find_fractions(&factor, &offset, &scale);
    *ret_scale = scale;
    return ERR_OK;
}

/* ---- Converting ---------------------------------------------------------------------------- */

enum field_type rewrite_scale_type(const struct rewrite_scale *scale, enum field_type from)
{
    if (scale->divisor != 1)
        return FIELD_FLOAT;
    return from == FIELD_UINT && (scale->factor < 0 || scale->offset < 0) ? FIELD_INT : from;
}

/* The product is rounded before the sum, also where the CPU could fuse the two. */
static double multiply_add(double value, double factor, double offset)
{
    volatile double product = value * factor;

    return offset == 0 ? product : product + offset;
}

/* Scale a float that stands for a decimal with few digits as that decimal. False: it is none. */
static bool scale_decimal(const struct rewrite_scale *scale, double value, double *ret_result)
{
    const double unit = 1e6, limit = (double)FIELD_FIT_WHOLE_MAX / 2;
    double digits, product, offset = (double)scale->whole_offset * unit;

    if (fabs(value) > 1e9 || (double)scale->divisor * unit > limit || fabs(offset) > limit)
        return false;
    digits = (double)(int64_t)multiply_add(value, unit, copysign(0.5, value));
    product = digits * (double)scale->whole_factor;
    if (digits / unit != value || fabs(product) > limit)
        return false;
    *ret_result = (product + offset) / ((double)scale->divisor * unit); /* Only this rounds. */
    return true;
}

static bool scale_float(const struct rewrite_scale *scale, struct line_field *field)
{
    double value = float_from_bits(field->bits), result = INFINITY;

    if (!isfinite(value))
        return true;
    if (scale->divisor != 0 && !scale_decimal(scale, value, &result))
        result = multiply_add(value, (double)scale->whole_factor, (double)scale->whole_offset) /
                 (double)scale->divisor;
    if (!isfinite(result))
        result = multiply_add(value, scale->factor, scale->offset);
    field->bits = float_to_bits(result);
    return isfinite(result);
}

static bool scale_integer(const struct rewrite_scale *scale, struct line_field *field)
{
    struct int128 result = int128_product((int64_t)field->bits, scale->whole_factor);
    int64_t remainder = 0;

    /* Read as signed, such a value is 2^64 too small. */
    if (field->type == FIELD_UINT && field->bits > INT64_MAX)
        result = int128_add(result, int128_of_words((uint64_t)scale->whole_factor, 0));
    result = int128_add(result, int128_of(scale->whole_offset));
    if (scale->divisor > 1)
        result = int128_divide(result, scale->divisor, &remainder);
    field->type = int128_high(result) == 0 ? FIELD_UINT : FIELD_INT;
    field->bits = int128_low(result);
    return remainder == 0 && (field->type == FIELD_UINT || int128_fits_int64(result));
}

bool rewrite_scale_apply(const struct rewrite_scale *scale, enum field_type from, uint64_t bits,
                         enum field_type to, uint64_t *ret_bits)
{
    struct line_field field = {.type = from, .bits = bits};
    bool fits;

    if (!field_type_is_number(from))
        return false;
    if (from == FIELD_FLOAT)
        fits = scale_float(scale, &field);
    else if (to != FIELD_FLOAT && scale->divisor != 0)
        fits = scale_integer(scale, &field);
    else
        fits = field_fit_value(&field, FIELD_FLOAT) && scale_float(scale, &field);
    if (!fits || (field.type != to && !field_fit_value(&field, to)))
        return false;
    *ret_bits = field.bits;
    return true;
}

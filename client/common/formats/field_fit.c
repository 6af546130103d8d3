#include "client/common/formats/field_fit.h"

#include <math.h>

#include "storage/text/decimal.h"

enum { IDENTIFIER_SIZE_MIN = 4 };

/* ---- Numbers ------------------------------------------------------------------------------- */

static bool to_whole(double value, enum field_type type, uint64_t *ret_bits)
{
    if (type == FIELD_INT) {
        if (!(value >= -0x1p63 && value < 0x1p63) || (double)(int64_t)value != value)
            return false;
        *ret_bits = (uint64_t)(int64_t)value;
    } else {
        if (!(value >= 0 && value < 0x1p64) || (double)(uint64_t)value != value)
            return false;
        *ret_bits = (uint64_t)value;
    }
    return true;
}

bool field_fit_cast(struct line_field *field, enum field_type type)
{
    if (field->type == type)
        return true;
    if (!field_type_is_number(field->type) || !field_type_is_number(type))
        return false;
    if (type == FIELD_FLOAT) {
        double real = field->type == FIELD_INT ? (double)(int64_t)field->bits : (double)field->bits;
        uint64_t back;

        if (!to_whole(real, field->type, &back) || back != field->bits)
            return false;
        field->bits = float_to_bits(real);
    } else if (field->type == FIELD_FLOAT) {
        if (!to_whole(float_from_bits(field->bits), type, &field->bits))
            return false;
    } else if (field->bits > INT64_MAX) { /* It is negative, or too large for a sign. */
        return false;
    }
    field->type = type;
    return true;
}

bool field_fit_value(struct line_field *field, enum field_type type)
{
    if (field->type == FIELD_FLOAT && type != FIELD_FLOAT &&
        fabs(float_from_bits(field->bits)) >= (double)FIELD_FIT_WHOLE_MAX)
        return false;
    return field_fit_cast(field, type);
}

/* ---- Texts --------------------------------------------------------------------------------- */

struct slice field_fit_trim(struct slice text)
{
    while (text.size > 0 && (unsigned char)text.data[text.size - 1] <= ' ')
        text.size--;
    while (text.size > 0 && (unsigned char)text.data[0] <= ' ')
        text = (struct slice){text.data + 1, text.size - 1};
    return text;
}

bool field_fit_read(struct slice text, struct decimal *ret_decimal)
{
    struct decimal decimal;

    text = field_fit_trim(text);
    while (text.size > 0 && text.data[0] == '+')
        text = field_fit_trim((struct slice){text.data + 1, text.size - 1});
    if (text.size == 0 ||
        decimal_read(text.data, text.data + text.size, &decimal) != text.data + text.size)
        return false;
    *ret_decimal = decimal;
    return true;
}

/* Turn 1450.0 and 1.45e3 into 1450. A number with a real fraction is left alone. */
static void make_whole(struct decimal *decimal)
{
    const char *end = decimal->end;

    while (end[-1] == '0' && end - 1 > decimal->text)
        end--;
    if (end[-1] == '.' && !decimal->exact) {
        struct decimal before;

        if (decimal_read(decimal->text, end - 1, &before) != NULL)
            *decimal = before;
    } else if (decimal->exact) {
        for (; decimal->exponent < 0 && decimal->mantissa % 10 == 0; decimal->exponent++)
            decimal->mantissa /= 10;
        for (; decimal->exponent > 0 && decimal->mantissa <= UINT64_MAX / 10; decimal->exponent--)
            decimal->mantissa *= 10;
        decimal->fraction = decimal->exponent != 0;
    }
}

bool field_fit_decimal(const struct decimal *decimal, enum field_type type, uint64_t *ret_bits)
{
    struct decimal whole;
    int64_t integer;
    double real;

    if (type == FIELD_FLOAT) {
        if (!decimal_to_float(decimal, &real))
            return false;
        *ret_bits = float_to_bits(real);
        return true;
    }
    whole = *decimal;
    if (whole.fraction)
        make_whole(&whole);
    if (type == FIELD_UINT)
        return decimal_to_uint(&whole, ret_bits);
    if (type != FIELD_INT || !decimal_to_int(&whole, &integer))
        return false;
    *ret_bits = (uint64_t)integer;
    return true;
}

bool field_fit_is_identifier(struct slice text)
{
    bool has_letter = false;
    struct decimal decimal;

    if (text.size < IDENTIFIER_SIZE_MIN || text.data[0] < '0' || text.data[0] > '9')
        return false;
    for (size_t i = 1; i < text.size; i++) {
        char letter = (char)(text.data[i] | 0x20);

        if (text.data[i] >= '0' && text.data[i] <= '9')
            continue;
        if (letter < 'a' || letter > 'f')
            return false;
        has_letter = true;
    }
    /* People write 1e10, whereas lots and codes have capitals. */
    return text.data[0] == '0' ||
           (has_letter && !(memchr(text.data, 'e', text.size) && field_fit_read(text, &decimal)));
}

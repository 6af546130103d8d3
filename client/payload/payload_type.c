#include "client/payload/payload_type.h"

#include <math.h>
#include <strings.h>

#include "client/payload/json_tree.h"

#define TWO_TO_63 9223372036854775808.0

static bool is_number(enum field_type type)
{
    return type == FIELD_FLOAT || type == FIELD_INT || type == FIELD_UINT;
}

static double as_float(const struct line_field *field)
{
    if (field->type == FIELD_FLOAT)
        return float_from_bits(field->bits);
    return field->type == FIELD_INT ? (double)(int64_t)field->bits : (double)field->bits;
}

static bool to_whole(double value, enum field_type type, uint64_t *ret_bits)
{
    if (type == FIELD_INT) {
        if (!(value >= -TWO_TO_63 && value < TWO_TO_63) || (double)(int64_t)value != value)
            return false;
        *ret_bits = (uint64_t)(int64_t)value;
    } else {
        if (!(value >= 0 && value < 2 * TWO_TO_63) || (double)(uint64_t)value != value)
            return false;
        *ret_bits = (uint64_t)value;
    }
    return true;
}

bool payload_type_fit(struct line_field *field, enum field_type type)
{
    uint64_t back;

    if (field->type == type)
        return true;
    if (!is_number(field->type) || !is_number(type))
        return false;
    if (type == FIELD_FLOAT) {
        if (!to_whole(as_float(field), field->type, &back) || back != field->bits)
            return false;
        field->bits = float_to_bits(as_float(field));
    } else if (field->type == FIELD_FLOAT ? !to_whole(as_float(field), type, &field->bits)
                                          : field->bits > INT64_MAX) {
        return false;
    }
    field->type = type;
    return true;
}

/* Read a string as a number or a boolean. */
static bool read_string(struct line_field *field)
{
    static const char *const words[] = {"off", "on", "no", "yes"};
    struct slice text = field->text;
    struct json_node node = {.field = *field};

    while (text.size > 0 && text.data[text.size - 1] == ' ')
        text.size--;
    while (text.size > 0 && text.data[0] == ' ')
        text = (struct slice){text.data + 1, text.size - 1};
    for (unsigned i = 0; i < sizeof words / sizeof *words; i++) {
        if (text.size == strlen(words[i]) && strncasecmp(text.data, words[i], text.size) == 0) {
            field->type = FIELD_BOOL;
            field->bits = i % 2;
            return true;
        }
    }
    if (text.size == 0 || !json_tree_word(text, &node))
        return false;
    field->type = node.kind == JSON_KIND_NULL ? FIELD_FLOAT : node.field.type;
    field->bits = node.kind == JSON_KIND_NULL ? float_to_bits(NAN) : node.field.bits;
    return true;
}

bool payload_type_convert(struct line_field *field, enum field_type type)
{
    struct line_field value = *field;

    if (value.type == FIELD_STRING && !read_string(&value))
        return false;
    if (value.type == FIELD_BOOL)
        value.type = FIELD_UINT;
    if (type == FIELD_FLOAT || isnan(as_float(&value))) {
        value.bits = float_to_bits(as_float(&value));
        value.type = FIELD_FLOAT;
    } else if (type == FIELD_BOOL) {
        if (!payload_type_fit(&value, FIELD_UINT) || value.bits > 1)
            return false;
        value.type = FIELD_BOOL;
    } else if (!payload_type_fit(&value, type)) {
        return false;
    }
    *field = value;
    return true;
}

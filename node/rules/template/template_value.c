#include "node/rules/template/template_value.h"

#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/query/promql/series/promql_labels.h"
#include "node/rules/template/template.h"
#include "storage/text/number_text.h"
#include "storage/text/quoted_text.h"

enum { WIDTH_MAX = 500 };

/* One directive of a format, such as %-8.2f. */
struct directive {
    bool left, plus, zeros;
    int width, precision; /* -1: there is no precision. */
    char verb;
};

bool template_value_is_true(struct template_value value)
{
    return value.kind == TEMPLATE_ROOT || value.kind == TEMPLATE_SAMPLE || value.count > 0 ||
           value.text.size > 0 || value.number != 0;
}

enum err template_value_number(struct template_value value, double *ret_number)
{
    char text[64] = "", *end;
    double number;

    if (value.kind == TEMPLATE_INT || value.kind == TEMPLATE_FLOAT) {
        *ret_number = value.number;
        return ERR_OK;
    }
    if (value.kind == TEMPLATE_TEXT && value.text.size > 0 && value.text.size < sizeof text)
        memcpy(text, value.text.data, value.text.size);
    number = strtod(text, &end);
    if (end == text || (size_t)(end - text) != value.text.size)
        return err_set(ERR_INVALID, "expected a number");
    *ret_number = number;
    return ERR_OK;
}

/* ---- Default formats ----------------------------------------------------------------------- */

void template_value_put(struct bytes *out, const char *format, ...)
{
    char text[1024];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    bytes_put_text(out, text);
}

static void put_spelled(struct bytes *out, double number, enum number_spelling spelling)
{
    char text[NUMBER_TEXT_VALUE_SIZE];

    bytes_put(out, text,
              (size_t)(number_text_as(text, FIELD_FLOAT, float_to_bits(number), spelling) - text));
}

void template_value_print_exponent(struct bytes *out, double number)
{
    put_spelled(out, number, NUMBER_SCIENTIFIC);
}

static void print_labels(struct bytes *out, struct slice labels)
{
    struct tag label;

    bytes_put_text(out, "map[");
    while (promql_labels_next(&labels, &label)) {
        bytes_put(out, label.name.data, label.name.size);
        bytes_put_u8(out, ':');
        bytes_put(out, label.value.data, label.value.size);
        bytes_put_text(out, labels.size > 0 ? " " : "");
    }
    bytes_put_u8(out, ']');
}

static void print_sample(struct bytes *out, struct slice labels, double value)
{
    bytes_put_u8(out, '{');
    print_labels(out, labels);
    bytes_put_u8(out, ' ');
    put_spelled(out, value, NUMBER_COMPACT);
    bytes_put_u8(out, '}');
}

/* Go prints the addresses of the samples, which help nobody. */
static void print_samples(struct bytes *out, struct template_value value)
{
    bytes_put_u8(out, '[');
    for (uint32_t i = 0; i < value.count && out->size <= TEMPLATE_OUTPUT_MAX; i++) {
        bytes_put_text(out, i > 0 ? " " : "");
        print_sample(out, value.samples[i].labels, value.samples[i].value);
    }
    bytes_put_u8(out, ']');
}

void template_value_print(struct bytes *out, struct template_value value)
{
    if (value.kind == TEMPLATE_TEXT)
        bytes_put(out, value.text.data, value.text.size);
    else if (value.kind == TEMPLATE_BOOL)
        bytes_put_text(out, value.number != 0 ? "true" : "false");
    else if (value.kind == TEMPLATE_INT)
        template_value_put(out, "%.0f", value.number);
    else if (value.kind == TEMPLATE_FLOAT)
        put_spelled(out, value.number, NUMBER_COMPACT);
    else if (value.kind == TEMPLATE_LABELS)
        print_labels(out, value.text);
    else if (value.kind == TEMPLATE_SAMPLE)
        print_sample(out, value.text, value.number);
    else if (value.kind == TEMPLATE_SAMPLES)
        print_samples(out, value);
    else
        bytes_put_text(out, "{...}");
}

/* ---- printf -------------------------------------------------------------------------------- */

static int read_width(struct slice format, size_t *at)
{
    int width = 0;

    for (; *at < format.size && format.data[*at] >= '0' && format.data[*at] <= '9'; ++*at)
        width = width < WIDTH_MAX ? width * 10 + format.data[*at] - '0' : width;
    return width < WIDTH_MAX ? width : WIDTH_MAX;
}

/* `at` is after the percent sign. The verb is NUL at the end of the format. */
static struct directive read_directive(struct slice format, size_t *at)
{
    struct directive directive = {.precision = -1};

    for (; *at < format.size && memchr("-+0# ", format.data[*at], 5) != NULL; ++*at) {
        directive.left |= format.data[*at] == '-';
        directive.plus |= format.data[*at] == '+';
        directive.zeros |= format.data[*at] == '0';
    }
    directive.width = read_width(format, at);
    if (*at < format.size && format.data[*at] == '.') {
        ++*at;
        directive.precision = read_width(format, at);
    }
    if (*at < format.size)
        directive.verb = format.data[(*at)++];
    return directive;
}

/* The first `count` characters; -1: all. Returns how many there are. */
static int cut_characters(struct slice *text, int count)
{
    int seen = 0;

    for (size_t at = 0; at < text->size; at++) {
        if ((text->data[at] & 0xc0) == 0x80)
            continue;
        if (seen == count)
            text->size = at;
        else
            seen++;
    }
    return seen;
}

static bool format_float(struct bytes *out, struct directive directive, double number)
{
    int precision = directive.precision < 0 ? 6 : directive.precision;

    if (memchr("vfFeg", directive.verb, 5) == NULL)
        return false;
    if (directive.plus && !signbit(number) && isfinite(number))
        bytes_put_u8(out, '+');
    if (!isfinite(number))
        put_spelled(out, number, NUMBER_COMPACT);
    else if (directive.verb == 'f' || directive.verb == 'F')
        template_value_put(out, "%.*f", precision, number);
    else if (directive.verb == 'e')
        template_value_put(out, "%.*e", precision, number);
    else if (directive.precision >= 0)
        template_value_put(out, "%.*g", precision, number);
    else
        put_spelled(out, number, NUMBER_COMPACT);
    return true;
}

/* Append a value, or return false if the verb does not suit it. */
static bool format_value(struct bytes *out, struct directive directive, struct template_value value)
{
    static const char verbs[] = {
        [TEMPLATE_TEXT] = 's',   [TEMPLATE_BOOL] = 't', [TEMPLATE_INT] = 'd',
        [TEMPLATE_LABELS] = 's', [TEMPLATE_ROOT] = 'v', [TEMPLATE_SAMPLE] = 'v',
        [TEMPLATE_SAMPLES] = 'v'};

    if (value.kind == TEMPLATE_FLOAT)
        return format_float(out, directive, value.number);
    if (value.kind == TEMPLATE_TEXT)
        (void)cut_characters(&value.text, directive.precision);
    if (value.kind == TEMPLATE_TEXT && directive.verb == 'q')
        quoted_text_json(out, value.text);
    else if (directive.verb == 'v' || directive.verb == verbs[value.kind])
        template_value_print(out, value);
    else
        return false;
    return true;
}

static void put_padded(struct bytes *out, struct directive directive, struct slice text)
{
    int padding = directive.width - cut_characters(&text, -1);
    bool zeros = directive.zeros && !directive.left;
    size_t sign = zeros && text.size > 0 && (text.data[0] == '-' || text.data[0] == '+');

    bytes_put(out, text.data, sign);
    for (; !directive.left && padding > 0; padding--)
        bytes_put_u8(out, zeros ? '0' : ' ');
    if (text.size > sign)
        bytes_put(out, text.data + sign, text.size - sign);
    for (; padding > 0; padding--)
        bytes_put_u8(out, ' ');
}

static void put_argument(struct bytes *out, struct directive directive, struct template_value value)
{
    static const char *const types[] = {"string", "bool",   "int",    "float64",
                                        "map",    "struct", "sample", "samples"};
    struct bytes text = {0};

    if (format_value(&text, directive, value)) {
        put_padded(out, directive, (struct slice){(const char *)text.data, text.size});
    } else {
        template_value_put(out, "%%!%c(%s=", directive.verb, types[value.kind]);
        template_value_print(out, value);
        bytes_put_u8(out, ')');
    }
    out->failed |= text.failed;
    bytes_fini(&text);
}

void template_value_printf(struct bytes *out, struct slice format,
                           const struct template_value *args, uint32_t count)
{
    uint32_t used = 0;

    for (size_t at = 0; at < format.size && out->size <= TEMPLATE_OUTPUT_MAX;) {
        struct directive directive;

        if (format.data[at++] != '%') {
            bytes_put_u8(out, (uint8_t)format.data[at - 1]);
            continue;
        }
        directive = read_directive(format, &at);
        if (directive.verb == '%')
            bytes_put_u8(out, '%');
        else if (directive.verb == '\0')
            bytes_put_text(out, "%!(NOVERB)");
        else if (used == count)
            template_value_put(out, "%%!%c(MISSING)", directive.verb);
        else
            put_argument(out, directive, args[used++]);
    }
    if (used < count)
        bytes_put_text(out, "%!(EXTRA)");
}

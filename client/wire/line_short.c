#include "client/wire/line_short.h"

#include "client/wire/decimal.h"

enum {
    VALUE_DIGITS_MAX = 15, /* So many are exact in a double, and a division rounds only once. */
    TIME_DIGITS_MAX = 19,  /* So many fit into 64 bits. */
};

/* Each take_...() returns the byte after what it has parsed. */
static inline const char *take_digits(const char *at, const char *end, uint64_t *value)
{
    for (; at < end && (unsigned char)(*at - '0') < 10; at++)
        *value = *value * 10 + (uint64_t)(*at - '0');
    return at;
}

static const char *take_value(const char *at, const char *end, struct line_field *field)
{
    static const double powers[VALUE_DIGITS_MAX] = {1e0, 1e1, 1e2,  1e3,  1e4,  1e5,  1e6, 1e7,
                                                    1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14};
    bool negative = at < end && *at == '-';
    uint64_t digits = 0;
    const char *first = at + negative, *point = take_digits(first, end, &digits);
    ptrdiff_t decimals = 0;
    double number;

    at = point;
    if (at < end && *at == '.') {
        at = take_digits(at + 1, end, &digits);
        decimals = at - point - 1;
    }
    if (point == first || point - first + decimals > VALUE_DIGITS_MAX)
        return NULL;
    field->text = (struct slice){NULL, 0};
    if (point < end && *point == 'i') {
        field->type = FIELD_INT;
        field->bits = negative ? 0 - digits : digits;
        return point + 1;
    }
    number = (double)(int64_t)digits / powers[decimals];
    number = negative ? -number : number;
    field->type = FIELD_FLOAT;
    memcpy(&field->bits, &number, sizeof number);
    return at;
}

static const char *take_time(const char *at, const char *end, int64_t unit_ns, struct line *line)
{
    const char *first = at;
    uint64_t time = 0, word;

    for (; end - at >= 8 && at - first <= TIME_DIGITS_MAX - 8; at += 8) {
        memcpy(&word, at, sizeof word);
        if (decimal_leading_digits(word) < 8)
            break;
        time = time * 100000000 + decimal_eight_value(word);
    }
    at = take_digits(at, end, &time);
    if (at == first || at - first > TIME_DIGITS_MAX || unit_ns == LINE_TIME_GUESSED ||
        __builtin_mul_overflow(time, unit_ns, &line->time_ns) || line->time_ns == INT64_MAX)
        return NULL;
    return at;
}

const char *line_short_parse(const struct line_parser *parser, struct line *line)
{
    const char *name = parser->known.data + parser->known.size + 1, *at = name, *end = parser->end;

    /* Blanks, line ends and quotes come before the comma in ASCII. */
    while (at < end && (unsigned char)*at > ',' && *at != '=' && *at != '\\')
        at++;
    if (at == name || at == end || *at != '=' || at - name > NAME_SIZE_MAX)
        return NULL;
    line->fields[0].name = (struct slice){name, (size_t)(at - name)};
    at = take_value(at + 1, end, &line->fields[0]);
    if (at == NULL)
        return NULL;
    line->has_time = at < end && *at == ' ';
    line->time_ns = 0;
    if (line->has_time)
        at = take_time(at + 1, end, parser->time_unit_ns, line);
    if (at == NULL || (at < end ? *at != '\n' : parser->more) ||
        (size_t)(at - parser->known.data) > parser->size_max)
        return NULL;
    line->head = parser->known;
    line->table = (struct slice){name, 0};
    line->tag_count = 0;
    line->field_count = 1;
    return at;
}

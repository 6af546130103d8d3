#include "client/cli/read/cell.h"

#include <stdio.h>
#include <strings.h>

#include "client/common/formats/field_fit.h"
#include "storage/text/decimal.h"

#define NAN_BITS      UINT64_C(0x7ff8000000000000)
#define INFINITY_BITS UINT64_C(0x7ff0000000000000)
#define SIGN_BIT      (UINT64_C(1) << 63)

enum {
    PLAIN_SIZE_MAX = 24, /* A longer number may be too long to be read. */
    FLOAT_DIGITS = 15,   /* A float holds every integer of this many digits. */
    GROUPS_MAX = 4,      /* More groups are rarely an amount. */
};

struct number {
    struct decimal decimal; /* It borrows the cell, or `plain`. */
    char plain[DECIMAL_SIZE_MAX];
};

bool cell_among(struct slice text, const char *words)
{
    for (const char *end; (end = strchr(words, ' ')) != NULL; words = end + 1)
        if ((size_t)(end - words) == text.size && strncasecmp(words, text.data, text.size) == 0)
            return true;
    return false;
}

/* ---- Digits -------------------------------------------------------------------------------- */

static size_t copy_digits(struct slice *text, char **out)
{
    size_t count = 0;

    for (; text->size > 0 && *text->data >= '0' && *text->data <= '9'; text->size--, count++)
        *(*out)++ = *text->data++;
    return count;
}

static bool take_group_mark(struct slice *text, char mark)
{
    return slice_take(text, mark == '.' ? "," : ".") || slice_take(text, " ") ||
           slice_take(text, "'") || slice_take(text, "\xc2\xa0") ||
           slice_take(text, "\xe2\x80\xaf") || slice_take(text, "\xe2\x80\x99");
}

static bool read_number(struct slice text, char mark, struct number *number)
{
    char *out = number->plain;
    size_t digits;
    bool may_group;

    if (text.size == 0 || text.size > sizeof number->plain)
        return false;
    if (mark == '.' &&
        decimal_read(text.data, text.data + text.size, &number->decimal) == text.data + text.size)
        return true;
    if (slice_take(&text, "-") || slice_take(&text, "\xe2\x88\x92"))
        *out++ = '-';
    else
        (void)slice_take(&text, "+");
    digits = copy_digits(&text, &out);
    may_group = digits >= 1 && digits <= 3 && *(out - digits) != '0';
    for (const char *first = text.data, *next = first; take_group_mark(&text, mark);
         next = text.data)
        if (!may_group || *next != *first || copy_digits(&text, &out) != 3 ||
            (text.size > 0 && (*text.data | 0x20) == 'e'))
            return false;
    if (slice_take(&text, mark == '.' ? "." : ","))
        *out++ = '.';
    else if (digits == 0)
        return false;
    memcpy(out, text.data, text.size);
    out += text.size;
    return decimal_read(number->plain, out, &number->decimal) == out;
}

/* Read a float that has no decimal digits. */
static bool read_special(struct slice text, uint64_t *ret_bits)
{
    uint64_t bits = 0;

    if (cell_among(text, "nan -nan ")) {
        bits = NAN_BITS;
    } else if (cell_among(text, "inf +inf -inf infinity +infinity -infinity ")) {
        bits = INFINITY_BITS | (*text.data == '-' ? SIGN_BIT : 0);
    } else if (text.size == 18 && slice_take(&text, "0x")) {
        for (size_t i = 0; i < text.size; i++) {
            char c = text.data[i];

            if (!(c >= '0' && c <= '9') && !(c >= 'a' && c <= 'f'))
                return false;
            bits = bits << 4 | (uint64_t)(c <= '9' ? c - '0' : c - 'a' + 10);
        }
    } else {
        return false;
    }
    *ret_bits = bits;
    return true;
}

/* ---- Meaning ------------------------------------------------------------------------------- */

bool cell_has_digit_first(struct slice text)
{
    (void)(slice_take(&text, "-") || slice_take(&text, "+") || slice_take(&text, "\xe2\x88\x92"));
    (void)(slice_take(&text, ".") || slice_take(&text, ","));
    return text.size > 0 && *text.data >= '0' && *text.data <= '9';
}

static size_t skip_digits(struct slice text, size_t at)
{
    while (at < text.size && text.data[at] >= '0' && text.data[at] <= '9')
        at++;
    return at;
}

/* Load 1 to 8 bytes as the values of digits, the first in the lowest byte. */
static inline uint64_t load_digits(const char *data, size_t size)
{
    const uint8_t *bytes = (const uint8_t *)data;
    uint32_t low, high;
    uint64_t word;

    if (size >= 4) {
        memcpy(&low, bytes, 4);
        memcpy(&high, bytes + size - 4, 4);
        word = low | (uint64_t)high << 8 * (size - 4);
    } else {
        word = bytes[0] | (uint64_t)bytes[size / 2] << 8 * (size / 2) |
               (uint64_t)bytes[size - 1] << 8 * (size - 1);
    }
    return word ^ DECIMAL_ZEROS >> (64 - 8 * size);
}

/* The lengths of readings vary, so a loop over their bytes would be mispredicted. */
struct cell_plain cell_scan(struct slice text)
{
    size_t sign = text.size > 0 && *text.data == '-', size = text.size - sign, mark;
    const char *data = size > 0 ? text.data + sign : "";
    struct cell_plain plain = {.look = CELL_WHOLE, .has_value = size <= 8};

    if (size == 0 || text.size > PLAIN_SIZE_MAX)
        return (struct cell_plain){0};
    if (size <= 8) {
        uint64_t digits = load_digits(data, size), others = decimal_non_digits(digits);
        uint64_t before = ((others & -others) >> 7) - 1; /* The bytes before the separator. */

        mark = others != 0 ? (size_t)__builtin_ctzll(others) / 8 : size;
        digits = (digits & before) | (digits >> 8 & ~before);
        if (mark == 0 || decimal_non_digits(digits) != 0)
            return (struct cell_plain){0};
        plain.digits = decimal_eight_value(digits << 8 * (8 - size + (mark < size)));
        plain.scale = (uint8_t)(8 * sign + size - mark - (mark < size));
    } else {
        mark = skip_digits(text, sign) - sign;
        if (mark == 0 || skip_digits(text, sign + mark + 1) < text.size)
            return (struct cell_plain){0};
    }
    if (mark == size)
        return plain;
    plain.separator = data[mark];
    if (mark + 1 == size || (plain.separator != '.' && plain.separator != ','))
        return (struct cell_plain){0};
    /* Three digits may follow a thousands separator. */
    plain.look = size == mark + 4 && mark <= 3 && *data != '0' ? CELL_EITHER
                 : plain.separator == '.'                      ? CELL_POINT
                                                               : CELL_COMMA;
    return plain;
}

enum cell_groups cell_groups(struct slice text)
{
    size_t first = skip_digits(text, 0), at = first, count = 1;
    bool has_triples = true, is_amount = false;
    char mark;

    if (first == 0 || first == text.size)
        return CELL_UNGROUPED;
    mark = text.data[first];
    if (mark != ',' && mark != ' ' && mark != '\'')
        return CELL_UNGROUPED;
    for (size_t end; at < text.size && text.data[at] == mark; at = end, count++) {
        end = skip_digits(text, at + 1);
        if (end == at + 1)
            return CELL_UNGROUPED;
        has_triples &= end == at + 4;
        is_amount |= mark == '\'' || text.data[at + 1] == '0';
    }
    has_triples &= first <= 3 && *text.data != '0';
    if (at < text.size)
        return has_triples && (text.data[at] == '.' || text.data[at] == ',') &&
                       skip_digits(text, at + 1) == text.size
                   ? CELL_THOUSANDS
                   : CELL_UNGROUPED;
    if (mark == ',' && count == 2)
        return !has_triples ? CELL_COUPLE : is_amount ? CELL_THOUSANDS : CELL_PAIR;
    if (!has_triples || (first == 3 && count > GROUPS_MAX))
        return CELL_LIST;
    return is_amount ? CELL_THOUSANDS : CELL_TRIPLES;
}

static bool is_dashes(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] != '-')
            return false;
    return true;
}

/* The look of a text that does not begin like a number. Its first byte rules out most words. */
static enum cell_look look_of_word(struct slice text)
{
    uint64_t bits;

    if (text.size > 0 && ((*text.data | 0x20) == 't' || (*text.data | 0x20) == 'f'))
        return cell_among(text, "true false ") ? CELL_BOOLEAN : CELL_TEXT;
    if (text.size > 0 && strchr("nNiI#+-", *text.data) == NULL)
        return CELL_TEXT;
    if (is_dashes(text) || cell_among(text, "null n/a na #n/a none "))
        return CELL_MISSING;
    return read_special(text, &bits) ? CELL_FLOAT : CELL_TEXT;
}

enum cell_look cell_look(struct slice text)
{
    enum cell_look look = (enum cell_look)cell_scan(text).look;
    struct number number;
    bool by_point;

    if (look != CELL_TEXT)
        return look;
    if (!cell_has_digit_first(text))
        return look_of_word(text);
    if (cell_groups(text) == CELL_LIST)
        return CELL_TEXT;
    by_point = read_number(text, '.', &number);
    if (memchr(text.data, '.', text.size) || memchr(text.data, ',', text.size)) {
        /* 192.168.100.200 is not a number, unless its column has other numbers. */
        if (read_number(text, ',', &number) && (by_point || number.decimal.fraction))
            return by_point ? CELL_EITHER : CELL_COMMA;
        return by_point ? CELL_POINT : CELL_TEXT;
    }
    /* Sixteen hex digits are more often the address of a device than the bits of a float. */
    if (!by_point)
        return CELL_TEXT;
    return number.decimal.fraction ? CELL_FLOAT : CELL_WHOLE;
}

bool cell_is_large(struct slice text, char mark)
{
    size_t size = text.size;
    struct number number;
    uint64_t bits;

    if (size <= FLOAT_DIGITS)
        return false;
    while (size > 1 && text.data[size - 1] == '0')
        size--;
    if (text.data[size - 1] == mark)
        text.size = size - 1;
    if (memchr(text.data, mark, text.size) != NULL || !read_number(text, mark, &number) ||
        number.decimal.fraction)
        return false;
    return !cell_read(text, FIELD_INT, mark, &bits) ||
           ((int64_t)bits < 0 ? -bits : bits) > FIELD_FIT_WHOLE_MAX;
}

bool cell_fits_float(struct slice text, char mark)
{
    char digits[DECIMAL_SIZE_MAX], printed[DECIMAL_SIZE_MAX + 16];
    size_t count = 0;
    uint64_t bits;

    if (text.size > sizeof digits || !cell_read(text, FIELD_FLOAT, mark, &bits))
        return false;
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] >= (count == 0 ? '1' : '0') && text.data[i] <= '9')
            digits[count++] = text.data[i];
    while (count > 0 && digits[count - 1] == '0')
        count--;
    if (count <= FLOAT_DIGITS)
        return true;
    (void)snprintf(printed, sizeof printed, "%.*e", (int)count - 1,
                   float_from_bits(bits & ~SIGN_BIT));
    return *printed == *digits && memcmp(printed + 2, digits + 1, count - 1) == 0;
}

bool cell_is_error(struct slice text)
{
    size_t marks = 0;

    while (marks < text.size && text.data[marks] == '#')
        marks++;
    if (marks != 1 || text.size < 3)
        return marks > 1 && marks == text.size;
    for (size_t i = 1; i < text.size; i++)
        if (text.data[i] == ' ' || (text.data[i] >= 'a' && text.data[i] <= 'z'))
            return false;
    return text.data[text.size - 1] == '!' || text.data[text.size - 1] == '?' ||
           cell_look(text) == CELL_MISSING;
}

bool cell_read(struct slice text, enum field_type type, char mark, uint64_t *ret_bits)
{
    struct number number;

    if (type == FIELD_BOOL) {
        bool yes = cell_among(text, "true t yes on 1 ");

        if (!yes && !cell_among(text, "false f no off 0 "))
            return false;
        *ret_bits = yes;
        return true;
    }
    if (!read_number(text, mark, &number))
        return type == FIELD_FLOAT && read_special(text, ret_bits);
    return field_fit_decimal(&number.decimal, type, ret_bits);
}

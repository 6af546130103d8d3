/*
 * cell.h - how the text of one value can be interpreted.
 *
 *     number    1450  -3.25  +1e3  1450.0  1,234.5  1.234,5  1 234,5  1'234.5
 *     float     also nan, inf, -Infinity in any case, and bits: 0x7ff8000000000001
 *     boolean   true, false; where a boolean is wanted also t, f, yes, no, on, off, 1, 0
 *
 * A thousands separator counts only before exactly three digits. A number therefore reveals its own
 * decimal separator, unless it looks like 1,234 or 1.234. Five or more groups of three digits look
 * like a text, since they are more often a list. Integers are exact, because they never pass
 * through a float.
 *
 * Thread    Any.
 */
#ifndef CLIENT_CLI_READ_CELL_H
#define CLIENT_CLI_READ_CELL_H

#include "storage/base/types.h"

enum cell_look {
    CELL_TEXT,
    CELL_MISSING, /* n/a, null, #N/A, -, -- */
    CELL_BOOLEAN,
    /* This and all later kinds are numbers. This one has no decimal separator and no exponent. */
    CELL_WHOLE,
    CELL_FLOAT,  /* 1e3, nan */
    CELL_POINT,  /* It is a number only with a decimal point. */
    CELL_COMMA,  /* It is a number only with a decimal comma. */
    CELL_EITHER, /* It is a number with either, but not the same one. */
};

/* What the digits of a text show, if commas, spaces or apostrophes divide them. */
enum cell_groups {
    CELL_UNGROUPED,
    CELL_THOUSANDS, /* No list has the zero of 1,034,567, the fraction of 123 456.7, or 1'234. */
    CELL_TRIPLES,   /* 98,119,121 and 101 205 may be amounts or lists. */
    CELL_PAIR,      /* So may 640,480, unless its comma is a decimal one. */
    CELL_COUPLE,    /* 4,5 has a decimal comma, or is a list. */
    CELL_LIST,      /* 101,99,100 and 12 13 are no numbers. */
};

/** Whether the text is one of `words`, ignoring case. A space follows each word. */
bool cell_among(struct slice text, const char *words);
/** Return the text without the spaces and tabs around it. */
static inline struct slice cell_trim(struct slice text)
{
    while (text.size > 0 && (text.data[0] == ' ' || text.data[0] == '\t'))
        text = (struct slice){text.data + 1, text.size - 1};
    while (text.size > 0 && (text.data[text.size - 1] == ' ' || text.data[text.size - 1] == '\t'))
        text.size--;
    return text;
}

/** What one pass shows about a *plain* number, which has only digits, a minus sign, and a separator
 * between digits. For any other text it is zeroed. */
struct cell_plain {
    uint32_t digits; /* All of them as one number. */
    uint8_t look;    /* The enum cell_look that cell_look() returns. */
    char separator;  /* A point, a comma or 0. */
    uint8_t scale;   /* The number of decimals, plus 8 if it is negative. */
    bool
        has_value; /* It has at most eight bytes after the sign, so `digits` and `scale` are set. */
};

struct cell_plain cell_scan(struct slice text);

/** Whether the text begins with a digit, after any sign and decimal separator. */
bool cell_has_digit_first(struct slice text);
enum cell_look cell_look(struct slice text);
enum cell_groups cell_groups(struct slice text);
/* The same two for a text whose cell_scan() is at hand. */
static inline enum cell_look cell_look_of(struct cell_plain plain, struct slice text)
{
    return plain.look != CELL_TEXT ? (enum cell_look)plain.look : cell_look(text);
}
static inline enum cell_groups cell_groups_of(struct cell_plain plain, struct slice text)
{
    return plain.look != CELL_TEXT && plain.separator != ',' ? CELL_UNGROUPED : cell_groups(text);
}
/** Whether the text is a whole number beyond 2^53, which a float may round. It may end in .0, but
 * has no exponent. `mark` is as for cell_read(). */
bool cell_is_large(struct slice text, char mark);
/** Whether a float keeps all digits of such a number, or it is a float that was printed with zeros
 * for the digits that do not count. */
bool cell_fits_float(struct slice text, char mark);
/** Whether a spreadsheet shows the text in place of a value: ####, #N/A, #DIV/0! or #NAME?. */
bool cell_is_error(struct slice text);

/** Read a number or a boolean into the bits that block_builder_value() takes. `mark` is the decimal
 * separator, '.' or ','. Returns false if the text is not a value of this type. */
bool cell_read(struct slice text, enum field_type type, char mark, uint64_t *ret_bits);
/** The same for a text whose cell_scan() is at hand. */
static inline bool cell_read_of(struct cell_plain plain, struct slice text, enum field_type type,
                                char mark, uint64_t *ret_bits)
{
    /* Both operands of the division are exact, so it rounds only once. */
    static const double divisors[16] = {1,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,
                                        -1, -1e1, -1e2, -1e3, -1e4, -1e5, -1e6, -1e7};

    if (plain.has_value && type == FIELD_INT && plain.separator == 0)
        *ret_bits = plain.scale == 0 ? plain.digits : -(uint64_t)plain.digits;
    else if (plain.has_value && type == FIELD_FLOAT &&
             (plain.separator == 0 || plain.separator == mark))
        *ret_bits = float_to_bits(plain.digits / divisors[plain.scale]);
    else
        return cell_read(text, type, mark, ret_bits);
    return true;
}

#endif

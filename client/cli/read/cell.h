/*
 * cell.h - what the text of one value may mean.
 *
 *     number    1450  -3.25  +1e3  1450.0  1,234.5  1.234,5  1 234,5  1'234.5
 *     float     also nan, inf, -Infinity in any case, and bits: 0x7ff8000000000001
 *     boolean   true, false; where a boolean is wanted also t, f, yes, no, on, off, 1, 0
 *
 * Marks between thousands count only before exactly three digits. So a number shows its own decimal
 * mark, unless it is like 1,234 or 1.234. Integers are exact: they never pass through a float.
 *
 * Thread    Any.
 */
#ifndef CLIENT_CLI_READ_CELL_H
#define CLIENT_CLI_READ_CELL_H

#include "storage/base/types.h"

enum cell_look {
    CELL_TEXT,
    CELL_MISSING, /* n/a, null, #N/A, - */
    CELL_BOOLEAN,
    CELL_WHOLE,  /* From here on: numbers. This one has no decimal mark and no exponent. */
    CELL_FLOAT,  /* 1e3, nan */
    CELL_POINT,  /* It is a number only if the decimal mark is a point. */
    CELL_COMMA,  /* It is a number only if the decimal mark is a comma. */
    CELL_EITHER, /* It is one of two numbers. */
};

/** Whether the text is one of `words`, in any case. A blank follows each word. */
bool cell_among(struct slice text, const char *words);
/** The text without blanks and tabs around it. */
struct slice cell_trim(struct slice text);

enum cell_look cell_look(struct slice text);

/** Read a number or a boolean, as in block_builder_value(). `mark` is '.' or ','.
 * False: the text is no value of this type. */
bool cell_read(struct slice text, enum field_type type, char mark, uint64_t *ret_bits);

#endif

/*
 * row_filter.h - a condition on the fields and tags of a row, encoded as a postfix program.
 *
 *     usage > 90 OR host =~ /a/       FIELD usage, INT 90, GREATER, TAG host, FINDS a, OR
 *
 * A step is an opcode byte, followed by a string (bytes.h), a u64, or nothing. A row passes if the
 * program's result is true. storage/scan/scan_expression.h runs it.
 *
 * VALUES   A tag is a string, which is "" if the series lacks the tag. A field that the row lacks
 *          is null.
 * NUMBERS  If one operand is a float, both are converted to floats. Integers compare exactly,
 *          whatever their signs. Two signed integers give a float if they are divided or overflow.
 *          With an unsigned operand, arithmetic follows exact.h. x / 0 and x % 0 are null.
 * OTHERS   Strings and booleans can be tested for equality, but have no order. Booleans also
 *          support the BIT steps.
 * TYPES    Any other comparison is false, including NOT_EQUAL and NOT_FINDS, and any other
 *          arithmetic gives null. AND and OR treat everything but true as false.
 *
 * Thread   Any.
 */
#ifndef STORAGE_QUERY_ROW_FILTER_H
#define STORAGE_QUERY_ROW_FILTER_H

#include "storage/base/bytes.h"
#include "storage/query/query.h"

/* The numbers are part of the protocol: append only. */
enum row_filter_op {
    /* These push a value. The first ones are followed by a string: */
    ROW_FILTER_FIELD = 0,
    ROW_FILTER_TAG = 1,
    ROW_FILTER_TEXT = 2,
    /* These are followed by a u64: */
    ROW_FILTER_FLOAT = 3,
    ROW_FILTER_INT = 4,
    ROW_FILTER_UINT = 5,
    ROW_FILTER_BOOL = 6,
    /* These replace one value. The first ones are followed by a pattern, as for QUERY_FINDS: */
    ROW_FILTER_FINDS = 7,
    ROW_FILTER_NOT_FINDS = 8,
    /* This is followed by nothing: */
    ROW_FILTER_ABS = 9,
    /* These replace two values with one. */
    ROW_FILTER_AND = 10,
    ROW_FILTER_OR = 11,
    ROW_FILTER_EQUAL = 12,
    ROW_FILTER_NOT_EQUAL = 13,
    ROW_FILTER_LESS = 14,
    ROW_FILTER_LESS_EQUAL = 15,
    ROW_FILTER_GREATER = 16,
    ROW_FILTER_GREATER_EQUAL = 17,
    ROW_FILTER_ADD = 18,
    ROW_FILTER_SUBTRACT = 19,
    ROW_FILTER_MULTIPLY = 20,
    ROW_FILTER_DIVIDE = 21,
    ROW_FILTER_MODULO = 22,
    ROW_FILTER_BIT_AND = 23,
    ROW_FILTER_BIT_OR = 24,
    ROW_FILTER_BIT_XOR = 25,
    /* This pushes the row's timestamp in ns, as an integer.  */
    ROW_FILTER_TIME = 26,
    ROW_FILTER_OP_END
};

enum {
    ROW_FILTER_SIZE_MAX = 2 << 20,
    ROW_FILTER_STEPS_MAX = 8192,
    ROW_FILTER_DEPTH_MAX = 128, /* Values on the stack. */
    ROW_FILTER_PATTERNS_MAX = 64,
};

struct row_filter_step {
    enum row_filter_op op;
    struct slice text; /* Borrowed from the program. */
    uint64_t bits;
};

/* Append a step. program->failed is set if there is no memory. */
void row_filter_put(struct bytes *program, enum row_filter_op op);
void row_filter_put_text(struct bytes *program, enum row_filter_op op, struct slice text);
void row_filter_put_bits(struct bytes *program, enum row_filter_op op, uint64_t bits);

/** Validate untrusted bytes, except for their patterns. ERR_INVALID; ERR_LIMIT names the limit. */
MUST_CHECK enum err row_filter_check(struct slice program, bool *ret_has_fields);

/** Whether a program has a step of this kind. */
bool row_filter_has(struct slice program, enum row_filter_op op);

/** Read the next step. False: the program is at its end, or reader->bad is set. */
bool row_filter_next(struct reader *reader, struct row_filter_step *ret_step);

/** How many values a step pops from the stack. Every step pushes one. */
static inline uint32_t row_filter_takes(enum row_filter_op op)
{
    return op < ROW_FILTER_FINDS || op == ROW_FILTER_TIME ? 0 : op < ROW_FILTER_AND ? 1 : 2;
}

static inline bool row_filter_has_pattern(enum row_filter_op op)
{
    return op == ROW_FILTER_FINDS || op == ROW_FILTER_NOT_FINDS;
}

static inline bool row_filter_compares(enum row_filter_op op)
{
    return op >= ROW_FILTER_EQUAL && op <= ROW_FILTER_GREATER_EQUAL;
}

/** The comparison that has the same result when its operands are swapped. */
static inline enum row_filter_op row_filter_mirror(enum row_filter_op op)
{
    if (op <= ROW_FILTER_NOT_EQUAL)
        return op;
    return (enum row_filter_op)(op < ROW_FILTER_GREATER ? op + 2 : op - 2);
}

#endif

/*
 * scan_value.h - the values of a row filter, and the operations on them (row_filter.h).
 *
 * Thread   Any.
 */
#ifndef STORAGE_SCAN_SCAN_VALUE_H
#define STORAGE_SCAN_SCAN_VALUE_H

#include "storage/codec/column_string.h"
#include "storage/query/points.h"
#include "storage/query/row_filter.h"

struct scan_value {
    uint32_t type; /* An enum field_type; 0: the value is null. */
    uint32_t size; /* Bytes of `text`. */
    union {
        uint64_t bits;
        double number;
        const char *text; /* Borrowed. */
    };
};

static inline struct scan_value scan_value_bool(bool value)
{
    return (struct scan_value){.type = FIELD_BOOL, .bits = value};
}

/** A row of points that is not null. Its text borrows from them. */
static inline struct scan_value scan_value_at(const struct points *points, uint32_t row)
{
    struct scan_value value = {.type = points->type, .bits = points->bits[row]};

    if (points->type == FIELD_STRING) {
        value.size = column_string_size(points->bits[row]);
        value.text = value.size > 0 ? points->text + column_string_offset(points->bits[row]) : "";
    }
    return value;
}

static inline bool scan_value_is_true(struct scan_value value)
{
    return value.type == FIELD_BOOL && value.bits != 0;
}

struct scan_value scan_value_abs(struct scan_value value);
/** The result of a step that takes two values. */
struct scan_value scan_value_join(enum row_filter_op op, struct scan_value a, struct scan_value b);

#endif

/*
 * payload_type.h - conversions between the types of fields, and which field a value goes to.
 *
 * A value goes to its field if it fits by the rule of field_fit.h, and otherwise to NAME_TYPE. So
 * that the values of one metric stay together, these cases differ:
 *
 *   - A float goes into an integer field only if it is inferred, and written as a whole number.
 *     Otherwise a motor's speed would be in one field at rest, and in another while it runs.
 *   - An integer beyond 2^53 goes into a float field, which may round it, and to NAME_TYPE too.
 *   - An inferred string with a number counts as that number if its field is numeric.
 *
 * INFERRED   The types of JSON and of bare payloads are inferred from each value. All others are
 *            declared by the source or by a rule, so all values of a metric go to one field.
 * TENTATIVE  An inferred value that would be a poor guide to its field's type never decides it: a
 *            word such as "unavailable", and a `value` that is no number. It goes to NAME only if
 *            that has its type already.
 * BLANK      An inferred empty text goes to NAME or else to NAME_string, if that is a field of text
 *            already. Otherwise it is no value: devices also send it for a missing number.
 * Thread     Any.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_TYPE_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_TYPE_H

#include "client/common/payload/payload.h"

/** Make a string the number that it would be without quotes. Returns false, and changes nothing, if
 * it is no number, or is whole and exceeds 64 bits. */
bool payload_type_unquote(struct line_field *field);

enum payload_type_match {
    PAYLOAD_TYPE_CONFLICT, /* Nothing changed. */
    PAYLOAD_TYPE_FITS,
    PAYLOAD_TYPE_ROUNDED,
};

/** Give a value the type of a field, if it belongs there. The caller unquotes it first. */
enum payload_type_match payload_type_match(struct line_field *field, enum field_type type);

/** What `is_inferred` has to be for a copy of the value that lacks the text of a number. */
bool payload_type_is_open(const struct line_field *field);
bool payload_type_is_tentative(const struct line_field *field);

static inline bool payload_type_is_blank(const struct line_field *field)
{
    return field->type == FIELD_STRING && field->text.size == 0 && field->is_inferred;
}

/** Learn the types of those of these fields that exist. */
typedef enum err (*payload_type_look_up_fn)(void *ctx, const struct slice *fields, uint32_t count);

/**
 * Before a row is written, move its tentative values away from fields that do not exist. A row
 * that is left without fields must not be written.
 *
 * Errors  Those of `look_up`; ERR_NO_MEMORY.
 */
MUST_CHECK enum err payload_type_defer(struct payload *payload, struct line *row,
                                       payload_type_fn type_of, payload_type_look_up_fn look_up,
                                       payload_split_fn split, void *ctx);

/** Log and count a field NAME_TYPE that is about to be created, unless that was done lately. */
void payload_type_report_split(struct slice database, struct slice table, struct slice name,
                               struct slice split);
/** How many this process has reported. */
uint64_t payload_type_split_count(void);

/** Convert a value to a number or a boolean, as a rule demands. Strings may hold numbers, or true,
 * on, yes, false, off, no in any case. Booleans are 1 and 0. A float may be rounded, and is NaN for
 * a string such as "nan". The type then counts as declared. Returns false, and changes nothing, if
 * the value cannot be converted. */
bool payload_type_convert(struct line_field *field, enum field_type type);

#endif

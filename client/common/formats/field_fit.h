/*
 * field_fit.h - the one rule for whether a value fits a field of another type, and as what.
 *
 * A field keeps the type of its first value, but writers disagree about types: one agent sends a
 * counter as unsigned and another as signed, and a firmware update puts a number in quotes. A value
 * fits if the field's type holds it exactly:
 *
 *     value \ field   float                integer               unsigned
 *     float           always               whole, below 2^53     whole, 0 to below 2^53
 *     integer         if no digit is lost  always                from 0 on
 *     unsigned        if no digit is lost  up to 2^63 - 1        always
 *
 * Booleans and strings fit only their own type. Nothing is rounded or wrapped here, except that a
 * decimal text becomes the nearest float.
 *
 * TEXTS    JSON and CSV do not declare types, so a text of theirs may be a number. Their readers,
 *          and alarms, call field_fit_read(). Line protocol's strings are declared, and stay.
 * MISFITS  The caller decides about a value that does not fit. Line protocol and the library reject
 *          its row. Devices (payload_type.h) and imports (draft.h) keep it in the field NAME_TYPE.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_FORMATS_FIELD_FIT_H
#define CLIENT_COMMON_FORMATS_FIELD_FIT_H

#include "client/common/formats/line_protocol.h"

/** A float holds every whole number up to this. */
#define FIELD_FIT_WHOLE_MAX (UINT64_C(1) << 53)

struct decimal;

/** Give a value the type of a field. Returns false, and changes nothing, if it does not fit. */
bool field_fit_value(struct line_field *field, enum field_type type);

/** Whether field_fit_value() would succeed. */
static inline bool field_fit_test(const struct line_field *field, enum field_type type)
{
    struct line_field copy = *field;

    return field_fit_value(&copy, type);
}

/** The same as field_fit_value(), for a user who has named the type. Whole floats from 2^53 on are
 * then converted too. Otherwise they are not, since they may be integers that were rounded. */
bool field_fit_cast(struct line_field *field, enum field_type type);

/** Return a text without the spaces and line breaks with which devices pad it. */
struct slice field_fit_trim(struct slice text);

/** Read a text that is one decimal number, which may be padded and have a plus sign. The result
 * borrows the text. */
bool field_fit_read(struct slice text, struct decimal *ret_decimal);

/** Convert a decimal number to the bits of a numeric type. An integer never passes through a float,
 * and may be written as 1450.0 or 1.45e3. Returns false if the number does not fit. */
bool field_fit_decimal(const struct decimal *decimal, enum field_type type, uint64_t *ret_bits);

/** Whether a text is written like an identifier, and not like an amount: it has at least four
 * hexadecimal digits, and either begins with 0, as 0316, or begins with a digit and has a letter,
 * as 1E5A. That includes 24E001, since programs write a power of ten with a sign or a point.
 * Shorter texts, such as the hour 08 or the bearing 090, are amounts. */
bool field_fit_is_identifier(struct slice text);

#endif

/*
 * payload_type.h - conversions between the types of fields.
 *
 * Thread   Any.
 */
#ifndef CLIENT_PAYLOAD_PAYLOAD_TYPE_H
#define CLIENT_PAYLOAD_PAYLOAD_TYPE_H

#include "client/wire/line_protocol.h"

/** Give a number another numeric type. False: that does not hold it exactly; nothing changed. */
bool payload_type_fit(struct line_field *field, enum field_type type);

/**
 * Convert a value to a number or a boolean, as a user has asked. Strings may hold numbers, or
 * true, on, yes, false, off, no in any case. Booleans are 1 and 0. A float may be rounded, and is
 * NaN for a string such as "nan". False: it cannot be converted; nothing changed.
 */
bool payload_type_convert(struct line_field *field, enum field_type type);

#endif

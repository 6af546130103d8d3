/*
 * marker.h - staleness markers, which say that a value is unknown from their time on.
 *
 * A marker is a float with the bits of one particular NaN, as in Prometheus. It is stored like any
 * other value, so exports, uplinks and backups keep it. It ends its own field of its series, until
 * the next reading. Other types have no NaN, so a marker in `value` also ends the fields that OPC
 * UA uses in its place. If a row has both a reading and a marker for a field, the reading counts.
 *
 * A query with `markers` can name the *marker field* of a float field: MARKER_PREFIX and the name.
 * It is a boolean that is true where the field has a marker, and missing in all other rows. A
 * query for raw rows that lists no fields gets the marker fields of all floats.
 *
 * Thread   Any.
 */
#ifndef STORAGE_QUERY_MARKER_H
#define STORAGE_QUERY_MARKER_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "storage/base/types.h"

#define MARKER_BITS   UINT64_C(0x7ff0000000000002)
#define MARKER_PREFIX "\xff\xfd"

enum { MARKER_PREFIX_SIZE = sizeof MARKER_PREFIX - 1 };

/** Whether the bits of a float are a marker. */
static inline bool marker_is(uint64_t bits)
{
    return bits == MARKER_BITS;
}

/** Whether a field of this name, unless it is a float, has its markers in `value`. */
static inline bool marker_is_in_value(const char *field)
{
    return strcmp(field, "value_string") == 0 || strcmp(field, "value_integer") == 0 ||
           strcmp(field, "value_unsigned") == 0;
}

/** The name of a field's marker field, in `buffer`. It is empty if it would be too long. */
static inline struct slice marker_field_of(struct slice field, char buffer[NAME_SIZE_MAX])
{
    if (field.size > NAME_SIZE_MAX - MARKER_PREFIX_SIZE)
        return (struct slice){buffer, 0};
    memcpy(buffer, MARKER_PREFIX, MARKER_PREFIX_SIZE);
    memcpy(buffer + MARKER_PREFIX_SIZE, field.data, field.size);
    return (struct slice){buffer, MARKER_PREFIX_SIZE + field.size};
}

/** Whether a name in a query is that of a marker field. */
static inline bool marker_is_field(const char *name)
{
    return strncmp(name, MARKER_PREFIX, MARKER_PREFIX_SIZE) == 0;
}

#endif

/*
 * nearest_name.h - finds the known name that a user has probably meant.
 *
 *     presure --> pressure    PUMP --> pump    temp --> temp_inlet
 *
 * A name is near if few edits turn the typed one into it, or if it contains the typed one.
 *
 * Limits   A comparison takes time in proportion to the length of the names and the allowed edits.
 * Thread   Any.
 */
#ifndef STORAGE_TEXT_NEAREST_NAME_H
#define STORAGE_TEXT_NEAREST_NAME_H

#include <stdint.h>

#include "storage/base/slice.h"

enum {
    NEAREST_NAME_EDITS_MAX = 4,     /* It is also at most one for three typed bytes. */
    NEAREST_NAME_COMPARED_MAX = 64, /* Bytes, from where two names begin to differ. */
};

struct nearest_name {
    struct slice typed; /* Borrowed. */
    size_t distance;    /* That of the nearest name so far; SIZE_MAX: none was near. */
};

static inline struct nearest_name nearest_name_of(struct slice typed)
{
    return (struct nearest_name){typed, SIZE_MAX};
}

/** Whether a name is near, and nearer than all that were offered before. */
bool nearest_name_offer(struct nearest_name *nearest, struct slice name);

/** Whether two names differ at most in their case and in one letter. Short names that differ in a
 * letter, and numbered ones such as zone1 and zone2, are just different. */
bool nearest_name_is_slip(struct slice typed, struct slice known);

/** The edit distance, ignoring case: how many bytes must be inserted, deleted, replaced or swapped
 * with the next. If that exceeds `most`, the result is only known to exceed it too. */
size_t nearest_name_distance(struct slice a, struct slice b, size_t most);

#endif

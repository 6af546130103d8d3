/*
 * last_sets.h - remember which series match a question, so that asking again needs no search.
 *
 * A set is what scan_match.h has found for a table and conditions. The key of an id never changes,
 * so a set stays right except for newer series and forgotten ones: both have to be checked before
 * it is used. When the memory is used up, the oldest set is dropped.
 *
 * Thread    The worker's.
 */
#ifndef STORAGE_LAST_VALUES_LAST_SETS_H
#define STORAGE_LAST_VALUES_LAST_SETS_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/key_index.h"
#include "storage/base/types.h"

struct last_set {
    uint32_t series;    /* Series with ids below this were looked at. */
    uint32_t count;     /* Series that match. */
    uint32_t name_size; /* Bytes of the name, which follows the ids. */
    uint32_t ids[];     /* The series that match, ascending. */
};

struct last_sets {
    uint64_t bytes_max, bytes; /* Memory allowed, and taken. */
    struct last_set **sets;    /* Owned, as each set is: a ring. NULL: a set that was replaced. */
    uint32_t capacity;         /* Places in the ring. */
    uint32_t oldest;           /* The place of the oldest set. */
    uint32_t count;            /* Places in use. */
    struct key_index index;    /* From the name of a set to its place in the ring. */
};

void last_sets_init(struct last_sets *sets, uint64_t bytes_max);
void last_sets_fini(struct last_sets *sets);

/** The set of that name, or NULL. Borrowed until last_sets_put(). */
struct last_set *last_sets_find(const struct last_sets *sets, struct slice name);
/** Add a set, in place of one of the same name. Without memory for it nothing is kept. */
void last_sets_put(struct last_sets *sets, struct slice name, const uint32_t *ids, uint32_t count,
                   uint32_t series);

#endif

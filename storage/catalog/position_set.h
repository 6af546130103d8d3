/*
 * position_set.h - a set of the positions of a view's series (catalog.h).
 *
 * It is a buf with a bit for each position, lowest first. Positions beyond its end are not in the
 * set, and NULL is the empty set.
 *
 * Thread   Any may read a set that is shared. Only a set with one reference may be changed.
 */
#ifndef STORAGE_CATALOG_POSITION_SET_H
#define STORAGE_CATALOG_POSITION_SET_H

#include <stdbool.h>
#include <stddef.h>

#include "storage/base/buf.h"
#include "storage/base/err.h"

static inline bool position_set_has(const struct buf *set, uint32_t position)
{
    return set != NULL && position / 8 < set->size &&
           (set->bytes[position / 8] >> position % 8 & 1) != 0;
}

/** Add a position that the set has a bit for. */
static inline void position_set_add(struct buf *set, uint32_t position)
{
    set->bytes[position / 8] |= (uint8_t)(1u << position % 8);
}

/** Remove any position. Returns whether the set had it. */
static inline bool position_set_remove(struct buf *set, uint32_t position)
{
    bool has = position_set_has(set, position);

    if (has)
        set->bytes[position / 8] ^= (uint8_t)(1u << position % 8);
    return has;
}

/** Copy a set into one that has bits for `count` positions. ERR_NO_MEMORY. */
MUST_CHECK enum err position_set_copy(const struct buf *set, uint32_t count, struct buf **ret_set);
/** Replace a counted set by its shortest form, which is NULL if it is empty. Equal sets then have
 * equal bytes. ERR_NO_MEMORY: the set is unchanged. */
MUST_CHECK enum err position_set_trim(struct buf **set);

/** The first position of the set from `first` up to `end`; `end` if there is none. */
uint32_t position_set_next(const struct buf *set, uint32_t first, uint32_t end);
/** The first position from `first` up to `end` that is not in the set; `end` if there is none. */
uint32_t position_set_next_absent(const struct buf *set, uint32_t first, uint32_t end);
/** Add those positions of `from` that are from `first` up to `end`. The set has bits for them. */
void position_set_add_from(struct buf *set, const struct buf *from, uint32_t first, uint32_t end);
/** Remove the positions of another set. */
void position_set_subtract(struct buf *set, const struct buf *other);
/** Remove the positions from `first` up to `end`, which the set has bits for. */
void position_set_clear(struct buf *set, uint32_t first, uint32_t end);

/** Renumber a set of `count` positions as if the `gone_count` of `gone` did not exist. The result
 * is NULL if it is empty. ERR_NO_MEMORY. */
MUST_CHECK enum err position_set_squeeze(const struct buf *set, uint32_t count,
                                         const struct buf *gone, uint32_t gone_count,
                                         struct buf **ret_set);

#endif

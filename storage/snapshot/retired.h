/*
 * retired.h - the series of a shard that were dropped, or found to have no rows left.
 *
 * Retired series keep their keys and IDs until the catalog forgets them. They count toward no limit
 * and are not listed, unless they appear in a block again.
 *
 * The set is a buf with a bit for each position of the catalog (catalog.h), lowest bit first, so it
 * goes with the view that was made at the same moment. Positions beyond its end are not retired,
 * and NULL is the empty set. Snapshots, seals and the manifest share it, so the store copies it
 * before a change. A forgotten series keeps its bit for as long as it has a position.
 */
#ifndef STORAGE_SNAPSHOT_RETIRED_H
#define STORAGE_SNAPSHOT_RETIRED_H

#include <stdbool.h>
#include <stddef.h>

#include "storage/base/buf.h"
#include "storage/catalog/catalog.h"

static inline bool retired_has(const struct buf *set, uint32_t position)
{
    return set != NULL && position / 8 < set->size &&
           (set->bytes[position / 8] >> position % 8 & 1) != 0;
}

/** Whether the view has a series with this ID, and it is not retired. */
static inline bool retired_spares(const struct buf *set, const struct catalog_view *view,
                                  uint32_t id)
{
    uint32_t position = catalog_view_position(view, id);

    return position != CATALOG_NONE && !retired_has(set, position);
}

/** Whether any of `count` positions from `first` on is retired. */
static inline bool retired_has_any(const struct buf *set, uint32_t first, uint32_t count)
{
    uint64_t end = set == NULL ? 0 : (uint64_t)first + count;

    for (uint64_t at = first; at < end && at / 8 < set->size; at++) {
        if (set->bytes[at / 8] == 0)
            at |= 7;
        else if (retired_has(set, (uint32_t)at))
            return true;
    }
    return false;
}

/** Take a reference, to be dropped with buf_unref(). */
static inline struct buf *retired_share(struct buf *set)
{
    return set == NULL ? NULL : buf_ref(set);
}

#endif

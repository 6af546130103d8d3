/*
 * catalog_deleted.h - caches which tombstones select a series, for a scan, a merge or an overlap
 * check.
 *
 *     series --> node --> node --> end       a node names a tombstone; series share their lists
 *
 * At first, each lookup parses the key of its series. Once that has cost as much as finding all
 * series of the tombstone would (catalog_choose.h), those are found, in short steps between
 * lookups. A few lookups are thus cheap in a large catalog, and many lookups are cheap on average.
 *
 * Memory   Two bytes for each series once a search has begun, and up to 1 MiB of list nodes. When
 *          those are used up, keys are parsed again.
 * Thread   One at a time.
 */
#ifndef STORAGE_CATALOG_CATALOG_DELETED_H
#define STORAGE_CATALOG_CATALOG_DELETED_H

#include "storage/block/tombstone.h"
#include "storage/catalog/catalog.h"

struct catalog_deleted;

/** Create the cache. The view and the tombstones are borrowed until it is freed. ERR_NO_MEMORY. */
MUST_CHECK enum err catalog_deleted_new(const struct catalog_view *view,
                                        const struct tombstone *tombstones, uint32_t count,
                                        struct catalog_deleted **ret_deleted);
void catalog_deleted_free(struct catalog_deleted *deleted); /* NULL is allowed. */

/** Whether a tombstone selects a series, by its tags or in a set of rows. The tombstone must be one
 * of the cache's, and the series must be in one of its tables. A forgotten series has no tags any
 * more, but all its rows were deleted, so any condition selects it. ERR_CORRUPT, ERR_NO_MEMORY. */
MUST_CHECK enum err catalog_deleted_has(struct catalog_deleted *deleted,
                                        const struct tombstone *tombstone, uint32_t id,
                                        bool *ret_has);

/** Whether the tombstone is already known to select no series from `id_min` to `id_max`. */
bool catalog_deleted_spares(const struct catalog_deleted *deleted,
                            const struct tombstone *tombstone, uint32_t id_min, uint32_t id_max);

#endif

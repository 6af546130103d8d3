/*
 * catalog_sort.h - sorts series by their sort keys (order_key.h), within a limit of memory.
 *
 * The keys of a million series may not fit into memory, but their IDs do. Series are therefore
 * sorted in *blocks* whose keys fit, and only the IDs of a block are kept. If there are several
 * blocks, they are merged, which reads the keys once more:
 *
 *     IDs --keys, radix sort--> block --.
 *     IDs --keys, radix sort--> block --+--merge--> IDs, and the number of each one's group
 *               series sorted earlier --'
 *
 * The merge gallops, so adding a few series to many that are sorted reads only a few keys.
 *
 * Memory   limits->memory_bytes, and 8 bytes for each series, twice if there is a merge.
 * Thread   The scan's.
 */
#ifndef STORAGE_CATALOG_CATALOG_SORT_H
#define STORAGE_CATALOG_CATALOG_SORT_H

#include "storage/catalog/catalog.h"
#include "storage/query/order_key.h"
#include "storage/query/scan_limits.h"

/** Series in ascending order of their keys. A zeroed struct is empty and valid. */
struct catalog_sorted {
    uint32_t *ids;    /* Owned. */
    uint32_t *groups; /* Owned: for each series, the number of its group. They count from 0. */
    uint32_t count;
    uint64_t key_bytes; /* The total size of the keys. */
};

void catalog_sort_fini(struct catalog_sorted *sorted);

/** Write the sort key of a series into `buffer`. ERR_CORRUPT. */
MUST_CHECK enum err catalog_sort_key(const struct catalog_view *view, const struct query *query,
                                     uint32_t id, char buffer[ORDER_KEY_MAX],
                                     struct order_key *ret_key);
/** Start fetching the memory that catalog_sort_key() reads first. Series that are sorted by key lie
 * far apart in the catalog. */
void catalog_sort_prefetch(const struct catalog_view *view, uint32_t id);

/**
 * Sort series for the groups of a query.
 *
 * ids, count   at least one series
 * earlier      other series of the view that are sorted for the same groups, which the result
 *              includes; or NULL
 * Errors       ERR_CORRUPT, ERR_NO_MEMORY, ERR_CANCELED, ERR_TIMEOUT
 */
MUST_CHECK enum err catalog_sort(const struct catalog_view *view, const struct query *query,
                                 const struct scan_limits *limits, const uint32_t *ids,
                                 uint32_t count, const struct catalog_sorted *earlier,
                                 struct catalog_sorted *ret_sorted);

#endif

/*
 * young_index.h - finds the series of a young part that may have some tag values.
 *
 * A young part has whole keys, and a steady site may not seal for hours. Comparing all those keys
 * in each query would make a query of one sensor as slow as the shard is large. So searches index
 * the tags of the series that are new to them, and writes do nothing for it.
 *
 *     hash of a tag's name and value --> the groups of YOUNG_INDEX_GROUP series that have it
 *
 * The result may have other series too, so the caller still compares their keys.
 *
 * Memory   About 16 bytes for each distinct tag in a group, from the first search on.
 * Thread   Any, at the same time. No search waits for another: one that finds the index in use does
 *          without it.
 */
#ifndef STORAGE_CATALOG_YOUNG_INDEX_H
#define STORAGE_CATALOG_YOUNG_INDEX_H

#include "storage/base/bytes.h"
#include "storage/query/query.h"
#include "storage/query/scan_limits.h"

/* Neighbors share most of their tags, so groups save most of the memory. */
enum { YOUNG_INDEX_GROUP = 16 };

struct catalog_young;
struct young_index_entry;

/** A zeroed struct is empty and valid. All members are private. */
struct young_index {
    atomic_bool is_busy; /* Whoever sets it owns the members after `bytes`. */
    atomic_size_t bytes;
    uint32_t series; /* How many are indexed. */
    uint32_t count, capacity;
    struct young_index_entry *entries; /* Owned: `capacity` of them. */
    uint32_t *buckets;                 /* Owned: as many. 1 + the last entry of each, or 0. */
};

struct young_index_search {
    const struct query *query; /* Only its conditions count. */
    uint32_t series;           /* The size of the part in a view without tentative series. */
    uint32_t new_max;          /* The most series that may have to be indexed first. */
    uint32_t found_max;        /* The most series that the groups of the result may have. */
    const struct scan_limits *limits;
};

/**
 * Find the groups that may have a series which satisfies all conditions.
 *
 * ret_firsts  the first series of each group as uint32_t, ascending. The caller frees it.
 * Errors      ERR_END: the caller has to compare all keys, because no condition requires a value,
 *             the search exceeds a maximum, or the index is in use or has no memory; those of
 *             scan_check()
 */
MUST_CHECK enum err young_index_find(struct catalog_young *young,
                                     const struct young_index_search *search,
                                     struct bytes *ret_firsts);

size_t young_index_bytes(const struct young_index *index);
void young_index_fini(struct young_index *index);

#endif

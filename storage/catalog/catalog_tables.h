/*
 * catalog_tables.h - the tables of a catalog, in ascending order of their numbers.
 *
 * Views read a list while the worker appends to it, so its entries never move: they are in chunks,
 * whose directory has its full size from the start. A catalog that forgets tables makes a new list,
 * and the old one goes with its last view.
 *
 * Thread   The worker changes a list and finds keys in it. Any thread may read the entries below
 *          the count of its view, except for their `series`, and drop a reference.
 */
#ifndef STORAGE_CATALOG_CATALOG_TABLES_H
#define STORAGE_CATALOG_CATALOG_TABLES_H

#include <stdatomic.h>

#include "storage/base/key_index.h"
#include "storage/catalog/catalog.h"

enum { CATALOG_TABLES_CHUNK = 1 << 10 }; /* Entries of a chunk. */

struct table_entry {
    struct slice key; /* Owned by the list. */
    uint32_t number;
    uint32_t database;
    /* No series of the table has a lower ID. For a tentative table, it is that of the first. */
    uint32_t first;
    uint32_t hash;   /* Of the key, for views: they may not read the index. */
    uint32_t series; /* How many it has, with tentative ones and without forgotten ones. */
};

struct catalog_tables {
    atomic_uint references;
    uint32_t count;
    struct key_index index;
    struct table_entry *chunks[CATALOG_TABLES_MAX / CATALOG_TABLES_CHUNK]; /* Owned. */
};

/** Create an empty list with one reference. ERR_NO_MEMORY. */
MUST_CHECK enum err catalog_tables_new(struct catalog_tables **ret_list);
struct catalog_tables *catalog_tables_ref(struct catalog_tables *list);
void catalog_tables_unref(struct catalog_tables *list); /* NULL is allowed. */

static inline struct table_entry *catalog_tables_at(const struct catalog_tables *list,
                                                    uint32_t position)
{
    return &list->chunks[position / CATALOG_TABLES_CHUNK][position % CATALOG_TABLES_CHUNK];
}

/** The position of a table number among the first `count` entries, or CATALOG_NONE. */
uint32_t catalog_tables_position(const struct catalog_tables *list, uint32_t count,
                                 uint32_t number);
/** The position of a table key, or CATALOG_NONE. */
uint32_t catalog_tables_find(const struct catalog_tables *list, struct slice key);

/** Append a copy of an entry and of its key. The key must be new, and the number the highest.
 * `hash` is ignored. ERR_LIMIT, ERR_NO_MEMORY: nothing is changed. */
MUST_CHECK enum err catalog_tables_append(struct catalog_tables *list,
                                          const struct table_entry *entry);
/** Remove the last entry, which no view may have. */
void catalog_tables_pop(struct catalog_tables *list);

#endif

/*
 * database_map.h - the databases of a shard: table number -> database number -> name.
 *
 * The catalog gives a new database the lowest number that is free, which is the same on all
 * replicas. The map is a copy of these numbers for a view's tables. It is never stored.
 *
 * Thread    One at a time. Memory: 4 bytes a table, and the names.
 */
#ifndef STORAGE_CATALOG_DATABASE_MAP_H
#define STORAGE_CATALOG_DATABASE_MAP_H

#include "storage/catalog/catalog.h"

#define DATABASE_NONE UINT32_MAX

struct database_map {
    uint32_t *of_table; /* Owned: the database of each table, by position. */
    uint32_t tables;    /* How many tables the map knows. */
    uint32_t table_capacity;
    struct slice
        *names; /* Owned, with their texts: the name of each database. Empty: the number is free. */
    uint32_t count; /* All numbers are below it. */
    uint32_t capacity;
    uint32_t table_end; /* That of the last view. */
    uint64_t version;   /* Changes whenever a name comes or goes. */
};

void database_map_fini(struct database_map *map); /* A zeroed struct is empty and valid. */

/** Bring the map up to date with a view that is no older than its last. ERR_NO_MEMORY; ERR_CORRUPT:
 * a table's key is malformed. */
MUST_CHECK enum err database_map_extend(struct database_map *map, const struct catalog_view *view);

/** The number of a database, or DATABASE_NONE. */
uint32_t database_map_find(const struct database_map *map, struct slice name);

/** The database's name in a table key, borrowed from it; empty if the key is malformed. */
struct slice database_map_name(struct slice table_key);

#endif

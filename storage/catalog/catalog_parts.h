/*
 * catalog_parts.h - the list of a catalog's parts, with its tables and its pending series.
 *
 * The catalog and its views share a list, which never changes once it is in use: a seal or a
 * command to forget creates a new one. So a view keeps reading the parts that it began with. The
 * last part is young, and takes the new series.
 *
 * Lists are private to storage/catalog. The functions for a single part may be used with any view.
 *
 * Thread   The worker creates lists. Any thread may read one, and drop a reference.
 */
#ifndef STORAGE_CATALOG_CATALOG_PARTS_H
#define STORAGE_CATALOG_CATALOG_PARTS_H

#include "storage/catalog/catalog_run.h"
#include "storage/catalog/catalog_tables.h"
#include "storage/catalog/catalog_tally.h"
#include "storage/catalog/catalog_young.h"

struct catalog_parts {
    atomic_uint references;
    uint32_t count;
    uint64_t generation;           /* No other list in the process has the same. */
    struct catalog_tables *tables; /* Counted. */
    struct buf *forgotten; /* Counted: the positions of pending series. NULL: there are none. */
    uint32_t pending;      /* How many they are. */
    struct catalog_part parts[]; /* Owned, each counted. */
};

/** Create a list without parts that can take `count`, with one reference. It shares the tables and
 * the pending series of `like`, unless that is NULL. NULL: there is no memory. */
struct catalog_parts *catalog_parts_new(uint32_t count, const struct catalog_parts *like);
/** Copy a list. NULL: there is no memory. */
struct catalog_parts *catalog_parts_copy(const struct catalog_parts *from);
struct catalog_parts *catalog_parts_ref(struct catalog_parts *parts);
void catalog_parts_unref(struct catalog_parts *parts); /* NULL is allowed. */

/** Append a part, whose ids follow those of the previous one, and take a reference to it. */
void catalog_parts_put(struct catalog_parts *parts, const struct catalog_part *part);

/** Create the list for catalog_drop_tallied(). */
MUST_CHECK enum err catalog_parts_drop(const struct catalog_tally *tally,
                                       struct catalog_parts **ret_parts);
/** Create the list for catalog_replace(). */
MUST_CHECK enum err catalog_parts_replace(const struct catalog_parts *from,
                                          const struct catalog_change *change,
                                          struct buf **positions, struct catalog_parts **ret_parts);

/** How many series a part has. For the last one, only on the worker. */
static inline uint32_t catalog_part_size(const struct catalog_part *part)
{
    return part->run != NULL ? part->run->header.count : catalog_young_count(part->young);
}

/** The part of an id: the newest one that does not start after it. NULL: all do. */
static inline const struct catalog_part *catalog_parts_find(const struct catalog_parts *parts,
                                                            uint32_t id)
{
    for (uint32_t at = parts->count; at-- > 0;)
        if (parts->parts[at].first <= id)
            return &parts->parts[at];
    return NULL;
}

/** catalog_parts_locate() in a list that has holes. */
const struct catalog_part *catalog_parts_search(const struct catalog_parts *parts, uint32_t id,
                                                uint32_t *ret_slot);

/** Find the part and the slot of an id that has been assigned. NULL: it has no position. */
static inline const struct catalog_part *catalog_parts_locate(const struct catalog_parts *parts,
                                                              uint32_t id, uint32_t *ret_slot)
{
    const struct catalog_part *part = &parts->parts[parts->count - 1];

    if (part->position != part->first)
        return catalog_parts_search(parts, id, ret_slot);
    while (part->first > id)
        part--;
    *ret_slot = id - part->first;
    return part;
}

static inline uint32_t catalog_parts_position(const struct catalog_parts *parts, uint32_t id)
{
    uint32_t slot = 0;
    const struct catalog_part *part = catalog_parts_locate(parts, id, &slot);

    return part != NULL ? part->position + slot : CATALOG_NONE;
}

static inline uint32_t catalog_part_table(const struct catalog_part *part, uint32_t slot)
{
    return part->run != NULL ? catalog_run_table(part->run, slot)
                             : catalog_young_table(part->young, slot);
}

static inline uint32_t catalog_parts_table(const struct catalog_parts *parts, uint32_t id)
{
    uint32_t slot = 0;
    const struct catalog_part *part = catalog_parts_locate(parts, id, &slot);

    return part != NULL ? catalog_part_table(part, slot) : CATALOG_NONE;
}

#endif

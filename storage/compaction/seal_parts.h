/*
 * seal_parts.h - split a seal by database and window of time. Each part becomes a segment of its
 *                own, so that retention can drop whole files.
 *
 *     time ->  |  window  |  window  |  window  |         (they start at multiples of their width)
 *     db a     |          |  part    |  part    |
 *     db b     |  part ................ (older) |  part |
 *
 * BOUNDED   A seal with rows from thousands of years must not make thousands of files. So only the
 *           newest windows of a database get their own segments; all older rows share one.
 * SHARED    Each database with rows has its newest window, and they share SEAL_PARTS_MAX further
 *           ones: those that need few leave the rest to the others. A seal command from before
 *           level 10 divides SEAL_PARTS_MAX by all databases of the shard instead.
 * EMPTY     Parts are found from the series and times of whole blocks, so a part may turn out to
 *           have no rows. The seal then makes no file for it.
 *
 * Thread    Pool: immutable inputs.
 */
#ifndef STORAGE_COMPACTION_SEAL_PARTS_H
#define STORAGE_COMPACTION_SEAL_PARTS_H

#include <stdbool.h>

#include "storage/catalog/database_map.h"
#include "storage/snapshot/head.h"

enum {
    /* Parts of a seal, roughly. With more databases than that there are more: each has at least its
     * newest window, and one part for older rows. */
    SEAL_PARTS_MAX = 128,
    SEAL_WINDOWS_MAX = 64, /* Windows of one database with a part of their own. */
};

/** Which rows of a database a seal keeps, and how it splits them. */
struct seal_rule {
    int64_t window_ns; /* The width of a window. */
    int64_t cutoff_ns; /* Rows before it are left out. */
    bool gone;         /* The database was dropped: all rows are left out. */
};

/** Rows of one database with a time from from_ns to last_ns. */
struct seal_part {
    uint32_t database;
    int64_t from_ns, last_ns;
};

/**
 * Find the parts of blocks, by (database, time).
 *
 * databases   has all tables of `series`; rules has one for each database
 * shared      SHARED, above
 * ret_parts   free() it
 * Errors      ERR_CORRUPT: a block is damaged, names its log index; ERR_NO_MEMORY
 */
MUST_CHECK enum err seal_parts_find(const struct head_block *blocks, uint32_t count,
                                    const struct catalog_view *series,
                                    const struct database_map *databases,
                                    const struct seal_rule *rules, bool shared,
                                    struct seal_part **ret_parts, uint32_t *ret_count);

#endif

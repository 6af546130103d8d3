/*
 * catalog_tally.h - counts the series that each table is about to lose, in short steps.
 *
 * A table is forgotten with its last series, so forgetting has to look up the table of each one.
 * For millions of series that takes long enough to cause an election. A tally does it beforehand,
 * and has no visible effect. It also verifies the runs that it reads, since a replica that counted
 * in a corrupt run would keep other tables than the rest.
 *
 * Memory   A bit for each series of the view, and 4 bytes for each table.
 * Thread   The worker's.
 */
#ifndef STORAGE_CATALOG_CATALOG_TALLY_H
#define STORAGE_CATALOG_CATALOG_TALLY_H

#include "storage/catalog/catalog.h"

enum {
    CATALOG_TALLY_STEP_SERIES = 8192,
    CATALOG_TALLY_STEP_BYTES = 256 * 1024,
};

struct catalog_tally {
    struct catalog_view view; /* Owned. */
    struct buf *positions;    /* Counted, not shared: the series to forget. */
    uint32_t *of_table;       /* Owned: how many of them were counted, by table position. */
    uint32_t count;           /* The sum of these. */
    uint32_t part, next;      /* The part and the position at which the next step begins. */
    uint64_t verified;        /* How many bytes of that part's body are in `crc`. */
    uint32_t crc;
};

/** Begin with a copy of a set of positions (position_set.h). Those that are not frozen, or are
 * forgotten already, are ignored. ERR_NO_MEMORY: there is nothing to free. */
MUST_CHECK enum err catalog_tally_init(struct catalog_tally *tally, const struct catalog *catalog,
                                       const struct buf *positions);
void catalog_tally_fini(struct catalog_tally *tally); /* A zeroed struct is allowed. */

/** Verify or count one step's worth. ERR_END: the tally is complete; ERR_CORRUPT. */
MUST_CHECK enum err catalog_tally_step(struct catalog_tally *tally);

/** Whether the catalog still has the parts that were counted. A seal or a repair replaces them. */
bool catalog_tally_is_current(const struct catalog_tally *tally, const struct catalog *catalog);

/** catalog_drop() for a tally that is complete and current. It takes a few milliseconds for ten
 * million series, and visits every table. */
MUST_CHECK enum err catalog_drop_tallied(struct catalog *catalog,
                                         const struct catalog_tally *tally);

#endif

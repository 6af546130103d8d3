/*
 * catalog_majority.h - the table that has nearly all series of a shard, and the series it lacks.
 *
 * A leader checks that each series of a block belongs to the table that the block names. Looking
 * that up costs cache misses for each row. Many shards have one large table, and a few other series
 * such as those of the audit trail. For them it is enough to know that the block has none of these.
 *
 * The other series are found by one pass over the catalog, in steps. An applied series never
 * changes its table, and its ID is never used again, so the result of a step stays true.
 *
 * Thread   The worker's.
 */
#ifndef STORAGE_CATALOG_CATALOG_MAJORITY_H
#define STORAGE_CATALOG_CATALOG_MAJORITY_H

#include "storage/catalog/catalog.h"

enum { CATALOG_MAJORITY_OTHERS_MAX = 32 };

/** Each series with an ID below `end` belongs to `table`, or is among `others`. A zeroed struct is
 * valid, and must always be used with the same catalog. */
struct catalog_majority {
    uint32_t table;
    uint32_t end;
    uint32_t other_count;
    uint32_t others[CATALOG_MAJORITY_OTHERS_MAX]; /* Ascending. Some may be forgotten by now. */
};

/**
 * Look at up to `steps` further applied series, if `table` has all but a few.
 *
 * table    any table number
 * Returns  whether `majority` describes that table
 */
bool catalog_majority_extend(struct catalog_majority *majority, const struct catalog *catalog,
                             uint32_t table, uint32_t steps);

#endif

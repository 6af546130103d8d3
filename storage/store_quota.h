/*
 * store_quota.h - the quotas (storage/base/quota.h) for the series of one shard.
 *
 * The capacity is store_options.series_max. Only series with rows count toward it.
 *
 * ACTIVE   The series of a fleet resemble each other as much as those of a runaway ID do, but they
 *          keep receiving rows. A series is *active* if it receives a row after many newer series
 *          were created. It then counts toward no quota, so a fleet can grow to the shard's limit.
 *          Activity is tracked only near a quota, and is not persisted.
 * RESERVE  An application with many tables fills a shard although none of its groups is full. So
 *          small databases have a reserve, beyond series_max. The fewer
 *          series a database has, the more of it it may use, so a second offender leaves some too.
 *          One with half of the capacity gets none. These counts are exact, and need no census.
 * Memory   Near a quota, a bit for each series, and 44 KiB while a census is taken. Without that
 *          memory, the previous census stays in force.
 * Thread   The store's.
 */
#ifndef STORAGE_STORE_QUOTA_H
#define STORAGE_STORE_QUOTA_H

#include "storage/base/bytes.h"
#include "storage/base/quota.h"
#include "storage/catalog/catalog.h"

struct block_view;
struct store;

/** This is part of a store. A zeroed struct has no quotas. */
struct store_quota {
    uint32_t percent;
    struct store_quota_basis {
        uint64_t total, retired, active; /* Numbers of series, rounded down to steps. */
        uint64_t series_max, percent;
    } basis; /* The state that the census describes. */
    /* Owned: a bit for each series that is old enough to count as active, by its position. */
    struct bytes active;
    struct catalog_view view; /* The positions that `active` goes by, while it is not empty. */
    uint32_t active_count;    /* How many of those bits are set. */
    struct quota_census census;
    struct quota_usage usage;
};

void store_quota_fini(struct store *store);

/** Note the series of a block that is being applied. */
void store_quota_note(struct store *store, const struct block_view *view);

/** Set quotas.series_percent.  */
void store_quota_set(struct store *store, uint32_t percent);

/** The number of series at which the shard takes no more from a database that has `own` of them. */
uint64_t store_quota_series_max(const struct store *store, uint64_t own);

/** Check that admission may add this key. ERR_LIMIT: *ret_group is the group that is full. */
MUST_CHECK enum err store_quota_check(struct store *store, struct slice key, uint64_t *ret_group);

/** Call this regularly on every replica. Returns the group that is closest to its quota, borrowed
 * until the next call for this store. */
const struct quota_usage *store_quota_tick(struct store *store);

#endif

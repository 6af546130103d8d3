/*
 * cutoffs.h - which rows of a shard's databases are gone.
 *
 *     for each database that has lost rows, in ascending order of names as bytes:
 *     string name | i64 before | u64 drop | u64 erased index
 *
 * The encoded form is the only one: the state machine, the manifest, a seal and each snapshot hold
 * the same few bytes, and a lookup reads them from the beginning. cutoffs_forget() keeps them few.
 *
 * Thread    One at a time for each list.
 */
#ifndef STORAGE_SNAPSHOT_CUTOFFS_H
#define STORAGE_SNAPSHOT_CUTOFFS_H

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/types.h"

enum {
    CUTOFFS_MAX = 8192, /* Databases: twice as many as a site may have. */
    /* cutoffs_forget() changes a list only if that removes more entries than this. The result is
     * replicated state, so the number must not change. */
    CUTOFFS_SLACK = 16,
};

/** Which rows of a database are gone. */
struct cutoff {
    struct slice database; /* Borrowed from the list, or from the caller of cutoffs_find(). */
    int64_t before_ns;     /* Rows with an earlier time are gone; INT64_MIN: none are. */
    uint64_t drop; /* The number of the last drop of the database; 0: it was never dropped. */
    uint64_t erased_index; /* The log index of that drop: rows from before it are gone. 0: none. */
};

/** The cutoff of a database. If it is not in the list, it has that of the evicted drops. */
struct cutoff cutoffs_find(const struct bytes *list, struct slice database);

/** Put in a cutoff, or replace the one of its database. A full list evicts its oldest drop, whose
 * rows are long gone. Drops arrive in the order of their numbers, so from then on a database
 * without an entry has that number as its `drop`, and none is carried out twice. ERR_NO_MEMORY,
 * ERR_LIMIT (nothing can be evicted): the list is as it was. */
MUST_CHECK enum err cutoffs_put(struct bytes *list, const struct cutoff *cutoff);

/**
 * Evict the entries of all databases that the shard does not hold and that have no `before_ns`.
 *
 * A drop with a lower number than the evicted ones may still be on its way. So that it takes
 * effect, each held database without an entry gets one first, with the `drop` that it had so far.
 *
 * A replica whose seals lag still has the rows of an evicted drop. They stay hidden, because a
 * database without an entry gets the highest evicted `erased_index`. Its live rows are all later.
 *
 * held    the names of the databases that have series or marks, in any order and with repeats; this
 *         sorts them
 * Errors  ERR_NO_MEMORY: the list is as it was
 */
MUST_CHECK enum err cutoffs_forget(struct bytes *list, struct slice *held, uint32_t held_count);

/** The latest `before_ns` of all databases; INT64_MIN: there is none. */
int64_t cutoffs_max(const struct bytes *list);

/** Check that bytes from a disk are a list of cutoffs. ERR_CORRUPT. */
MUST_CHECK enum err cutoffs_check(const void *bytes, size_t size);

/** Replace what `ret_copy` holds. ERR_NO_MEMORY. */
MUST_CHECK enum err cutoffs_copy(const struct bytes *list, struct bytes *ret_copy);

#endif

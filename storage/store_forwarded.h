/*
 * store_forwarded.h - a center's handling of a delete that an uplink forwards
 * (docs/adr/uplinks.md).
 *
 * A center may have rows in the same series that the site has never seen, or no longer has. It
 * therefore deletes only the spans in which it has exactly the values that the site deleted:
 *
 *     store_forwarded_new()     the spans of a removal (block/removal.h) get this shard's ids
 *     store_forwarded_run()     a scan counts and hashes the rows in each span, in the pool
 *     store_forwarded_decide()  the spans that have exactly the site's values become a tombstone
 *
 * The center thus never loses a row that the site has not deleted, whoever wrote it. A delete that
 * already has a receipt here (snapshot/receipts.h) removes nothing, even if the same values were
 * written again.
 *
 * Thread   The worker's, at the leader, except for store_forwarded_run().
 */
#ifndef STORAGE_STORE_FORWARDED_H
#define STORAGE_STORE_FORWARDED_H

#include "storage/block/removal.h"
#include "storage/block/seal_order.h"
#include "storage/query/scan_limits.h"
#include "storage/store.h"

struct store_forwarded;

/**
 * Take a snapshot for a removal, whose bytes are borrowed until the job is freed. Free the job
 * before store_close().
 *
 * producer  the uplink's producer ID
 * Errors    ERR_INVALID: the spans overlap, or are more than ROW_SET_RUNS_MAX; ERR_NO_MEMORY
 */
MUST_CHECK enum err store_forwarded_new(struct store *store, const struct removal *removal,
                                        uint64_t producer, struct store_forwarded **ret_job);
void store_forwarded_free(struct store_forwarded *job); /* NULL is allowed. */

/** Protect the spans into which a block may write. Call this for each admitted block that the
 * snapshot lacks, even while the job runs. */
void store_forwarded_spare(struct store_forwarded *job, const struct block_view *view);

/** Count and hash the rows of each span, on any thread. The errors are those of scan_found(). */
MUST_CHECK enum err store_forwarded_run(struct store_forwarded *job,
                                        const struct scan_limits *limits);

/** The delete to propose. The caller proposes it at once, unless the receipt's source is 0. */
struct store_forwarded_result {
    struct bytes tombstone; /* Owned by the caller. Empty: no span matches. */
    struct seal_receipt receipt;
    uint64_t kept; /* The number of rows in the spans that do not match. */
};

/** Compare the spans, after the job has run. ERR_NO_MEMORY. */
MUST_CHECK enum err store_forwarded_decide(const struct store *store,
                                           const struct store_forwarded *job,
                                           struct store_forwarded_result *ret_result);

#endif

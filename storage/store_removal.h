/*
 * store_removal.h - finds out what a delete has removed, for the marks of its database
 * (docs/adr/marks.md).
 *
 *     store_removal_prepare()   every replica keeps a snapshot from just before the delete
 *     store_apply()             the rows are gone, and a removal is pending in each mark
 *     store_removal_run()       the leader scans its snapshot, in the pool
 *     store_removal_entry()     and proposes the result, which all replicas apply alike
 *
 * A delete thus never waits for a scan, and cannot fail because of one. A leader without the
 * snapshot, such as after a crash, proposes that the rows are unknown (snapshot/marks_removed.h).
 *
 * Thread   The worker that owns the shard, except for store_removal_run().
 */
#ifndef STORAGE_STORE_REMOVAL_H
#define STORAGE_STORE_REMOVAL_H

#include "storage/block/seal_order.h"
#include "storage/query/scan_limits.h"
#include "storage/store.h"

struct store_removal;

/** Call this just before store_apply() of the same entry, which may be NULL. The caller owns the
 * job, and frees it before store_close(). Returns NULL if no mark needs the rows, or there is no
 * memory. */
struct store_removal *store_removal_prepare(struct store *store, struct buf *entry);
void store_removal_free(struct store_removal *job); /* NULL is allowed. */

/** Find the rows and release the snapshot. Call this once, on any thread. If the scan fails, the
 * rows are unknown for the marks that it has not finished. */
MUST_CHECK enum err store_removal_run(struct store_removal *job, const struct scan_limits *limits);

/** Build the ENTRY_REMOVAL for the delete at `index`, which the caller owns. `job` has run, or is
 * NULL if the rows are unknown. Returns NULL if there is no memory. */
struct buf *store_removal_entry(const struct store *store, uint64_t index,
                                const struct store_removal *job);

/** The log index of the oldest delete whose entry is not applied yet; 0: there is none. */
uint64_t store_removal_pending(const struct store *store);

/* ---- For store_apply() --------------------------------------------------------------------- */

/** Add the delete of a seal command to the marks. ERR_NO_MEMORY. */
MUST_CHECK enum err store_removal_begin(struct store *store, uint64_t index,
                                        const struct seal_order *command);
/** Apply an ENTRY_REMOVAL. ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err store_removal_end(struct store *store, uint64_t index, const struct buf *entry);

#endif

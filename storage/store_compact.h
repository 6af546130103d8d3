/*
 * store_compact.h - a store's compactions, seen from its worker. The picture is in
 *                   storage/compaction/compact.h.
 *
 * Thread    The worker that owns the shard.
 */
#ifndef STORAGE_STORE_COMPACT_H
#define STORAGE_STORE_COMPACT_H

#include "storage/block/seal_order.h"
#include "storage/compaction/compact.h"
#include "storage/compaction/compact_plan.h"
#include "storage/store.h"

/** Whether a compaction is in the manifest, and this replica has not finished it. */
bool store_has_pending_compaction(const struct store *store);
/** Whether to begin a compaction: one was ordered and is not made yet, none is out, and none has
 * failed just now. */
bool store_wants_compaction(const struct store *store);
/** Take out the next compactions. Then call compact_run() in any thread, store_compact_ready(),
 * compact_adopt() in the pool while no seal of the store is there, and store_compact_done().
 * ERR_NO_MEMORY. */
MUST_CHECK enum err store_compact_begin(struct store *store, struct compact_job **ret_job);
/**
 * As store_compact_begin(), for a segment that was fetched from another node (NULL: it has no
 * rows). Only compact_adopt() and store_compact_done() are left to do.
 *
 * segment  is taken over, on an error too
 * Errors   ERR_BUSY: a compaction or a seal is out; ERR_NOT_FOUND: that segment was not ordered, or
 *          is made already; ERR_INVALID: it is not what was ordered; ERR_NO_MEMORY
 */
MUST_CHECK enum err store_compact_fetched(struct store *store, uint64_t number,
                                          struct segment *segment, struct compact_job **ret_job);
/** Whether the job's inputs were dropped meanwhile, or may be dropped by a seal that is out. Then
 * it does not matter if the job finds them damaged or missing. */
bool store_compact_is_stale(const struct store *store, const struct compact_job *job);
/** After compact_run(): give the job the series and databases of this moment. */
void store_compact_ready(struct store *store, struct compact_job *job);
/** Readers find the new segments from now on. Frees the job. After an error (`failed` true) the
 * inputs stay, and store_wants_compaction() asks for it again some seconds later. */
void store_compact_done(struct store *store, struct compact_job *job, bool failed);

/**
 * Choose the compactions that the leader should order now. There are none while an ordered one is
 * not made here yet. Segments with rows that are due to be erased (store_proof.h) are rewritten.
 *
 * ret_compactions  room for SEAL_COMPACTIONS_MAX
 * Errors           ERR_NO_MEMORY
 */
MUST_CHECK enum err store_plan_compactions(const struct store *store,
                                           const struct compact_rules *rules,
                                           struct seal_compaction *ret_compactions,
                                           uint32_t *ret_count);

/** Estimate the bytes of a database's replaced rows that merges can free (reclaim.h).
 * ERR_NO_MEMORY. */
MUST_CHECK enum err store_replaced_bytes(const struct store *store, uint32_t database,
                                         uint64_t size_limit, uint64_t bytes_max,
                                         uint64_t *ret_bytes);

#endif

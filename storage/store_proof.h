/*
 * store_proof.h - a store's proofs, as the worker of its leader sees them. The picture is in
 *                 storage/compaction/proof.h.
 *
 * A store has one compaction or one proof out, never both: so a proof's segments stay.
 *
 * Thread    The worker that owns the shard.
 */
#ifndef STORAGE_STORE_PROOF_H
#define STORAGE_STORE_PROOF_H

#include "storage/compaction/proof.h"
#include "storage/store.h"

/**
 * Take out the segments that may have rows which are due to be erased, and that were not looked
 * into yet. Then call proof_run() in any thread, and store_proof_done(). *ret_job is NULL if there
 * are none, if a compaction or a proof is out, or if one has failed just now.
 *
 * erase_index  rows that were deleted up to this log index are due
 * Errors       ERR_NO_MEMORY
 */
MUST_CHECK enum err store_proof_begin(struct store *store, uint64_t erase_index,
                                      struct proof_job **ret_job);
/** Keep what the job has found, and free it. After an error (`failed` true) the rest of its
 * segments is looked into later. */
void store_proof_done(struct store *store, struct proof_job *job, bool failed);

/** List the segments that were found clean here. The leader orders them, so that all replicas know.
 * At most SEAL_CLEANS_MAX. ERR_NO_MEMORY. */
MUST_CHECK enum err store_plan_cleans(const struct store *store, struct seal_clean *ret_cleans,
                                      uint32_t *ret_count);

/** List the segments without a visible row, for an extended seal command: those that were found
 * emptied here, and compactions that left no rows. At most SEAL_EMPTIES_MAX. ERR_NO_MEMORY. */
MUST_CHECK enum err store_plan_empties(const struct store *store, uint64_t *ret_numbers,
                                       uint32_t *ret_count);

/** Bytes of the deletes that segments still need. */
size_t store_proof_backlog(const struct store *store);

/** Sum the sizes of a database's segments that may still contain deleted rows. ERR_NO_MEMORY. */
MUST_CHECK enum err store_deleted_bytes(const struct store *store, uint32_t database,
                                        uint64_t *ret_bytes);

#endif

/*
 * store_guard.h - whether any row of a block has been written since a log index.
 *
 * A client that writes what it has computed from stored rows must not replace a value that it has
 * not seen. Its block has the flag ENTRY_GUARDED and the index up to which it has read (entry.h).
 * The leader compares the block with all later ones before it proposes it, so nothing can come in
 * between. Two rows conflict if they have the same series and timestamp, whatever their fields.
 *
 * INVARIANTS  No conflict is missed. Later blocks that have left the head count as one, and so does
 *             a delete, since it seals. So do more later blocks than STORE_GUARD_BLOCKS_MAX.
 * Limits      The times of each run of the guarded block must ascend.
 * Thread      The worker's, at the leader.
 */
#ifndef STORAGE_STORE_GUARD_H
#define STORAGE_STORE_GUARD_H

#include "storage/block/block_reader.h"
#include "storage/store.h"

enum { STORE_GUARD_BLOCKS_MAX = 4096 };

struct store_guard;

/** Compare a block, which has not been admitted yet, with the blocks that were applied after
 * `since`. The caller frees the result. ERR_CORRUPT, ERR_NO_MEMORY. */
MUST_CHECK enum err store_guard_new(const struct store *store, struct block *block, uint64_t since,
                                    struct store_guard **ret_guard);
void store_guard_free(struct store_guard *guard); /* NULL is allowed. */

/** Compare it with an admitted entry that is not applied yet. The errors are the same. */
MUST_CHECK enum err store_guard_add(struct store_guard *guard, const struct buf *entry);

bool store_guard_has_conflict(const struct store_guard *guard);

#endif

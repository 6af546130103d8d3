/*
 * block_keys.h - finds the keys behind the forgotten IDs of a block, in the cache of the worker
 * that added its rows, or among the keys that have left that cache (evicted_keys.h).
 *
 * Thread   The sender's worker.
 */
#ifndef NODE_WRITE_INGEST_BLOCK_KEYS_H
#define NODE_WRITE_INGEST_BLOCK_KEYS_H

#include "client/common/protocol/forgotten_ids.h"
#include "node/write/ingest/block_sender.h"

/** Add the keys of those of the sender's series that are listed, and stop using their IDs. A key
 * that is not found stays missing. */
void block_keys_find(struct block_sender *sender, const struct block_series *series, uint32_t count,
                     struct forgotten_ids *list);

#endif

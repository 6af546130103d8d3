/*
 * evicted_keys.h - the keys of series that left the cache while blocks in flight have their IDs.
 *
 * A shard may still request such a key (client/common/protocol/forgotten_ids.h). Each key is kept
 * until the last block that has its series is done. Blocks are numbered by the sender's rounds.
 *
 * Memory   Keys are freed in two generations, so there are at most about twice as many as the
 *          blocks in flight need. Without memory a key is lost, and its rows fail if it is needed.
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_INGEST_EVICTED_KEYS_H
#define NODE_WRITE_INGEST_EVICTED_KEYS_H

#include "storage/base/bytes.h"

/** A zeroed struct is empty. */
struct evicted_keys {
    struct evicted_keys_generation {
        struct bytes list; /* Owned: for each series, its u64 tag in the cache and its key. */
        uint64_t round;    /* The last round that has any of them. */
    } older, newer;
};

void evicted_keys_fini(struct evicted_keys *keys);
static inline size_t evicted_keys_bytes(const struct evicted_keys *keys)
{
    return keys->older.list.size + keys->newer.list.size;
}

/** Copy the key of a series whose last block is that of `round`. */
void evicted_keys_add(struct evicted_keys *keys, uint64_t cache_tag, struct slice key,
                      uint64_t round);
/** The blocks before `round` are done. */
void evicted_keys_release(struct evicted_keys *keys, uint64_t round);

/** Read the next series. `*at` is 0 at first. The key is borrowed. False: there are no more. */
bool evicted_keys_next(const struct evicted_keys *keys, size_t *at, uint64_t *ret_cache_tag,
                       struct slice *ret_key);

#endif

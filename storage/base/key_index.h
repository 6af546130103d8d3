/*
 * key_index.h - from keys to small numbers: open addressing, 8 bytes a slot.
 *
 * The index has numbers only. The keys stay where their owner keeps them, and the index gets them
 * through `key_of`. Beside each number it keeps 32 bits of the key's hash. They rule out nearly all
 * keys that are not equal, and they tell where an entry belongs when the index grows or closes a
 * gap, so that no key has to be read for that.
 *
 *     slots  | 17, 3be1c2a7 | -- | 3, 90d20203 | 42, 71c4e8f0 | -- | ...     -- is KEY_INDEX_NONE
 *
 * Removing an entry moves later ones back instead of leaving a "deleted" slot, so lookups stay
 * short however often keys come and go.
 *
 * Thread    The owner's.
 */
#ifndef STORAGE_BASE_KEY_INDEX_H
#define STORAGE_BASE_KEY_INDEX_H

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/types.h"

#define KEY_INDEX_NONE 0xffffffffu

/** Returns the key of a number that is in the index, borrowed until the next call. */
typedef struct slice (*key_index_key_of)(const void *owner, uint32_t number);

struct key_index_slot {
    uint32_t number;    /* KEY_INDEX_NONE: the slot is empty. */
    uint32_t hash_bits; /* Bits 8 to 39 of the key's hash. */
};

struct key_index {
    struct key_index_slot *slots; /* Owned. */
    uint32_t capacity;            /* Slots: a power of two, or 0. */
    uint32_t used;                /* Slots with a number: at most 7 of 8. */
};

void key_index_fini(struct key_index *index); /* A zeroed struct is empty and valid. */

/** Memory, in bytes. */
size_t key_index_bytes(const struct key_index *index);

/** The number of a key, or KEY_INDEX_NONE. `hash` is the key's key_hash(). */
uint32_t key_index_find(const struct key_index *index, const void *owner, key_index_key_of key_of,
                        struct slice key, uint64_t hash);
/** The next number whose key may have this hash, for an owner that compares its keys itself.
 * `*probes` starts at 0. KEY_INDEX_NONE ends the search. */
uint32_t key_index_next(const struct key_index *index, uint64_t hash, uint32_t *probes);
/** The first of those numbers. */
uint32_t key_index_guess(const struct key_index *index, uint64_t hash);
/** Start fetching the slots that key_index_find() and key_index_add() will read into the cache. */
void key_index_prefetch(const struct key_index *index, uint64_t hash);

/** Make room for `more` numbers, which key_index_add() may then add. ERR_NO_MEMORY. */
MUST_CHECK enum err key_index_reserve(struct key_index *index, uint32_t more);

/** Add a number whose key is not in the index. key_index_reserve() has made room for it. */
void key_index_add(struct key_index *index, uint64_t hash, uint32_t number);

/** Remove a number that is in the index. */
void key_index_remove(struct key_index *index, uint64_t hash, uint32_t number);

#endif

/*
 * trie.h - a sorted set with snapshots: a radix tree that is copied on write.
 *
 * A branch tests the first nibble (half byte) in which the keys below it differ. So the depth is
 * bounded by the length of a key, and is about five for a million random keys.
 *
 *     snapshot --> A --> B --> "ab"        A change copies only the shared branches on its path.
 *                  '---> C <--.            Here "ac" was added, so A and B were copied, while C
 *     trie ------> A' --------'            and all items are in both versions.
 *                  '---> B' --> "ab", "ac"
 *
 * ITEMS    An item is one block from malloc() that begins with TRIE_ITEM. It is immutable once it
 *          is in a trie. Several tries may hold it, under different keys.
 * KEYS     A key has at most TRIE_KEY_MAX bytes. The keys of a trie either have the same size, or
 *          do not end with a zero byte. All calls for a trie pass the same `key_of`.
 * Owner    Items are reference-counted. A result is borrowed until its trie changes.
 * Thread   One at a time for each struct trie. Different snapshots need no synchronization.
 */
#ifndef STORAGE_BASE_TRIE_H
#define STORAGE_BASE_TRIE_H

#include <stdatomic.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/slice.h"

enum { TRIE_KEY_MAX = 64 };

/** The header of an item or a branch. Its members are private. */
struct trie_node {
    _Atomic uint32_t refs;
    uint16_t nibble_at; /* The position of the nibble that a branch tests. */
    uint16_t nibbles;   /* A bit for each value of that nibble that has a child; 0 in an item. */
};

/** The header of a new item, whose creator has its only reference. */
#define TRIE_ITEM ((struct trie_node){.refs = 1})

/** A zeroed struct is empty and valid. */
struct trie {
    struct trie_node *root; /* Owned: one reference. */
};

typedef struct slice (*trie_key_of)(const void *item);
typedef void (*trie_visit)(void *ctx, const void *item);

/** Take a reference to an item, or drop one. The last one frees it. NULL is allowed. */
void trie_ref(const void *item);
void trie_unref(const void *item);

/** Take a snapshot, in constant time. Both tries can then change independently. */
struct trie trie_share(const struct trie *trie);
void trie_fini(struct trie *trie);

/** The item with this key, or NULL. */
const void *trie_find(const struct trie *trie, trie_key_of key_of, struct slice key);
/** The item with the lowest key, or NULL. */
const void *trie_first(const struct trie *trie);
/** The item with the lowest key above this one, which need not be in the trie, or NULL. */
const void *trie_next(const struct trie *trie, trie_key_of key_of, struct slice key);
/** Visit the items that `older` lacks, in order. The branches that both share are skipped. */
void trie_each_new(const struct trie *trie, const struct trie *older, trie_key_of key_of,
                   trie_visit visit, void *ctx);

/** Add a reference to an item, in place of any with its key. ERR_NO_MEMORY changes nothing. */
MUST_CHECK enum err trie_put(struct trie *trie, trie_key_of key_of, const void *item);
/** Remove an item that is in the trie. ERR_NO_MEMORY changes nothing. */
MUST_CHECK enum err trie_remove(struct trie *trie, trie_key_of key_of, const void *item);

#endif

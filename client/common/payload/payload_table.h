/*
 * payload_table.h - a hash table whose entries can be used without a lock on the table.
 *
 *     hash --> index: linear probing --> entry in a slab, with a lock of its own
 *
 * Threads that use different entries write to no common cache line. They may search the index while
 * the table changes, because neither a slab nor an outgrown index is freed before the table. Such a
 * search can miss an entry, or reach one that has been reused, so it compares the hash after it has
 * taken the entry's lock. An entry that is not in the table is always locked.
 *
 * Memory  None until the first entry. Then about PAYLOAD_TABLE_ENTRY_COST for each of the most
 *         entries that it has had at once.
 * Thread  Any for the inline functions. The caller serializes all other
 *         calls, and must not wait for its turn while it has an entry locked.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_TABLE_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_TABLE_H

#include <stdatomic.h>

#include "storage/base/bytes.h"

enum {
    PAYLOAD_TABLE_ENTRY_SIZE = 128, /* This is also the alignment of an entry. */
    PAYLOAD_TABLE_ENTRY_COST = PAYLOAD_TABLE_ENTRY_SIZE + 48,
};

/** The private start of an entry. The rest belongs to the thread that has it locked. */
struct payload_table_entry {
    union {
        uint64_t hash;
        struct payload_table_entry *next_free;
    };
    atomic_bool is_locked;
    bool is_used; /* It was used since payload_table_evict() last passed it. */
};

/* Private. A slot is NULL, or points payload_table_tag() bytes into its entry, so that a search
 * rarely touches another entry. */
struct payload_table_index {
    struct payload_table_index *outgrown; /* Owned. */
    size_t mask;
    _Atomic(char *) slots[];
};

/** A zeroed struct is empty. The caller may read `count` and `bytes`. */
struct payload_table {
    _Alignas(64) _Atomic(struct payload_table_index *) index; /* Owned. */
    _Alignas(64) size_t count;
    size_t bytes;
    size_t hand;        /* The position in the slabs at which eviction continues. */
    struct bytes slabs; /* Owned: pointers to arrays of entries. */
    struct payload_table_entry *first_free;
};

/** All entries must have been evicted. */
void payload_table_fini(struct payload_table *table);

/** Lock an entry, and wait for that if necessary. NULL: the table does not have it. */
struct payload_table_entry *payload_table_lock(struct payload_table *table, uint64_t hash);
/** Add an entry that the table does not have, locked and zeroed. NULL: there is no memory. */
struct payload_table_entry *payload_table_add(struct payload_table *table, uint64_t hash);
/** Remove an entry, preferably one that was not used lately. The caller may read it until the next
 * payload_table_add(), and does not unlock it. NULL: all entries are in use. */
struct payload_table_entry *payload_table_evict(struct payload_table *table);

static inline size_t payload_table_tag(uint64_t hash)
{
    return (size_t)(hash >> 57);
}

static inline void payload_table_unlock(struct payload_table_entry *entry)
{
    /* This pairs with each exchange that takes the lock. */
    atomic_store_explicit(&entry->is_locked, false, memory_order_release);
}

/** Start to load the slot at which a search for this hash begins. */
static inline void payload_table_fetch_slot(struct payload_table *table, uint64_t hash)
{
    /* The load pairs with the store in grow_index(). */
    struct payload_table_index *index = atomic_load_explicit(&table->index, memory_order_acquire);

    if (index != NULL)
        __builtin_prefetch(&index->slots[hash & index->mask]);
}

/** The first entry that may have this hash, or NULL. It is not locked, and so must not be read. */
static inline const struct payload_table_entry *payload_table_guess(struct payload_table *table,
                                                                    uint64_t hash)
{
    /* The loads pair with the stores in grow_index() and set_slot(). */
    struct payload_table_index *index = atomic_load_explicit(&table->index, memory_order_acquire);
    size_t tag = payload_table_tag(hash);

    for (size_t at = (size_t)hash; index != NULL; at++) {
        char *slot = atomic_load_explicit(&index->slots[at & index->mask], memory_order_acquire);

        if (slot == NULL)
            break;
        if ((uintptr_t)slot % PAYLOAD_TABLE_ENTRY_SIZE == tag)
            return (const void *)(slot - tag);
    }
    return NULL;
}

/** Lock an entry without waiting. NULL: it is absent or locked, or the table is changing. */
static inline struct payload_table_entry *payload_table_try(struct payload_table *table,
                                                            uint64_t hash)
{
    /* The loads pair with the stores in grow_index() and set_slot(). */
    struct payload_table_index *index = atomic_load_explicit(&table->index, memory_order_acquire);
    size_t tag = payload_table_tag(hash);

    for (size_t at = (size_t)hash; index != NULL; at++) {
        char *slot = atomic_load_explicit(&index->slots[at & index->mask], memory_order_acquire);
        struct payload_table_entry *entry;

        if (slot == NULL)
            break;
        if ((uintptr_t)slot % PAYLOAD_TABLE_ENTRY_SIZE != tag)
            continue;
        entry = (void *)(slot - tag);
        if (atomic_exchange_explicit(&entry->is_locked, true, memory_order_acquire))
            break;
        if (entry->hash == hash) {
            entry->is_used = true;
            return entry;
        }
        payload_table_unlock(entry);
    }
    return NULL;
}

#endif

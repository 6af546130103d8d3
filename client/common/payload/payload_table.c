#include "client/common/payload/payload_table.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "storage/base/check.h"

enum {
    SLAB_ENTRIES = 16,
    SLAB_SIZE = SLAB_ENTRIES * PAYLOAD_TABLE_ENTRY_SIZE,
    SLOTS_MIN = 2 * SLAB_ENTRIES,
    SPINS_MAX = 200, /* A lock that takes longer has a holder that is not running. */
};

/* ---- The index ----------------------------------------------------------------------------- */

static struct payload_table_entry *get_slot(struct payload_table_index *index, size_t at)
{
    char *slot = atomic_load_explicit(&index->slots[at & index->mask], memory_order_relaxed);

    return slot != NULL ? (void *)(slot - (uintptr_t)slot % PAYLOAD_TABLE_ENTRY_SIZE) : NULL;
}

static void set_slot(struct payload_table_index *index, size_t at,
                     struct payload_table_entry *entry)
{
    char *slot = entry != NULL ? (char *)entry + payload_table_tag(entry->hash) : NULL;

    /* This pairs with the load in payload_table_try(). */
    atomic_store_explicit(&index->slots[at & index->mask], slot, memory_order_release);
}

/* The slot of a hash, or else the free one that it would get. */
static size_t find_slot(struct payload_table_index *index, uint64_t hash)
{
    for (size_t at = (size_t)hash;; at++) {
        char *slot = atomic_load_explicit(&index->slots[at & index->mask], memory_order_relaxed);

        if (slot == NULL ||
            ((uintptr_t)slot % PAYLOAD_TABLE_ENTRY_SIZE == payload_table_tag(hash) &&
             get_slot(index, at)->hash == hash))
            return at;
    }
}

/* A search ends at a free slot, so the entries that it would no longer reach move up. */
static void clear_slot(struct payload_table_index *index, size_t gap)
{
    struct payload_table_entry *entry;

    for (size_t at = gap + 1; (entry = get_slot(index, at)) != NULL; at++) {
        if (((at - (size_t)entry->hash) & index->mask) >= at - gap) {
            set_slot(index, gap, entry);
            gap = at;
        }
    }
    set_slot(index, gap, NULL);
}

/* Make sure that half of the slots are free after one more entry. */
static bool grow_index(struct payload_table *table)
{
    struct payload_table_index *old = table->index, *index;
    size_t old_count = old != NULL ? old->mask + 1 : 0;
    size_t count = old != NULL ? 2 * old_count : SLOTS_MIN;
    size_t size = sizeof *index + count * sizeof *index->slots;

    if (table->count < old_count / 2)
        return true;
    if ((index = calloc(1, size)) == NULL)
        return false;
    index->outgrown = old;
    index->mask = count - 1;
    for (size_t at = 0; at < old_count; at++) {
        struct payload_table_entry *entry = get_slot(old, at);

        if (entry != NULL)
            set_slot(index, find_slot(index, entry->hash), entry);
    }
    table->bytes += size;
    /* This pairs with the load in payload_table_try(). */
    atomic_store_explicit(&table->index, index, memory_order_release);
    return true;
}

/* ---- Slabs --------------------------------------------------------------------------------- */

static size_t capacity_of(const struct payload_table *table)
{
    return table->slabs.size / sizeof(char *) * SLAB_ENTRIES;
}

static struct payload_table_entry *entry_at(const struct payload_table *table, size_t at)
{
    char *const *slabs = (const void *)table->slabs.data;

    return (void *)(slabs[at / SLAB_ENTRIES] + at % SLAB_ENTRIES * PAYLOAD_TABLE_ENTRY_SIZE);
}

static void put_free(struct payload_table *table, struct payload_table_entry *entry)
{
    entry->next_free = table->first_free;
    table->first_free = entry;
}

static bool add_slab(struct payload_table *table)
{
    char *slab = aligned_alloc(PAYLOAD_TABLE_ENTRY_SIZE, SLAB_SIZE);
    char **link = slab != NULL ? (void *)bytes_add(&table->slabs, sizeof slab) : NULL;

    if (link == NULL) {
        table->slabs.failed = false; /* The list is intact, and a later attempt may succeed. */
        free(slab);
        return false;
    }
    *link = slab;
    table->bytes += SLAB_SIZE;
    for (size_t i = 1; i <= SLAB_ENTRIES; i++) {
        struct payload_table_entry *entry = entry_at(table, capacity_of(table) - i);

        atomic_init(&entry->is_locked, true);
        put_free(table, entry);
    }
    return true;
}

void payload_table_fini(struct payload_table *table)
{
    struct payload_table_index *index = table->index;

    CHECK(table->count == 0);
    while (index != NULL) {
        struct payload_table_index *outgrown = index->outgrown;

        free(index);
        index = outgrown;
    }
    for (size_t at = 0; at < capacity_of(table); at += SLAB_ENTRIES)
        free(entry_at(table, at));
    bytes_fini(&table->slabs);
}

/* ---- Entries ------------------------------------------------------------------------------- */

static bool try_lock(struct payload_table_entry *entry)
{
    /* This pairs with payload_table_unlock(). */
    return !atomic_exchange_explicit(&entry->is_locked, true, memory_order_acquire);
}

struct payload_table_entry *payload_table_lock(struct payload_table *table, uint64_t hash)
{
    struct payload_table_index *index = table->index;
    struct payload_table_entry *entry =
        index != NULL ? get_slot(index, find_slot(index, hash)) : NULL;

    if (entry == NULL)
        return NULL;
    for (uint32_t spins = 0; !try_lock(entry); spins++) {
        if (spins >= SPINS_MAX)
            (void)nanosleep(&(struct timespec){.tv_nsec = 1000}, NULL);
    }
    entry->is_used = true;
    return entry;
}

struct payload_table_entry *payload_table_add(struct payload_table *table, uint64_t hash)
{
    struct payload_table_entry *entry;
    size_t at;

    if (!grow_index(table) || (table->first_free == NULL && !add_slab(table)))
        return NULL;
    at = find_slot(table->index, hash);
    CHECK(get_slot(table->index, at) == NULL);
    entry = table->first_free;
    table->first_free = entry->next_free;
    table->count++;
    entry->hash = hash;
    entry->is_used = true;
    memset(entry + 1, 0, PAYLOAD_TABLE_ENTRY_SIZE - sizeof *entry);
    set_slot(table->index, at, entry);
    return entry;
}

/* The hand follows the slabs. If it followed the index, the slots ahead of it would fill up. */
struct payload_table_entry *payload_table_evict(struct payload_table *table)
{
    size_t capacity = capacity_of(table);

    for (size_t i = 0; i / 2 < capacity; i++) {
        struct payload_table_entry *entry = entry_at(table, table->hand);

        table->hand = table->hand + 1 < capacity ? table->hand + 1 : 0;
        if (!try_lock(entry))
            continue;
        if (!entry->is_used) {
            clear_slot(table->index, find_slot(table->index, entry->hash));
            put_free(table, entry);
            table->count--;
            return entry;
        }
        entry->is_used = false;
        payload_table_unlock(entry);
    }
    return NULL;
}

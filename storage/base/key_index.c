#include "storage/base/key_index.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/huge.h"

enum { CAPACITY_MIN = 8 };

/* The high bits of a hash choose the shard, and its low byte the catalog's table, so all keys of an
 * index may have those in common. The 32 bits kept here come from between, and their upper 24
 * choose the slot. An index of more than 2^24 slots also uses the lower ones. */
static uint32_t bits_of(uint64_t hash)
{
    return (uint32_t)(hash >> 8);
}

static uint32_t home_of(const struct key_index *index, uint32_t hash_bits)
{
    return (hash_bits >> 8 | hash_bits << 24) & (index->capacity - 1);
}

void key_index_fini(struct key_index *index)
{
    huge_free(index->slots, key_index_bytes(index));
    *index = (struct key_index){0};
}

size_t key_index_bytes(const struct key_index *index)
{
    return (size_t)index->capacity * sizeof *index->slots;
}

uint32_t key_index_find(const struct key_index *index, const void *owner, key_index_key_of key_of,
                        struct slice key, uint64_t hash)
{
    uint32_t hash_bits = bits_of(hash);

    if (index->capacity == 0)
        return KEY_INDEX_NONE;
    for (uint32_t at = home_of(index, hash_bits);; at = (at + 1) & (index->capacity - 1)) {
        const struct key_index_slot *slot = &index->slots[at];
        struct slice found;

        if (slot->number == KEY_INDEX_NONE)
            return KEY_INDEX_NONE;
        if (slot->hash_bits != hash_bits)
            continue;
        found = key_of(owner, slot->number);
        if (slice_equal(found, key))
            return slot->number;
    }
}

uint32_t key_index_next(const struct key_index *index, uint64_t hash, uint32_t *probes)
{
    uint32_t hash_bits = bits_of(hash), home = home_of(index, hash_bits);

    if (index->capacity == 0)
        return KEY_INDEX_NONE;
    for (;;) {
        struct key_index_slot slot = index->slots[(home + (*probes)++) & (index->capacity - 1)];

        if (slot.hash_bits == hash_bits || slot.number == KEY_INDEX_NONE)
            return slot.number;
    }
}

uint32_t key_index_guess(const struct key_index *index, uint64_t hash)
{
    return key_index_next(index, hash, &(uint32_t){0});
}

void key_index_prefetch(const struct key_index *index, uint64_t hash)
{
    uint32_t home = home_of(index, bits_of(hash));

    if (index->capacity == 0)
        return;
    /* The search for a new key often runs into the next cache line. */
    __builtin_prefetch(&index->slots[home]);
    __builtin_prefetch(
        &index->slots[(home + CACHE_LINE / sizeof *index->slots) & (index->capacity - 1)]);
}

static void put(struct key_index *index, uint32_t hash_bits, uint32_t number)
{
    uint32_t at = home_of(index, hash_bits);

    while (index->slots[at].number != KEY_INDEX_NONE)
        at = (at + 1) & (index->capacity - 1);
    index->slots[at] = (struct key_index_slot){number, hash_bits};
}

enum err key_index_reserve(struct key_index *index, uint32_t more)
{
    struct key_index grown = {.capacity = index->capacity, .used = index->used};

    /* At most seven of eight slots are used: runs stay short, and a search always ends. */
    while ((uint64_t)index->used + more > grown.capacity / 8 * 7)
        grown.capacity = grown.capacity == 0 ? CAPACITY_MIN : 2 * grown.capacity;
    if (grown.capacity == index->capacity)
        return ERR_OK;
    grown.slots = huge_alloc(key_index_bytes(&grown));
    if (grown.slots == NULL)
        return err_set(ERR_NO_MEMORY, "key index of %u slots", grown.capacity);
    memset(grown.slots, 0xff, key_index_bytes(&grown));
    for (uint32_t i = 0; i < index->capacity; i++)
        if (index->slots[i].number != KEY_INDEX_NONE)
            put(&grown, index->slots[i].hash_bits, index->slots[i].number);
    huge_free(index->slots, key_index_bytes(index));
    *index = grown;
    return ERR_OK;
}

void key_index_add(struct key_index *index, uint64_t hash, uint32_t number)
{
    CHECK(index->used < index->capacity / 8 * 7);
    put(index, bits_of(hash), number);
    index->used++;
}

void key_index_remove(struct key_index *index, uint64_t hash, uint32_t number)
{
    uint32_t mask = index->capacity - 1;
    uint32_t hole = home_of(index, bits_of(hash));

    while (index->slots[hole].number != number) {
        CHECK(index->slots[hole].number != KEY_INDEX_NONE);
        hole = (hole + 1) & mask;
    }
    /* Close the gap: move back each later entry of the run whose home is not after the gap. */
    for (uint32_t at = (hole + 1) & mask; index->slots[at].number != KEY_INDEX_NONE;
         at = (at + 1) & mask) {
        uint32_t home = home_of(index, index->slots[at].hash_bits);

        if (((at - home) & mask) < ((at - hole) & mask))
            continue;
        index->slots[hole] = index->slots[at];
        hole = at;
    }
    index->slots[hole].number = KEY_INDEX_NONE;
    index->used--;
}

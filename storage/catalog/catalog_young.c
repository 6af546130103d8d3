#include "storage/catalog/catalog_young.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/key_index.h"
#include "storage/base/varint.h"
#include "storage/catalog/young_index.h"

enum {
    PARTS = 256,            /* Hash tables that the index consists of. */
    SLOTS_CHUNK = 1 << 16,  /* Slots in a chunk. */
    SLOTS_CHUNKS = 1 << 16, /* Chunks of slots: 2^32 series. */
    KEYS_CHUNKS = 1 << 14,  /* Chunks of keys: 16 GiB. */
    /* A slot has the position of a key and a table number, each in 32 bits. Keys begin at multiples
     * of this, so that the position reaches all chunks. */
    KEY_ALIGN = 4,
    POSITION_BITS = 32,
    SERIES_BYTES = 26, /* Slot and index. */
};
static_assert((uint64_t)KEYS_CHUNKS * CATALOG_CHUNK <= (uint64_t)KEY_ALIGN << POSITION_BITS,
              "a slot has to hold every position");
static_assert(KEY_SIZE_MAX + VARINT_SIZE_MAX <= CATALOG_CHUNK, "a key does not span chunks");

/* The directories have their full size from the start (the system maps what is used), so a view can
 * read them while the worker adds chunks. */
struct catalog_young {
    atomic_uint references;
    uint32_t count;
    uint64_t end; /* Position after the last key. */
    /* Chunks that are allocated. They stay when keys are taken back. */
    uint32_t slot_chunks, key_chunks;
    struct key_index parts[PARTS];
    struct young_index tags;
    /* Only the entries of allocated chunks are initialized. */
    uint64_t *slots[SLOTS_CHUNKS];
    uint8_t *keys[KEYS_CHUNKS];
};

enum err catalog_young_new(struct catalog_young **ret_young)
{
    struct catalog_young *young = malloc(sizeof *young);

    if (young == NULL)
        return err_set(ERR_NO_MEMORY, "catalog");
    memset(young, 0, offsetof(struct catalog_young, slots));
    atomic_init(&young->references, 1);
    *ret_young = young;
    return ERR_OK;
}

struct catalog_young *catalog_young_ref(struct catalog_young *young)
{
    uint32_t before = atomic_fetch_add_explicit(&young->references, 1, memory_order_relaxed);

    CHECK(before > 0); /* The caller has one. */
    return young;
}

void catalog_young_unref(struct catalog_young *young)
{
    /* Release, and acquire at the last one: what others read came before it is freed. */
    if (young == NULL || atomic_fetch_sub_explicit(&young->references, 1, memory_order_acq_rel) > 1)
        return;
    for (size_t i = 0; i < young->slot_chunks; i++)
        free(young->slots[i]);
    for (size_t i = 0; i < young->key_chunks; i++)
        free(young->keys[i]);
    for (size_t i = 0; i < PARTS; i++)
        key_index_fini(&young->parts[i]);
    young_index_fini(&young->tags);
    free(young);
}

uint32_t catalog_young_count(const struct catalog_young *young)
{
    return young->count;
}

uint64_t catalog_young_bytes(const struct catalog_young *young)
{
    return young->end + (uint64_t)young->count * SERIES_BYTES + young_index_bytes(&young->tags);
}

struct young_index *catalog_young_index(struct catalog_young *young)
{
    return &young->tags;
}

/* ---- Slots and keys ------------------------------------------------------------------------ */

static uint64_t slot_of(const struct catalog_young *young, uint32_t number)
{
    return young->slots[number / SLOTS_CHUNK][number % SLOTS_CHUNK];
}

static uint64_t position_of(const struct catalog_young *young, uint32_t number)
{
    return (slot_of(young, number) & UINT32_MAX) * KEY_ALIGN;
}

static uint8_t *key_at(const struct catalog_young *young, uint64_t position)
{
    return young->keys[position / CATALOG_CHUNK] + position % CATALOG_CHUNK;
}

struct slice catalog_young_key(const struct catalog_young *young, uint32_t number)
{
    const uint8_t *at = key_at(young, position_of(young, number));
    uint64_t size = 0;

    at = varint_get(at, at + VARINT_SIZE_MAX, &size); /* Our own memory: no need to check it. */
    return (struct slice){(const char *)at, (size_t)size};
}

uint32_t catalog_young_table(const struct catalog_young *young, uint32_t number)
{
    return (uint32_t)(slot_of(young, number) >> POSITION_BITS);
}

uint32_t catalog_young_next_of(const struct catalog_young *young, uint32_t table, uint32_t number,
                               uint32_t end)
{
    while (number < end &&
           young->slots[number / SLOTS_CHUNK][number % SLOTS_CHUNK] >> POSITION_BITS != table)
        number++;
    return number;
}

static struct slice key_of(const void *owner, uint32_t number)
{
    return catalog_young_key(owner, number);
}

uint32_t catalog_young_find(const struct catalog_young *young, struct slice key, uint64_t hash)
{
    return key_index_find(&young->parts[hash % PARTS], young, key_of, key, hash);
}

void catalog_young_prefetch(const struct catalog_young *young, uint64_t hash)
{
    key_index_prefetch(&young->parts[hash % PARTS], hash);
}

/* ---- Adding -------------------------------------------------------------------------------- */

/* Memory for one more slot and for `size` bytes of keys in one chunk. */
static enum err make_room(struct catalog_young *young, size_t size, uint64_t *ret_position)
{
    uint64_t position = young->end;
    size_t slots = young->count / SLOTS_CHUNK;

    if (position % CATALOG_CHUNK + size > CATALOG_CHUNK)
        position = (position / CATALOG_CHUNK + 1) * CATALOG_CHUNK;
    if (position / CATALOG_CHUNK >= KEYS_CHUNKS)
        return err_set(ERR_LIMIT, "the shard's new series keys have reached the limit of %d MiB",
                       KEYS_CHUNKS);
    if (slots >= young->slot_chunks) {
        young->slots[slots] = malloc(SLOTS_CHUNK * sizeof(uint64_t));
        if (young->slots[slots] == NULL)
            return err_set(ERR_NO_MEMORY, "catalog of %u new series", young->count);
        young->slot_chunks++;
    }
    if (position / CATALOG_CHUNK >= young->key_chunks) {
        young->keys[young->key_chunks] = malloc(CATALOG_CHUNK);
        if (young->keys[young->key_chunks] == NULL)
            return err_set(ERR_NO_MEMORY, "catalog of %u new series", young->count);
        young->key_chunks++;
    }
    *ret_position = position;
    return ERR_OK;
}

enum err catalog_young_add(struct catalog_young *young, struct slice key, uint32_t table,
                           uint64_t hash)
{
    struct key_index *part = &young->parts[hash % PARTS];
    uint8_t room[VARINT_SIZE_MAX];
    size_t coded = (size_t)(varint_put(room, key.size) - room);
    uint64_t position = 0;
    enum err err;

    CHECK(key.size <= KEY_SIZE_MAX);
    DCHECK(hash == key_hash(key.data, key.size));
    DCHECK(catalog_young_find(young, key, hash) == CATALOG_YOUNG_NONE);
    err = make_room(young, coded + key.size, &position);
    if (err == ERR_OK)
        err = key_index_reserve(part, 1);
    if (err != ERR_OK)
        return err;
    memcpy(key_at(young, position), room, coded);
    memcpy(key_at(young, position) + coded, key.data, key.size);
    young->slots[young->count / SLOTS_CHUNK][young->count % SLOTS_CHUNK] =
        position / KEY_ALIGN | (uint64_t)table << POSITION_BITS;
    young->end = (position + coded + key.size + KEY_ALIGN - 1) / KEY_ALIGN * KEY_ALIGN;
    key_index_add(part, hash, young->count++);
    return ERR_OK;
}

void catalog_young_remove(struct catalog_young *young)
{
    uint32_t number = young->count - 1;
    struct slice key;
    uint64_t hash;

    CHECK(young->count > 0);
    key = catalog_young_key(young, number);
    hash = key_hash(key.data, key.size);
    key_index_remove(&young->parts[hash % PARTS], hash, number);
    young->end = position_of(young, number);
    young->count--;
}

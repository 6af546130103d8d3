/*
 * key_map.h - gives keys the numbers 0, 1, 2, ... in the order in which they are added.
 *
 * A hash table with open addressing. A slot has the upper half of the key's hash and its number, so
 * a search for a missing key reads no keys. All memory is from an arena and is freed with it.
 */
#ifndef STORAGE_BLOCK_KEY_MAP_H
#define STORAGE_BLOCK_KEY_MAP_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/types.h"
#include "storage/block/block_arena.h"

#define KEY_MAP_NONE UINT32_MAX

struct key_map {
    struct slice *keys; /* The keys, by their numbers. */
    uint64_t *slots;    /* Upper half of the hash, then number + 1; 0: empty. */
    uint32_t count;     /* How many keys there are. */
    /** Keys that `keys` can take: a power of two, or 0. There are twice as many slots. */
    uint32_t capacity;
};

/** The number of a key, or KEY_MAP_NONE. */
uint32_t key_map_find(const struct key_map *map, uint64_t hash, const void *key, size_t size);

/** Start fetching the memory that finding or adding a key will read. */
void key_map_prefetch(const struct key_map *map, uint64_t hash);

/** Add a copy of a key that is not in the map; its number is map->count. False: no memory. */
bool key_map_add(struct key_map *map, struct block_arena *arena, uint64_t hash, const void *key,
                 size_t size);

#endif

#include "storage/catalog/catalog_tables.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"

static_assert(KEY_INDEX_NONE == CATALOG_NONE, "the result of the index is returned");

enum err catalog_tables_new(struct catalog_tables **ret_list)
{
    struct catalog_tables *list = calloc(1, sizeof *list);

    if (list == NULL)
        return err_set(ERR_NO_MEMORY, "the tables of a catalog");
    atomic_init(&list->references, 1);
    *ret_list = list;
    return ERR_OK;
}

struct catalog_tables *catalog_tables_ref(struct catalog_tables *list)
{
    uint32_t before = atomic_fetch_add_explicit(&list->references, 1, memory_order_relaxed);

    CHECK(before > 0); /* The caller has one. */
    return list;
}

void catalog_tables_unref(struct catalog_tables *list)
{
    /* Release, and acquire at the last one: what others read came before it is freed. */
    if (list == NULL || atomic_fetch_sub_explicit(&list->references, 1, memory_order_acq_rel) > 1)
        return;
    for (uint32_t at = 0; at < list->count; at++)
        free((void *)(uintptr_t)catalog_tables_at(list, at)->key.data);
    for (size_t i = 0; i < CATALOG_TABLES_MAX / CATALOG_TABLES_CHUNK; i++)
        free(list->chunks[i]);
    key_index_fini(&list->index);
    free(list);
}

uint32_t catalog_tables_position(const struct catalog_tables *list, uint32_t count, uint32_t number)
{
    uint32_t low = 0;

    /* Until a lower number is forgotten, a number is its own position. */
    if (number < count && catalog_tables_at(list, number)->number == number)
        return number;
    while (low < count) {
        uint32_t middle = low + (count - low) / 2;
        uint32_t found = catalog_tables_at(list, middle)->number;

        if (found == number)
            return middle;
        if (found < number)
            low = middle + 1;
        else
            count = middle;
    }
    return CATALOG_NONE;
}

static struct slice key_of(const void *list, uint32_t position)
{
    return catalog_tables_at(list, position)->key;
}

uint32_t catalog_tables_find(const struct catalog_tables *list, struct slice key)
{
    return key_index_find(&list->index, list, key_of, key, key_hash(key.data, key.size));
}

enum err catalog_tables_append(struct catalog_tables *list, const struct table_entry *entry)
{
    uint64_t hash = key_hash(entry->key.data, entry->key.size);
    struct table_entry **chunk, *added;
    char *key;

    CHECK(list->count == 0 || catalog_tables_at(list, list->count - 1)->number < entry->number);
    if (list->count >= CATALOG_TABLES_MAX)
        return err_set(ERR_LIMIT, "the shard has reached the limit of %u tables", list->count);
    chunk = &list->chunks[list->count / CATALOG_TABLES_CHUNK];
    if (*chunk == NULL)
        *chunk = malloc(CATALOG_TABLES_CHUNK * sizeof **chunk);
    key = malloc(entry->key.size + 1);
    if (*chunk == NULL || key == NULL || key_index_reserve(&list->index, 1) != ERR_OK) {
        free(key);
        return err_set(ERR_NO_MEMORY, "catalog of %u tables", list->count);
    }
    added = catalog_tables_at(list, list->count);
    *added = *entry;
    added->key.data = memcpy(key, entry->key.data, entry->key.size);
    added->hash = (uint32_t)hash;
    key_index_add(&list->index, hash, list->count++);
    return ERR_OK;
}

void catalog_tables_pop(struct catalog_tables *list)
{
    struct slice key;

    CHECK(list->count > 0);
    key = catalog_tables_at(list, --list->count)->key;
    key_index_remove(&list->index, key_hash(key.data, key.size), list->count);
    free((void *)(uintptr_t)key.data);
}

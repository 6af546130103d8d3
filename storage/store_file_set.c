#include "storage/store_file_set.h"

#include <stdlib.h>

#include "storage/base/bytes.h"

void store_file_set_fini(struct store_file_set *set)
{
    free(set->items);
    key_index_fini(&set->index);
    *set = (struct store_file_set){0};
}

static struct slice name_of(const void *set, uint32_t at)
{
    return slice_from_text(((const struct store_file_set *)set)->items[at].name);
}

static uint32_t find(const struct store_file_set *set, struct slice name)
{
    return key_index_find(&set->index, set, name_of, name, key_hash(name.data, name.size));
}

enum err store_file_set_put(struct store_file_set *set, const struct store_file *file)
{
    struct store_file_item item = {.file = *file};
    struct slice name;
    uint32_t at;

    store_file_name(file, item.name);
    name = slice_from_text(item.name);
    at = find(set, name);
    if (at == KEY_INDEX_NONE) {
        if (!ARRAY_GROW(set->items, set->capacity, set->count, 64) ||
            key_index_reserve(&set->index, 1) != ERR_OK)
            return err_set(ERR_NO_MEMORY, "a list of %u files", set->count + 1);
        at = set->count++;
        key_index_add(&set->index, key_hash(name.data, name.size), at);
    }
    set->items[at] = item;
    return ERR_OK;
}

enum err store_file_set_put_all(struct store_file_set *set, const struct manifest *manifest)
{
    struct store_file *files = NULL;
    uint32_t count = 0;
    enum err err = store_files_of(manifest, &files, &count);

    if (err == ERR_OK && !ARRAY_RESERVE(set->items, set->capacity, set->count + count))
        err = err_set(ERR_NO_MEMORY, "a list of %u files", set->count + count);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++)
        err = store_file_set_put(set, &files[i]);
    free(files);
    return err;
}

const struct store_file *store_file_set_find(const struct store_file_set *set, const char *name)
{
    uint32_t at = find(set, slice_from_text(name));

    return at == KEY_INDEX_NONE ? NULL : &set->items[at].file;
}

const struct store_file *store_file_set_find_same(const struct store_file_set *set,
                                                  const struct store_file_item *item)
{
    const struct store_file *found = store_file_set_find(set, item->name);

    return found != NULL && store_file_is(found, &item->file) ? found : NULL;
}

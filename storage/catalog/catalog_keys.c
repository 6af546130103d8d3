#include "storage/catalog/catalog_keys.h"

#include "storage/base/check.h"
#include "storage/base/varint.h"
#include "storage/catalog/catalog_parts.h"

void catalog_keys_init(struct catalog_keys *keys)
{
    keys->run = NULL;
    keys->codes.shape = NULL;
    keys->side = false;
}

/* Open the group of a series, and return its shape. NULL: the run is corrupt. */
static const struct catalog_run_shape *find_shape(struct catalog_keys *keys,
                                                  const struct catalog_run *run, uint32_t slot)
{
    uint32_t number;

    if (keys->run != run || keys->group_at != slot / CATALOG_GROUP) {
        keys->group_at = slot / CATALOG_GROUP;
        keys->run = catalog_run_group(run, keys->group_at, &keys->group) ? run : NULL;
        if (keys->run == NULL)
            return NULL;
    }
    number = catalog_group_value(&keys->group, 0, slot % CATALOG_GROUP);
    return number < run->header.shapes && run->shapes[number].tags <= keys->group.columns
               ? &run->shapes[number]
               : NULL;
}

/* Write a tag at offset `size` of a key, and return its size. 0: the run is corrupt. */
static uint32_t put_tag(const struct catalog_run_name *name, uint32_t rank, char *key, size_t size)
{
    struct catalog_values_walk walk;
    struct slice value = catalog_values_get(&name->values, rank, &walk);
    char *at = key + size;

    if (value.data == NULL || size + name->coded.size + value.size > KEY_SIZE_MAX)
        return 0;
    memcpy(at, name->coded.data, name->coded.size);
    at = (char *)varint_put((uint8_t *)at + name->coded.size, value.size);
    memcpy(at, value.data, value.size);
    return (uint32_t)(at + value.size - (key + size));
}

/* Write the key into the other buffer, and return its size. 0: the run is corrupt. */
static size_t put_key(struct catalog_keys *keys, const struct catalog_run_shape *shape, uint32_t at)
{
    struct slice table = keys->run->tables[shape->table].key;
    bool is_alike = shape == keys->codes.shape;
    /* The bytes that come next and are known, but have not been copied yet. */
    struct slice same = {is_alike ? keys->buffers[keys->side] : table.data, table.size};
    char *key = keys->buffers[!keys->side];
    size_t size = 0;

    for (uint32_t i = 0; i < shape->tags; i++) {
        uint32_t rank = catalog_group_value(&keys->group, 1 + i, at);

        if (is_alike && rank == keys->codes.ranks[i]) {
            same.size += keys->sizes[i];
            continue;
        }
        if (size + same.size > KEY_SIZE_MAX)
            return 0;
        if (same.size > 0)
            memcpy(key + size, same.data, same.size);
        size += same.size;
        same = (struct slice){same.data + (is_alike ? same.size + keys->sizes[i] : 0), 0};
        keys->codes.ranks[i] = rank;
        keys->sizes[i] = put_tag(&keys->run->names[shape->names[i]], rank, key, size);
        if (keys->sizes[i] == 0)
            return 0;
        size += keys->sizes[i];
    }
    if (size + same.size > KEY_SIZE_MAX)
        return 0;
    memcpy(key + size, same.data, same.size);
    return size + same.size;
}

struct slice catalog_keys_get(struct catalog_keys *keys, const struct catalog_view *view,
                              uint32_t id)
{
    const struct catalog_run_shape *shape;
    const struct catalog_part *part;
    uint32_t slot = 0;
    size_t size;

    CHECK(id < view->count);
    part = catalog_parts_locate(view->parts, id, &slot);
    if (part == NULL || part->run == NULL || slot >= part->run->header.count)
        return catalog_view_key(view, id, keys->buffers[!keys->side]);
    shape = find_shape(keys, part->run, slot);
    size = shape != NULL ? put_key(keys, shape, slot % CATALOG_GROUP) : 0;
    keys->codes.shape = size > 0 ? shape : NULL;
    keys->side = !keys->side;
    return (struct slice){keys->buffers[keys->side], size};
}

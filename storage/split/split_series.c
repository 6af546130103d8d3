/*
 * Divides the series of a parent among its children.
 *
 * A segment is sorted by table number and then by series ID, and a catalog numbers its tables by
 * their first series. Each child therefore gets its series in the parent's order of table and ID.
 * Its tables and series then sort as they did in the parent, and one pass over a segment can write
 * the segments of all children.
 */
#include <stdio.h>
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/catalog/catalog_run.h"
#include "storage/snapshot/retired.h"
#include "storage/split/split_internal.h"

/* New keys are written to a run once they have this many bytes. */
enum { KEYS_BYTES_MAX = 16 << 20 };

static enum err place(struct split_parent *parent, uint32_t position, char *buffer)
{
    const struct split_options *options = parent->options;
    const struct catalog_view *view = &parent->catalog.view;
    uint32_t id = catalog_view_id(view, position), shard;
    struct slice key;

    parent->shards[position] = SPLIT_NO_SHARD;
    if (retired_has(parent->manifest.retired, position))
        return ERR_OK;
    key = catalog_view_key(view, id, buffer);
    shard = split_shard_of(options, key);
    if (key.size == 0 || shard / options->factor != options->shard)
        return err_set(ERR_CORRUPT, "series %u of the catalog does not belong to shard %u of %u",
                       id, options->shard, options->shards);
    parent->shards[position] = (uint16_t)shard;
    parent->order[parent->order_count++] = (uint64_t)catalog_view_table(view, id) << 32 | position;
    return ERR_OK;
}

static enum err number(struct split_parent *parent)
{
    uint32_t factor = parent->options->factor;
    uint32_t *counts = calloc(factor, sizeof *counts);

    if (counts == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for %u shards", factor);
    qsort(parent->order, parent->order_count, sizeof *parent->order, array_compare_u64);
    for (uint32_t i = 0; i < parent->order_count; i++) {
        uint32_t position = (uint32_t)parent->order[i];

        parent->ids[position] = counts[parent->shards[position] % factor]++;
    }
    free(counts);
    return ERR_OK;
}

enum err split_series_plan(struct split_parent *parent)
{
    uint32_t count = parent->catalog.view.series;
    char buffer[CATALOG_KEY_ROOM];
    enum err err = ERR_OK;

    parent->shards = calloc((size_t)count + 1, sizeof *parent->shards);
    parent->ids = calloc((size_t)count + 1, sizeof *parent->ids);
    parent->order = calloc((size_t)count + 1, sizeof *parent->order);
    if (parent->shards == NULL || parent->ids == NULL || parent->order == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for %u series", count);
    for (uint32_t position = 0; position < count && err == ERR_OK; position++)
        err = place(parent, position, buffer);
    return err == ERR_OK ? number(parent) : err;
}

uint32_t split_series_find(const struct split_parent *parent, uint32_t id, uint32_t *ret_id)
{
    uint32_t position = catalog_view_position(&parent->catalog.view, id);

    if (position == CATALOG_NONE)
        return SPLIT_NO_SHARD;
    *ret_id = parent->ids[position];
    return parent->shards[position];
}

/* ---- A child's catalog --------------------------------------------------------------------- */

struct writing {
    const struct disk *disk;
    struct split_child *child;
    struct catalog *catalog;
    struct catalog_run *runs[CATALOG_FILES_MAX]; /* Those of the child's manifest; counted. */
};

/* The new run replaces the last ones of `before`, as it does in a seal. */
static enum err take_run(struct writing *writing, const struct catalog_files *before,
                         struct catalog_run *run)
{
    uint32_t last = writing->child->manifest.catalog.count - 1;
    enum err err = catalog_adopt(writing->catalog, run);

    for (uint32_t i = last; i < before->count; i++) {
        char name[CATALOG_FILE_NAME_SIZE], path[SPLIT_PATH_SIZE + CATALOG_FILE_NAME_SIZE];

        catalog_run_unref(writing->runs[i]);
        writing->runs[i] = NULL;
        catalog_file_name(&before->files[i], name);
        (void)snprintf(path, sizeof path, "%s/%s", writing->child->dir, name);
        if (err == ERR_OK)
            err = writing->disk->remove(writing->disk->ctx, path);
    }
    writing->runs[last] = run;
    return err;
}

static enum err flush(struct writing *writing)
{
    struct manifest *manifest = &writing->child->manifest;
    const struct catalog_files before = manifest->catalog;
    const struct catalog_file_options options = {.disk = writing->disk,
                                                 .dir = writing->child->dir,
                                                 .shard = manifest->shard,
                                                 .small = CATALOG_FILE_SMALL_LEVEL_9};
    struct catalog_change change = {0};
    struct catalog_view view = {0};
    enum err err;

    if (catalog_count(writing->catalog) == catalog_files_end(&before))
        return ERR_OK;
    err = catalog_freeze(writing->catalog, &view);
    if (err == ERR_OK)
        err = catalog_file_write(&options, &view, &manifest->catalog, writing->runs, &change);
    catalog_view_fini(&view);
    return err == ERR_OK ? take_run(writing, &before, change.run) : err;
}

static enum err add_keys(const struct split_parent *parent, struct writing *writing)
{
    const struct catalog_view *view = &parent->catalog.view;
    char buffer[CATALOG_KEY_ROOM];
    uint64_t bytes = 0;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < parent->order_count && err == ERR_OK; i++) {
        uint32_t position = (uint32_t)parent->order[i];
        struct slice key;

        if (parent->shards[position] != writing->child->manifest.shard)
            continue;
        CHECK(catalog_count(writing->catalog) == parent->ids[position]);
        key = catalog_view_key(view, catalog_view_id(view, position), buffer);
        err = catalog_add(writing->catalog, key, key_table_size(key.data, key.size),
                          key_hash(key.data, key.size));
        if (err != ERR_OK)
            return err;
        catalog_confirm(writing->catalog);
        bytes += key.size;
        if (bytes >= KEYS_BYTES_MAX) {
            err = flush(writing);
            bytes = 0;
        }
    }
    return err == ERR_OK ? flush(writing) : err;
}

enum err split_series_write(const struct split_parent *parent, struct split_child *child)
{
    struct writing writing = {.disk = parent->options->disk, .child = child};
    enum err err = catalog_new(&writing.catalog);

    if (err == ERR_OK)
        err = add_keys(parent, &writing);
    catalog_free(writing.catalog);
    for (uint32_t i = 0; i < CATALOG_FILES_MAX; i++)
        catalog_run_unref(writing.runs[i]);
    if (err == ERR_OK)
        err = catalog_folder_load(writing.disk, child->dir, &child->manifest, &child->catalog);
    return err == ERR_OK ? database_map_extend(&child->databases, &child->catalog.view) : err;
}

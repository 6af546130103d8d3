#include "storage/split/split.h"

#include <stdio.h>
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/disk/dry_disk.h"
#include "storage/snapshot/cutoffs.h"
#include "storage/split/split_internal.h"

struct split {
    struct split_parent parent;
    struct dry_disk dry;
    struct split_child children[SPLIT_BATCH];
    struct split_usage *usages; /* Owned, by the parent's number of the database. */
};

/* ---- The parent ---------------------------------------------------------------------------- */

static enum err open_parent(struct split *split)
{
    struct split_parent *parent = &split->parent;
    const struct split_options *options = parent->options;
    enum err err = manifest_load(parent->disk, options->parent, options->shard, &parent->manifest);

    if (err == ERR_OK)
        err =
            catalog_folder_load(parent->disk, options->parent, &parent->manifest, &parent->catalog);
    if (err == ERR_OK)
        err = database_map_extend(&parent->databases, &parent->catalog.view);
    if (err != ERR_OK)
        return err;
    split->usages = calloc((size_t)parent->databases.count + 1, sizeof *split->usages);
    if (split->usages == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for %u databases", parent->databases.count);
    return split_series_plan(parent);
}

static void close_parent(struct split_parent *parent)
{
    free(parent->order);
    free(parent->ids);
    free(parent->shards);
    database_map_fini(&parent->databases);
    catalog_folder_close(&parent->catalog);
    manifest_fini(&parent->manifest);
}

/* ---- Usage --------------------------------------------------------------------------------- */

static uint64_t bytes_of(const struct manifest *manifest, uint32_t database)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < manifest->segment_count; i++)
        bytes += manifest->segments[i].database == database ? manifest->segments[i].size : 0;
    return bytes;
}

static void add_usage(struct split *split, const struct split_child *child)
{
    for (uint32_t database = 0; database < child->databases.count; database++) {
        struct slice name = child->databases.names[database];
        uint32_t at = database_map_find(&split->parent.databases, name);
        uint64_t series = catalog_database_series(child->catalog.catalog, name);
        uint64_t bytes = bytes_of(&child->manifest, database);
        struct split_usage *usage;

        CHECK(at != DATABASE_NONE);
        usage = &split->usages[at];
        usage->series += series;
        usage->series_most = max_u64(usage->series_most, series);
        usage->bytes += bytes;
        usage->bytes_most = max_u64(usage->bytes_most, bytes);
    }
}

static enum err report_usage(struct split *split)
{
    const struct split_parent *parent = &split->parent;
    uint64_t series = 0;
    enum err err = ERR_OK;

    for (uint32_t at = 0; at < parent->databases.count && err == ERR_OK; at++) {
        struct split_usage *usage = &split->usages[at];

        series += usage->series;
        usage->database = parent->databases.names[at];
        usage->parent_bytes = bytes_of(&parent->manifest, at);
        if (usage->series > 0)
            err = parent->options->on_usage(parent->options->arg, usage);
    }
    CHECK(err != ERR_OK || series == parent->order_count);
    return err;
}

/* ---- The children -------------------------------------------------------------------------- */

static enum err begin_child(const struct split_parent *parent, uint32_t shard,
                            struct split_child *child)
{
    const struct split_options *options = parent->options;
    const struct manifest *from = &parent->manifest;
    struct manifest *manifest = &child->manifest;
    enum err err;

    *manifest = (struct manifest){.shard = shard,
                                  .sealed_index = from->sealed_index,
                                  .next_segment = from->next_segment,
                                  .chain = from->chain,
                                  .compactions.upgraded_from = from->compactions.upgraded_from,
                                  .compactions.sparse_from = from->compactions.sparse_from};
    if (split_is_first(parent, child)) {
        manifest->rows = from->rows;
        manifest->points = from->points;
    }
    if (snprintf(child->dir, sizeof child->dir, "%s/shard-%u", options->to, shard) >=
        (int)sizeof child->dir)
        return err_set(ERR_INVALID, "the path %.64s... is too long", options->to);
    bytes_put_u32(&manifest->producers, 0);
    err = manifest->producers.failed ? err_set(ERR_NO_MEMORY, "no memory for a manifest")
                                     : cutoffs_copy(&from->cutoffs, &manifest->cutoffs);
    if (err == ERR_OK)
        err = options->disk->make_dir(options->disk->ctx, child->dir);
    return err == ERR_OK ? split_series_write(parent, child) : err;
}

static enum err finish_child(struct split *split, struct split_child *child)
{
    enum err err = split_marks_inherit(&split->parent, child);

    add_usage(split, child);
    return err == ERR_OK ? manifest_save(&child->manifest, split->parent.options->disk, child->dir)
                         : err;
}

static void close_child(struct split_child *child)
{
    database_map_fini(&child->databases);
    catalog_folder_close(&child->catalog);
    manifest_fini(&child->manifest);
}

static enum err write_children(struct split *split, uint32_t first, uint32_t count)
{
    const struct split_parent *parent = &split->parent;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < count && err == ERR_OK; i++)
        err = begin_child(parent, first + i, &split->children[i]);
    for (uint32_t i = 0; i < parent->manifest.segment_count && err == ERR_OK; i++)
        err = split_segment_run(parent, &parent->manifest.segments[i], split->children, count);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++)
        err = finish_child(split, &split->children[i]);
    for (uint32_t i = 0; i < count; i++)
        close_child(&split->children[i]);
    return err;
}

enum err split_run(const struct split_options *options)
{
    struct split *split = calloc(1, sizeof *split);
    uint32_t first = options->shard * options->factor, end = first + options->factor;
    enum err err;

    CHECK(options->shard < options->shards);
    CHECK(options->factor >= 1);
    CHECK((uint64_t)options->shards * options->factor < SPLIT_NO_SHARD);
    if (split == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to split shard %u", options->shard);
    split->parent.options = options;
    split->parent.disk = dry_disk_init(&split->dry, options->disk);
    err = open_parent(split);
    for (; first < end && err == ERR_OK; first += SPLIT_BATCH)
        err = write_children(split, first, min_u32(end - first, SPLIT_BATCH));
    if (err == ERR_OK)
        err = options->disk->sync_dir(options->disk->ctx, options->to);
    if (err == ERR_OK)
        err = report_usage(split);
    close_parent(&split->parent);
    free(split->usages);
    free(split);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "shard %u", options->shard);
}

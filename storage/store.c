#include "storage/store.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/catalog/catalog_file.h"
#include "storage/catalog/catalog_run.h"
#include "storage/snapshot/head_segment.h"
#include "storage/snapshot/snapshot.h"
#include "storage/store_damage.h"
#include "storage/store_history.h"
#include "storage/store_internal.h"
#include "storage/store_mixed.h"
#include "storage/store_repack.h"

enum {
    PATH_SIZE = 4096,
    /* Bytes for merged rows. With an open block and the group being built, a seal takes about 64
     * MB. */
    SEAL_MEMORY = 48 * 1024 * 1024,
    BLOCK_BYTES = 512,  /* A block's buf, and its slots in the head, group, seal and snapshots. */
    ROUNDING_PARTS = 8, /* The allocator rounds sizes up, by an eighth on average. */
};

/* ---- Opening ------------------------------------------------------------------------------- */

/* Start a shard without a manifest. A new shard writes its manifest before anything else, so if
 * there are data files, the manifest was lost. */
static enum err begin_shard(struct store *store)
{
    const struct disk *disk = store->options.disk;
    enum err err = store_check_empty(store);

    if (err != ERR_OK)
        return err;
    store->sealer.manifest = (struct manifest){.shard = store->options.shard, .next_segment = 1};
    producers_encode(store->producers, &store->sealer.manifest.producers);
    return manifest_save(&store->sealer.manifest, disk, store->dir);
}

static enum err load_producers(struct store *store)
{
    const struct bytes *stored = &store->sealer.manifest.producers;
    struct reader reader = reader_on(stored->data, stored->size);
    enum err err = producers_decode(store->producers, &reader);

    if (err == ERR_OK && !reader_done(&reader))
        err =
            err_set(ERR_CORRUPT, "%zu unexpected bytes after the producers", reader_left(&reader));
    return err == ERR_OK ? ERR_OK : err_wrap(err, "%s/%s", store->dir, MANIFEST_NAME);
}

static enum err load_catalog(struct store *store)
{
    struct sealer *sealer = &store->sealer;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < sealer->manifest.catalog.count && err == ERR_OK; i++) {
        char name[CATALOG_FILE_NAME_SIZE], path[PATH_SIZE];

        catalog_file_name(&sealer->manifest.catalog.files[i], name);
        (void)snprintf(path, sizeof path, "%s/%s", store->dir, name);
        err = disk_settle(sealer->disk, path);
        if (err == ERR_OK || err == ERR_NOT_FOUND) /* Opening says what is missing. */
            err = catalog_file_open(sealer->disk, store->dir, store->options.shard,
                                    &sealer->manifest.catalog.files[i], &sealer->runs[i]);
        if (err == ERR_OK)
            err = catalog_load(store->catalog, sealer->runs[i]);
    }
    return err == ERR_OK ? catalog_files_loaded(&sealer->manifest.catalog, store->catalog) : err;
}

static enum err check_database(const struct store *store, const struct segment_info *info)
{
    if (info->database < store->databases.count)
        return ERR_OK;
    return err_set(ERR_CORRUPT, "%s/%s: segment %" PRIu64 " is of database %u of %u", store->dir,
                   MANIFEST_NAME, info->number, info->database, store->databases.count);
}

static enum err load_databases(struct store *store)
{
    const struct manifest *manifest = &store->sealer.manifest;
    struct catalog_view view = catalog_view(store->catalog);
    enum err err = database_map_extend(&store->databases, &view);

    catalog_view_fini(&view);
    if (err == ERR_OK)
        err = cutoffs_copy(&manifest->cutoffs, &store->cutoffs);
    if (err == ERR_OK)
        err = store_databases_changed(store);
    if (err == ERR_OK)
        err = store_retired_load(store, manifest->retired);
    if (err == ERR_OK)
        err = marks_load(&store->marks, &manifest->marks);
    store->cutoff_max_ns = cutoffs_max(&store->cutoffs);
    bytes_put(&store->tombstones, manifest->tombstones.data, manifest->tombstones.size);
    if (err == ERR_OK && store->tombstones.failed)
        err = err_set(ERR_NO_MEMORY, "tombstones");
    if (err == ERR_OK)
        err = compactions_copy(&manifest->compactions, &store->compactions);
    for (uint32_t i = 0; i < manifest->segment_count && err == ERR_OK; i++)
        err = check_database(store, &manifest->segments[i]);
    for (uint32_t i = 0; i < manifest->compactions.count && err == ERR_OK; i++)
        err = check_database(store, &manifest->compactions.items[i].info);
    return err;
}

static enum err load(struct store *store)
{
    const struct disk *disk = store->options.disk;
    struct manifest *manifest = &store->sealer.manifest;
    enum err err = manifest_load(disk, store->dir, store->options.shard, manifest);

    if (err == ERR_NOT_FOUND)
        err = begin_shard(store);
    else if (err == ERR_OK)
        err = load_producers(store);
    if (err == ERR_OK)
        err = store_rename_wrapped(disk, store->dir, manifest);
    if (err == ERR_OK)
        err = load_catalog(store);
    if (err == ERR_OK)
        err = load_databases(store);
    return err == ERR_OK ? store_load_segments(store) : err;
}

/* Make the folder, and sync the one above it, so that its name survives a crash. */
static enum err make_dir(const struct store *store)
{
    const struct disk *disk = store->options.disk;
    enum err err = disk->make_dir(disk->ctx, store->dir);

    return err == ERR_OK ? disk_sync_parent(disk, store->dir) : err;
}

static enum err open_in(struct store *store)
{
    enum err err;

    if (strlen(store->dir) > PATH_SIZE - 64)
        return err_set(ERR_INVALID, "the directory name of %zu bytes is too long",
                       strlen(store->dir));
    err = catalog_new(&store->catalog);
    if (err == ERR_OK)
        err = producers_new(store->options.producers_max, &store->producers);
    if (err == ERR_OK)
        err = make_dir(store);
    return err == ERR_OK ? load(store) : err;
}

static enum err store_new(const struct store_options *options, struct store **ret_store)
{
    struct store *store = calloc(1, sizeof *store);

    CHECK(options->disk != NULL);
    CHECK(options->dir != NULL);
    if (store != NULL)
        store->dir = strdup(options->dir);
    if (store == NULL || store->dir == NULL) {
        free(store);
        return err_set(ERR_NO_MEMORY, "store of shard %u", options->shard);
    }
    store->options = *options;
    store->options.dir = store->dir;
    store->sealer = (struct sealer){.disk = options->disk,
                                    .dir = store->dir,
                                    .lock = PTHREAD_MUTEX_INITIALIZER,
                                    .memory = SEAL_MEMORY,
                                    .cancel = options->cancel};
    if (options->seal_memory > 0 && options->seal_memory < SEAL_MEMORY)
        store->sealer.memory = options->seal_memory;
    last_cache_init(&store->last, options->last_bytes / 8 * 7);
    last_sets_init(&store->last_sets, options->last_bytes / 8);
    *ret_store = store;
    return ERR_OK;
}

/* Finish opening: apply will go on where the manifest ends. After an error, close the store. */
static enum err opened(struct store *store, enum err err, struct store **ret_store)
{
    if (err != ERR_OK) {
        if (err == ERR_CORRUPT)
            err = err_wrap(err,
                           "shard %u is corrupt: see docs/operate/repair.md for how to repair it",
                           store->options.shard);
        else
            err = err_wrap(err, "shard %u", store->options.shard);
        store_close(store);
        return err;
    }
    store->applied_index = store->sealed_index = store->frozen_index =
        store->sealer.manifest.sealed_index;
    store->chain = store->sealer.manifest.chain;
    store->rows = store->sealer.manifest.rows;
    store->points = store->sealer.manifest.points;
    store_suspect_all(store);
    *ret_store = store;
    return ERR_OK;
}

enum err store_open(const struct store_options *options, struct store **ret_store)
{
    struct store *store = NULL;
    enum err err = store_new(options, &store);

    return err == ERR_OK ? opened(store, open_in(store), ret_store) : err;
}

enum err store_open_waiting(const struct store_options *options, struct store **ret_store)
{
    struct store *store = NULL;
    enum err err = store_new(options, &store);

    if (err != ERR_OK)
        return err;
    store->waiting = true;
    err = catalog_new(&store->catalog);
    if (err == ERR_OK)
        err = producers_new(options->producers_max, &store->producers);
    if (err == ERR_OK)
        err = manifest_load(options->disk, store->dir, options->shard, &store->sealer.manifest);
    return opened(store, err, ret_store);
}

void store_close(struct store *store)
{
    CHECK(store->seals_out == 0);
    CHECK(!store->compacting);
    CHECK(store->repack.job == NULL);
    store_repack_drop(store);
    store_history_fini(store);
    while (store->seals != NULL) {
        struct seal_job *before = store->seals->before;

        seal_job_free(store->seals);
        store->seals = before;
    }
    for (uint32_t i = 0; i < store->segment_count; i++)
        segment_unref(store->segments[i]);
    free(store->segments);
    for (uint32_t i = 0; i < store->timeline_capacity; i++)
        store_drop_timeline(store, i);
    free(store->timelines);
    compactions_fini(&store->compactions);
    database_map_fini(&store->databases);
    free(store->usages);
    key_index_fini(&store->places);
    bytes_fini(&store->cutoffs);
    store_retired_fini(store);
    store_quota_fini(store);
    store_alerts_fini(store);
    store_mixed_free(store->mixed);
    free(store->retiring.ids);
    store_sweep_fini(store);
    buf_unref(store->forgetting.absent);
    catalog_tally_fini(&store->forgetting.tally);
    bytes_fini(&store->tombstones);
    marks_fini(&store->marks);
    head_fini(&store->head);
    last_cache_fini(&store->last);
    last_follow_fini(&store->last_follow);
    last_sets_fini(&store->last_sets);
    block_newest_fini(&store->last_block);
    tentative_fini(&store->tentative);
    producers_free(store->producers);
    catalog_free(store->catalog);
    for (uint32_t i = 0; i < CATALOG_FILES_MAX; i++)
        catalog_run_unref(store->sealer.runs[i]);
    manifest_fini(&store->sealer.manifest);
    (void)pthread_mutex_destroy(&store->sealer.lock);
    free(store->dir);
    free(store);
}

/* ---- Looking ------------------------------------------------------------------------------- */

uint64_t store_sealed_index(const struct store *store)
{
    return store->sealed_index;
}

uint64_t store_applied_index(const struct store *store)
{
    return store->applied_index;
}

uint32_t store_find_series(const struct store *store, const void *key, size_t size, uint64_t hash)
{
    uint32_t id = catalog_find(store->catalog, key, size, hash);

    /* A tentative id may be taken back, so callers must not see it. */
    return id < catalog_count(store->catalog) ? id : BLOCK_ID_NONE;
}

void store_next_keys(const struct block_view *view, size_t *at, struct store_keys *ret_keys)
{
    struct slice key;

    ret_keys->count = 0;
    while (ret_keys->count < CATALOG_BATCH && block_view_next_key(view, at, &key.data, &key.size))
        ret_keys->keys[ret_keys->count++] = key;
}

void store_find_keys(const struct store *store, struct store_keys *keys)
{
    for (uint32_t i = 0; i < keys->count; i++)
        keys->hashes[i] = key_hash(keys->keys[i].data, keys->keys[i].size);
    catalog_find_batch(store->catalog, keys->keys, keys->hashes, keys->count, keys->ids);
}

void store_stats(const struct store *store, struct store_stats *ret_stats)
{
    uint32_t tentative = catalog_total(store->catalog) - catalog_count(store->catalog);
    struct store_stats stats = {.series = catalog_series(store->catalog) - tentative,
                                .tables = catalog_tables(store->catalog),
                                .retired_series = store->retired.total,
                                .head_blocks = store->head.count,
                                .head_bytes = store->head.bytes,
                                .head_rows = store->head.rows,
                                .segments = store->segment_count,
                                .segment_bytes = store->segment_bytes,
                                .segment_rows = store->segment_rows,
                                .applied_index = store->applied_index,
                                .sealed_index = store->sealed_index,
                                .rows = store->rows,
                                .points = store->points,
                                .chain = store->chain,
                                .tombstones = tombstones_count(&store->tombstones),
                                .last_series = store->last.series,
                                .last_bytes = last_cache_bytes(&store->last) +
                                              last_follow_bytes(&store->last_follow) +
                                              store->last_sets.bytes,
                                .sealing = store->seals_out > 0};

    for (uint32_t i = 0; i < store->compactions.count; i++)
        stats.compactions += store->compactions.items[i].input_count > 0;
    *ret_stats = stats;
}

struct store_memory store_memory(const struct store *store)
{
    const struct head *head = &store->head;
    uint64_t series = catalog_new_bytes(store->catalog);

    return (struct store_memory){.bytes = head->bytes + head->bytes / ROUNDING_PARTS +
                                          (uint64_t)head->count * BLOCK_BYTES + series,
                                 .series_bytes = series,
                                 .frozen = store->seals != NULL};
}

static bool needs_all(const struct query *query)
{
    return query == NULL || query->about == QUERY_DATABASES;
}

static bool reads_sources(const struct query *query)
{
    return query->about == QUERY_ROWS || query->changes.on;
}

/* False: there is no memory, here and below. */
static bool add_all_segments(struct snapshot *snapshot, const struct store *store)
{
    snapshot->segments = malloc(((size_t)store->segment_count + 1) * sizeof(struct segment *));
    for (uint32_t i = 0; snapshot->segments != NULL && i < store->segment_count; i++)
        if (!store_is_gone(store, segment_info(store->segments[i])))
            snapshot->segments[snapshot->segment_count++] = segment_ref(store->segments[i]);
    return snapshot->segments != NULL;
}

static bool add_segments(struct snapshot *snapshot, struct store *store, const struct query *query)
{
    struct timeline *timeline;
    uint32_t database;

    if (needs_all(query))
        return add_all_segments(snapshot, store);
    if (!reads_sources(query))
        return true;
    database = store_database_find(store, slice_from_text(query->database));
    if (database >= store->databases.count)
        return true;
    timeline = store_timeline(store, database);
    return timeline != NULL && snapshot_select(snapshot, timeline, query);
}

static struct head_view view_head(const struct head *head, const struct query_changes *changes)
{
    struct head_view view = head_view(head);
    const struct head_block *later;

    if (changes->on)
        view.count = head_after(head, changes->since, &view.blocks);
    if (changes->on && changes->upto != 0)
        view.count -= head_after(head, changes->upto, &later);
    return view;
}

static void add_head(struct snapshot *snapshot, const struct head *head, const struct query *query)
{
    if (!needs_all(query)) {
        if (reads_sources(query) && head->rows > 0 && head->time_max_ns >= query->from_ns &&
            head->time_min_ns <= query->to_ns)
            snapshot->head = view_head(head, &query->changes);
        return;
    }
    for (uint32_t i = 0; i < head->count; i++) {
        if (head->blocks[i].rows == 0)
            continue; /* The block only registers series. */
        (void)buf_ref(head->blocks[i].entry);
        snapshot->sources[snapshot->source_count++] = snapshot_block(&head->blocks[i]);
    }
}

struct snapshot *store_snapshot(struct store *store, const struct query *query)
{
    struct snapshot *snapshot = calloc(1, sizeof *snapshot);
    size_t sources = needs_all(query) ? store->head.count + 1 : 1;

    if (snapshot == NULL)
        return NULL;
    snapshot->sources = malloc(sources * sizeof *snapshot->sources);
    snapshot->series = calloc(1, sizeof *snapshot->series);
    if (snapshot->sources == NULL || snapshot->series == NULL ||
        cutoffs_copy(&store->cutoffs, &snapshot->cutoffs) != ERR_OK ||
        !snapshot_hide(snapshot, &store->tombstones) || !add_segments(snapshot, store, query)) {
        snapshot_free(snapshot);
        return NULL;
    }
    add_head(snapshot, &store->head, query);
    /* A reader of changes needs the log index of each row, which only blocks have. */
    if (snapshot->head.count > 0 && !query->changes.on)
        snapshot->repacked = head_segment_ref(store->repack.newest);
    snapshot->retired = retired_share(store->retired.ids);
    *snapshot->series = catalog_view(store->catalog);
    return snapshot;
}

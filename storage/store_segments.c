/*
 * Manages a shard's segments, from opening the store until they are dropped.
 *
 * Startup lists the folder once and opens only the newest files, so its duration hardly depends on
 * their number. Corruption in older files is found by their first reader, or by the scrub.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/fault.h"
#include "storage/base/log_line.h"
#include "storage/segment/segment.h"
#include "storage/segment/segment_remover.h"
#include "storage/store_internal.h"

enum {
    PATH_SIZE = 4096,
    OPENED_MAX = 128, /* How many of the newest segments are validated at startup. */
    /* How many of those are also synced and reread from the disk. A file gets its name only after a
     * successful sync, so this is only a second safeguard for the last files of the previous
     * process. */
    SETTLED_MAX = 16,
};

/* ---- The folder ---------------------------------------------------------------------------- */

struct named {
    uint64_t number;
    struct segment *segment;
    bool present;
};

struct walk {
    const struct store *store;
    struct named *named; /* All segments, the highest number first. */
    enum err err;
};

static int compare_named(const void *a, const void *b)
{
    const struct named *left = a, *right = b;

    return (left->number < right->number) - (left->number > right->number);
}

static bool is_data(const char *name)
{
    return text_has_suffix(name, ".mrs") || text_has_suffix(name, CATALOG_FILE_SUFFIX);
}

static void note_data(void *found, const char *name)
{
    *(bool *)found |= is_data(name);
}

enum err store_check_empty(const struct store *store)
{
    const struct disk *disk = store->options.disk;
    bool found = false;
    enum err err = disk->list(disk->ctx, store->dir, note_data, &found);

    if (err != ERR_OK || !found)
        return err;
    return err_set(ERR_CORRUPT, "%s/%s: missing, although data files exist", store->dir,
                   MANIFEST_NAME);
}

static struct named *find_named(const struct walk *walk, const char *name)
{
    struct named key = {.number = strtoull(name, NULL, 10)};
    char own[SEGMENT_NAME_SIZE];

    segment_name(key.number, own);
    if (strcmp(name, own) != 0)
        return NULL;
    return bsearch(&key, walk->named, walk->store->segment_count, sizeof key, compare_named);
}

static bool is_run(const struct catalog_files *catalog, const char *name)
{
    char run[CATALOG_FILE_NAME_SIZE];

    for (uint32_t i = 0; i < catalog->count; i++) {
        catalog_file_name(&catalog->files[i], run);
        if (strcmp(name, run) == 0)
            return true;
    }
    return false;
}

/* A data file that the manifest does not list is left over from a seal or a compaction, and is
 * removed. */
static void check_file(void *arg, const char *name)
{
    struct walk *walk = arg;
    const struct store *store = walk->store;
    struct named *named = find_named(walk, name);
    char path[PATH_SIZE];

    if (named != NULL) {
        named->present = true;
    } else if (walk->err == ERR_OK && (is_data(name) || text_has_suffix(name, ".tmp")) &&
               !is_run(&store->sealer.manifest.catalog, name)) {
        (void)snprintf(path, sizeof path, "%s/%s", store->dir, name);
        walk->err = store->options.disk->remove(store->options.disk->ctx, path);
    }
}

/* ---- Starting ------------------------------------------------------------------------------ */

/* Validate a segment. If it is corrupt, flag it for repair, and let the shard start anyway. */
static enum err try_segment(const struct store *store, const struct segment *segment, bool settle)
{
    enum err err = settle ? disk_settle(store->options.disk, segment_path(segment)) : ERR_OK;

    if (err == ERR_OK)
        err = segment_hold(segment);
    if (err == ERR_OK)
        segment_release(segment);
    if (err != ERR_CORRUPT && err != ERR_IO)
        return err;
    log_error("%s", err_detail());
    segment_set_damaged(segment);
    return ERR_OK;
}

static enum err check_folder(const struct store *store)
{
    const struct disk *disk = store->options.disk;
    uint32_t count = store->segment_count;
    struct named *named = calloc((size_t)count + 1, sizeof *named);
    struct walk walk = {store, named, ERR_OK};
    enum err err;

    if (named == NULL)
        return err_set(ERR_NO_MEMORY, "%u segments", count);
    for (uint32_t i = 0; i < count; i++) {
        named[i].segment = store->segments[i];
        named[i].number = segment_info(store->segments[i])->number;
    }
    qsort(named, count, sizeof *named, compare_named);
    err = disk->list(disk->ctx, store->dir, check_file, &walk);
    err = err == ERR_OK ? walk.err : err;
    for (uint32_t i = 0; i < count && err == ERR_OK; i++)
        if (i < OPENED_MAX || !named[i].present)
            err = try_segment(store, named[i].segment, named[i].present && i < SETTLED_MAX);
    free(named);
    return err;
}

enum err store_load_segments(struct store *store)
{
    const struct manifest *manifest = &store->sealer.manifest;

    store->segments = calloc((size_t)manifest->segment_count + 1, sizeof(struct segment *));
    if (store->segments == NULL)
        return err_set(ERR_NO_MEMORY, "%u segments", manifest->segment_count);
    for (uint32_t i = 0; i < manifest->segment_count; i++) {
        struct segment *segment;
        enum err err = segment_new(store->options.disk, store->dir, store->options.shard,
                                   &manifest->segments[i], &segment);

        if (err != ERR_OK)
            return err;
        store->segments[store->segment_count++] = store_count_segment(store, segment);
    }
    return check_folder(store);
}

/* ---- Searching by time --------------------------------------------------------------------- */

struct timeline *store_timeline(struct store *store, uint32_t database)
{
    if (!ARRAY_RESERVE_ZEROED(store->timelines, store->timeline_capacity, database + 1))
        return NULL;
    if (store->timelines[database] == NULL)
        store->timelines[database] = timeline_new(store->segments, store->segment_count, database);
    return store->timelines[database];
}

void store_drop_timeline(struct store *store, uint32_t database)
{
    if (database >= store->timeline_capacity)
        return;
    timeline_unref(store->timelines[database]);
    store->timelines[database] = NULL;
}

/* ---- Adding and dropping --------------------------------------------------------------------- */

struct segment *store_count_segment(struct store *store, struct segment *segment)
{
    store_drop_timeline(store, segment_info(segment)->database);
    store_databases_add(store, segment_info(segment));
    store->segment_bytes += segment_info(segment)->size;
    store->segment_rows += segment_info(segment)->rows;
    return segment;
}

void store_drop_segment(struct store *store, struct segment *segment, const char *point)
{
    store_drop_timeline(store, segment_info(segment)->database);
    store_databases_remove(store, segment_info(segment));
    store->segment_bytes -= segment_info(segment)->size;
    store->segment_rows -= segment_info(segment)->rows;
    if (!FAULT(point))
        segment_condemn(segment);
    segment_unref(segment);
}

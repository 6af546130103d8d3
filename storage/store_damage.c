#include "storage/store_damage.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/catalog/catalog_run.h"
#include "storage/segment/segment.h"
#include "storage/segment/segment_verify.h"
#include "storage/store_internal.h"

enum { PATH_SIZE = 4096 };

/* ---- Files --------------------------------------------------------------------------------- */

static struct store_file file_of_segment(const struct segment_info *info)
{
    return (struct store_file){.kind = STORE_FILE_SEGMENT,
                               .number = info->number,
                               .size = info->size,
                               .hash = info->hash,
                               .segment = *info};
}

static struct store_file file_of_run(const struct catalog_file_info *info)
{
    return (struct store_file){.kind = STORE_FILE_CATALOG,
                               .number = catalog_file_number(info),
                               .size = info->size,
                               .hash = info->crc,
                               .run = *info};
}

bool store_file_is(const struct store_file *a, const struct store_file *b)
{
    return a->kind == b->kind && a->number == b->number && a->hash == b->hash &&
           (a->kind == STORE_FILE_SEGMENT || a->size == b->size);
}

void store_file_resize(struct store_file *file, uint64_t size)
{
    file->size = file->segment.size = size;
}

void store_file_name(const struct store_file *file, char ret_name[STORE_FILE_NAME_SIZE])
{
    if (file->kind == STORE_FILE_SEGMENT)
        segment_name(file->number, ret_name);
    else
        catalog_file_name_of(file->number, ret_name);
}

enum err store_rename_wrapped(const struct disk *disk, const char *dir,
                              const struct manifest *manifest)
{
    bool renamed = false;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < manifest->segment_count && err == ERR_OK; i++) {
        char name[SEGMENT_NAME_SIZE], found[SEGMENT_NAME_SIZE], from[PATH_SIZE], to[PATH_SIZE];

        segment_name(manifest->segments[i].number, name);
        err = segment_name_on_disk(disk, dir, manifest->segments[i].number, found);
        if (err != ERR_OK || strcmp(found, name) == 0)
            continue;
        (void)snprintf(from, sizeof from, "%s/%s", dir, found);
        (void)snprintf(to, sizeof to, "%s/%s", dir, name);
        if (!renamed) /* From here on, a rollback must be refused: MANIFEST_VERSION_LONG_NAMES. */
            err = manifest_save(manifest, disk, dir);
        if (err == ERR_OK)
            err = disk->rename(disk->ctx, from, to);
        renamed = true;
    }
    return err == ERR_OK && renamed ? disk->sync_dir(disk->ctx, dir) : err;
}

enum err store_files_of(const struct manifest *manifest, struct store_file **ret_files,
                        uint32_t *ret_count)
{
    struct store_file *files =
        calloc((size_t)manifest->catalog.count + manifest->segment_count + 1, sizeof *files);
    uint32_t count = 0;

    if (files == NULL)
        return err_set(ERR_NO_MEMORY, "shard %" PRIu32 ": a list of its files", manifest->shard);
    for (uint32_t i = 0; i < manifest->catalog.count; i++)
        files[count++] = file_of_run(&manifest->catalog.files[i]);
    for (uint32_t i = 0; i < manifest->segment_count; i++)
        files[count++] = file_of_segment(&manifest->segments[i]);
    *ret_files = files;
    *ret_count = count;
    return ERR_OK;
}

enum err store_files(struct store *store, struct store_file **ret_files, uint32_t *ret_count)
{
    enum err err;

    (void)pthread_mutex_lock(&store->sealer.lock);
    err = store_files_of(&store->sealer.manifest, ret_files, ret_count);
    (void)pthread_mutex_unlock(&store->sealer.lock);
    return err;
}

enum err store_manifest(struct store *store, struct bytes *out, uint64_t *ret_index)
{
    (void)pthread_mutex_lock(&store->sealer.lock);
    manifest_encode(&store->sealer.manifest, out);
    *ret_index = store->sealer.manifest.sealed_index;
    (void)pthread_mutex_unlock(&store->sealer.lock);
    return out->failed ? err_set(ERR_NO_MEMORY, "%s: its manifest", store->dir) : ERR_OK;
}

/* Seals and compactions do not update `store->places`, so a place may be past the end. */
static struct slice number_at(const void *owner, uint32_t place)
{
    const struct manifest *manifest = owner;

    if (place >= manifest->segment_count)
        return (struct slice){"", 0};
    return (struct slice){(const char *)&manifest->segments[place].number, sizeof(uint64_t)};
}

/* Without memory the index stays empty, which only costs time. */
static void index_places(struct store *store)
{
    const struct manifest *manifest = &store->sealer.manifest;

    key_index_fini(&store->places);
    if (key_index_reserve(&store->places, manifest->segment_count) != ERR_OK)
        return;
    for (uint32_t i = 0; i < manifest->segment_count; i++)
        key_index_add(&store->places, key_hash(&manifest->segments[i].number, sizeof(uint64_t)), i);
}

/* The manifest's record of a segment, or NULL. A node that copies the shard requests every file by
 * its number, so the search uses an index. That is rebuilt when it has missed a listed segment.
 * Call it under the sealer's lock. */
static struct segment_info *find_listed(struct store *store, uint64_t number)
{
    const struct manifest *manifest = &store->sealer.manifest;
    struct slice key = {(const char *)&number, sizeof number};
    uint32_t place =
        key_index_find(&store->places, manifest, number_at, key, key_hash(key.data, key.size));

    if (place != KEY_INDEX_NONE)
        return &manifest->segments[place];
    for (place = 0; place < manifest->segment_count; place++) {
        if (manifest->segments[place].number == number) {
            index_places(store);
            return &manifest->segments[place];
        }
    }
    return NULL;
}

/* Whether the manifest names the file. Call it under the sealer's lock. */
static bool counts(struct store *store, const struct store_file *file, bool any_size)
{
    const struct manifest *manifest = &store->sealer.manifest;
    struct store_file own;

    if (file->kind == STORE_FILE_SEGMENT) {
        const struct segment_info *info = find_listed(store, file->number);

        return info != NULL && info->hash == file->hash && (any_size || info->size == file->size);
    }
    for (uint32_t i = 0; i < manifest->catalog.count; i++) {
        own = file_of_run(&manifest->catalog.files[i]);
        if (store_file_is(&own, file))
            return true;
    }
    return false;
}

/* Whether the segment was ordered and is not made yet. Call it under the sealer's lock. */
static bool is_awaited(const struct manifest *manifest, const struct store_file *file)
{
    const struct compaction *compaction =
        file->kind == STORE_FILE_SEGMENT ? compactions_find(&manifest->compactions, file->number)
                                         : NULL;

    return compaction != NULL && compaction->input_count > 0;
}

bool store_has_file(struct store *store, const struct store_file *file)
{
    bool has;

    (void)pthread_mutex_lock(&store->sealer.lock);
    has = counts(store, file, false);
    (void)pthread_mutex_unlock(&store->sealer.lock);
    return has;
}

const char *store_dir(const struct store *store)
{
    return store->dir;
}

enum err store_verify_file(const struct disk *disk, const char *path, uint32_t shard,
                           const struct store_file *file)
{
    struct segment *segment = NULL;
    enum err err;

    if (file->kind == STORE_FILE_CATALOG)
        return catalog_file_verify(disk, path, shard, &file->run);
    err = segment_open_at(disk, path, shard, &file->segment, &segment);
    if (err != ERR_OK)
        return err;
    err = segment_verify(segment);
    segment_unref(segment);
    return err;
}

enum err store_verify_contents(const struct disk *disk, const char *path, uint32_t shard,
                               struct store_file *file)
{
    struct store_file found = *file;
    struct file *open;
    uint64_t size;
    enum err err;

    /* If the size cannot be had, verifying says why. */
    if (file->kind == STORE_FILE_SEGMENT &&
        disk->open(disk->ctx, path, FILE_READ, &open) == ERR_OK) {
        if (disk->size(open, &size) == ERR_OK)
            store_file_resize(&found, size);
        disk->close(open);
    }
    err = store_verify_file(disk, path, shard, &found);
    if (err == ERR_OK)
        *file = found;
    return err;
}

enum err store_note_size(struct store *store, const struct store_file *file)
{
    struct sealer *sealer = &store->sealer;
    struct segment_info *info;
    enum err err = ERR_OK;

    CHECK(file->kind == STORE_FILE_SEGMENT);
    (void)pthread_mutex_lock(&sealer->lock);
    info = find_listed(store, file->number);
    if (info != NULL) {
        uint64_t before = info->size;

        info->size = file->size;
        err = manifest_save(&sealer->manifest, sealer->disk, sealer->dir);
        if (err != ERR_OK)
            info->size = before;
    }
    (void)pthread_mutex_unlock(&sealer->lock);
    return err;
}

enum err store_install(struct store *store, const struct store_file *file, const char *path)
{
    const struct disk *disk = store->options.disk;
    char name[STORE_FILE_NAME_SIZE], to[PATH_SIZE];
    enum err err;

    store_file_name(file, name);
    (void)snprintf(to, sizeof to, "%s/%s", store->dir, name);
    /* A seal that drops the file takes it from the manifest under the lock, and removes it
     * afterwards. So either the manifest does not name it here any more, or the seal removes the
     * new file. */
    (void)pthread_mutex_lock(&store->sealer.lock);
    if (counts(store, file, true) || is_awaited(&store->sealer.manifest, file))
        err = disk->rename(disk->ctx, path, to);
    else
        err = err_set(ERR_NOT_FOUND, "%s: the file is no longer in use", to);
    (void)pthread_mutex_unlock(&store->sealer.lock);
    if (err != ERR_OK) {
        struct err_note note;

        err_save(&note, err);
        (void)disk->remove(disk->ctx, path); /* If this fails, the next start removes it. */
        return err_restore(&note);
    }
    if (FAULT("mend.install"))
        return err_set(ERR_IO, "injected after the renaming of %s", to);
    return disk->sync_dir(disk->ctx, store->dir);
}

enum err store_facts(struct store *store, uint64_t number, struct segment_info *ret_info)
{
    const struct segment_info *info;
    const struct compaction *made;

    (void)pthread_mutex_lock(&store->sealer.lock);
    info = find_listed(store, number);
    made = compactions_find(&store->sealer.manifest.compactions, number);
    if (info == NULL && made != NULL && made->input_count == 0)
        info = &made->info;
    if (info != NULL)
        *ret_info = *info;
    (void)pthread_mutex_unlock(&store->sealer.lock);
    return info != NULL ? ERR_OK
                        : err_set(ERR_NOT_FOUND, "%s: segment %" PRIu64 " is not in use",
                                  store->dir, number);
}

/* List the ordered segments that a segment becomes part of. Call it under the sealer's lock. */
static enum err list_outputs(const struct compactions *list, uint64_t number, uint64_t *numbers,
                             uint32_t *count)
{
    for (uint32_t i = list->count; i-- > 0;) { /* In order of their numbers. */
        uint64_t *parts;
        uint32_t part_count;
        enum err err = compactions_parts(list, &list->items[i], &parts, &part_count);

        if (err != ERR_OK)
            return err;
        if (compactions_have(parts, part_count, number))
            numbers[(*count)++] = list->items[i].info.number;
        free(parts);
    }
    return ERR_OK;
}

enum err store_outputs(struct store *store, uint64_t number, uint64_t **ret_numbers,
                       uint32_t *ret_count)
{
    const struct compactions *list = &store->sealer.manifest.compactions;
    enum err err = ERR_NO_MEMORY;
    uint32_t count = 0;
    uint64_t *numbers;

    (void)pthread_mutex_lock(&store->sealer.lock);
    numbers = malloc(((size_t)list->count + 1) * sizeof *numbers);
    if (numbers != NULL)
        err = list_outputs(list, number, numbers, &count);
    (void)pthread_mutex_unlock(&store->sealer.lock);
    if (err != ERR_OK) {
        free(numbers);
        return err_set(err, "%s: what segment %" PRIu64 " becomes part of", store->dir, number);
    }
    *ret_numbers = numbers;
    *ret_count = count;
    return ERR_OK;
}

enum err store_check_manifest(struct store *store, const struct disk *disk)
{
    struct err_note note;
    enum err err, saved;

    (void)pthread_mutex_lock(&store->sealer.lock);
    err = manifest_verify(disk, store->dir);
    if (err == ERR_CORRUPT || err == ERR_NOT_FOUND || err == ERR_IO) {
        err_save(&note, ERR_CORRUPT);
        saved = manifest_save(&store->sealer.manifest, store->options.disk, store->dir);
        err = saved == ERR_OK ? err_restore(&note) : saved;
    }
    (void)pthread_mutex_unlock(&store->sealer.lock);
    return err;
}

/* ---- The worker ---------------------------------------------------------------------------- */

bool store_is_waiting(const struct store *store)
{
    return store->waiting;
}

bool store_lacks_catalog(const struct store *store)
{
    return store->waiting || store->catalog_damaged;
}

bool store_needs(const struct store *store, const struct query *query,
                 const struct segment_info *info)
{
    return (query->about == QUERY_ROWS || query->changes.on) &&
           query_has_indexes(query, info->first_index, info->last_index) &&
           info->time_max_ns >= query->from_ns &&
           (info->time_min_ns < query->to_ns || query->to_ns == INT64_MAX) &&
           info->database < store->databases.count &&
           slice_equal(store->databases.names[info->database], slice_from_text(query->database)) &&
           !store_is_gone(store, info);
}

enum err store_check_damage(const struct store *store, const struct query *query)
{
    if (store_lacks_catalog(store))
        return err_set(ERR_CORRUPT, "%s: a catalog file is corrupt", store->dir);
    for (uint32_t i = 0; i < store->segment_count && segment_any_damaged(); i++) {
        const struct segment *segment = store->segments[i];

        if (segment_is_damaged(segment) && store_needs(store, query, segment_info(segment)))
            return err_set(ERR_CORRUPT, "%s: the file is corrupt, and the query needs rows from it",
                           segment_path(segment));
    }
    return ERR_OK;
}

bool store_next_damaged(const struct store *store, uint32_t *at, struct store_file *ret_file)
{
    while (*at < store->segment_count && segment_any_damaged()) {
        const struct segment *segment = store->segments[(*at)++];

        if (!segment_is_damaged(segment) || store_is_gone(store, segment_info(segment)))
            continue;
        *ret_file = file_of_segment(segment_info(segment));
        return true;
    }
    return false;
}

static int compare_to_segment(const void *info, const void *segment)
{
    return manifest_compare(info, segment_info(*(struct segment *const *)segment));
}

/* The slot of a segment in the store's list, or NULL. */
static struct segment **find_segment(const struct store *store, const struct segment_info *info)
{
    if (store->segment_count == 0)
        return NULL;
    return bsearch(info, store->segments, store->segment_count, sizeof(struct segment *),
                   compare_to_segment);
}

void store_blame(struct store *store, const struct store_file *file)
{
    struct segment **slot =
        file->kind == STORE_FILE_SEGMENT ? find_segment(store, &file->segment) : NULL;

    if (file->kind == STORE_FILE_CATALOG)
        store->catalog_damaged = true;
    else if (slot != NULL)
        segment_set_damaged(*slot);
}

void store_catalog_mended(struct store *store)
{
    store->catalog_damaged = false;
}

bool store_take_segment(struct store *store, struct segment *segment)
{
    struct segment **slot = find_segment(store, segment_info(segment));

    if (slot == NULL) {
        segment_unref(segment);
        return false;
    }
    segment_set_clean_index(segment, segment_clean_index(*slot));
    store->segment_bytes += segment_info(segment)->size - segment_info(*slot)->size;
    store_databases_remove(store, segment_info(*slot));
    store_databases_add(store, segment_info(segment));
    store_drop_timeline(store, segment_info(segment)->database);
    segment_unref(*slot);
    *slot = segment;
    return true;
}

/* While the run was damaged, a key of it may not have been found, and got another id: ERR_CORRUPT.
 * Only keys since the last seal are looked at, because the others are too many. */
static enum err check_young(const struct store *store, const struct catalog_run *run)
{
    uint32_t id = catalog_files_end(&store->sealer.manifest.catalog);
    struct catalog_view view = catalog_view(store->catalog);
    char room[CATALOG_KEY_ROOM];
    enum err err = ERR_OK;

    for (; id < view.count && err == ERR_OK; id++) {
        struct slice key = catalog_view_key(&view, id, room);
        uint32_t at = catalog_run_find(run, key, key_hash(key.data, key.size));

        if (at != CATALOG_RUN_NONE && catalog_knows(store->catalog, catalog_run_id(run, at)))
            err =
                err_set(ERR_CORRUPT,
                        "%s: series %u was mistaken for a new series while the catalog was corrupt",
                        store->dir, id);
    }
    catalog_view_fini(&view);
    return err;
}

enum err store_take_run(struct store *store, struct catalog_run *run)
{
    const struct catalog_files *files = &store->sealer.manifest.catalog;
    enum err err;

    if (store->seals_out > 0)
        return ERR_BUSY;
    for (uint32_t i = 0; i < files->count; i++) {
        if (files->files[i].first != run->header.first || files->files[i].crc != run->header.crc)
            continue;
        err = check_young(store, run);
        if (err == ERR_OK)
            err = catalog_replace(
                store->catalog,
                &(struct catalog_change){run->header.first, catalog_run_end(&run->header), run},
                &store->retired.ids);
        if (err != ERR_OK)
            return err;
        catalog_run_unref(store->sealer.runs[i]);
        store->sealer.runs[i] = catalog_run_ref(run);
        return ERR_OK;
    }
    return err_set(ERR_NOT_FOUND, "%s: the catalog no longer has a run that starts at series %u",
                   store->dir, run->header.first);
}

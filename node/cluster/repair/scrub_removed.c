/*
 * scrub_removed.c - finds the files that another program has removed from the data directory.
 *
 * The node has most files open or in memory, so it would miss one only at its next start, or in the
 * daily pass. Listing the directories costs almost nothing, and is done every few seconds. A name
 * that is not listed is only a suspicion, since the node renames and removes files meanwhile.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/fixed_settings.h"
#include "node/cluster/meta/meta.h"
#include "node/cluster/repair/scrub_internal.h"
#include "node/cluster/repair/state/rejoin.h"
#include "node/settings/exposure.h"
#include "node/worker/worker.h"
#include "replication/log/log_restore.h"
#include "storage/base/bytes.h"
#include "storage/base/log_line.h"
#include "storage/compaction/manifest.h"
#include "storage/disk/meta_format.h"
#include "storage/disk/twin.h"

#define EPOCH_FILE "epoch"

static void note_removed(struct scrub *scrub, uint32_t count, const char *file)
{
    (void)pthread_mutex_lock(&scrub->list.lock);
    scrub->status.removed += count;
    scrub->status.removed_ms = worker_now_ms();
    (void)snprintf(scrub->status.removed_file, sizeof scrub->status.removed_file, "%s", file);
    (void)pthread_mutex_unlock(&scrub->list.lock);
}

static enum err try_open(const struct scrub *scrub, const char *dir, const char *name)
{
    const struct disk *disk = scrub->node->disk;
    char path[SCRUB_PATH_SIZE];
    struct file *file;
    enum err err;

    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    err = disk->open(disk->ctx, path, FILE_READ, &file);
    if (err == ERR_OK)
        disk->close(file);
    return err;
}

/* The next start could not use a file that cannot be opened, such as one that root has put in its
 * place. Only a lack of descriptors or memory says nothing about the file. */
static bool means_lost(enum err err)
{
    return err != ERR_OK && err != ERR_NO_FILES && err != ERR_NO_MEMORY;
}

/* ---- The log and the node's own files ------------------------------------------------------ */

static void note_log_file(struct scrub *scrub, uint32_t count, uint32_t number)
{
    char file[sizeof scrub->status.removed_file];

    (void)snprintf(file, sizeof file, "log/%08" PRIu32 ".log", number);
    note_removed(scrub, count, file);
}

/* The log restores its files itself, unless they were truncated. */
static void check_log(struct scrub *scrub)
{
    struct log *log = scrub->node->log;
    uint32_t first, current, number, restored = log_restore_count(log, &number);

    if (restored != scrub->log_restored)
        note_log_file(scrub, restored - scrub->log_restored, number);
    scrub->log_restored = restored;
    log_range(log, &first, &current);
    for (number = first; number <= current; number++) {
        if (log_restore_is_cut(log, number) &&
            scrub_add_log_file(scrub, number, "another program has truncated it"))
            note_log_file(scrub, 1, number);
    }
}

/* Without it, the next start would repeat the sequence numbers of the first. */
static void save_epoch(const struct node *node)
{
    char text[sizeof "4294967295\n"];

    (void)snprintf(text, sizeof text, "%" PRIu32 "\n", node->epoch);
    if (disk_replace(node->disk, node->options.node.data_dir, EPOCH_FILE, text, strlen(text)) !=
        ERR_OK)
        log_error("could not save the start counter again: %s", err_detail());
}

/* Without it, the next start would listen on all addresses. */
static void save_exposure(const struct node *node)
{
    if (exposure_save(node->disk, &node->options) != ERR_OK)
        log_error("could not save " EXPOSURE_FILE " again: %s", err_detail());
}

static void save_meta(const struct node *node)
{
    meta_save_again(node->meta);
}

/* A new node lacks some of these, so only a file that was there before counts. */
static void check_own_files(struct scrub *scrub)
{
    static const struct {
        const char *name;
        void (*save)(const struct node *node); /* NULL: the next start creates it. */
    } files[] = {{META_FILE, save_meta},         {META_FILE TWIN_SUFFIX, save_meta},
                 {EXPOSURE_FILE, save_exposure}, {EPOCH_FILE, save_epoch},
                 {FIXED_SETTINGS_FILE, NULL},    {"lock", NULL}};
    const struct node *node = scrub->node;
    uint32_t present = 0;

    if (rejoin_is_staging(node->rejoin, 0))
        return;
    for (uint32_t i = 0; i < sizeof files / sizeof *files; i++) {
        enum err err = try_open(scrub, node->options.node.data_dir, files[i].name);
        uint32_t was_present = scrub->own_files & 1U << i;

        if (!means_lost(err)) {
            present |= err == ERR_OK ? 1U << i : was_present;
        } else if (was_present != 0) {
            log_warn("another program removed or replaced a file: %s", err_detail());
            note_removed(scrub, 1, files[i].name);
            if (files[i].save != NULL)
                files[i].save(node);
        }
    }
    scrub->own_files = present;
}

void scrub_removed_check_node(struct scrub *scrub)
{
    check_log(scrub);
    check_own_files(scrub);
}

/* ---- Shards -------------------------------------------------------------------------------- */

/* The hashes of the names in a directory. One that memory is short for is merely not listed. */
struct listing {
    uint64_t *hashes; /* Owned. */
    uint32_t count, capacity;
};

static void add_name(void *arg, const char *name)
{
    struct listing *listing = arg;

    if (ARRAY_GROW(listing->hashes, listing->capacity, listing->count, 64))
        listing->hashes[listing->count++] = key_hash(name, strlen(name));
}

static bool is_listed(const struct listing *listing, const char *name)
{
    uint64_t hash = key_hash(name, strlen(name));

    return listing->count > 0 &&
           bsearch(&hash, listing->hashes, listing->count, sizeof hash, array_compare_u64) != NULL;
}

static void note_shard_file(struct scrub *scrub, uint32_t shard, const char *name)
{
    char file[sizeof scrub->status.removed_file];

    (void)snprintf(file, sizeof file, "shard-%" PRIu32 "/%s", shard, name);
    note_removed(scrub, 1, file);
}

static void check_files(struct scrub *scrub, uint32_t shard, const struct listing *listing)
{
    struct store *store = scrub->sources[shard].store;
    struct store_file *files = NULL;
    uint32_t count = 0;

    if (store_files(store, &files, &count) != ERR_OK)
        return;
    for (uint32_t i = 0; i < count; i++) {
        char name[STORE_FILE_NAME_SIZE];
        uint32_t known = scrub_count(&scrub->list, shard);

        store_file_name(&files[i], name);
        if (is_listed(listing, name) || !means_lost(try_open(scrub, store_dir(store), name)) ||
            !store_has_file(store, &files[i]))
            continue;
        scrub_report(&scrub->list, shard, &files[i], "it is missing, or cannot be opened");
        if (scrub_count(&scrub->list, shard) > known)
            note_shard_file(scrub, shard, name);
    }
    free(files);
}

void scrub_removed_check_shard(struct scrub *scrub, uint32_t shard)
{
    const struct disk *disk = scrub->node->disk;
    const char *dir = store_dir(scrub->sources[shard].store);
    struct listing listing = {0};
    enum err err = disk->list(disk->ctx, dir, add_name, &listing);

    if (err == ERR_NOT_FOUND && (err = disk->make_dir(disk->ctx, dir)) == ERR_OK)
        err = disk->sync_dir(disk->ctx, scrub->node->options.node.data_dir);
    if (listing.count > 0)
        qsort(listing.hashes, listing.count, sizeof *listing.hashes, array_compare_u64);
    if (err == ERR_OK || means_lost(err)) { /* Without a listing, each file is tried. */
        if ((!is_listed(&listing, MANIFEST_NAME) ||
             !is_listed(&listing, MANIFEST_NAME TWIN_SUFFIX)) &&
            scrub_check_manifest(scrub, shard))
            note_shard_file(scrub, shard, MANIFEST_NAME);
        check_files(scrub, shard, &listing);
    }
    free(listing.hashes);
}

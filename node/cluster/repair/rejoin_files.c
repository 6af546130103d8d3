/*
 * The folder of a shard whose replica does not run: filling it from other nodes, and deleting it.
 *
 * The source seals and compacts during a copy, so a copy takes several rounds, each with a newer
 * manifest. Files that were verified stay from round to round, and superseded ones are removed.
 */
#include <inttypes.h>
#include <stdio.h>

#include "node/cluster/membership/placement.h"
#include "node/cluster/repair/rejoin_internal.h"
#include "node/cluster/shard/shard.h"
#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/base/log_line.h"
#include "storage/compaction/manifest.h"

enum {
    PATH_SIZE = 4096,
    FILE_PATH_SIZE = PATH_SIZE + 256,
    DOUBLED_MAX = 16, /* After this many doublings, the rate no longer limits anything. */
};

struct round {
    struct rejoin_thread *thread;
    struct rejoin_work *work;
    uint32_t shard;
    uint64_t leader;
    char dir[PATH_SIZE];
    struct store_file_set wanted; /* The files of the leader's manifest. */
    struct store_file_set own;    /* Those of the manifest in the folder. */
};

static void path_of(const struct round *round, const struct store_file *file,
                    char ret_path[FILE_PATH_SIZE])
{
    char name[STORE_FILE_NAME_SIZE];

    store_file_name(file, name);
    (void)snprintf(ret_path, FILE_PATH_SIZE, "%s/%s", round->dir, name);
}

/* ---- What is here --------------------------------------------------------------------------- */

/* List the files of the manifest in the folder. There are none if it cannot be read, or if the
 * replica was being deleted. */
static enum err read_own(struct round *round)
{
    struct manifest manifest = {0};
    enum err err;

    if (rejoin_state_of(round->thread, group_of_shard(round->shard)) == REJOIN_JOINING)
        return ERR_OK;
    err = manifest_load(round->thread->node->disk, round->dir, round->shard, &manifest);
    if (err != ERR_OK)
        return err == ERR_NO_MEMORY || err == ERR_NO_FILES ? err : ERR_OK;
    err = store_rename_wrapped(round->thread->node->disk, round->dir, &manifest);
    if (err == ERR_OK)
        err = store_file_set_put_all(&round->own, &manifest);
    manifest_fini(&manifest);
    return err;
}

/* Whether a file needs neither fetching nor verifying. If so, its size is set to that of the local
 * copy. The files of the node's own manifest are left to the scrub. */
static bool is_known(const struct round *round, struct store_file_item *item)
{
    const struct store_file *known = store_file_set_find_same(&round->work->files, item);

    if (known == NULL)
        known = store_file_set_find_same(&round->own, item);
    if (known != NULL)
        store_file_resize(&item->file, known->size);
    return known != NULL;
}

/* Count the bytes to fetch. Files that an earlier start has fetched are verified. */
static enum err survey(struct round *round, uint64_t *ret_total, uint64_t *ret_missing)
{
    enum err err = ERR_OK;

    *ret_total = *ret_missing = 0;
    for (uint32_t i = 0; i < round->wanted.count && err == ERR_OK; i++) {
        struct store_file *file = &round->wanted.items[i].file;
        char path[FILE_PATH_SIZE];

        if (rejoin_is_stopping(round->thread->rejoin))
            return err_set(ERR_CANCELED, "the node is shutting down");
        path_of(round, file, path);
        if (!is_known(round, &round->wanted.items[i])) {
            if (store_verify_contents(round->thread->node->disk, path, round->shard, file) ==
                ERR_OK)
                err = store_file_set_put(&round->work->files, file);
            else
                *ret_missing += file->size;
        }
        *ret_total += file->size;
    }
    return err;
}

/* ---- Superseded files ----------------------------------------------------------------------- */

static void remove_if_superseded(void *arg, const char *name)
{
    const struct round *round = arg;
    const struct disk *disk = round->thread->node->disk;
    char path[FILE_PATH_SIZE];

    if (name[0] < '0' || name[0] > '9' || /* The names of data files begin with a number. */
        store_file_set_find(&round->wanted, name) != NULL ||
        store_file_set_find(&round->own, name) != NULL)
        return;
    (void)snprintf(path, sizeof path, "%s/%s", round->dir, name);
    (void)disk->remove(disk->ctx, path); /* If this fails, opening the store removes the file. */
}

static enum err prune(struct round *round)
{
    const struct disk *disk = round->thread->node->disk;
    struct store_file_set verified = round->work->files;
    enum err err = ERR_OK;

    round->work->files = (struct store_file_set){0};
    for (uint32_t i = 0; i < verified.count && err == ERR_OK; i++)
        if (store_file_set_find_same(&round->wanted, &verified.items[i]) != NULL)
            err = store_file_set_put(&round->work->files, &verified.items[i].file);
    store_file_set_fini(&verified);
    return err == ERR_OK ? disk->list(disk->ctx, round->dir, remove_if_superseded, round) : err;
}

/* ---- Fetching ------------------------------------------------------------------------------- */

static void show(const struct round *round, uint64_t source, uint64_t done, uint64_t total)
{
    struct rejoin *rejoin = round->thread->rejoin;
    struct rejoin_group *group = &rejoin->groups[group_of_shard(round->shard)];

    (void)pthread_mutex_lock(&rejoin->lock);
    group->source = source;
    group->bytes_done = done < total ? done : total;
    group->bytes_total = total;
    (void)pthread_mutex_unlock(&rejoin->lock);
}

/* Fetch a file from the leader, or from any other replica that has it. */
static enum err fetch_file(struct round *round, struct store_file *file, uint64_t done,
                           uint64_t total)
{
    struct rejoin_thread *thread = round->thread;
    const struct node *node = thread->node;
    struct placement others = placement_of(&node->members, group_of_shard(round->shard));
    char path[FILE_PATH_SIZE], aside[FILE_PATH_SIZE + 16];
    enum err err = ERR_NOT_FOUND;

    path_of(round, file, path);
    (void)snprintf(aside, sizeof aside, "%s.mend.tmp", path);
    for (uint32_t i = 0; i <= others.count; i++) {
        uint64_t server = i == 0 ? round->leader : others.replicas[i - 1];

        if (i > 0 && (server == node->server || server == round->leader))
            continue;
        show(round, server, done, total);
        err = fetcher_file(&thread->fetcher, server, round->shard, file, round->work->tries,
                           node->disk, aside);
        if (err == ERR_OK || err == ERR_CANCELED || err == ERR_DISK_FULL)
            break;
    }
    if (err == ERR_OK && FAULT("rejoin.file"))
        err = err_set(ERR_IO, "injected before %s", path);
    if (err == ERR_OK)
        err = node->disk->rename(node->disk->ctx, aside, path);
    return err == ERR_OK ? store_file_set_put(&round->work->files, file) : err;
}

/* A copy ends only if it outruns the source's seals and compactions. So double its rate whenever a
 * round has not reduced the missing bytes by a quarter. */
static void adjust_rate(struct round *round, uint64_t missing)
{
    struct rejoin_work *work = round->work;

    if (!work->gained || missing <= work->missing_bytes / 4 * 3 || work->doubled == DOUBLED_MAX)
        return;
    work->doubled++;
    if (round->thread->map.version != 0 && round->thread->map.settings.move_rate != 0)
        log_info("shard=%" PRIu32 " doubled the rate of the copy, since %" PRIu64
                 " bytes are still missing after the last round",
                 round->shard, missing);
}

static enum err fetch_missing(struct round *round)
{
    uint32_t fetched = 0;
    uint64_t total, missing, done;
    enum err err = survey(round, &total, &missing);

    if (err != ERR_OK)
        return err;
    adjust_rate(round, missing);
    round->work->missing_bytes = missing;
    done = total - missing;
    for (uint32_t i = 0; i < round->wanted.count && err == ERR_OK; i++) {
        struct store_file *file = &round->wanted.items[i].file;
        uint64_t size = file->size;

        if (is_known(round, &round->wanted.items[i]))
            continue;
        rejoin_say(round->thread->rejoin, group_of_shard(round->shard),
                   "copying file %" PRIu32 " of %" PRIu32, i + 1, round->wanted.count);
        err = fetch_file(round, file, done, total);
        done += err == ERR_OK ? size : 0;
        fetched += err == ERR_OK;
    }
    show(round, round->leader, done, total);
    round->work->gained = fetched > 0;
    round->work->fetched += fetched;
    if (err == ERR_OK && fetched > 0)
        log_info("shard=%" PRIu32 " fetched %" PRIu32 " of %" PRIu32 " files", round->shard,
                 fetched, round->wanted.count);
    return err;
}

enum err rejoin_files_fetch(struct rejoin_thread *thread, struct manifest *manifest,
                            uint64_t leader)
{
    const struct node *node = thread->node;
    struct round round = {.thread = thread,
                          .work = &thread->groups[group_of_shard(manifest->shard)],
                          .shard = manifest->shard,
                          .leader = leader};
    enum err err;

    shard_dir(node, round.shard, round.dir, sizeof round.dir);
    err = node->disk->make_dir(node->disk->ctx, round.dir);
    if (err == ERR_OK)
        err = node->disk->sync_dir(node->disk->ctx, node->options.node.data_dir);
    if (err == ERR_OK)
        err = store_file_set_put_all(&round.wanted, manifest);
    if (err == ERR_OK)
        err = read_own(&round);
    if (err == ERR_OK)
        err = prune(&round);
    if (err == ERR_OK)
        err = fetch_missing(&round);
    /* Segments from here or from a third node may be compressed to other sizes. */
    for (uint32_t i = 0; i < manifest->segment_count && err == ERR_OK; i++)
        manifest->segments[i].size = round.wanted.items[manifest->catalog.count + i].file.size;
    store_file_set_fini(&round.wanted);
    store_file_set_fini(&round.own);
    return err;
}

/* Prepare to replace a group's state by one that ends at `index`. After a crash, a state that ends
 * beyond the log is recognized as not belonging to it. One that ends within the log is not, so the
 * rejoin list has to record that first. */
enum err rejoin_files_touch(struct rejoin_thread *thread, uint32_t group, uint64_t index)
{
    /* After a crash, only the list keeps the group from starting with a part of the new state. */
    DCHECK(rejoin_is_staging(thread->rejoin, group));
    thread->groups[group].touched = true;
    if (rejoin_state_of(thread, group) != REJOIN_BEHIND || index > thread->groups[group].own.last)
        return ERR_OK;
    return rejoin_set(thread->rejoin, group, (struct rejoin_entry){.state = REJOIN_BARE});
}

enum err rejoin_files_commit(struct rejoin_thread *thread, const struct manifest *manifest)
{
    const struct disk *disk = thread->node->disk;
    char dir[PATH_SIZE];
    enum err err;

    shard_dir(thread->node, manifest->shard, dir, sizeof dir);
    /* Make the files' names durable before the manifest refers to them. */
    err = disk->sync_dir(disk->ctx, dir);
    if (err == ERR_OK && FAULT("rejoin.manifest"))
        err = err_set(ERR_IO, "injected before the manifest");
    if (err == ERR_OK)
        err = rejoin_files_touch(thread, group_of_shard(manifest->shard), manifest->sealed_index);
    return err == ERR_OK ? manifest_save(manifest, disk, dir) : err;
}

/* ---- Deleting ------------------------------------------------------------------------------- */

enum err rejoin_files_delete(const struct node *node, uint32_t shard)
{
    char dir[PATH_SIZE];
    enum err err = FAULT("rejoin.delete") ? err_set(ERR_IO, "injected before the folder") : ERR_OK;

    shard_dir(node, shard, dir, sizeof dir);
    if (err == ERR_OK)
        err = rejoin_remove_dir(node, dir);
    return err == ERR_OK ? node->disk->sync_dir(node->disk->ctx, node->options.node.data_dir) : err;
}

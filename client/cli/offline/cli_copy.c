#include "client/cli/offline/cli_copy.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "storage/base/bytes.h"
#include "storage/disk/meta_format.h"
#include "storage/disk/twin.h"
#include "storage/verify/shard_files.h"

#define CHARTER_FILE "charter" /* node/repair/state/charter_file.h */

enum {
    PATH_SIZE = 4096,
    SHARDS_MAX = 4096,
    VERSION_TRIES = 20,
    PIECE = 1 << 20, /* Bytes that are copied at a time. */
};

/* Copies of the files of one directory. */
struct folder {
    const struct cli_copy *copy;
    char from[PATH_SIZE], to[PATH_SIZE];
};

/* ---- Files --------------------------------------------------------------------------------- */

static enum err copy_bytes(const struct disk *disk, struct file *from, struct file *to)
{
    uint8_t *piece = malloc(PIECE);
    uint64_t size = 0;
    enum err err = piece == NULL ? err_set(ERR_NO_MEMORY, "a piece of a file") : ERR_OK;

    if (err == ERR_OK)
        err = disk->size(from, &size);
    for (uint64_t at = 0; at < size && err == ERR_OK; at += PIECE) {
        size_t count = size - at < PIECE ? (size_t)(size - at) : PIECE;

        err = disk->read(from, at, piece, count);
        if (err == ERR_OK)
            err = disk->write(to, at, piece, count);
    }
    free(piece);
    return err == ERR_OK ? disk->sync(to) : err;
}

static enum err copy_file(const char *from, const char *to)
{
    const struct disk *disk = disk_system();
    struct file *source, *target;
    enum err err = disk->open(disk->ctx, from, FILE_READ | FILE_ONCE, &source);

    if (err != ERR_OK)
        return err;
    err = disk->open(disk->ctx, to, FILE_WRITE | FILE_CREATE | FILE_ONCE, &target);
    if (err == ERR_OK) {
        err = copy_bytes(disk, source, target);
        disk->close(target);
    }
    disk->close(source);
    return err;
}

/* Another file system, or one without hard links, gets a copy. */
static enum err copy_name(void *arg, const char *name)
{
    const struct folder *folder = arg;
    char from[PATH_SIZE], to[PATH_SIZE];

    if (snprintf(from, sizeof from, "%s/%s", folder->from, name) >= PATH_SIZE ||
        snprintf(to, sizeof to, "%s/%s", folder->to, name) >= PATH_SIZE)
        return err_set(ERR_INVALID, "the path %.64s... is too long", folder->to);
    if (folder->copy->link && link(from, to) == 0)
        return ERR_OK;
    return copy_file(from, to);
}

static enum err open_folder(const struct cli_copy *copy, const char *name,
                            struct folder *ret_folder)
{
    const struct disk *disk = disk_system();

    ret_folder->copy = copy;
    if (snprintf(ret_folder->from, PATH_SIZE, "%s/%s", copy->from, name) >= PATH_SIZE ||
        snprintf(ret_folder->to, PATH_SIZE, "%s/%s", copy->to, name) >= PATH_SIZE)
        return err_set(ERR_INVALID, "the path %.64s... is too long", copy->to);
    return disk->make_dir(disk->ctx, ret_folder->to);
}

static bool is_same_version(const struct stat *a, const struct stat *b)
{
    return a->st_ino == b->st_ino && a->st_ctim.tv_sec == b->st_ctim.tv_sec &&
           a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

/* A running node reuses a file that it has replaced (storage/disk/spare.h). So a copy counts only
 * if the file was not replaced meanwhile. */
static enum err copy_one_version(const char *from, const char *to)
{
    for (int tries = 0; tries < VERSION_TRIES; tries++) {
        struct stat before, after;
        bool exists = stat(from, &before) == 0;
        enum err err = copy_file(from, to);

        if (!exists || stat(from, &after) != 0 || is_same_version(&before, &after))
            return err;
        (void)unlink(to);
    }
    return err_set(ERR_UNAVAILABLE, "the node kept replacing %s during the copy", from);
}

/* Both twins get the bytes of the first one. */
static enum err copy_twin(const struct folder *folder, const char *name)
{
    char from[PATH_SIZE + 64], to[PATH_SIZE + 64], twin[PATH_SIZE + 64];
    enum err err;

    (void)snprintf(from, sizeof from, "%s/%s", folder->from, name);
    (void)snprintf(to, sizeof to, "%s/%s", folder->to, name);
    (void)snprintf(twin, sizeof twin, "%s/%s" TWIN_SUFFIX, folder->to, name);
    err = copy_one_version(from, to);
    return err == ERR_OK ? copy_file(to, twin) : err;
}

/* ---- Groups -------------------------------------------------------------------------------- */

static enum err copy_shard(const struct cli_copy *copy, uint32_t shard, uint64_t *ret_stored)
{
    const struct disk *disk = disk_system();
    struct folder folder;
    char name[32];
    enum err err;

    (void)snprintf(name, sizeof name, "shard-%" PRIu32, shard);
    err = open_folder(copy, name, &folder);
    if (err == ERR_OK)
        err = copy_twin(&folder, SHARD_FILES_MANIFEST);
    if (err == ERR_NOT_FOUND)
        return ERR_OK; /* Nothing was sealed yet: the log has all. */
    if (err == ERR_OK)
        err = shard_files_each(disk, folder.to, shard, copy_name, &folder, ret_stored);
    if (err == ERR_NOT_FOUND)
        err = err_wrap(ERR_UNAVAILABLE, "the node removed a file during the copy");
    return err == ERR_OK ? disk->sync_dir(disk->ctx, folder.to) : err;
}

static enum err copy_meta(const struct cli_copy *copy, uint64_t *ret_stored)
{
    const struct disk *disk = disk_system();
    uint8_t head[META_HEADER_SIZE];
    struct folder folder;
    struct reader reader = reader_on(head + META_INDEX_AT, sizeof(uint64_t));
    char path[PATH_SIZE + 64];
    struct file *file;
    enum err err = open_folder(copy, ".", &folder);

    if (err == ERR_OK)
        err = copy_twin(&folder, META_FILE);
    if (err != ERR_OK)
        return err == ERR_NOT_FOUND ? ERR_OK : err; /* The log has all. */
    (void)snprintf(path, sizeof path, "%s/" META_FILE, copy->to);
    err = disk->open(disk->ctx, path, FILE_READ, &file);
    if (err != ERR_OK)
        return err;
    err = disk->read(file, 0, head, sizeof head);
    disk->close(file);
    if (err == ERR_OK)
        *ret_stored = reader_u64(&reader);
    return err;
}

/* ---- The directory ------------------------------------------------------------------------- */

/* A directory of level 1 may have none: a node learns it from log and shards. */
static enum err copy_charter(const struct cli_copy *copy)
{
    struct folder folder;
    enum err err = open_folder(copy, ".", &folder);

    if (err == ERR_OK)
        err = copy_name(&folder, CHARTER_FILE);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static void find_shard(void *arg, const char *name)
{
    static const char prefix[] = "shard-";
    uint32_t *groups = arg;
    uint64_t number;

    if (strncmp(name, prefix, strlen(prefix)) == 0 &&
        cli_number(name + strlen(prefix), 0, SHARDS_MAX - 1, &number) && number + 2 > *groups)
        *groups = (uint32_t)number + 2;
}

static enum err copy_groups(const struct cli_copy *copy, struct cli_copy_group *groups,
                            uint32_t count)
{
    enum err err = copy_meta(copy, &groups[0].stored);

    for (uint32_t i = 1; i < count && err == ERR_OK; i++)
        err = copy_shard(copy, i - 1, &groups[i].stored);
    return err == ERR_OK ? cli_copy_log(copy, groups, count) : err;
}

enum err cli_copy_run(const struct cli_copy *copy)
{
    const struct disk *disk = disk_system();
    struct cli_copy_group *groups;
    uint32_t count = copy->need != NULL ? copy->need->count : 0;
    enum err err = disk->list(disk->ctx, copy->from, find_shard, &count);

    if (err == ERR_OK && count == 0)
        err = err_set(ERR_NOT_FOUND, "%s: is this the data directory of a node?", copy->from);
    if (err != ERR_OK)
        return err;
    groups = calloc(count, sizeof *groups);
    if (groups == NULL)
        return err_set(ERR_NO_MEMORY, "%" PRIu32 " groups", count);
    err = copy_groups(copy, groups, count);
    free(groups);
    if (err == ERR_OK)
        err = copy_charter(copy);
    if (err == ERR_OK) /* fsck and a node lock it. */
        err = disk_replace(disk, copy->to, "lock", "", 0);
    return err;
}

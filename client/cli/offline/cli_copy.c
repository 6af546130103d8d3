#include "client/cli/offline/cli_copy.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/offline/cli_redact.h"
#include "client/cli/offline/cli_reserve.h"
#include "client/common/protocol/fixed_settings.h"
#include "replication/log/log.h"
#include "storage/base/bytes.h"
#include "storage/disk/meta_format.h"
#include "storage/disk/twin.h"
#include "storage/segment/segment.h"
#include "storage/verify/shard_files.h"

enum {
    PATH_SIZE = 4096,
    VERSION_TRIES = 20,
};

/* Copies of the files of one directory. */
struct folder {
    const struct cli_copy *copy;
    char from[PATH_SIZE], to[PATH_SIZE];
};

/* ---- Files --------------------------------------------------------------------------------- */

static enum err copy_file(const char *from, const char *to)
{
    return disk_copy(disk_system(), from, to);
}

static bool refer(const char *from, const char *to)
{
    char whole[PATH_MAX];

    return realpath(from, whole) != NULL && symlink(whole, to) == 0;
}

/* Another file system, or one without hard links, gets a copy. */
static enum err copy_name(void *arg, const char *name)
{
    const struct folder *folder = arg;
    char from[PATH_SIZE], to[PATH_SIZE], on_disk[SEGMENT_NAME_SIZE];
    const char *source = name;
    struct stat status;

    if (text_has_suffix(name, ".mrs")) {
        enum err err =
            segment_name_on_disk(disk_system(), folder->from, strtoull(name, NULL, 10), on_disk);

        if (err != ERR_OK)
            return err;
        source = on_disk;
    }
    if (snprintf(from, sizeof from, "%s/%s", folder->from, source) >= PATH_SIZE ||
        snprintf(to, sizeof to, "%s/%s", folder->to, name) >= PATH_SIZE)
        return err_set(ERR_INVALID, "the path %.64s... is too long", folder->to);
    if (folder->copy->refers && text_has_suffix(name, ".mrs") && refer(from, to))
        return ERR_OK;
    if (folder->copy->link && link(from, to) == 0)
        return ERR_OK;
    if (folder->copy->reserve_dir != NULL && stat(from, &status) == 0 &&
        cli_reserve_check(folder->copy->reserve_dir, (uint64_t)status.st_size) == ERR_DISK_FULL)
        return ERR_DISK_FULL;
    return copy_file(from, to);
}

static enum err open_folder(const struct cli_copy *copy, const char *from, const char *to,
                            const char *name, struct folder *ret_folder)
{
    const struct disk *disk = disk_system();

    ret_folder->copy = copy;
    if (snprintf(ret_folder->from, PATH_SIZE, "%s/%s", from, name) >= PATH_SIZE ||
        snprintf(ret_folder->to, PATH_SIZE, "%s/%s", to, name) >= PATH_SIZE)
        return err_set(ERR_INVALID, "the path %.64s... is too long", to);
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

enum err cli_copy_folder(const struct cli_copy *copy, const char *to, uint32_t shard,
                         uint64_t *ret_stored)
{
    const struct disk *disk = disk_system();
    struct folder folder;
    char name[32];
    enum err err;

    (void)snprintf(name, sizeof name, "shard-%" PRIu32, shard);
    err = open_folder(copy, copy->from[shard + 1], to, name, &folder);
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

static enum err copy_meta(const struct cli_copy *copy, const char *to, uint64_t *ret_stored)
{
    const struct disk *disk = disk_system();
    uint8_t head[META_HEADER_SIZE];
    struct folder folder;
    struct reader reader = reader_on(head + META_INDEX_AT, sizeof(uint64_t));
    char path[PATH_SIZE + 64];
    struct file *file;
    enum err err = open_folder(copy, copy->from[0], to, ".", &folder);

    if (err == ERR_OK)
        err = copy_twin(&folder, META_FILE);
    if (err != ERR_OK)
        return err == ERR_NOT_FOUND ? ERR_OK : err; /* The log has all. */
    (void)snprintf(path, sizeof path, "%s/" META_FILE, to);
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
static enum err copy_charter(const struct cli_copy *copy, const char *from, const char *to)
{
    struct folder folder;
    enum err err = open_folder(copy, from, to, ".", &folder);

    if (err == ERR_OK)
        err = copy_name(&folder, FIXED_SETTINGS_FILE);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static enum err copy_groups(const struct cli_copy *copy, const char *to, struct log *log)
{
    struct cli_copy_group groups[SITE_GROUPS_MAX] = {0};
    enum err err = ERR_OK;

    for (uint32_t g = 1; g < copy->group_count && err == ERR_OK; g++) {
        if (copy->from[g] != NULL)
            err = cli_copy_folder(copy, to, g - 1, &groups[g].stored);
    }
    if (err == ERR_OK)
        err = cli_copy_log(copy, groups, 1, copy->group_count - 1, log);
    if (err != ERR_OK || copy->from[0] == NULL)
        return err;
    if (copy->before_meta != NULL)
        err = copy->before_meta(copy->arg, to, log);
    if (err == ERR_OK)
        err = copy_meta(copy, to, &groups[0].stored);
    if (err == ERR_OK && copy->redact != NULL)
        err = cli_redact_state(copy->redact, to);
    return err == ERR_OK ? cli_copy_log(copy, groups, 0, 0, log) : err;
}

/* A new log says which groups are absent. In an old one, the copied groups begin afresh. */
static enum err copy_into(const struct cli_copy *copy, const char *to, const char *dir, bool is_new)
{
    struct log *log;
    enum err err = cli_copy_log_open(copy, dir, &log);

    if (err != ERR_OK)
        return err;
    for (uint32_t g = 0; g < copy->group_count && err == ERR_OK; g++) {
        if ((copy->from[g] == NULL) == is_new)
            err = cli_copy_log_drop(log, g);
    }
    if (err == ERR_OK)
        err = copy_groups(copy, to, log);
    if (err == ERR_OK)
        err = log_finish(log);
    log_close(log);
    return err;
}

enum err cli_copy_run(const struct cli_copy *copy, const char *like, const char *to)
{
    enum err err = copy_into(copy, to, to, true);

    if (err == ERR_OK)
        err = copy_charter(copy, like, to);
    if (err == ERR_OK) /* fsck and a node lock it. */
        err = disk_replace(disk_system(), to, "lock", "", 0);
    return err;
}

enum err cli_copy_shards(const struct cli_copy *copy, const char *to, const char *dir)
{
    return copy_into(copy, to, dir, false);
}

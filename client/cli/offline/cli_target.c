#include "client/cli/offline/cli_target.h"

#include <dirent.h>
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/cli/offline/cli_fsck.h"
#include "storage/disk/file.h"

enum { TREE_FILES = 16 };

/* ---- Directories --------------------------------------------------------------------------- */

static int remove_one(const char *path, const struct stat *stat, int type, struct FTW *at)
{
    (void)stat;
    (void)type;
    (void)at;
    return remove(path);
}

void cli_target_remove(const char *tree)
{
    (void)nftw(tree, remove_one, TREE_FILES, FTW_DEPTH | FTW_PHYS);
}

static struct stat owner; /* For give_one(), since nftw() has no context parameter. */

static int give_one(const char *path, const struct stat *stat, int type, struct FTW *at)
{
    (void)stat;
    (void)type;
    (void)at;
    return lchown(path, owner.st_uid, owner.st_gid);
}

/* Make the entries of a directory durable, and also its own entry in its parent. */
static enum err sync_names(const char *path)
{
    const struct disk *disk = disk_system();
    enum err err = disk->sync_dir(disk->ctx, path);

    return err == ERR_OK ? disk_sync_parent(disk, path) : err;
}

/* ---- A new or empty directory ---- */

static enum err choose_target(const char *path, struct cli_target *ret_target)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;
    bool empty = true;

    if (dir == NULL && errno != ENOENT)
        return err_set(ERR_INVALID, "%s: %s", path, strerror(errno));
    while (dir != NULL && (entry = readdir(dir)) != NULL)
        empty &= strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
                 strcmp(entry->d_name, "lost+found") == 0 ||
                 strcmp(entry->d_name, "partial") == 0; /* cli_target_begin() explains that one. */
    ret_target->path = path;
    ret_target->exists = dir != NULL;
    if (dir != NULL)
        (void)closedir(dir);
    if (!empty)
        return err_set(ERR_INVALID, "%s: expected a new or an empty directory", path);
    if (snprintf(ret_target->partial, PATH_MAX, "%s%spartial", path,
                 ret_target->exists ? "/" : ".") >= PATH_MAX)
        return err_set(ERR_INVALID, "the path %.64s... is too long", path);
    return ERR_OK;
}

static enum err move(const struct cli_target *target, const char *name)
{
    const struct disk *disk = disk_system();
    char from[PATH_MAX + 256], to[PATH_MAX + 256];

    (void)snprintf(from, sizeof from, "%s/%s", target->partial, name);
    (void)snprintf(to, sizeof to, "%s/%s", target->path, name);
    return disk->rename(disk->ctx, from, to);
}

/* The log is moved first. A node that finds a log without the files that it refers to does not
 * mistake itself for a new node. */
static enum err move_out(const struct cli_target *target)
{
    enum err err = move(target, "log");
    DIR *dir = opendir(target->partial);
    const struct dirent *entry;

    while (err == ERR_OK && dir != NULL && (entry = readdir(dir)) != NULL) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            err = move(target, entry->d_name);
    }
    if (dir != NULL)
        (void)closedir(dir);
    if (err == ERR_OK && rmdir(target->partial) != 0)
        err = err_set(ERR_IO, "%s: %s", target->partial, strerror(errno));
    return err;
}

enum err cli_target_give(const char *tree, const char *like)
{
    if (stat(like, &owner) != 0 ||
        (geteuid() == 0 && nftw(tree, give_one, TREE_FILES, FTW_PHYS) != 0))
        return err_set(ERR_IO, "%s: cannot set its owner: %s", tree, strerror(errno));
    return ERR_OK;
}

static enum err publish(const struct cli_target *target, bool has_links)
{
    const struct disk *disk = disk_system();
    enum err err = sync_names(target->partial);

    if (err != ERR_OK)
        return err;
    if (!target->exists)
        err = disk->rename(disk->ctx, target->partial, target->path);
    else if (has_links || (err = cli_target_give(target->partial, target->path)) == ERR_OK)
        err = move_out(target);
    return err == ERR_OK ? sync_names(target->path) : err;
}

enum err cli_target_begin(const char *path, struct cli_target *ret_target)
{
    enum err err = choose_target(path, ret_target);

    if (err == ERR_OK && mkdir(ret_target->partial, 0700) != 0)
        err = err_set(ERR_IO, "%s: %s%s", ret_target->partial, strerror(errno),
                      errno == EEXIST ? ": left over from an interrupted copy; remove it" : "");
    return err;
}

enum err cli_target_end(const struct cli_target *target, enum err err, bool has_links)
{
    if (err == ERR_OK)
        err = publish(target, has_links);
    if (err != ERR_OK)
        cli_target_remove(target->partial);
    return err;
}

int cli_target_verify(const char *command, enum err err, const char *path, bool json)
{
    if (err != ERR_OK)
        return cli_error(command, CLI_FAILED, "%s: %s", err_name(err), err_detail());
    return cli_fsck_run(path, json);
}

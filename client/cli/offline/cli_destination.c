#include "client/cli/offline/cli_destination.h"

#include <errno.h>
#include <limits.h>
#include <linux/magic.h>
#include <mntent.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

static bool is_within(const char *path, const char *dir)
{
    size_t size = strlen(dir);

    return strncmp(path, dir, size) == 0 && (path[size] == '\0' || path[size] == '/');
}

static bool is_in_memory(const char *path)
{
    struct statfs status;

    return statfs(path, &status) == 0 &&
           ((uint32_t)status.f_type == TMPFS_MAGIC || (uint32_t)status.f_type == RAMFS_MAGIC);
}

/* Without the kernel's table, the other checks have to suffice. */
static bool is_mounted(const char *dir)
{
    FILE *table = setmntent("/proc/self/mounts", "re");
    const struct mntent *entry;
    bool found = table == NULL;

    while (!found && (entry = getmntent(table)) != NULL)
        found = strcmp(entry->mnt_dir, dir) == 0;
    if (table != NULL)
        (void)endmntent(table);
    return found;
}

/* Only a mount point that is a prefix of `to` or `resolved` is touched, since any other may be a
 * network file system that hangs. */
static enum err check_fstab(const char *fstab, const char *to, const char *resolved)
{
    FILE *table = setmntent(fstab, "re");
    struct mntent *entry;
    enum err err = ERR_OK;

    while (table != NULL && err == ERR_OK && (entry = getmntent(table)) != NULL) {
        char dir[PATH_MAX];

        for (size_t size = strlen(entry->mnt_dir); size > 0 && entry->mnt_dir[size - 1] == '/';)
            entry->mnt_dir[--size] = '\0';
        if (entry->mnt_dir[0] == '/' &&
            (is_within(to, entry->mnt_dir) || is_within(resolved, entry->mnt_dir)) &&
            realpath(entry->mnt_dir, dir) != NULL && !is_mounted(dir))
            err = err_set(ERR_INVALID, "%s is listed in %s, but not mounted; mount it", dir, fstab);
    }
    if (table != NULL)
        (void)endmntent(table);
    return err;
}

enum err cli_destination_check(struct cli_destination *destination)
{
    const char *to = destination->to;
    char resolved[PATH_MAX], own[PATH_MAX];
    struct stat status, root, data;

    if (realpath(to, resolved) == NULL || stat(resolved, &status) != 0)
        return err_set(ERR_INVALID, "%s: %s; mount its disk, or create it for the node's user", to,
                       strerror(errno));
    if (stat("/", &root) != 0 || stat(destination->data_dir, &data) != 0)
        return err_set(ERR_INVALID, "%s: %s", destination->data_dir, strerror(errno));
    destination->on_root_disk = status.st_dev == root.st_dev;
    destination->on_data_disk = status.st_dev == data.st_dev;
    if (is_within(resolved, destination->data_dir))
        return err_set(ERR_INVALID, "%s is inside the node's data directory; change backup.to", to);
    if (is_in_memory(resolved) && !is_in_memory(destination->data_dir))
        return err_set(ERR_INVALID, "%s is in memory, and is lost at a reboot; change backup.to",
                       to);
    (void)snprintf(own, sizeof own, "%s/%s", to, destination->name);
    if (destination->was_mounted && destination->on_root_disk && access(own, F_OK) != 0)
        return err_set(ERR_INVALID,
                       "%s is on the root disk, but the last backup was not; mount its disk, or "
                       "accept the root disk by creating %s for the node's user",
                       to, own);
    return check_fstab(destination->fstab, to, resolved);
}

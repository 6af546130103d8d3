#include "client/cli/offline/cli_rotation.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "client/cli/offline/cli_target.h"
#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/disk/file.h"

#define MARKER       "schedule"
#define EXTRA_SUFFIX "-extra"

enum { NUMBER_DIGITS = 8, NUMBER_MAX = 99999999, PATH_SIZE = BACKUP_PATH_MAX + 16 };

static void path_of(const struct cli_rotation *rotation, const char *name, const char *file,
                    char ret_path[PATH_SIZE])
{
    (void)snprintf(ret_path, PATH_SIZE, "%s/%.*s%s%.8s", rotation->dir, CLI_ROTATION_NAME_SIZE - 1,
                   name, file[0] != '\0' ? "/" : "", file);
}

static bool is_directory(const char *path)
{
    struct stat status;

    return lstat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

static enum err remove_work(const struct cli_rotation *rotation, const char *name)
{
    char path[PATH_SIZE];
    struct stat status;

    path_of(rotation, name, "", path);
    cli_target_remove(path);
    return lstat(path, &status) != 0 ? ERR_OK : err_set(ERR_IO, "%s cannot be removed", path);
}

enum err cli_rotation_begin(const char *to, const char *name, struct cli_rotation *ret_rotation)
{
    static const char *const leftovers[] = {".new", ".new.partial", ".old"};
    const struct disk *disk = disk_system();
    const char *dir = ret_rotation->dir;
    enum err err;

    *ret_rotation = (struct cli_rotation){0};
    if (name[0] == '\0' || strchr(name, '/') != NULL || strcmp(name, ".") == 0 ||
        strcmp(name, "..") == 0 ||
        snprintf(ret_rotation->dir, sizeof ret_rotation->dir, "%s/%s", to, name) >=
            (int)sizeof ret_rotation->dir)
        return err_set(ERR_INVALID, "the name of the node's directory in backup.to is invalid");
    (void)snprintf(ret_rotation->work, sizeof ret_rotation->work, "%s/.new", dir);
    if (mkdir(dir, 0700) != 0 && errno != EEXIST)
        return err_set(ERR_IO,
                       "%s cannot be created: %s; the node's user must be able to write there", dir,
                       strerror(errno));
    if (!is_directory(dir))
        return err_set(ERR_INVALID, "%s is a file or a symbolic link; remove it", dir);
    err = disk->sync_dir(disk->ctx, to);
    for (size_t i = 0; i < sizeof leftovers / sizeof *leftovers && err == ERR_OK; i++)
        err = remove_work(ret_rotation, leftovers[i]);
    return err;
}

void cli_rotation_abort(const struct cli_rotation *rotation)
{
    cli_target_remove(rotation->work);
}

/* ---- The backups in the directory ---------------------------------------------------------- */

/* The number at the start of a name; 0: it has none. */
static uint32_t number_of(const char *name)
{
    return strspn(name, "0123456789") == NUMBER_DIGITS && name[NUMBER_DIGITS] == '-'
               ? (uint32_t)strtoul(name, NULL, 10)
               : 0;
}

static size_t format_marker(const struct cli_rotation *rotation, const char *name,
                            char ret_text[PATH_SIZE])
{
    (void)snprintf(ret_text, PATH_SIZE, "%s/%.*s\n", strrchr(rotation->dir, '/') + 1,
                   CLI_ROTATION_NAME_SIZE - 1, name);
    return strlen(ret_text);
}

static bool is_own(const struct cli_rotation *rotation, const char *name)
{
    char path[PATH_SIZE], expected[PATH_SIZE];
    size_t expected_size = format_marker(rotation, name, expected), size;
    uint8_t *bytes;
    bool matches;

    path_of(rotation, name, "", path);
    if (!is_directory(path))
        return false;
    path_of(rotation, name, MARKER, path);
    if (disk_read_all(disk_system(), path, PATH_SIZE, &bytes, &size) != ERR_OK)
        return false;
    matches = size == expected_size && memcmp(bytes, expected, size) == 0;
    free(bytes);
    return matches;
}

struct listing {
    const struct cli_rotation *rotation;
    uint32_t number_max; /* Of those backups. */
    struct bytes own;    /* Owned. The schedule's backups, each a name of CLI_ROTATION_NAME_SIZE. */
};

static void add_name(void *arg, const char *name)
{
    struct listing *listing = arg;
    char padded[CLI_ROTATION_NAME_SIZE] = "";
    uint32_t number = number_of(name);

    if (number == 0 || strlen(name) >= sizeof padded || !is_own(listing->rotation, name))
        return;
    listing->number_max = number > listing->number_max ? number : listing->number_max;
    memcpy(padded, name, strlen(name) + 1);
    bytes_put(&listing->own, padded, sizeof padded);
}

static int compare_newest_first(const void *a, const void *b)
{
    return strcmp(b, a);
}

/* `ret_listing->own` needs bytes_fini() in any case. */
static enum err list(const struct cli_rotation *rotation, struct listing *ret_listing)
{
    const struct disk *disk = disk_system();
    struct bytes *own = &ret_listing->own;
    enum err err;

    *ret_listing = (struct listing){.rotation = rotation};
    err = disk->list(disk->ctx, rotation->dir, add_name, ret_listing);
    if (err == ERR_OK && own->failed)
        return err_set(ERR_NO_MEMORY, "no memory to list the backups in %s", rotation->dir);
    if (err == ERR_OK && own->size > 0)
        qsort(own->data, own->size / CLI_ROTATION_NAME_SIZE, CLI_ROTATION_NAME_SIZE,
              compare_newest_first);
    return err;
}

/* ---- Adding a backup ----------------------------------------------------------------------- */

static enum err choose_name(const struct cli_rotation *rotation, int64_t time_s, bool is_extra,
                            char ret_name[CLI_ROTATION_NAME_SIZE])
{
    char date[sizeof "2026-12-30T020000Z"];
    time_t time = (time_t)time_s;
    struct listing listing;
    struct tm parts;
    enum err err = list(rotation, &listing);

    bytes_fini(&listing.own);
    if (err != ERR_OK)
        return err;
    if (listing.number_max == NUMBER_MAX)
        return err_set(ERR_LIMIT, "%s has run out of numbers; move its backups away",
                       rotation->dir);
    if (gmtime_r(&time, &parts) == NULL ||
        strftime(date, sizeof date, "%Y-%m-%dT%H%M%SZ", &parts) == 0)
        (void)snprintf(date, sizeof date, "undated");
    (void)snprintf(ret_name, CLI_ROTATION_NAME_SIZE, "%08" PRIu32 "-%s%s", listing.number_max + 1,
                   date, is_extra ? EXTRA_SUFFIX : "");
    return ERR_OK;
}

/* The link is a convenience, and FAT has none. If it cannot be replaced, it must at least not
 * point to an older backup. */
static void link_latest(const struct cli_rotation *rotation, const char *name)
{
    char path[PATH_SIZE], next[PATH_SIZE];
    struct stat status;

    path_of(rotation, "latest", "", path);
    if (lstat(path, &status) == 0 && !S_ISLNK(status.st_mode))
        return;
    path_of(rotation, ".new", "", next);
    if (symlink(name, next) != 0 || rename(next, path) != 0)
        (void)unlink(path);
}

enum err cli_rotation_commit(struct cli_rotation *rotation, int64_t time_s, bool is_extra)
{
    const struct disk *disk = disk_system();
    char name[CLI_ROTATION_NAME_SIZE], marker[PATH_SIZE], path[BACKUP_PATH_MAX];
    enum err err = choose_name(rotation, time_s, is_extra, name);

    if (err != ERR_OK)
        return err;
    (void)snprintf(path, sizeof path, "%s/%s", rotation->dir, name);
    err = disk_replace(disk, rotation->work, MARKER, marker, format_marker(rotation, name, marker));
    if (err == ERR_OK)
        err = disk->rename(disk->ctx, rotation->work, path);
    if (err != ERR_OK)
        return err;
    link_latest(rotation, name);
    err = disk->sync_dir(disk->ctx, rotation->dir);
    if (err == ERR_OK)
        memcpy(rotation->newest, path, sizeof path);
    return err;
}

/* ---- Pruning ------------------------------------------------------------------------------- */

static enum err remove_backup(const struct cli_rotation *rotation, const char *name)
{
    const struct disk *disk = disk_system();
    char path[PATH_SIZE], old[PATH_SIZE];
    enum err err;
    int fd;

    /* An export or a verification holds a shared lock. NFS needs write access for this one. */
    path_of(rotation, name, "lock", path);
    fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        (void)close(fd);
        return ERR_OK;
    }
    if (fd >= 0)
        (void)close(fd); /* A network file system cannot remove an open file. */
    path_of(rotation, name, "", path);
    path_of(rotation, ".old", "", old);
    err = disk->rename(disk->ctx, path, old);
    if (err == ERR_OK)
        err = disk->sync_dir(disk->ctx, rotation->dir);
    return err == ERR_OK ? remove_work(rotation, ".old") : err;
}

enum err cli_rotation_prune(const struct cli_rotation *rotation, uint32_t keep)
{
    const char *newest = strrchr(rotation->newest, '/');
    struct listing listing;
    uint32_t regular = 0;
    enum err err = list(rotation, &listing);

    CHECK(newest != NULL);
    CHECK(keep > 0);
    for (size_t at = 0; at < listing.own.size && err == ERR_OK; at += CLI_ROTATION_NAME_SIZE) {
        const char *name = (const char *)listing.own.data + at;
        bool is_kept = !text_has_suffix(name, EXTRA_SUFFIX) && ++regular <= keep;

        if (!is_kept && strcmp(name, newest + 1) < 0)
            err = remove_backup(rotation, name);
    }
    bytes_fini(&listing.own);
    return err;
}

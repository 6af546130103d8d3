#include "client/cli/offline/cli_later.h"

#include <dirent.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/common/protocol/set_aside.h"

static enum err check_site(const struct cli_later *later, const char *dir)
{
    struct cli_part *part = malloc(sizeof *part);
    enum err err = part == NULL ? err_set(ERR_NO_MEMORY, "no memory to read %s", dir)
                                : cli_part_open(dir, part);

    if (err == ERR_OK && part->cluster == later->part->cluster)
        err = cli_part_find_map(part);
    if (err == ERR_OK &&
        (part->cluster != later->part->cluster || part->map.site != later->part->map.site))
        err = err_set(ERR_INVALID, "%s is not of the same site as %s", dir, later->part->dir);
    free(part);
    return err;
}

enum err cli_later_take(struct cli_later *later, const char *dir)
{
    struct cli_state state;
    enum err err = check_site(later, dir);

    if (err == ERR_OK)
        err = cli_state_load(dir, true, &state);
    if (err != ERR_OK)
        return err;
    if (!cli_state_is_later(&state, later->dir[0] != '\0' ? &later->state : later->backup)) {
        cli_state_fini(&state);
        return ERR_OK;
    }
    cli_state_fini(&later->state);
    later->state = state;
    (void)snprintf(later->dir, sizeof later->dir, "%s", dir);
    return ERR_OK;
}

/* ---- Searching ------------------------------------------------------------------------------- */

static bool is_owner(uid_t user, const char *dir)
{
    struct stat status;

    return stat(dir, &status) == 0 && status.st_uid == user;
}

static bool is_trusted(const struct cli_later *later, const char *dir)
{
    struct stat own;

    return stat(dir, &own) == 0 &&
           (own.st_uid == 0 || own.st_uid == geteuid() || is_owner(own.st_uid, later->part->dir) ||
            is_owner(own.st_uid, later->to));
}

static void consider(struct cli_later *later, const char *dir)
{
    if (!cli_part_has_name(dir, "log") || check_site(later, dir) != ERR_OK)
        return;
    if (!is_trusted(later, dir))
        cli_error("restore", 0,
                  "warning: %s is of this site, but belongs to another user; to use its "
                  "revocations, restore again with --revocations-from",
                  dir);
    else if (cli_later_take(later, dir) != ERR_OK)
        cli_error("restore", 0, "warning: cannot look for later revocations in %s", err_detail());
}

static void each_child(struct cli_later *later, const char *parent,
                       void (*visit)(struct cli_later *later, const char *dir, const char *name))
{
    DIR *dir = opendir(parent);
    char path[PATH_MAX];

    if (dir == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
            snprintf(path, sizeof path, "%s/%s", parent, entry->d_name) < (int)sizeof path)
            visit(later, path, entry->d_name);
    (void)closedir(dir);
}

static void visit_inner(struct cli_later *later, const char *dir, const char *name)
{
    if (text_starts_with(name, SET_ASIDE "-") || text_starts_with(name, "set-aside-"))
        consider(later, dir);
}

/* Only a node's directory, which has a lock, can have others inside. */
static void visit_neighbor(struct cli_later *later, const char *dir, const char *name)
{
    if (text_has_suffix(name, "partial"))
        return;
    consider(later, dir);
    if (cli_part_has_name(dir, "lock"))
        each_child(later, dir, visit_inner);
}

void cli_later_search(struct cli_later *later, const char *path)
{
    char whole[PATH_MAX];

    if (realpath(path, whole) == NULL)
        (void)snprintf(whole, sizeof whole, "%s", path);
    each_child(later, dirname(whole), visit_neighbor);
}

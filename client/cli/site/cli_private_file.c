#include "client/cli/site/cli_private_file.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "client/cli/common/cli_changes.h"
#include "client/cli/output/cli_file.h"

static enum err failed(const char *path)
{
    return err_set(ERR_INVALID, "%s: %s", path, strerror(errno));
}

enum err cli_private_file_read(const char *path, char *ret_text, size_t size)
{
    FILE *file = fopen(path, "re");
    enum err err;

    ret_text[0] = '\0';
    if (file == NULL)
        return errno == ENOENT ? ERR_NOT_FOUND : failed(path);
    ret_text[fread(ret_text, 1, size - 1, file)] = '\0';
    err = ferror(file) ? failed(path) : ERR_OK;
    (void)fclose(file);
    return err;
}

static enum err make_parents(char *path)
{
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(path, 0700) != 0 && errno != EEXIST)
            return failed(path);
        *slash = '/';
    }
    return ERR_OK;
}

enum err cli_private_file_write(const char *path, const char *text)
{
    static const struct cli_file_access access = {.mode = 0600, .group = (gid_t)-1};
    char parents[PATH_MAX];
    enum err err;

    if (cli_file_has(path, slice_from_text(text), &access))
        return ERR_OK;
    cli_changes_note();
    (void)snprintf(parents, sizeof parents, "%s", path);
    err = make_parents(parents);
    if (err == ERR_OK && cli_file_replace(path, slice_from_text(text), &access) != ERR_OK)
        return err_set(ERR_INVALID, "%s", err_detail());
    return err;
}

#include "client/cli/site/cli_private_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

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
    char temporary[PATH_MAX + sizeof ".XXXXXX"];
    ssize_t size = (ssize_t)strlen(text);
    enum err err;
    int fd;

    (void)snprintf(temporary, sizeof temporary, "%s.XXXXXX", path);
    err = make_parents(temporary);
    if (err != ERR_OK)
        return err;
    fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0)
        return failed(path);
    errno = ENOSPC; /* A short write does not set it. */
    if (write(fd, text, (size_t)size) != size || fsync(fd) != 0 || rename(temporary, path) != 0) {
        err = failed(path);
        (void)unlink(temporary);
    }
    (void)close(fd);
    strrchr(temporary, '/')[1] = '\0'; /* It is now the folder. */
    fd = open(temporary, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (err == ERR_OK && (fd < 0 || fsync(fd) != 0))
        err = failed(temporary);
    if (fd >= 0)
        (void)close(fd);
    return err;
}

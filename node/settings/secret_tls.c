#include "node/settings/secret_tls.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "node/settings/secret_file.h"

enum { FD_PATH_MAX = 32 };

/* If a stored secret stands in for *path, point it to `fd_path`, which names a copy in memory. */
static enum err substitute(struct secret_tls *secret, const char **path, char fd_path[FD_PATH_MAX])
{
    struct bytes text = {0};
    enum err err = *path != NULL ? secret_file_stored(*path, &text) : ERR_NOT_FOUND;
    int fd = err == ERR_OK ? memfd_create("secret", MFD_CLOEXEC) : -1;

    if (err == ERR_OK && (fd < 0 || write(fd, text.data, text.size) != (ssize_t)text.size))
        err = err_set(ERR_IO, "cannot hold a secret in memory: %s", strerror(errno));
    bytes_wipe(&text);
    if (fd >= 0) {
        secret->fds[secret->fd_count++] = fd;
        (void)snprintf(fd_path, FD_PATH_MAX, "/proc/self/fd/%d", fd);
        *path = fd_path;
    }
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

enum err secret_tls_open(struct secret_tls *secret, const struct tls_options *options)
{
    struct tls_options own = *options;
    const char **paths[SECRET_TLS_FILES] = {&own.files.ca, &own.files.cert, &own.files.key};
    char fd_paths[SECRET_TLS_FILES][FD_PATH_MAX];
    enum err err = ERR_OK;

    for (size_t i = 0; i < SECRET_TLS_FILES && err == ERR_OK; i++)
        err = substitute(secret, paths[i], fd_paths[i]);
    if (err == ERR_OK)
        err = tls_new(&own, &secret->tls);
    if (err != ERR_OK && secret->fd_count > 0)
        err = err_wrap(err, "check the secrets of tls_ca, tls_cert and tls_key");
    if (err != ERR_OK)
        secret_tls_close(secret);
    return err;
}

void secret_tls_close(struct secret_tls *secret)
{
    tls_free(secret->tls);
    while (secret->fd_count > 0)
        (void)close(secret->fds[--secret->fd_count]);
    secret->tls = NULL;
}

#include "node/settings/secret_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "client/common/protocol/documents.h"

static const struct secret_store *store;

void secret_file_set_store(const struct secret_store *new_store)
{
    store = new_store;
}

const char *secret_file_name(const char *dir, const char *path)
{
    size_t size = strlen(dir);
    const char *name;

    if (size == 0 || strncmp(path, dir, size) != 0 || path[size] != '/')
        return NULL;
    name = path + size + 1;
    return strchr(name, '/') == NULL && documents_check_name(slice_from_text(name)) == ERR_OK
               ? name
               : NULL;
}

enum err secret_file_stored(const char *path, struct bytes *out)
{
    const char *name = store != NULL ? secret_file_name(store->dir, path) : NULL;

    return name != NULL ? store->read(store, name, out) : ERR_NOT_FOUND;
}

void secret_file_wipe(struct bytes *secret)
{
    if (secret->data != NULL)
        explicit_bzero(secret->data, secret->capacity);
    bytes_fini(secret);
}

static enum err read_file(const char *path, char *text, size_t capacity, size_t *ret_size)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t size = fd < 0 ? -1 : read(fd, text, capacity);
    int error = errno;
    const char *name = store != NULL ? secret_file_name(store->dir, path) : NULL;

    if (fd >= 0)
        (void)close(fd);
    if (size < 0 && error == ENOENT && name != NULL)
        return err_set(ERR_IO,
                       "the secret %s is missing: run millrace config put secrets/%s, or "
                       "create %s",
                       name, name, path);
    if (size < 0)
        return err_set(ERR_IO, "%s: %s", path, strerror(error));
    *ret_size = (size_t)size;
    return ERR_OK;
}

enum err secret_file_read(const char *path, char *text, size_t size_max)
{
    struct bytes stored = {0};
    enum err err = secret_file_stored(path, &stored);
    size_t capacity = size_max + SECRET_FILE_SPARE;
    size_t size = stored.size < capacity ? stored.size : capacity;
    bool is_stored = err == ERR_OK;

    if (is_stored && size > 0)
        memcpy(text, stored.data, size);
    secret_file_wipe(&stored);
    if (err == ERR_NOT_FOUND)
        err = read_file(path, text, capacity, &size);
    if (err != ERR_OK)
        return err;
    size -= size > 0 && text[size - 1] == '\n';
    size -= size > 0 && text[size - 1] == '\r';
    if (size > 0 && size <= size_max) {
        text[size] = '\0';
        if (strcspn(text, "\r\n") == size)
            return ERR_OK;
    }
    return err_set(ERR_INVALID, "%s%s: expected one line of 1 to %zu bytes",
                   is_stored ? DOCUMENT_SECRETS : "",
                   is_stored ? secret_file_name(store->dir, path) : path, size_max);
}

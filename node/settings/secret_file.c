#include "node/settings/secret_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "client/common/protocol/documents.h"
#include "storage/text/secret_text.h"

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

enum err secret_file_read(const char *path, char *text, size_t size_max)
{
    const char *name = store != NULL ? secret_file_name(store->dir, path) : NULL;
    char document[sizeof DOCUMENT_SECRETS + DOCUMENT_NAME_MAX];
    struct bytes stored = {0};
    enum err err = secret_file_stored(path, &stored);

    if (err == ERR_OK && name != NULL) {
        (void)snprintf(document, sizeof document, DOCUMENT_SECRETS "%s", name);
        err = secret_text_parse(document, bytes_text(&stored), 0, size_max, text);
    }
    bytes_wipe(&stored);
    if (err != ERR_NOT_FOUND)
        return err;
    err = secret_text_read(path, 0, size_max, text);
    if (err == ERR_IO && errno == ENOENT && name != NULL)
        return err_set(ERR_IO,
                       "the secret %s is missing: run millrace config put secrets/%s, or "
                       "create %s",
                       name, name, path);
    return err;
}

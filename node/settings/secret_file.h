/*
 * secret_file.h - reads a password or a token from the file that a setting names.
 *
 * The file has one line (storage/text/secret_text.h). Errors name the file, never its content.
 *
 * STORE    A secret that the site stores stands in for the file of its name in node.secrets_dir.
 * Thread   Any. A FIFO does not block it.
 */
#ifndef NODE_SETTINGS_SECRET_FILE_H
#define NODE_SETTINGS_SECRET_FILE_H

#include <stddef.h>

#include "storage/base/bytes.h"
#include "storage/base/err.h"

struct secret_store {
    const char *dir; /* Borrowed: node.secrets_dir. */
    /* Append a secret to `out`, which is empty. ERR_NOT_FOUND: the site has none of that name. */
    enum err (*read)(const struct secret_store *store, const char *name, struct bytes *out);
};

/** Set the store of this process, while no other thread reads secrets. It is borrowed until the
 * next call, and may be NULL. */
void secret_file_set_store(const struct secret_store *store);

/** The NAME of a path DIR/NAME, borrowed from it; NULL: it is not that of a secret in `dir`. */
const char *secret_file_name(const char *dir, const char *path);

/** Get the stored secret that stands in for a path. The caller wipes and frees `out`, even after an
 * error. ERR_NOT_FOUND: there is none; the errors of the store. */
MUST_CHECK enum err secret_file_stored(const char *path, struct bytes *out);

/** Read a line of 1 to `size_max` bytes as a string. `text` holds one byte more, and the
 * caller wipes it. */
MUST_CHECK enum err secret_file_read(const char *path, char *text, size_t size_max);

#endif

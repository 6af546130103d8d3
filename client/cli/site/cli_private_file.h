/*
 * cli_private_file.h - small files that only the user who runs a command may read.
 *
 * Paths are absolute, and shorter than PATH_MAX.
 *
 * Errors   ERR_INVALID names the path and the cause.
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_SITE_CLI_PRIVATE_FILE_H
#define CLIENT_CLI_SITE_CLI_PRIVATE_FILE_H

#include <stddef.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

/** Read the start of a file, and append a NUL. ERR_NOT_FOUND leaves the text empty. */
MUST_CHECK enum err cli_private_file_read(const char *path, char *ret_text, size_t size);

/** Replace a file atomically and durably, and create its folders if they are missing. */
MUST_CHECK enum err cli_private_file_write(const char *path, const char *text);

#endif

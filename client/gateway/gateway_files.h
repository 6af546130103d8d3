/*
 * gateway_files.h - a gateway's configuration and the files that it names, as one text.
 *
 *     u8 version | for each file: string path, string contents
 *
 * The configuration comes last, so that it is not put back before the files that it needs. A path
 * is relative to its folder, unless the file is elsewhere.
 *
 * TRUST    Root unpacks what a gateway has packed. So nothing is written outside that folder, and
 *          the only file that is replaced is a configuration without sources. Any other gets a
 *          name of its own there, and the operator moves it.
 * Thread   Any.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_FILES_H
#define CLIENT_GATEWAY_GATEWAY_FILES_H

#include <stdio.h>

#include "client/gateway/gateway_config.h"

enum { GATEWAY_FILES_VERSION = 1, GATEWAY_FILES_SIZE_MAX = 500 * 1024 };

/** Append the files of a configuration, or nothing if it has no sources. Those that are missing or
 * not regular are left out. `out` needs wiping in any case. ERR_TOO_LARGE, ERR_IO,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err gateway_files_pack(const struct gateway_config *config, struct bytes *out);

/** Write untrusted files into the folder of the configuration `path`, readable by `group`, and
 * print a line for each to `log`. After ERR_CORRUPT or ERR_VERSION, nothing was written. ERR_IO. */
MUST_CHECK enum err gateway_files_unpack(struct slice files, const char *path, gid_t group,
                                         FILE *log);

/** ERR_CORRUPT or ERR_VERSION, unless these bytes can be unpacked. */
MUST_CHECK enum err gateway_files_check(struct slice files);

#endif

/*
 * known_site.h - the file in which a gateway or the CLI keeps what it has learned of its site
 * (client/common/net/site_directory.h).
 *
 * The files of `millrace join` are never rewritten, so an older release still reads them. Once this
 * file exists, it takes the place of their CA, and TLS follows it as it follows any file of CAs
 * (tls.h). So all clients of a process, and of other processes, stop trusting an old CA within
 * seconds. Its addresses are tried when those of the invitation do not respond.
 *
 * libmillrace reads the file, but only the CLI and the gateway call the functions that write it.
 *
 * WRITERS  They lock the folder, and replace the file atomically. A writer saves a response only if
 *          the file still has the CA with which its connection was verified.
 * Thread   One at a time for each structure. Calls block on the disk.
 */
#ifndef CLIENT_LIB_KNOWN_SITE_H
#define CLIENT_LIB_KNOWN_SITE_H

#include <limits.h>

#include "client/common/net/site_directory.h"

#define KNOWN_SITE_SUFFIX ".learned"

struct millrace;

struct known_site {
    char path[PATH_MAX];
    bool is_saved;     /* `directory` is from the file. Otherwise it is the invitation's. */
    bool is_read_only; /* known_site_update() does nothing. Set by the owner. */
    /* Its CA has changed since it was loaded, so only a new client can learn more. */
    bool has_new_ca;
    bool is_ca_unsaved; /* The last response had a new CA, which could not be saved. */
    struct site_directory directory;
};

/**
 * Load the file `path`. One that is missing, malformed or from another invitation is ignored.
 *
 * invitation   As for site_directory_init(), and so is `addresses`.
 * ca_path      The file with the CA that the invitation gave.
 * ret_known    The caller frees it with free(). NULL: that file does not have a managed site's CA.
 * Errors       ERR_NO_MEMORY
 */
MUST_CHECK enum err known_site_load(const char *path, const char *invitation, const char *addresses,
                                    const char *ca_path, struct known_site **ret_known);

/** Create the file from the invitation, unless it exists. ERR_IO, ERR_DISK_FULL, ERR_BUSY. */
MUST_CHECK enum err known_site_create(struct known_site *known);

/** Save a response, if it is news. It must be from a node that was verified with the CA of `known`.
 * The same errors, after which `known->directory` is unchanged. */
MUST_CHECK enum err known_site_learn(struct known_site *known,
                                     const struct site_directory *offered);

/** Request the directory for a client, and save it. A site that has none is no error. ERR_IO:
 * saving has failed; ERR_UNAVAILABLE: the request has. */
MUST_CHECK enum err known_site_update(struct millrace *m);

#endif

/*
 * secret_tls.h - the TLS files for a broker or an Alertmanager, which may be stored secrets.
 *
 * client/common/net/tls.h reads and watches files. A stored secret (secret_file.h) is therefore
 * given to it as an anonymous file in memory, and never reaches a disk.
 *
 * Thread   Any.
 */
#ifndef NODE_SETTINGS_SECRET_TLS_H
#define NODE_SETTINGS_SECRET_TLS_H

#include "client/common/net/tls.h"

enum { SECRET_TLS_FILES = 3 };

/** A zeroed struct is closed. */
struct secret_tls {
    struct tls *tls; /* Owned. */
    int fds[SECRET_TLS_FILES];
    uint32_t fd_count;
};

/** As tls_new(). The struct must be closed, and stays so after an error. */
MUST_CHECK enum err secret_tls_open(struct secret_tls *secret, const struct tls_options *options);
/** When no connection uses it any more. */
void secret_tls_close(struct secret_tls *secret);

#endif

/*
 * gateway_backup.h - keeps a copy of this gateway's files in the site, and so in its backups.
 *
 * A gateway that has joined reads its files at each start and reload, and a thread sends them
 * (node/site/config/config_files.h). It repeats that, since the site may have been restored
 * meanwhile. A gateway never runs the copy by itself, because it may be part of a rehearsal. If it
 * has no sources although the site has a copy, it reports a problem, whose remedy is the command.
 *
 * Thread   See gateway_source.h.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_BACKUP_H
#define CLIENT_GATEWAY_GATEWAY_BACKUP_H

#include "client/gateway/gateway_source.h"

extern const struct gateway_source_ops gateway_backup_ops;

/** `millrace-gateway restore`: put the files of a client beside the configuration `path`; with "",
 * those of this gateway. Errors: those of the site and of gateway_files_unpack(). */
MUST_CHECK enum err gateway_backup_restore(const char *path, const char *client);

#endif

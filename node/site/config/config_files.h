/*
 * config_files.h - keeps a copy of each gateway's files, so that backups have them.
 *
 *     site/files-CLIENT   8 bytes of the hash of the client's token | the files, as a secret
 *
 * The site never reads or runs them (client/gateway/gateway_files.h has their format).
 *
 * NO FILES  A gateway without sources sends no files. If its client still has the token with which
 *           they were saved, an operator has removed the sources, and the copy is dropped.
 *           Otherwise this is a new machine or a restored site, so the copy stays, and the gateway
 *           is told.
 * TRUST     Only a gateway gets files: its own, or those of a client that has no token, as the
 *           gateways of former nodes have after a restore. The role admin does not suffice.
 * LIMITS    All copies together have at most CONFIG_FILES_SIZE_MAX bytes, since the CA and the
 *           revocations share their budget. Each save drops those of clients that are gone.
 * Thread    Worker 0.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_FILES_H
#define NODE_SITE_CONFIG_CONFIG_FILES_H

#include "client/common/protocol/config_wire.h"
#include "node/cluster/meta/meta_service.h"

enum { CONFIG_FILES_SIZE_MAX = DOCUMENTS_SIZE_MAX / 2 };

/** Serve CONFIG_SAVE_FILES or CONFIG_GET_FILES. ERR_DENIED, ERR_NOT_FOUND, ERR_LIMIT,
 * and the errors of meta_service_commit(). */
MUST_CHECK enum err config_files_serve(struct node *node, struct slice client,
                                       const struct config_request *config,
                                       struct order_request *request);

#endif

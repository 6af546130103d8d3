/*
 * config_rewrites.h - stores the records of `millrace rewrite` (client/cli/rewrite/README.md).
 *
 * They are the site's own documents CONFIG_REWRITE_PROGRESS and CONFIG_REWRITE_HISTORY, so they
 * have no revisions, and `config undo` cannot make the site forget a conversion. The node does not
 * interpret them. It also names the rule files that have one or two given words.
 *
 * INVARIANTS  A request changes no other document. It takes effect only if each of its edits names
 *             the present version, so two processes cannot both advance a rewrite.
 * Limits      A document has up to DOCUMENT_SIZE_MAX bytes.
 * Thread      Worker 0.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_REWRITES_H
#define NODE_SITE_CONFIG_CONFIG_REWRITES_H

#include "client/common/protocol/config_wire.h"
#include "node/cluster/meta/meta_service.h"

/** As meta_service.serve(), for CONFIG_REWRITE. ERR_INVALID: an edit names another document; the
 * errors of meta_service_commit(). */
MUST_CHECK enum err config_rewrites_serve(struct meta *meta, struct slice client,
                                          const struct config_request *config,
                                          struct order_request *request);

#endif

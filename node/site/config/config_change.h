/*
 * config_change.h - decides a client's change to the documents, on the meta leader.
 *
 *    each edit: already stored? --no--> base is current? --yes--> valid? --> safe? --> one entry
 *                    '--yes: skipped         '--no: conflict
 *
 * INVARIANTS  Nothing is proposed unless all edits pass. The site's own records (DOCUMENT_SITE) are
 *             never edited for a client. A secret is encrypted before it is proposed, and so is a
 *             webhook (webhook_document.h).
 * WEBHOOKS    The entry that drops a webhook also drops its queue, and the secrets that the web UI
 *             has made for it unless another document uses them. A successor inherits nothing.
 * Thread      Worker 0.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_CHANGE_H
#define NODE_SITE_CONFIG_CONFIG_CHANGE_H

#include "client/common/protocol/config_wire.h"
#include "node/cluster/meta/meta_service.h"

/** Serve CONFIG_CHANGE for a client that may make it, as `serve` of meta_service.h does. */
MUST_CHECK enum err config_change_serve(struct node *node, struct slice client,
                                        const struct config_request *change,
                                        struct order_request *request);

/** On the leader, propose to encrypt a webhook that was stored before the site could do that.
 * Returns true if the documents have no such webhook, and false if it must be called again. */
bool config_change_encrypt_webhooks(struct node *node);

/** Set the barrier of a listing from the site's documents. */
void config_change_barrier(const struct documents *documents, struct config_listing *listing);

#endif

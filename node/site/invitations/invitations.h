/*
 * invitations.h - lets machines join the site with a token: nodes, clients, gateways and uplinks.
 *
 *    INVITE --> the meta leader commits a record (client/common/protocol/invitation.h)
 *    JOIN ----> any node screens it --> the leader commits the use, with the node or the client
 *
 * ATOMIC   One entry spends a use and admits the joiner, so a refusal spends nothing.
 * REPEATS  A joiner that has lost the response sends the same token and key again. A node may until
 *          it has connected or lost its place; a client may while its token is valid.
 * TIME     The leader commits expiry, so no clock revives an invitation. It also expires those that
 *          were made in the future, and all of them if the site's time is set back.
 * OPEN     JOIN needs no authentication. A request without a known secret never leaves the node
 *          that receives it, and learns nothing about any invitation.
 * Thread   Worker 0.
 */
#ifndef NODE_SITE_INVITATIONS_INVITATIONS_H
#define NODE_SITE_INVITATIONS_INVITATIONS_H

#include <netinet/in.h>

#include "node/worker/worker.h"

/** Register the services as a part of worker 0. On other workers it does nothing. ERR_NO_MEMORY. */
MUST_CHECK enum err invitations_open(struct worker *worker);

/**
 * Decide from this node's own state whether to forward a JOIN to the leader.
 *
 * Errors  ERR_DENIED: the invitation is unknown or has ended; ERR_UNAVAILABLE: it is unknown, but
 *         this node may lag; ERR_BUSY: too many requests of this source have failed; ERR_INVALID
 */
MUST_CHECK enum err invitations_screen(struct worker *worker, const struct in6_addr *source,
                                       struct slice payload);

#endif

/*
 * config_uplinks.h - what gateways get of the site's documents.
 *
 * This is the only way in which a stored secret leaves a node. The caller must be a client that was
 * made for a gateway (gateway_mark.h), and the secret must be the token of a stored uplink. The
 * role admin does not suffice.
 *
 * Thread   Worker 0.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_UPLINKS_H
#define NODE_SITE_CONFIG_CONFIG_UPLINKS_H

#include "client/common/protocol/documents.h"

struct node;

/** Replace `out` with a listing (config_wire.h) of the uplinks, their centers, and their tokens in
 * clear text. A token that cannot be decrypted is omitted. ERR_DENIED, ERR_NO_MEMORY. */
MUST_CHECK enum err config_uplinks_list(const struct node *node, const struct documents *all,
                                        struct slice client, struct bytes *out);

#endif

/*
 * config_centers.h - saves what stored uplinks have learned of their centers' members and CA
 * (client/common/net/site_directory.h).
 *
 * That goes into the site's own document site/center-NAME, and not into uplinks/NAME. So it has no
 * history, `config undo` does not revert it, and gateways need not restart the uplink.
 *
 * INVARIANTS  Only a gateway may save one, and only for the uplink's present invitation and
 *             addresses. A gateway
 *             that is behind another one changes nothing.
 * Limits      One for each uplink. Those of dropped uplinks go with the next change.
 * Thread      Worker 0.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_CENTERS_H
#define NODE_SITE_CONFIG_CONFIG_CENTERS_H

#include "client/common/protocol/config_wire.h"
#include "node/cluster/meta/meta_service.h"

/** As meta_service.serve(), for CONFIG_CENTER. ERR_DENIED; ERR_NOT_FOUND: there is no such uplink,
 * or those differ; ERR_INVALID; those of meta_service_commit(). */
MUST_CHECK enum err config_centers_save(struct meta *meta, struct slice client,
                                        const struct config_request *config,
                                        struct order_request *request);

#endif

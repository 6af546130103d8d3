/*
 * config_service.h - serves FRAME_CONFIG (client/common/protocol/config_wire.h) on the meta leader.
 *
 * PERMISSIONS  Readers may read dashboards. Everything else needs a privileged caller
 *              (service_call.h), so nobody on the network can reconfigure a site that is open.
 * HIDDEN       No response has the site's own records, or the body of a secret.
 * Thread       Worker 0.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_SERVICE_H
#define NODE_SITE_CONFIG_CONFIG_SERVICE_H

#include "node/worker/worker.h"

/** Register the service as a part of worker 0. Other workers do nothing. ERR_NO_MEMORY. */
MUST_CHECK enum err config_service_open(struct worker *worker);

#endif

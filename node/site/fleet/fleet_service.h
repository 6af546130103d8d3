/*
 * fleet_service.h - keeps the table of the fleet (fleet_table.h) on the meta leader, serves
 * FRAME_CONTACTS and FRAME_FLEET from it, and stores its record in the document site/fleet.
 * It does the same for the watermarks (fleet_watermarks.h).
 *
 * FAILOVER     A new leader starts from the record. Its response to CONTACTS has another number, so
 *              the nodes send the summaries again, and no site has to.
 * PERMISSIONS  The ports pass on FLEET only for admins, and never CONTACTS. A reader may request
 *              the watermarks of its database.
 * Thread       Worker 0.
 */
#ifndef NODE_SITE_FLEET_FLEET_SERVICE_H
#define NODE_SITE_FLEET_FLEET_SERVICE_H

#include "client/common/monitoring/problem.h"
#include "node/worker/worker.h"

/** Register the service as a part of worker 0. Other workers do nothing. ERR_NO_MEMORY. */
MUST_CHECK enum err fleet_service_open(struct worker *worker);

/** On the meta leader, add the silent sites to a list of findings. */
void fleet_service_add_findings(const struct worker *worker, json_t *list);

#endif

/*
 * audit_readers.h - lets gateways read the audit trail while an admin has stored an uplink for it.
 *
 * It follows the site's documents on every node, and tells the gate (node/worker/gate.h).
 *
 * Thread   Worker 0.
 */
#ifndef NODE_SITE_AUDIT_AUDIT_READERS_H
#define NODE_SITE_AUDIT_AUDIT_READERS_H

#include "node/worker/worker.h"

/** On worker 0, register the part. ERR_NO_MEMORY. */
MUST_CHECK enum err audit_readers_open(struct worker *worker);

#endif

/*
 * status_health.h - what each node observes about its links and its own machine.
 *
 * Once a second, a node sends that to its peers as the member "health" of FRAME_TASKS, which older
 * releases ignore. The status has the reports of all nodes, and
 * client/common/monitoring/problem_health.h finds the problems in them.
 *
 * A report is kept for STATUS_HEALTH_VALID_MS, so that it outlasts the stall or outage that it
 * describes. Its age is part of the status.
 *
 * Errors   A report that is no object, or is too large, is ignored.
 * Memory   One report of at most STATUS_HEALTH_BYTES_MAX for each member, in
 *          node/worker/report_table.h.
 * Thread   Any, except where a function says otherwise.
 */
#ifndef NODE_API_STATUS_STATUS_HEALTH_H
#define NODE_API_STATUS_STATUS_HEALTH_H

#include <jansson.h>

#include "node/worker/worker.h"

enum { STATUS_HEALTH_VALID_MS = 15000, STATUS_HEALTH_BYTES_MAX = 32 * 1024 };

/** On worker 0, every second: make this node's report, which the caller owns. NULL: no memory. */
json_t *status_health_observe(struct worker *worker, uint64_t now_ms);

/** Replace the report of a node, which may be this one. `report` is borrowed, and may be NULL. */
void status_health_put(uint64_t server, const json_t *report, uint64_t now_ms);
/** The member "health" of the status. The caller owns the result. */
json_t *status_health_json(uint64_t now_ms);

#endif

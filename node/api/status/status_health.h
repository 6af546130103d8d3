/*
 * status_health.h - what each node observes about its links and its own machine.
 *
 * Once a second, a node sends that to its peers as the member "health" of FRAME_TASKS. The reports
 * of all nodes make up its survey (client/common/monitoring/survey.h).
 *
 * A report is kept for STATUS_HEALTH_VALID_MS, so that it outlasts the stall or outage that it
 * describes. Its age is part of the status.
 *
 * Memory   One report for each member, in node/worker/report_table.h.
 * Thread   Any, except where a function says otherwise.
 */
#ifndef NODE_API_STATUS_STATUS_HEALTH_H
#define NODE_API_STATUS_STATUS_HEALTH_H

#include "client/common/monitoring/survey.h"
#include "node/worker/worker.h"

enum { STATUS_HEALTH_VALID_MS = 15000 };

/** On worker 0, every second: make this node's report, which the caller owns. NULL: no memory. */
json_t *status_health_observe(struct worker *worker, uint64_t now_ms);

/** Replace the report of a node, which may be this one, unless `json` is no object. */
void status_health_put(uint64_t server, const json_t *json, uint64_t now_ms);
/** Copy the report of a node, with its age. Without one, the result stays as it is. */
void status_health_get(uint64_t server, uint64_t now_ms, struct survey_report *ret_report);

/** Survey the members of the site. The caller frees the result. NULL: no memory. */
struct survey *status_health_survey(const struct worker *worker, bool is_ready, uint64_t now_ms);

#endif

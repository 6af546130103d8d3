/*
 * problem_health.h - names the sick link or machine, from what all nodes have observed.
 *
 * One node cannot tell a dead peer from a broken link, or its own stalls from a load that hits all
 * nodes alike. So each node reports what it observes, and these rules compare the reports. They are
 * the member "health" of a status (docs/reference/status.md), and come from untrusted peers.
 *
 * RUNS        A node runs if a current report says that its frames arrive steadily.
 * CUT         A link is cut if one end runs, and the other has had no response from it for seconds.
 * UNRELIABLE  A link is unreliable if it has had repeated outages in the last minute, or lasting
 *             losses or delays while neither end is down.
 * HOST        If most links of one node are bad, and no other node has as many, that node's network
 *             is the problem.
 * STALLS      A node stalls if it has repeatedly not run, for far longer than most others.
 *
 * Limits   At most 32 links are listed.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_MONITORING_PROBLEM_HEALTH_H
#define CLIENT_COMMON_MONITORING_PROBLEM_HEALTH_H

#include "client/common/monitoring/problem.h"

/** Add the findings on links, and on nodes that stall. */
void problem_health_add(json_t *list, const json_t *status);

bool problem_health_runs(const json_t *status, int64_t server);
bool problem_health_has_bad_link(const json_t *status, int64_t server);
/** Whether a node runs, but has a bad link. It is then not down, even if it cannot be reached. */
bool problem_health_is_cut_off(const json_t *status, int64_t server);
/** Whether a node has long stopped responding to the node of this status, and no bad link explains
 * that. A frozen process keeps its connections, so it can be down although it is connected. */
bool problem_health_is_silent(const json_t *status, int64_t server);

#endif

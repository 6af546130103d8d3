/*
 * problem_status.h - finds the problems of nodes, disks, clocks and certificates in a node's
 * status.
 *
 * These functions read the status as JSON, and nothing else. So a problem always agrees with the
 * figures beside it, and the CLI can apply the same rules to a node of a release without a list.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_MONITORING_PROBLEM_STATUS_H
#define CLIENT_COMMON_MONITORING_PROBLEM_STATUS_H

#include "client/common/monitoring/problem.h"

/** Add the findings that only the node of this status knows. */
void problem_status_add_node(json_t *list, const json_t *status);

/** Add those that every node can see for itself. `list` already has the findings of all nodes. */
void problem_status_add_site(json_t *list, const json_t *status);

/** Whether a finding of another node only follows from its bad link. Such a node believes that the
 * site has lost its quorum, and would advise a recovery. */
bool problem_status_is_symptom(const json_t *finding, const json_t *status);

/** Add that a node is down. `why` may be empty. Returns what problem_add() does. */
json_t *problem_status_add_down(json_t *list, int64_t server, const char *why);

#endif

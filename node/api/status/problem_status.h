/*
 * problem_status.h - finds the problems of nodes, disks, clocks and certificates in a node's facts.
 *
 * These functions read nothing else, so a problem always agrees with the figures beside it.
 *
 * Thread   Any.
 */
#ifndef NODE_API_STATUS_PROBLEM_STATUS_H
#define NODE_API_STATUS_PROBLEM_STATUS_H

#include "client/common/monitoring/problem.h"
#include "node/api/status/status_facts.h"

/** Add the findings that only this node knows. */
void problem_status_add_node(json_t *list, const struct status_facts *facts);

/** Add those that every node can see for itself. `list` already has the findings of all nodes. */
void problem_status_add_site(json_t *list, const struct status_facts *facts);

#endif

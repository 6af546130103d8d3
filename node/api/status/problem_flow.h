/*
 * problem_flow.h - turns the records of flows (client/common/protocol/flow.h) into findings
 * (client/common/monitoring/problem.h).
 *
 * Thread   Any.
 */
#ifndef NODE_API_STATUS_PROBLEM_FLOW_H
#define NODE_API_STATUS_PROBLEM_FLOW_H

#include "client/common/monitoring/mark_status.h"
#include "client/common/monitoring/problem.h"
#include "client/common/protocol/flow.h"

/** Where a record comes from, and where its findings go. */
struct problem_origin {
    json_t *list;     /* Borrowed. */
    int64_t now_s;    /* The site's time. */
    int64_t server;   /* The node that has a flow of its own; 0 for a flow of the site. */
    uint64_t process; /* The process that counts its losses; 0 if the count survives restarts. */
    uint32_t grace_s; /* For a flow that cannot tell how long it has been failing. */
};

/** Add up to three findings: the flow has stopped, has lost values, or has a warning. This is a
 * flow_fn, whose context is a struct problem_origin. */
void problem_flow_add(void *origin, const struct flow *flow);

/** Add the findings of an uplink, which every node sees alike. */
void problem_flow_add_uplink(struct problem_origin origin, const struct mark_status *uplink);

#endif

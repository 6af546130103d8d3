/*
 * status_hold.h - keeps a stopped flow in the list of problems while its work changes hands.
 *
 * A gateway that takes a lease, or a new meta leader, begins with fresh patience. So a dead PLC
 * would look healthy after each handover, and an alert for it might never fire. A problem must end
 * with progress instead. Every node remembers the stopped flows of the site, and the meta leader
 * goes on reporting each
 *
 *    while its flow has records, and none is idle or has succeeded; or
 *    while it has no record yet, because the leader has changed within STATUS_HOLD_ELECTION_MS.
 *
 * LIMITS   That ends STATUS_HOLD_MS after it was last found, since its holder may be of a release
 *          that reports no progress.
 * Memory   A zeroed struct is valid. It has at most the findings of that time.
 * Thread   One at a time. It reads no clock.
 */
#ifndef NODE_API_STATUS_STATUS_HOLD_H
#define NODE_API_STATUS_STATUS_HOLD_H

#include "client/common/monitoring/problem_flow.h"

enum { STATUS_HOLD_MS = 120 * 1000, STATUS_HOLD_ELECTION_MS = 15 * 1000 };

struct status_hold {
    json_t *stopped; /* Owned. By ID: the last finding, and when it was made. */
    json_t *proofs;  /* Owned. By flow: whether one of this round's records proves progress. */
    uint64_t term;   /* Of the meta group; 0 while it has no leader. */
    uint64_t term_ms;
};

void status_hold_fini(struct status_hold *hold);

/** Begin a round. `term` is 0 if no meta leader is known. */
void status_hold_begin(struct status_hold *hold, uint64_t term, uint64_t now_ms);
/** Take a record of this round. */
void status_hold_note(struct status_hold *hold, const struct flow *flow);
/** On the meta leader, add the problems that stay to the findings of its records. */
void status_hold_add(struct status_hold *hold, json_t *findings, uint64_t now_ms);
/** End a round, with the findings of the whole site. */
void status_hold_end(struct status_hold *hold, const json_t *findings, uint64_t now_ms);

#endif

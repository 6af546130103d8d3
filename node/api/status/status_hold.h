/*
 * status_hold.h - keeps a problem in the list while its work, or the meta leader, changes hands.
 *
 * A gateway that takes a lease, or a new meta leader, begins with fresh patience. So a dead PLC
 * would look healthy after each handover, and an alert for it might never fire. A problem must end
 * with progress instead. Every node remembers the stopped flows of the site, and the meta leader
 * goes on reporting each
 *
 *    while its flow has records, and none is idle or has succeeded; or
 *    while it has no record yet, because the leader has changed within STATUS_HOLD_ELECTION_MS.
 *
 * Only the meta leader finds the problems of gateways, rules, tokens, backups and other sites. So
 * every node remembers those too, and lists them itself until the next leader has had time to find
 * them. They are not routine for that leader, so their "grace_s" does not begin again.
 *
 * LIMITS   The leader's hold ends STATUS_HOLD_MS after a flow was last found. Without a leader, a
 *          node lists a problem for STATUS_HOLD_ELECTION_MS. One that ends during an election is
 *          listed up to that long too.
 * Memory   A zeroed struct is valid. It has at most the findings of that time.
 * Thread   One at a time. It reads no clock.
 */
#ifndef NODE_API_STATUS_STATUS_HOLD_H
#define NODE_API_STATUS_STATUS_HOLD_H

#include "node/api/status/problem_flow.h"

enum {
    STATUS_HOLD_MS = 120 * 1000,
    STATUS_HOLD_ELECTION_MS = 15 * 1000,
    STATUS_HOLD_FORMER_MS = 4000, /* The last report of a former leader has expired. */
    STATUS_HOLD_REPORT_MS = 3000, /* A new leader has sent the stopped flows that it holds. */
    STATUS_HOLD_LEARN_MS = 10000, /* It has heard from the gateways, and so knows their warnings. */
};

struct status_hold {
    json_t *listed; /* Owned. By ID: the last finding, and when it was made. */
    json_t *proofs; /* Owned. By flow: whether one of this round's records proves progress. */
    uint64_t term;  /* Of the meta group; 0 while it has no leader. */
    uint64_t term_ms;
    uint64_t former_term; /* The last one with a leader before that; 0: none. */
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

/** The state after a round, for status_hold_bridge(). The caller owns it. NULL: no memory. */
json_t *status_hold_save(const struct status_hold *hold);
/** On any node and thread, add the problems that `findings` may lack because of an election.
 * `saved` may be NULL. `term` is the present one, which may have begun since that round. */
void status_hold_bridge(const json_t *saved, uint64_t term, json_t *findings, uint64_t now_ms);

#endif

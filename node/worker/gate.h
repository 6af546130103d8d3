/*
 * gate.h - a worker's access control, for both the native protocol and HTTP.
 *
 *     key --the worker's snapshot of the clients--> permissions, and rate limits (allowance.h)
 *
 * LAG       A node that starts, rejoins or has no leader may lack the newest clients and
 *           permissions. It then returns ERR_UNAVAILABLE instead of denying access, because writers
 *           drop rows that are denied. While it cannot be as strict as the site (live_settings.h),
 *           all clients but those of the admin socket get that error.
 * POLICIES  A permission for a database also covers its retention policies, but no other database
 *           whose name has the same prefix.
 * SEATS     A connection counts toward the limits of at most one client. That client's allowance is
 *           the connection's *seat*. An unauthenticated connection has none.
 * USES      Taking a seat is a use of the token. If the site's record of its last use is older than
 *           gate_use_period_s(), the allowance keeps this one for node/site/tokens. That is written
 *           at most once a minute, so most requests write nothing that workers share.
 * Thread    The worker's.
 */
#ifndef NODE_WORKER_GATE_H
#define NODE_WORKER_GATE_H

#include "node/worker/worker.h"

/** Check that a key has these roles for a database. ERR_DENIED, ERR_UNAVAILABLE. */
MUST_CHECK enum err gate_check(const struct worker *worker, const struct access_key *key,
                               unsigned roles, struct slice database);

/** The same decision, for items that are omitted from a result. It is not counted as a denial. */
bool gate_allows(const struct worker *worker, const struct access_key *key, unsigned roles,
                 struct slice database);

/** Move a connection's seat to the client that now has this key, or to NULL if there is none.
 * Release the seat with allowance_leave(). ERR_BUSY: the client is at its connection limit, and
 * *seat is NULL. */
MUST_CHECK enum err gate_seat(struct worker *worker, const struct access_key *key,
                              struct allowance **seat);

/** How far the recorded last use of a token may lag: an hour, and up to a day in a large site. */
uint32_t gate_use_period_s(const struct access *access);
/** The last use of a token on this node that was worth recording; 0: there was none. */
uint32_t gate_last_use_s(const struct node *node, const struct access_client *client, uint32_t at);

#endif

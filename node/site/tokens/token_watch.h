/*
 * token_watch.h - makes tokens expire, and records their use.
 *
 *     worker 0: token_clock.h --> each worker's `access.now_s` --> gate.h refuses, or notes a use
 *         '---> token_sweep.h <-- the allowances <----------------------------------------'
 *                    '--ACCESS_NOTE--> the meta leader --> every node's clients
 *
 * CONNECTIONS  The ports check all of theirs again when `access_changes` grows. Each worker makes
 *              it grow when a token that it has seated expires, and every ten minutes, which counts
 *              as a use of the tokens of open connections.
 * QUORUM       Each node refuses an expired token by itself. Only the records need a meta leader.
 * Errors       A batch that fails is found again by the next pass. A restart loses the uses that a
 *              node has not sent yet.
 * Thread       Each worker has a part. Only that of worker 0 has the clock and the sweep.
 */
#ifndef NODE_SITE_TOKENS_TOKEN_WATCH_H
#define NODE_SITE_TOKENS_TOKEN_WATCH_H

#include "client/common/monitoring/problem.h"
#include "node/worker/worker.h"

/** Register the worker's part, before those of the ports. ERR_NO_MEMORY. */
MUST_CHECK enum err token_watch_open(struct worker *worker);

/** Add the site's problems with tokens to a list of findings. Worker 0. */
void token_watch_add_findings(const struct worker *worker, json_t *list);

#endif

/*
 * config_ledger.h - what a site remembers of its problems: losses, and acknowledgments.
 *
 * A flow counts its losses in memory, and reports the total again and again. The ledger has the
 * total that it last saw from each process, and adds only what is new:
 *
 *    a gateway reports   5   5   8   (restarts)   2   2
 *    the list shows      5   5   8       8       10  10     until it is acknowledged
 *
 * So an update may be repeated, and every node can apply it to its own copy.
 *
 * ACKNOWLEDGING  A loss leaves the list, and the next one begins anew. Any other problem stays in
 *                it, marked, until more things fail or its cause has been gone for LEDGER_ABSENT_S.
 *                The gap that an acknowledged outage leaves is acknowledged with it.
 * CAUSES         A flow has one ID for all causes, so an acknowledgment also names the cause. That
 *                is a hash of the text without its details: numbers and their units, and whatever
 *                is in quotes or parentheses. An acknowledgment from before 0.13.0 names none, and
 *                covers any until its machine is found unreachable.
 * TIME           `now_s` is 0 while it is unknown, and then nothing expires.
 * LIMITS         Beyond LEDGER_ENTRIES_MAX, a loss is listed only while it is reported.
 * BYTES          See "Problems" in docs/internals/formats.md.
 * Thread         One at a time. It reads no clock.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_LEDGER_H
#define NODE_SITE_CONFIG_CONFIG_LEDGER_H

#include "client/common/monitoring/problem.h"
#include "storage/base/err.h"
#include "storage/base/slice.h"

enum { LEDGER_VERSION = 1, LEDGER_ENTRIES_MAX = 200, LEDGER_ABSENT_S = 300 };

/** An empty ledger, which the caller owns. NULL: no memory. */
json_t *config_ledger_new(void);

/** Decode untrusted bytes. The caller owns the result. ERR_CORRUPT, ERR_VERSION. */
MUST_CHECK enum err config_ledger_get(struct slice bytes, json_t **ret_ledger);

/** Add the losses among the findings of the whole site, and remove what has expired. */
void config_ledger_update(json_t *ledger, const json_t *findings, int64_t now_s);

/** Acknowledge a problem, or with `undo` withdraw that. ERR_NOT_FOUND, ERR_LIMIT. */
MUST_CHECK enum err config_ledger_acknowledge(json_t *ledger, const json_t *findings,
                                              const char *id, bool undo);

/** Whether a failover would now forget a loss, or over half of its count. */
bool config_ledger_is_urgent(const json_t *ledger, const json_t *saved);

/** The sorted list of problems, after an update with the same findings. The caller owns it. Its
 * problems still have the members of findings. NULL: no memory. */
json_t *config_ledger_list(const json_t *ledger, const json_t *findings);

#endif

/*
 * config_gateways.h - what the meta leader knows of the gateways, from their reports.
 *
 * It is only in memory. A new leader learns it again within GATEWAY_REPORT_MS, and takes no gateway
 * for down before it has led for GATEWAY_REPORT_VALID_MS.
 *
 * STOPPED  A gateway that has joined has a mark, so any leader misses it. For the others, see
 *          config_roster.h.
 * LIMITS   The leader keeps 64 problems. Those of a database that the client may not write to
 *          become one for that client, in the leader's own words.
 * Thread   Worker 0.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_GATEWAYS_H
#define NODE_SITE_CONFIG_CONFIG_GATEWAYS_H

#include "client/common/protocol/gateway_report.h"

struct worker;

/** Keep a client's report, and replace `out` with its plan. ERR_INVALID. */
MUST_CHECK enum err config_gateways_serve(const struct worker *worker, struct slice client,
                                          struct slice report, struct bytes *out);

/** Each text of the problem is followed by a NUL. */
typedef void (*config_gateways_fn)(void *ctx, const struct gateway_problem *problem);

/** Pass each current problem to `take`. Call it once a second on every node, since it also notices
 * a change of the leader. */
void config_gateways_problems(const struct worker *worker, config_gateways_fn take, void *ctx);

#endif

/*
 * config_gateways.h - what the meta leader knows of the gateways, from their reports.
 *
 * It is only in memory. A new leader learns it again within GATEWAY_REPORT_MS, and takes no gateway
 * for down before it has led for GATEWAY_REPORT_VALID_MS.
 *
 * STOPPED  A gateway that has joined has a mark, so any leader misses it. For the others, see
 *          config_roster.h.
 * TRUST    A client reports only on the databases that it may write to. Its problems in any other
 *          become a single one, in the leader's own words.
 * ORPHANS  A flow that gateways leave to another machine is a problem if no gateway reports it.
 * LIMITS   The leader keeps 256 reports. In a full table, the client that has the most loses one,
 *          and that is a problem itself.
 * Thread   Worker 0.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_GATEWAYS_H
#define NODE_SITE_CONFIG_CONFIG_GATEWAYS_H

#include "client/common/protocol/config_wire.h"
#include "client/common/protocol/gateway_flows.h"

struct worker;

/** Keep a client's CONFIG_FLOWS, and replace `out` with its plan. ERR_INVALID. */
MUST_CHECK enum err config_gateways_serve(const struct worker *worker, struct slice client,
                                          const struct config_request *request, struct bytes *out);

/** `process` is the random ID of the gateway, in which `lost` only grows. It is 0 for a record that
 * the leader has made. `flow` is borrowed for the call. */
typedef void (*config_gateways_flow_fn)(void *ctx, uint64_t process, const struct flow *flow);

/** On the meta leader, pass each record of each gateway that reports to `take`, with its ages as of
 * now. Several gateways may report the same flow. Further records of the kind FLOW_GATEWAY tell of
 * running and stopped gateways, denied clients and broken monitoring. Call it once a second on
 * every node, since it also notices a new leader. */
void config_gateways_flows(const struct worker *worker, config_gateways_flow_fn take, void *ctx);

/** The machine of the gateway with this ID, borrowed until the next report. NULL: there is none. */
const char *config_gateways_host(uint64_t process);

#endif

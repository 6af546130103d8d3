/*
 * gateway_uplinks.h - all uplinks of a gateway: their leases, and their reports to the site.
 *
 * A sender may block on its target for a long time, so one more thread sends the reports that
 * `millrace uplink status` and /metrics show. They are not written to the log.
 *
 * Thread   The one that starts them.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_UPLINKS_H
#define CLIENT_GATEWAY_GATEWAY_UPLINKS_H

#include "client/common/protocol/flow.h"
#include "client/uplink/local_site.h"
#include "client/uplink/uplink_config.h"

#define GATEWAY_UPLINKS_CLASH                                                              \
    "gateway.yaml has an uplink of the same name, which runs in place of the stored one: " \
    "remove it there, or drop the stored one with millrace config drop"

struct gateway_uplinks;

/** Check the targets' options and files, without connecting. ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err gateway_uplinks_check(const struct uplink_configs *configs);

/** Start them. The arguments are borrowed until the stop. An unreachable site or target is no
 * error. Without uplinks, *ret_uplinks is unchanged. */
MUST_CHECK enum err gateway_uplinks_start(const struct uplink_configs *configs,
                                          const struct local_site *site,
                                          struct gateway_uplinks **ret_uplinks);
/** Save their positions, release their leases, and free. NULL is allowed, as below. */
void gateway_uplinks_stop(struct gateway_uplinks *uplinks);

/** Have the uplinks whose bits are set report a clash of names. Any thread may call it. */
void gateway_uplinks_set_clashes(struct gateway_uplinks *uplinks, uint64_t clashes);

/** Pass on the record of each. Any thread may call it. */
void gateway_uplinks_flows(struct gateway_uplinks *uplinks, flow_fn take, void *ctx);

/** Log a line of counters for each. */
void gateway_uplinks_log(struct gateway_uplinks *uplinks);

/** Return the name of uplink `at`, and whether this machine runs it. Returns NULL if there are no
 * more, or if `uplinks` is NULL. Any thread may call it. */
const char *gateway_uplinks_name(struct gateway_uplinks *uplinks, uint32_t at, bool *ret_sending);

#endif

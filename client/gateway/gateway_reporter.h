/*
 * gateway_reporter.h - sends this gateway's records to the site, and gets the plan for monitoring.
 *
 * A gateway reports every GATEWAY_REPORT_MS, which also shows that it runs. One that has neither
 * joined a site nor anything to report makes no connection.
 *
 * No source can make progress while the site is unreachable. So for some seconds after that, none
 * is reported for its silence.
 *
 * Thread   The main one. The callbacks run on a thread of this module.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_REPORTER_H
#define CLIENT_GATEWAY_GATEWAY_REPORTER_H

#include "client/common/protocol/gateway_flows.h"
#include "client/uplink/local_site.h"

struct gateway_reporter;

struct gateway_reporter_ops {
    /* Describe the sources in `report`, if the site needs that, and pass each record to `take`. */
    void (*collect)(void *ctx, struct gateway_report *report, flow_fn take, void *take_ctx);
    /* The site's response, which is empty if this gateway has nothing to monitor. */
    enum err (*follow)(void *ctx, struct slice plan, const struct local_site *site);
};

/** All arguments are borrowed until the stop. ERR_NO_MEMORY, and the errors of thread_start(). */
MUST_CHECK enum err gateway_reporter_start(const struct local_site *site, const char *host,
                                           const struct gateway_reporter_ops *ops, void *ctx,
                                           struct gateway_reporter **ret_reporter);
/** End the thread, and free. NULL is allowed. */
void gateway_reporter_stop(struct gateway_reporter *reporter);

/** Send one report without a thread, as a gateway does last. A failure is logged. */
void gateway_reporter_send(const struct local_site *site, const char *host,
                           const struct gateway_reporter_ops *ops, void *ctx);

#endif

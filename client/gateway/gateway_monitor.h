/*
 * gateway_monitor.h - this gateway's part in `millrace monitor on`.
 *
 * The meta leader's plan (gateway_report.h) becomes two scrape jobs:
 *
 *     monitoring-nodes     One gateway scrapes the nodes, with its own token and the site's CA. It
 *                          also stores `up` as 0 for the gateways that the site does not hear from.
 *     monitoring-gateway   Each gateway stores its own metrics, so none needs an open port.
 *
 * While the site does not respond, the last plan stays in force.
 *
 * Thread   One at a time.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_MONITOR_H
#define CLIENT_GATEWAY_GATEWAY_MONITOR_H

#include "client/gateway/gateway_scraper.h"

/** With a new scraper and otherwise zeroed, it has no plan. */
struct gateway_monitor {
    struct gateway_scraper *scraper; /* Owned. It borrows the jobs. */
    struct yaml_config *memory;      /* Owned: that of the jobs, or NULL. */
    uint64_t digest;                 /* Of the plan and the credentials in force; 0: no plan. */
};

/** Put an encoded plan into force, unless it is. An empty one ends the monitoring. After an error,
 * the next call tries again. ERR_INVALID, and the errors of gateway_scraper_change(). */
MUST_CHECK enum err gateway_monitor_follow(struct gateway_monitor *monitor, struct slice plan,
                                           const struct local_site *site);
void gateway_monitor_fini(struct gateway_monitor *monitor);

#endif

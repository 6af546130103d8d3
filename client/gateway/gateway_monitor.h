/*
 * gateway_monitor.h - the scrape jobs of gateway.yaml, and those of `millrace monitor on`.
 *
 * The meta leader's plan (gateway_report.h) becomes two jobs, which have a scraper of their own:
 *
 *     monitoring-nodes     One gateway scrapes the nodes, with its own token and the site's CA. It
 *                          also stores `up` as 0 for the gateways that the site does not hear from.
 *     monitoring-gateway   Each gateway stores its own metrics, so none needs an open port.
 *
 * While the site does not respond, the last plan stays in force.
 *
 * Thread   See gateway_source.h.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_MONITOR_H
#define CLIENT_GATEWAY_GATEWAY_MONITOR_H

#include "client/gateway/gateway_source.h"

extern const struct gateway_source_ops gateway_monitor_ops;

#endif

/*
 * gateway_metrics.h - the counters of a gateway, in Prometheus's text format.
 *
 * docs/operate/gateway.md lists them. The nodes report the backlog and the errors of uplinks.
 *
 * Thread   Any, while no part starts, changes or stops.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_METRICS_H
#define CLIENT_GATEWAY_GATEWAY_METRICS_H

#include "client/gateway/gateway_coap.h"
#include "client/gateway/gateway_modbus.h"
#include "client/gateway/gateway_monitor.h"
#include "client/gateway/gateway_opcua.h"
#include "client/gateway/gateway_stored.h"

struct gateway_parts {
    struct gateway_writer *writer;
    struct gateway_modbus *modbus;
    struct gateway_opcua *opcua;
    struct gateway_scraper *scraper;
    struct gateway_scraper *monitor; /* Borrowed: that of the site's own monitoring. */
    struct gateway_coap *coap;       /* NULL if there is no such section. */
    struct gateway_uplinks *uplinks; /* Likewise. */
    struct gateway_stored *stored;   /* NULL if the gateway has not joined its site. */
    bool reload_failed;              /* The last reload failed. */
};

void gateway_metrics_write(const struct gateway_parts *parts, struct bytes *out);

#endif

/*
 * gateway_metrics.h - the counters of a gateway, in Prometheus's text format.
 *
 * docs/operate/gateway.md lists them. The nodes report the backlog and the errors of uplinks.
 *
 * Thread   Any, while no source starts, changes or stops.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_METRICS_H
#define CLIENT_GATEWAY_GATEWAY_METRICS_H

#include "client/gateway/gateway_coap.h"
#include "client/gateway/gateway_modbus.h"
#include "client/gateway/gateway_opcua.h"
#include "client/gateway/gateway_scraper.h"
#include "client/gateway/gateway_uplinks.h"

/** Append those of the gateway as a whole. */
void gateway_metrics_write(struct gateway_writer *writer, bool reload_failed, struct bytes *out);

/** Append those of one kind of source. */
void gateway_metrics_buses(struct gateway_modbus *modbus, struct bytes *out);
void gateway_metrics_opcua(struct gateway_opcua *opcua, struct bytes *out);
void gateway_metrics_scrapes(struct gateway_scraper *const *scrapers, uint32_t count,
                             struct bytes *out);
void gateway_metrics_coap(struct gateway_coap *coap, struct bytes *out);
void gateway_metrics_uplinks(struct gateway_uplinks *const *sets, uint32_t count,
                             struct bytes *out);

#endif

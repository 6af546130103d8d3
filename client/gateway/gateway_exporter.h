/*
 * gateway_exporter.h - serves GET /metrics over HTTP, and reads the section `metrics`.
 *
 *     metrics: {host: 127.0.0.1, port: 7404}
 *
 * Each connection gets one response, and is then closed. There is no authentication and no TLS, as
 * on a node's admin port, so the default address is loopback.
 *
 * Limits   16 connections, 8 KiB of request and 10 s for each. A new connection replaces the oldest
 *          one, so idle clients cannot keep Prometheus out.
 * Thread   The main one. The callback runs on a thread of this module.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_EXPORTER_H
#define CLIENT_GATEWAY_GATEWAY_EXPORTER_H

#include "client/common/yaml/yaml_config.h"
#include "storage/base/bytes.h"

struct gateway_exporter_config {
    uint16_t port;    /* It is 0 if the section is absent. */
    const char *host; /* An IPv4 or IPv6 address, borrowed from the configuration. */
};

/** Read the section, which may be absent. Errors are kept in its yaml_config. */
void gateway_exporter_read(struct yaml_value section, struct gateway_exporter_config *ret_config);

struct gateway_exporter;

/** Append the metrics in Prometheus's text format. */
typedef void (*gateway_exporter_fn)(void *ctx, struct bytes *out);

/** Listen and start the thread; without a port, set NULL. ERR_IO, ERR_NO_MEMORY, and the errors of
 * thread_start(). */
MUST_CHECK enum err gateway_exporter_start(const struct gateway_exporter_config *config,
                                           gateway_exporter_fn write, void *ctx,
                                           struct gateway_exporter **ret_exporter);
/** Close all connections, end the thread, and free. NULL is allowed. */
void gateway_exporter_stop(struct gateway_exporter *exporter);

#endif

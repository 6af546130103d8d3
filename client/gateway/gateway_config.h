/*
 * gateway_config.h - the configuration file of millrace-gateway.
 *
 *     log_level: info
 *     site: {nodes: [10.0.0.1, 10.0.0.2], tls_ca: ca.crt, token_file: token}      local_site.h
 *     modbus: [...]                                                               gateway_bus.h
 *     profiles: {...}                                                             gateway_profile.h
 *     opcua: [...]                                                           opcua/opcua_config.h
 *     coap: {...}                                                             gateway_coap_config.h
 *     scrape: [...]                                                        scrape/scrape_config.h
 *     uplinks: [...]                                                              uplink_config.h
 *     metrics: {...}                                                           gateway_exporter.h
 *
 * Each protocol reads its own sections, with yaml_config.h. `millrace init` and `millrace join`
 * write gateway-site.yaml into the same folder. It replaces the site's addresses and credentials.
 *
 * Thread   Any. A configuration never changes once it is read.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_CONFIG_H
#define CLIENT_GATEWAY_GATEWAY_CONFIG_H

#include "client/gateway/gateway_bus.h"
#include "client/gateway/gateway_coap_config.h"
#include "client/gateway/gateway_exporter.h"
#include "client/gateway/opcua/opcua_config.h"
#include "client/gateway/scrape/scrape_config.h"
#include "client/uplink/local_site.h"
#include "client/uplink/uplink_config.h"
#include "storage/base/log_line.h"

struct gateway_config {
    struct yaml_config *yaml; /* Owned. It holds the memory of the other members. */
    enum log_level log_level;
    struct local_site site;
    struct gateway_buses buses;
    struct opcua_config opcua;
    struct gateway_coap_config coap;
    struct scrape_jobs scrape;
    struct uplink_configs uplinks;
    struct gateway_exporter_config metrics;
    const char *path; /* That of the file. */
    /* The files that it names, each path with its NUL. */
    struct slice files;
};

/** Read a file and those that it names. Errors: those of yaml_config_error(). After an error
 * gateway_config_fini() is not needed. */
MUST_CHECK enum err gateway_config_load(struct gateway_config *config, const char *path);
/** Likewise, with the text of the file given. No file is opened, so naming one is an error. */
MUST_CHECK enum err gateway_config_parse(struct gateway_config *config, const char *path,
                                         struct slice text);
/** Whether it has anything to collect or to send. */
bool gateway_config_has_sources(const struct gateway_config *config);
void gateway_config_fini(struct gateway_config *config);

#endif

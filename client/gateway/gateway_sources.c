#include "client/gateway/gateway_sources.h"

#include <stdio.h>
#include <strings.h>

struct sources {
    const char *host;
    struct gateway_report *report;
    /* The example is the first source that only this machine can run, or else the first. */
    bool is_local;
};

static void add(struct sources *sources, const char *kind, const char *name, const char *database,
                bool is_local)
{
    struct gateway_report *report = sources->report;
    char text[sizeof report->example];
    uint64_t pair[2];

    (void)snprintf(text, sizeof text, "%s %s%s%s", kind, name, is_local ? " on " : "",
                   is_local ? sources->host : "");
    pair[0] = key_hash(text, strlen(text));
    pair[1] = key_hash(database, strlen(database));
    report->sources += (uint32_t)key_hash(pair, sizeof pair);
    if (!report->has_sources || (is_local && !sources->is_local)) {
        (void)snprintf(report->host, sizeof report->host, "%s", sources->host);
        (void)snprintf(report->database, sizeof report->database, "%s", database);
        memcpy(report->example, text, strlen(text) + 1);
        report->has_sources = true;
        sources->is_local = is_local;
    }
}

void gateway_sources_report(const struct gateway_config *config, const char *host,
                            struct gateway_report *report)
{
    struct sources sources = {.host = host, .report = report};
    char port[sizeof "65535"];

    for (uint32_t i = 0; i < config->buses.count; i++) {
        const struct gateway_bus *bus = &config->buses.all[i];

        if (bus->machine == NULL || strcasecmp(bus->machine, host) == 0)
            add(&sources, "bus", bus->name, bus->database, bus->serial || bus->machine != NULL);
    }
    for (uint32_t i = 0; i < config->opcua.count; i++) {
        const struct opcua_server *server = &config->opcua.servers[i];

        add(&sources, "OPC UA server", server->name, server->database, false);
    }
    for (uint32_t i = 0; i < config->scrape.count; i++) {
        const struct scrape_job *job = &config->scrape.all[i];

        add(&sources, "scrape job", job->name, job->database, job->machine != NULL);
    }
    for (uint32_t i = 0; i < config->uplinks.count; i++) {
        const struct target_options *target = &config->uplinks.all[i].target;

        add(&sources, "uplink", target->name, target->database, false);
    }
    /* Devices may reach any gateway through one address, as they do in Kubernetes. */
    (void)snprintf(port, sizeof port, "%u", config->coap.port);
    if (config->coap.port != 0)
        add(&sources, "CoAP port", port, config->coap.database, false);
}

#include "client/gateway/gateway_metrics.h"
#include "client/common/payload/payload_type.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PREFIX "millrace_gateway_"

struct label {
    const char *name, *value;
};

static void put_family(struct bytes *out, const char *name, const char *help)
{
    char text[256];

    (void)snprintf(text, sizeof text, "# HELP " PREFIX "%s %s\n# TYPE " PREFIX "%s %s\n", name,
                   help, name, strstr(name, "_total") != NULL ? "counter" : "gauge");
    bytes_put_text(out, text);
}

/* The values of labels come from the configuration, which has no control characters. */
static void put_sample(struct bytes *out, const char *name, const struct label *labels,
                       size_t count, uint64_t value)
{
    char number[24];

    bytes_put_text(out, PREFIX);
    bytes_put_text(out, name);
    for (size_t i = 0; i < count; i++) {
        bytes_put_u8(out, i == 0 ? '{' : ',');
        bytes_put_text(out, labels[i].name);
        bytes_put_text(out, "=\"");
        for (const char *at = labels[i].value; *at != '\0'; at++) {
            if (*at == '"' || *at == '\\')
                bytes_put_u8(out, '\\');
            bytes_put_u8(out, (uint8_t)*at);
        }
        bytes_put_text(out, i + 1 == count ? "\"}" : "\"");
    }
    (void)snprintf(number, sizeof number, " %" PRIu64 "\n", value);
    bytes_put_text(out, number);
}

static void put_single(struct bytes *out, const char *name, const char *help, uint64_t value)
{
    put_family(out, name, help);
    put_sample(out, name, NULL, 0, value);
}

void gateway_metrics_buses(struct gateway_modbus *modbus, struct bytes *out)
{
    static const char *const families[][2] = {
        {"bus_polling", "1 while this gateway polls the bus"},
        {"polls_total", "Polls of devices"},
        {"polls_failed_total", "Polls that gave no row"},
        {"polls_partial_total", "Polls in which some fields failed"},
        {"slots_missed_total", "Slots of working devices that no gateway is known to have polled"},
        {"slots_backed_off_total", "Slots of failing devices that were skipped"}};
    struct gateway_modbus_counts bus;

    for (size_t kind = 0; kind < sizeof families / sizeof *families; kind++) {
        for (uint32_t i = 0; gateway_modbus_counts(modbus, i, &bus); i++) {
            const uint64_t values[] = {bus.polling, bus.polls,  bus.failed,
                                       bus.partial, bus.missed, bus.backed_off};
            const struct label labels[] = {{"bus", bus.bus->name}, {"database", bus.bus->database}};

            if (i == 0)
                put_family(out, families[kind][0], families[kind][1]);
            put_sample(out, families[kind][0], labels, 2, values[kind]);
        }
    }
}

void gateway_metrics_opcua(struct gateway_opcua *opcua, struct bytes *out)
{
    enum { GAUGES = 5 };
    static const char *const families[GAUGES + OPCUA_COUNTERS][2] = {
        {"opcua_collecting", "1 while this gateway collects from the OPC UA server"},
        {"opcua_standby", "1 while this gateway is subscribed as its standby"},
        {"opcua_variables", "Variables that this gateway is subscribed to"},
        {"opcua_refused_variables", "Variables and folders that are left out, wholly or in part"},
        {"opcua_clock_offset_seconds", "How far the server's timestamps are corrected"},
        [GAUGES + OPCUA_SAMPLES] = {"opcua_samples_total", "Samples of variables"},
        [GAUGES + OPCUA_LEFT_OUT] = {"opcua_left_out_values_total",
                                     "Samples whose value was left out, wholly or in part"},
        [GAUGES + OPCUA_OVERFLOWS] = {"opcua_overflows_total",
                                      "Times that a queue of the server discarded samples"},
        [GAUGES + OPCUA_GAPS] = {"opcua_gaps_total", "Periods that history could not fill"},
        [GAUGES + OPCUA_REPUBLISHED] = {"opcua_republished_total",
                                        "Messages that were lost on the way, and recovered"},
        [GAUGES + OPCUA_HISTORY_SAMPLES] = {"opcua_history_samples_total",
                                            "Samples that were read from the server's history"},
        [GAUGES + OPCUA_FAILURES] = {"opcua_failures_total", "Failed connections and requests"},
        [GAUGES + OPCUA_BAD_SAMPLES] = {"opcua_bad_samples_total",
                                        "Samples that were Bad, or whose source was lost"}};
    struct gateway_opcua_status one;

    for (size_t kind = 0; kind < sizeof families / sizeof *families; kind++) {
        for (uint32_t i = 0; gateway_opcua_status(opcua, i, &one); i++) {
            const uint64_t gauges[GAUGES] = {one.is_collecting, one.is_standby, one.variables,
                                             one.refused, (uint64_t)llabs(one.offset_s)};
            const struct label labels[] = {{"server", one.server->name},
                                           {"database", one.server->database}};

            if (i == 0)
                put_family(out, families[kind][0], families[kind][1]);
            put_sample(out, families[kind][0], labels, 2,
                       kind < GAUGES ? gauges[kind] : one.counters[kind - GAUGES]);
        }
    }
}

void gateway_metrics_scrapes(struct gateway_scraper *const *scrapers, uint32_t count,
                             struct bytes *out)
{
    static const char *const families[][2] = {
        {"scrape_active", "1 while this gateway scrapes the job"},
        {"scrape_failing_targets", "Targets whose last scrape failed"},
        {"scrapes_total", "Scrapes of targets"},
        {"scrapes_failed_total", "Scrapes that stored no sample of their target"},
        {"scrape_left_out_samples_total", "Samples that were left out of successful scrapes"}};
    struct gateway_scraper_counts job;

    for (size_t kind = 0; kind < sizeof families / sizeof *families; kind++) {
        for (uint32_t at = 0, written = 0; at < count; at++) {
            for (uint32_t i = 0; gateway_scraper_counts(scrapers[at], i, &job); i++) {
                const uint64_t values[] = {job.is_active, job.failing, job.scrapes, job.failures,
                                           job.left_out};
                const struct label labels[] = {{"scrape_job", job.job}, {"database", job.database}};

                if (written++ == 0)
                    put_family(out, families[kind][0], families[kind][1]);
                put_sample(out, families[kind][0], labels, 2, values[kind]);
            }
        }
    }
}

void gateway_metrics_coap(struct gateway_coap *coap, struct bytes *out)
{
    const char *name;
    uint64_t count;

    put_family(out, "coap_requests_total", "CoAP requests, by their outcome");
    for (uint32_t i = 0; (name = gateway_coap_count(coap, i, &count)) != NULL; i++)
        put_sample(out, "coap_requests_total", &(struct label){"outcome", name}, 1, count);
    put_single(out, "coap_left_out_values_total",
               "Values of CoAP requests that were left out of their rows",
               gateway_coap_loss(coap, GATEWAY_COAP_LEFT_OUT));
    put_single(out, "coap_bad_quality_values_total",
               "Values of CoAP requests that their source marked as bad or stale",
               gateway_coap_loss(coap, GATEWAY_COAP_BAD_QUALITY));
    put_single(out, "coap_implausible_times_total",
               "Rows that got the arrival time because their own was not plausible",
               gateway_coap_loss(coap, GATEWAY_COAP_IMPLAUSIBLE));
    put_single(out, "coap_kept_requests_total",
               "CoAP requests that were rejected or lost values, and are kept for a replay",
               gateway_coap_loss(coap, GATEWAY_COAP_KEPT));
    put_single(out, "coap_discarded_requests_total",
               "CoAP requests that were rejected or lost values, and could not be kept",
               gateway_coap_loss(coap, GATEWAY_COAP_DISCARDED));
}

void gateway_metrics_uplinks(struct gateway_uplinks *const *sets, uint32_t count, struct bytes *out)
{
    const char *name;
    bool sending;

    for (uint32_t at = 0, written = 0; at < count; at++) {
        for (uint32_t i = 0; (name = gateway_uplinks_name(sets[at], i, &sending)) != NULL; i++) {
            if (written++ == 0)
                put_family(out, "uplink_sending", "1 while this gateway runs the uplink");
            put_sample(out, "uplink_sending", &(struct label){"uplink", name}, 1, sending);
        }
    }
}

void gateway_metrics_write(struct gateway_writer *writer, bool reload_failed, struct bytes *out)
{
    struct gateway_writer_counts rows = gateway_writer_counts(writer);

    put_single(out, "reload_failed", "1 if the last reload kept the old configuration",
               reload_failed);
    put_single(out, "rows_waiting", "Rows in memory that wait for the site", rows.waiting);
    put_single(out, "rows_stored_total", "Rows that the site has committed", rows.stored);
    put_single(out, "rows_rejected_total", "Rows that the site can never store", rows.rejected);
    put_single(out, "rows_dropped_total",
               "Rows that did not fit into site.buffer, or whose CoAP request failed",
               rows.dropped);
    put_single(out, "split_fields_total",
               "Fields NAME_TYPE that this gateway has begun to use for values of another type",
               payload_type_split_count());
}

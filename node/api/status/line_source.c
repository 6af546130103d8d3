#include "node/api/status/line_source.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "client/common/net/networks.h"
#include "node/deliveries/deliveries.h"
#include "node/worker/worker.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"

enum { LOG_ANY_MS = 1000, LOG_SAME_MS = 10000 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* Held to add an address. */

/* The last element of `counts` and of `quiet_until_ms` belongs to "other". */
static struct table {
    /* The first `used` addresses never change, so reading them needs no lock. */
    _Atomic uint32_t used;
    struct in6_addr addresses[LINE_SOURCES_MAX];
    _Atomic uint64_t counts[LINE_SOURCES_MAX + 1][LINE_COUNTS];
    _Atomic uint64_t quiet_until_ms[LINE_SOURCES_MAX + 1];
    _Atomic uint64_t report_ms[LINE_SOURCES_MAX + 1]; /* When to report a delivery again. */
    _Atomic uint64_t forbidden;
} tables[LINE_TRANSPORTS];
static _Atomic uint64_t lost;

/* ---- Counting ------------------------------------------------------------------------------ */

const char *line_source_transport(enum line_transport transport)
{
    return transport == LINE_UDP ? "udp" : "tcp";
}

/* Return the index of an address, or `used` if it is not in the table. */
static uint32_t find(const struct table *table, uint32_t used, const struct in6_addr *address)
{
    uint32_t at = 0;

    while (at < used && !IN6_ARE_ADDR_EQUAL(&table->addresses[at], address))
        at++;
    return at;
}

static uint32_t add(struct table *table, const struct in6_addr *address)
{
    uint32_t at, used;

    (void)pthread_mutex_lock(&lock);
    used = atomic_load(&table->used);
    at = find(table, used, address);
    if (at == used && at < LINE_SOURCES_MAX) {
        table->addresses[at] = *address;
        atomic_store(&table->used, used + 1);
    }
    (void)pthread_mutex_unlock(&lock);
    return at;
}

struct line_source line_source_of(enum line_transport transport, const struct in6_addr *address,
                                  const char *database)
{
    struct table *table = &tables[transport];
    uint32_t used = atomic_load(&table->used), at = find(table, used, address);

    if (at == used && at < LINE_SOURCES_MAX)
        at = add(table, address);
    return (struct line_source){transport, at, *address, database};
}

void line_source_add(const struct line_source *source, enum line_count count, uint64_t amount)
{
    atomic_fetch_add(&tables[source->transport].counts[source->at][count], amount);
}

/* ---- Reports ------------------------------------------------------------------------------- */

static struct deliveries_peer sender_of(enum line_transport transport,
                                        const struct in6_addr *address)
{
    return (struct deliveries_peer){transport == LINE_UDP ? PORT_FLOWS_UDP : PORT_FLOWS_TCP,
                                    .address = *address};
}

void line_source_deliver(const struct line_source *source)
{
    _Atomic uint64_t *report_ms = &tables[source->transport].report_ms[source->at];
    struct deliveries_peer sender = sender_of(source->transport, &source->address);
    uint64_t now_ms = clk_coarse_ms();

    if (source->at == LINE_SOURCES_MAX || now_ms >= atomic_load(report_ms))
        atomic_store(report_ms, now_ms + deliveries_add(&sender, worker_now_ms()));
}

/* The setting may name a policy after a slash. */
static struct slice without_policy(const char *database)
{
    return (struct slice){database, strcspn(database, "/")};
}

void line_source_report(const struct line_source *source, uint64_t lost_count, const char *format,
                        ...)
{
    static struct log_line_limit limit;
    _Atomic uint64_t *quiet_until_ms = &tables[source->transport].quiet_until_ms[source->at];
    struct deliveries_peer sender = sender_of(source->transport, &source->address);
    char address[INET6_ADDRSTRLEN], text[LOG_LINE_MAX], report[FLOW_TEXT_MAX + 1];
    uint64_t now_ms = clk_coarse_ms();
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    (void)networks_format(&source->address, address);
    flow_set_text(report, "input from %s was not stored: %s", address, text);
    deliveries_refuse(&sender, DELIVERIES_ROWS, text, NULL, worker_now_ms());
    if (lost_count > 0)
        port_flows_lose(sender.protocol, without_policy(source->database), lost_count, report);
    else
        port_flows_warn(sender.protocol, without_policy(source->database), address, report);
    if (now_ms < atomic_load(quiet_until_ms) || !log_line_allowed(&limit, LOG_ANY_MS))
        return;
    atomic_store(quiet_until_ms, now_ms + LOG_SAME_MS);
    log_warn("port=%s source=%s %s", line_source_transport(source->transport), address, text);
}

void line_source_drop(const struct line_source *source, size_t size, const char *why)
{
    line_source_add(source, LINE_DROPPED_BYTES, size);
    line_source_report(source, 1, "dropped %zu bytes: %s", size, why);
}

void line_source_forbid(enum line_transport transport, const struct in6_addr *address)
{
    const char *name = line_source_transport(transport);
    struct deliveries_peer sender = sender_of(transport, address);
    char text[INET6_ADDRSTRLEN];

    deliveries_refuse(&sender, DELIVERIES_LOGIN, "its address may not send to this port",
                      "add it to udp.allow or tcp.allow, or stop the sender", worker_now_ms());
    atomic_fetch_add(&tables[transport].forbidden, 1);
    log_every(LOG_SAME_MS, LOG_WARN, "port=%s source=%s was rejected: it is not in %s.allow", name,
              networks_format(address, text), name);
}

void line_source_lose(const char *database, uint32_t datagrams)
{
    char text[FLOW_TEXT_MAX + 1];

    if (datagrams == 0)
        return;
    atomic_fetch_add(&lost, datagrams);
    flow_set_text(
        text, "the kernel dropped %" PRIu32 " datagrams: raise net.core.rmem_max, or send over TCP",
        datagrams);
    port_flows_lose(PORT_FLOWS_UDP, without_policy(database), datagrams, text);
    log_every(LOG_SAME_MS, LOG_WARN, "port=udp %s", text);
}

/* ---- Metrics ------------------------------------------------------------------------------- */

static void put_sources(struct bytes *out, enum line_count count, const char *name,
                        const char *help)
{
    metric_put_header(out, name, "counter", help);
    for (enum line_transport transport = 0; transport < LINE_TRANSPORTS; transport++) {
        struct table *table = &tables[transport];
        uint32_t used = atomic_load(&table->used);
        char text[INET6_ADDRSTRLEN];

        for (uint32_t at = 0; at < used + (used == LINE_SOURCES_MAX); at++)
            metric_put_sample(out, "%s{port=\"%s\",source=\"%s\"} %" PRIu64 "\n", name,
                              line_source_transport(transport),
                              at < used ? networks_format(&table->addresses[at], text) : "other",
                              atomic_load(&table->counts[at][count]));
    }
}

void line_source_metrics(struct bytes *out)
{
    put_sources(out, LINE_BYTES, "millrace_lines_bytes_total",
                "Bytes received over UDP and TCP, by port and source");
    put_sources(out, LINE_ROWS, "millrace_lines_rows_total",
                "Rows stored from UDP and TCP, by port and source");
    put_sources(out, LINE_REJECTED, "millrace_lines_rejected_rows_total",
                "Invalid lines received over UDP and TCP, by port and source");
    put_sources(out, LINE_DROPPED_BYTES, "millrace_lines_dropped_bytes_total",
                "Bytes received over UDP and TCP that were dropped, by port and source");
    metric_put_header(out, "millrace_lines_forbidden_total", "counter",
                      "Datagrams and connections from outside udp.allow and tcp.allow, by port");
    for (enum line_transport transport = 0; transport < LINE_TRANSPORTS; transport++)
        metric_put_sample(out, "millrace_lines_forbidden_total{port=\"%s\"} %" PRIu64 "\n",
                          line_source_transport(transport),
                          atomic_load(&tables[transport].forbidden));
    metric_put_header(out, "millrace_lines_lost_datagrams_total", "counter",
                      "Datagrams dropped by the kernel before the node read them");
    metric_put_sample(out, "millrace_lines_lost_datagrams_total %" PRIu64 "\n", atomic_load(&lost));
}

#include "node/worker/port_flows.h"

#include "node/worker/report_table.h"
#include "node/worker/worker.h"
#include "storage/base/check.h"

/* A warning, or with a count a loss. */
struct record {
    enum port_flows_protocol protocol;
    char database[NAME_SIZE_MAX + 1], text[FLOW_TEXT_MAX + 1];
    uint64_t at_ms, lost;
};

const char *port_flows_name(enum port_flows_protocol protocol)
{
    static const char *const names[PORT_FLOWS_PROTOCOLS] = {
        "native", "http", "remote write", "otlp", "mqtt", "tcp", "udp"};

    CHECK(protocol < PORT_FLOWS_PROTOCOLS);
    return names[protocol];
}

static void merge(void *ctx, void *record)
{
    struct record *next = ctx, *kept = record;

    next->lost += kept->lost;
    *kept = *next;
}

static void report(struct report_slot slot, enum port_flows_protocol protocol,
                   struct slice database, uint64_t lost, const char *text)
{
    struct record record = {protocol, .at_ms = worker_now_ms(), .lost = lost};

    if (database.size > 0 && database.size <= NAME_SIZE_MAX)
        memcpy(record.database, database.data, database.size);
    flow_set_text(record.text, "%s", text);
    slot.key = key_hash(record.database, strlen(record.database)) + protocol;
    slot.now_ms = record.at_ms;
    report_table_update(slot, sizeof record, merge, &record);
}

void port_flows_warn(enum port_flows_protocol protocol, struct slice database, const char *text)
{
    report((struct report_slot){REPORT_PORT_WARNING, .valid_ms = PORT_FLOWS_WARNING_MS}, protocol,
           database, 0, text);
}

void port_flows_lose(enum port_flows_protocol protocol, struct slice database, uint64_t count,
                     const char *text)
{
    if (count > 0)
        report((struct report_slot){.kind = REPORT_PORT_LOSS}, protocol, database, count, text);
}

struct taker {
    flow_fn take;
    void *ctx;
};

static void give(void *ctx, uint64_t key, const void *bytes, size_t size)
{
    const struct record *record = bytes;
    const struct taker *taker = ctx;
    struct flow flow;

    (void)key, (void)size;
    flow_init(&flow, FLOW_PORT, record->database, port_flows_name(record->protocol));
    flow.state = FLOW_IDLE;
    flow.lost = record->lost;
    flow.loss_age_ms = worker_now_ms() - record->at_ms;
    flow_set_text(record->lost > 0 ? flow.loss : flow.warning, "%s", record->text);
    taker->take(taker->ctx, &flow);
}

void port_flows_each(flow_fn take, void *ctx)
{
    (void)report_table_each(REPORT_PORT_WARNING, worker_now_ms(), give, &(struct taker){take, ctx});
    (void)report_table_each(REPORT_PORT_LOSS, worker_now_ms(), give, &(struct taker){take, ctx});
}

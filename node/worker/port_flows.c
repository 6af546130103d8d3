#include "node/worker/port_flows.h"

#include <pthread.h>
#include <stdio.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
/* The record at the index of a protocol is its shared one. */
static struct record {
    enum port_flows_protocol protocol;
    char database[NAME_SIZE_MAX + 1];
    uint64_t warned_ms, lost_ms; /* The times of the last warning and loss. */
    uint64_t lost;
    char warning[FLOW_TEXT_MAX + 1], loss[FLOW_TEXT_MAX + 1];
} records[PORT_FLOWS_PROTOCOLS + PORT_FLOWS_MAX];

enum { RECORDS = sizeof records / sizeof *records };

static bool warns(const struct record *record, uint64_t now_ms)
{
    return record->warning[0] != '\0' && now_ms - record->warned_ms < PORT_FLOWS_WARNING_MS;
}

static bool is_used(const struct record *record, uint64_t now_ms)
{
    return record->lost > 0 || warns(record, now_ms);
}

static struct record *find(enum port_flows_protocol protocol, struct slice database,
                           uint64_t now_ms)
{
    struct record *unused = NULL;

    CHECK(protocol < PORT_FLOWS_PROTOCOLS);
    for (uint32_t i = PORT_FLOWS_PROTOCOLS; i < RECORDS; i++) {
        struct record *record = &records[i];

        if (!is_used(record, now_ms))
            unused = unused == NULL ? record : unused;
        else if (record->protocol == protocol && slice_is(database, record->database))
            return record;
    }
    if (unused == NULL || database.size == 0 || database.size > NAME_SIZE_MAX) {
        records[protocol].protocol = protocol;
        return &records[protocol];
    }
    *unused = (struct record){.protocol = protocol};
    memcpy(unused->database, database.data, database.size);
    return unused;
}

void port_flows_warn(enum port_flows_protocol protocol, struct slice database, const char *text)
{
    struct record *record;
    uint64_t now_ms;

    (void)pthread_mutex_lock(&lock);
    now_ms = clk_coarse_ms();
    record = find(protocol, database, now_ms);
    record->warned_ms = now_ms;
    flow_set_text(record->warning, "%s", text);
    (void)pthread_mutex_unlock(&lock);
}

void port_flows_lose(enum port_flows_protocol protocol, struct slice database, uint64_t count,
                     const char *text)
{
    struct record *record;
    uint64_t now_ms;

    (void)pthread_mutex_lock(&lock);
    now_ms = clk_coarse_ms();
    record = find(protocol, database, now_ms);
    record->lost_ms = now_ms;
    record->lost += count;
    flow_set_text(record->loss, "%s", text);
    (void)pthread_mutex_unlock(&lock);
}

void port_flows_each(flow_fn take, void *ctx)
{
    static const char *const names[PORT_FLOWS_PROTOCOLS] = {
        "native", "http", "remote write", "otlp", "mqtt", "tcp", "udp"};
    uint64_t now_ms;

    (void)pthread_mutex_lock(&lock);
    now_ms = clk_coarse_ms();
    for (const struct record *record = records; record < records + RECORDS; record++) {
        struct flow flow;

        if (!is_used(record, now_ms))
            continue;
        flow_init(&flow, FLOW_PORT, record->database, names[record->protocol]);
        flow.state = FLOW_IDLE;
        flow.lost = record->lost;
        flow.loss_age_ms = now_ms - record->lost_ms;
        flow_set_text(flow.loss, "%s", record->loss);
        flow_set_text(flow.warning, "%s", warns(record, now_ms) ? record->warning : "");
        take(ctx, &flow);
    }
    (void)pthread_mutex_unlock(&lock);
}

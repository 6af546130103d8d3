#include "node/worker/port_flows.h"

#include <stdio.h>

#include "node/worker/report_table.h"
#include "node/worker/worker.h"
#include "storage/base/check.h"

/* A sender that has failed only once makes way after this long, if another needs its place. */
enum { ONCE_MS = 60 * 1000 };

struct origin {
    enum port_flows_protocol protocol;
    char database[NAME_SIZE_MAX + 1];
};

struct warning {
    uint64_t at_ms; /* 0: the place is free. */
    bool has_recurred;
    char sender[FLOW_NAME_MAX + 1], text[FLOW_TEXT_MAX + 1];
};

struct warnings {
    struct origin origin;
    struct warning of[PORT_FLOWS_SENDERS + 1]; /* The last one is shared. */
};

struct loss {
    struct origin origin;
    uint64_t at_ms, count;
    char text[FLOW_TEXT_MAX + 1];
};

const char *port_flows_name(enum port_flows_protocol protocol)
{
    static const char *const names[PORT_FLOWS_PROTOCOLS] = {
        "native", "http", "remote write", "otlp", "mqtt", "tcp", "udp"};

    CHECK(protocol < PORT_FLOWS_PROTOCOLS);
    return names[protocol];
}

static struct origin origin_of(enum port_flows_protocol protocol, struct slice database)
{
    struct origin origin = {protocol, ""};

    if (database.size > 0 && database.size <= NAME_SIZE_MAX)
        memcpy(origin.database, database.data, database.size);
    return origin;
}

static uint64_t key_of(const struct origin *origin)
{
    return key_hash(origin->database, strlen(origin->database)) + origin->protocol;
}

/* ---- Warnings ------------------------------------------------------------------------------ */

static bool is_shown(const struct warning *warning, uint64_t now_ms)
{
    return warning->at_ms != 0 && now_ms < warning->at_ms + PORT_FLOWS_WARNING_MS;
}

static struct warning *place_for(struct warnings *all, const struct warning *next)
{
    struct warning *unused = NULL, *rare = &all->of[PORT_FLOWS_SENDERS];

    for (uint32_t i = PORT_FLOWS_SENDERS; i-- > 0;) {
        struct warning *each = &all->of[i];

        if (!is_shown(each, next->at_ms))
            unused = each;
        else if (strcmp(each->sender, next->sender) == 0)
            return each;
        else if (!each->has_recurred && next->at_ms >= each->at_ms + ONCE_MS)
            rare = each;
    }
    return unused != NULL ? unused : rare;
}

struct news {
    struct origin origin;
    struct warning warning;
};

static void add_warning(void *ctx, void *record)
{
    struct news *news = ctx;
    struct warnings *all = record;
    struct warning *place = place_for(all, &news->warning);

    news->warning.has_recurred =
        is_shown(place, news->warning.at_ms) && strcmp(place->sender, news->warning.sender) == 0;
    all->origin = news->origin;
    *place = news->warning;
}

void port_flows_warn(enum port_flows_protocol protocol, struct slice database, const char *sender,
                     const char *text)
{
    struct news news = {origin_of(protocol, database), {.at_ms = worker_now_ms()}};

    (void)snprintf(news.warning.sender, sizeof news.warning.sender, "%s", sender);
    flow_set_text(news.warning.text, "%s", text);
    report_table_update((struct report_slot){REPORT_PORT_WARNING, key_of(&news.origin),
                                             news.warning.at_ms, PORT_FLOWS_WARNING_MS},
                        sizeof(struct warnings), add_warning, &news);
}

/* ---- Losses -------------------------------------------------------------------------------- */

static void add_loss(void *ctx, void *record)
{
    struct loss *next = ctx, *kept = record;

    next->count += kept->count;
    *kept = *next;
}

void port_flows_lose(enum port_flows_protocol protocol, struct slice database, uint64_t count,
                     const char *text)
{
    struct loss loss = {origin_of(protocol, database), worker_now_ms(), count, ""};

    if (count == 0)
        return;
    flow_set_text(loss.text, "%s", text);
    report_table_update((struct report_slot){REPORT_PORT_LOSS, key_of(&loss.origin), loss.at_ms, 0},
                        sizeof loss, add_loss, &loss);
}

/* ---- Records ------------------------------------------------------------------------------- */

struct taker {
    flow_fn take;
    void *ctx;
};

static void begin_flow(struct flow *flow, const struct origin *origin)
{
    flow_init(flow, FLOW_PORT, origin->database, port_flows_name(origin->protocol));
    flow->state = FLOW_IDLE;
}

/* The first warning has no part, so its ID is the same as in releases that had no others. */
static void give_warnings(void *ctx, uint64_t key, const void *record, size_t size)
{
    const struct warnings *all = record;
    const struct taker *taker = ctx;
    struct flow flow;

    (void)key, (void)size;
    for (uint32_t i = 0; i <= PORT_FLOWS_SENDERS; i++) {
        const struct warning *each = &all->of[i];

        if (!is_shown(each, worker_now_ms()))
            continue;
        begin_flow(&flow, &all->origin);
        if (i > 0)
            (void)stpcpy(flow.part, i == PORT_FLOWS_SENDERS   ? "further senders"
                                    : each->sender[0] == '\0' ? "the port"
                                                              : each->sender);
        flow_set_text(flow.warning, "%s", each->text);
        taker->take(taker->ctx, &flow);
    }
}

static void give_loss(void *ctx, uint64_t key, const void *record, size_t size)
{
    const struct loss *loss = record;
    const struct taker *taker = ctx;
    struct flow flow;

    (void)key, (void)size;
    begin_flow(&flow, &loss->origin);
    flow.lost = loss->count;
    flow.loss_age_ms = worker_now_ms() - loss->at_ms;
    flow_set_text(flow.loss, "%s", loss->text);
    taker->take(taker->ctx, &flow);
}

void port_flows_keep(const struct flow *flow)
{
    report_table_put(report_table_name(REPORT_PORT_FAULT, flow->name, worker_now_ms(), 0), flow,
                     sizeof *flow);
}

static void give_kept(void *ctx, uint64_t key, const void *record, size_t size)
{
    const struct taker *taker = ctx;

    (void)key, (void)size;
    taker->take(taker->ctx, record);
}

void port_flows_each(flow_fn take, void *ctx)
{
    struct taker taker = {take, ctx};

    (void)report_table_each(REPORT_PORT_WARNING, worker_now_ms(), give_warnings, &taker);
    (void)report_table_each(REPORT_PORT_LOSS, worker_now_ms(), give_loss, &taker);
    (void)report_table_each(REPORT_PORT_FAULT, worker_now_ms(), give_kept, &taker);
}

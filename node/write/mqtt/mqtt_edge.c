#include "node/write/mqtt/mqtt_edge.h"

#include <stdatomic.h>

#include "client/common/formats/mqtt_packet.h"
#include "client/common/payload/payload_sparkplug.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"

enum { TICK_MS = 1000, LOG_EVERY_MS = 60000 };

static _Atomic uint64_t gaps;

void mqtt_edge_fini(struct mqtt_edge *edge)
{
    mqtt_stall_publish(&edge->is_reported, NULL);
}

/* ---- Order and gaps ------------------------------------------------------------------------ */

static bool subscribes_to(const struct options_broker *broker, const struct bytes *topic)
{
    for (uint32_t i = 0; i < broker->topic_count; i++) {
        if (mqtt_packet_filter_matches(slice_from_text(broker->topics[i]),
                                       (struct slice){(const char *)topic->data, topic->size}))
            return true;
    }
    return false;
}

/* Filters have no control characters, so only a wildcard matches the device \1. */
static bool sees_all(const struct options_broker *broker, const struct sparkplug_topic *parts)
{
    static const char *const types[] = {"/NDATA/", "/DDATA/", "/DBIRTH/", "/DDEATH/"};
    struct bytes topic = {0};
    bool sees = true;

    for (size_t i = 0; i < sizeof types / sizeof *types && sees; i++) {
        bytes_clear(&topic);
        bytes_put_text(&topic, "spBv1.0/");
        bytes_put(&topic, parts->group.data, parts->group.size);
        bytes_put_text(&topic, types[i]);
        bytes_put(&topic, parts->node.data, parts->node.size);
        bytes_put_text(&topic, i > 0 ? "/\1" : "");
        sees = topic.failed || subscribes_to(broker, &topic);
    }
    bytes_fini(&topic);
    return sees;
}

static void count_gap(const struct sparkplug_topic *topic, enum sparkplug_order order)
{
    char group[MQTT_SOURCE_MAX], node[MQTT_SOURCE_MAX];

    atomic_fetch_add(&gaps, 1);
    if (order == SPARKPLUG_RESTART) /* The loss of values is reported as a stall. */
        return;
    mqtt_stats_printable(topic->group, group, sizeof group);
    mqtt_stats_printable(topic->node, node, sizeof node);
    log_every(LOG_EVERY_MS, LOG_WARN,
              "mqtt: a message of Sparkplug edge node \"%s/%s\" is missing, repeated or out of "
              "order; its aliases stay in use. If this is expected, give its topics a rule with "
              "disable: [sequence]",
              group, node);
}

uint64_t mqtt_edge_gaps(void)
{
    return atomic_load(&gaps);
}

bool mqtt_edge_admits(struct mqtt_edge *edge, const struct payload_rules *rules,
                      const struct payload_message *message, bool is_retained, uint64_t number,
                      uint64_t finished)
{
    struct sparkplug_topic topic = sparkplug_topic(message->topic);

    if (topic.kind == SPARKPLUG_FOREIGN || topic.kind == SPARKPLUG_CONTROL)
        return true;
    /* After a retry, what has been admitted once still needs no waiting. */
    for (unsigned kind = SPARKPLUG_BIRTH; kind <= SPARKPLUG_DATA && number >= edge->followed;
         kind++) {
        if (topic.kind != SPARKPLUG_DATA && kind != topic.kind && edge->ends[kind] > finished)
            return false;
    }
    if (number >= edge->followed) {
        edge->followed = number + 1;
        edge->order = sparkplug_follow(message->sparkplug, &topic, message->bytes, is_retained);
        if (edge->order != SPARKPLUG_IN_ORDER &&
            ((edge->broker != NULL && !sees_all(edge->broker, &topic)) ||
             !payload_sparkplug_minds_gaps(rules, message->topic)))
            edge->order = SPARKPLUG_IN_ORDER;
    }
    if (number + 1 < edge->followed)
        return true;
    if (edge->order != SPARKPLUG_IN_ORDER) {
        /* A mere gap changes only how a death is decoded, and every message may have one. */
        if ((edge->order == SPARKPLUG_GAP ? edge->ends[SPARKPLUG_DEATH] : number) > finished)
            return false;
        count_gap(&topic, edge->order);
        sparkplug_settle(message->sparkplug, &topic, edge->order);
        edge->order = SPARKPLUG_IN_ORDER;
    }
    edge->ends[topic.kind] = number + 1;
    return true;
}

/* ---- Time ---------------------------------------------------------------------------------- */

struct tick {
    const char *source;
    enum mqtt_stall_route route;
    uint64_t now_ms;
    mqtt_edge_send_fn send;
    void *ctx;
    struct mqtt_stalls stalls;
};

static void send_request(void *ctx, struct slice topic, struct slice payload)
{
    const struct tick *tick = ctx;

    tick->send(tick->ctx, topic, payload);
}

static void add_stall(void *ctx, const struct sparkplug_stall *stall)
{
    struct tick *tick = ctx;

    mqtt_stall_add(&tick->stalls, tick->source, tick->route, stall, tick->now_ms);
}

void mqtt_edge_tick(struct mqtt_edge *edge, struct sparkplug *sparkplug, const char *source,
                    uint64_t now_ms, mqtt_edge_send_fn send, void *ctx)
{
    static const struct sparkplug_events events = {.rebirth = send_request, .stalled = add_stall};
    struct tick tick;

    if (now_ms < edge->tick_ms)
        return;
    edge->tick_ms = now_ms + TICK_MS;
    tick = (struct tick){.source = source,
                         .route = edge->broker == NULL    ? MQTT_STALL_PORT
                                  : edge->broker->rebirth ? MQTT_STALL_BROKER
                                                          : MQTT_STALL_NO_REBIRTH,
                         .now_ms = now_ms,
                         .send = send,
                         .ctx = ctx};
    sparkplug_tick(sparkplug, now_ms, (uint64_t)clk_wall_ns() / 1000000, &events, &tick);
    mqtt_stall_publish(&edge->is_reported, &tick.stalls);
}

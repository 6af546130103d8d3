#include "node/write/mqtt/mqtt_stall.h"

#include "node/worker/report_table.h"
#include "node/worker/worker.h"
#include "storage/base/log_line.h"

enum { LOG_EVERY_MS = 60000 };

#define GAP      "its sequence numbers or types show that a birth was missed, and "
#define OR_TRUST "give its topics a rule with disable: [sequence] and restart it"

static const char *problem_of(enum mqtt_stall_route route, const struct sparkplug_stall *stall)
{
    if (stall->is_too_large)
        return "its birth is too large; raise the limit that the rejected message or the log "
               "names, or spread its metrics over more devices, and then restart it";
    if (stall->has_relapses)
        return "it keeps losing values after each rebirth; check that the site receives all its "
               "messages, or, if some are withheld or numbered wrongly, " OR_TRUST;
    if (stall->has_gap && route == MQTT_STALL_NO_REBIRTH)
        return GAP "rebirth requests are off; set rebirth: true in mqtt.brokers, or " OR_TRUST;
    if (stall->has_gap && route == MQTT_STALL_BROKER)
        return GAP
            "no rebirth has followed; allow the site to publish to its NCMD topic, or " OR_TRUST;
    if (stall->has_gap)
        return GAP
            "no rebirth has followed; check that it subscribes to its NCMD topic, or " OR_TRUST;
    if (route == MQTT_STALL_NO_REBIRTH)
        return "its current birth is unknown, and rebirth requests are off; set rebirth: true in "
               "mqtt.brokers, or restart the edge node";
    if (route == MQTT_STALL_BROKER)
        return "a rebirth request has not supplied its aliases; allow the site to publish to its "
               "NCMD topic and to receive its births, or restart it";
    return "a rebirth request has not supplied its aliases; check that it subscribes to its NCMD "
           "topic, or restart it";
}

void mqtt_stall_add(struct mqtt_stalls *stalls, const char *source, enum mqtt_stall_route route,
                    const struct sparkplug_stall *stall, uint64_t now_ms)
{
    struct mqtt_stall *entry;

    if (route != MQTT_STALL_NO_REBIRTH && !stall->is_too_large && !stall->has_relapses &&
        now_ms < stall->since_ms + MQTT_STALL_GRACE_MS)
        return;
    if (stalls->count++ >= MQTT_STALLS_MAX)
        return;
    entry = &stalls->listed[stalls->count - 1];
    mqtt_stats_printable(slice_from_text(source), entry->source, sizeof entry->source);
    mqtt_stats_printable(stall->group, entry->group, sizeof entry->group);
    mqtt_stats_printable(stall->node, entry->node, sizeof entry->node);
    entry->problem = problem_of(route, stall);
    entry->since_ms = stall->since_ms;
}

void mqtt_stall_publish(bool *is_reported, const struct mqtt_stalls *stalls)
{
    uint64_t key = key_hash(&is_reported, sizeof is_reported);
    bool was_reported = *is_reported;

    *is_reported = stalls != NULL && stalls->count > 0;
    if (!*is_reported) {
        if (was_reported)
            report_table_remove(REPORT_MQTT_STALL, key);
        return;
    }
    log_every(LOG_EVERY_MS, LOG_WARN,
              "mqtt: values of Sparkplug edge node \"%s/%s\" from \"%s\" are lost: %s",
              stalls->listed[0].group, stalls->listed[0].node, stalls->listed[0].source,
              stalls->listed[0].problem);
    report_table_put((struct report_slot){REPORT_MQTT_STALL, key, worker_now_ms(), 0}, stalls,
                     sizeof *stalls);
}

static void add_up(void *ctx, uint64_t key, const void *record, size_t size)
{
    const struct mqtt_stalls *own = record;
    struct mqtt_stalls *all = ctx;

    (void)key, (void)size;
    for (uint32_t i = 0; i < own->count && all->count + i < MQTT_STALLS_MAX; i++)
        all->listed[all->count + i] = own->listed[i];
    all->count += own->count;
}

void mqtt_stall_list(struct mqtt_stalls *ret_stalls)
{
    ret_stalls->count = 0;
    (void)report_table_each(REPORT_MQTT_STALL, 0, add_up, ret_stalls);
}

/*
 * mqtt_stall.h - the Sparkplug edge nodes whose values are lost for lack of a birth, with the
 * remedy, for the status, the metrics and the log.
 *
 * Each connection publishes a report of its own. An edge node is listed once it has had
 * MQTT_STALL_GRACE_MS to respond to a rebirth request, or at once if it gets none.
 *
 * Memory   A report takes about 4 KiB, and exists only while its connection has a stalled node.
 * Thread   That of the connection for its report; any for mqtt_stall_list().
 */
#ifndef NODE_WRITE_MQTT_MQTT_STALL_H
#define NODE_WRITE_MQTT_MQTT_STALL_H

#include "client/common/payload/sparkplug.h"
#include "node/write/mqtt/mqtt_stats.h"

enum { MQTT_STALL_GRACE_MS = 5000, MQTT_STALLS_MAX = 8 };

/** Texts are as mqtt_stats_printable() gives them. */
struct mqtt_stall {
    char source[MQTT_SOURCE_MAX]; /* The client identifier, or the name of the broker. */
    char group[200], node[200];
    const char *problem; /* Static: why its values are lost, and what to do. */
    uint64_t since_ms;
};

struct mqtt_stalls {
    uint32_t count; /* Of all. Only the first MQTT_STALLS_MAX are listed. */
    struct mqtt_stall listed[MQTT_STALLS_MAX];
};

/** How rebirth requests reach the edge nodes of a connection. */
enum mqtt_stall_route { MQTT_STALL_PORT, MQTT_STALL_BROKER, MQTT_STALL_NO_REBIRTH };

/** Add an edge node to a list, unless it may yet respond. */
void mqtt_stall_add(struct mqtt_stalls *stalls, const char *source, enum mqtt_stall_route route,
                    const struct sparkplug_stall *stall, uint64_t now_ms);

/** Replace a connection's report, or without `stalls` remove it. `is_reported` is false at first,
 * and its address identifies the connection. */
void mqtt_stall_publish(bool *is_reported, const struct mqtt_stalls *stalls);

/** The stalled edge nodes of all connections of this process. */
void mqtt_stall_list(struct mqtt_stalls *ret_stalls);

#endif

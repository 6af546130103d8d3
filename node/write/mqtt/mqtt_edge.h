/*
 * mqtt_edge.h - what an inbox does for Sparkplug edge nodes, apart from decoding their messages.
 *
 * ORDER    A retry decodes messages again, and must get the same rows. So a message that changes
 *          the aliases waits until the earlier ones that depend on them are acknowledged.
 * GAPS     A gap in the sequence numbers counts only if the subscription has all messages of the
 *          edge node, and if the rule does not disable the check. It is counted and logged.
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_MQTT_MQTT_EDGE_H
#define NODE_WRITE_MQTT_MQTT_EDGE_H

#include "client/common/payload/payload.h"
#include "node/settings/options.h"
#include "node/write/mqtt/mqtt_stall.h"

/** Zeroed is valid. */
struct mqtt_edge {
    const struct options_broker *broker; /* Borrowed; NULL at the port. The owner sets it. */
    uint64_t ends[SPARKPLUG_CONTROL];    /* By kind: the number after the last admitted message. */
    uint64_t followed;          /* The number after the last one that was checked for gaps. */
    enum sparkplug_order order; /* Of that message, while it waits for this reason. */
    uint64_t tick_ms;           /* When mqtt_edge_tick() acts next. */
    bool is_reported;           /* For mqtt_stall_publish(). */
};

void mqtt_edge_fini(struct mqtt_edge *edge);

/**
 * Whether a message may be decoded now. Its `sparkplug` must be set.
 *
 * number    The message's, counted from 0. A retry goes back to `finished`.
 * finished  How many messages are acknowledged.
 */
bool mqtt_edge_admits(struct mqtt_edge *edge, const struct payload_rules *rules,
                      const struct payload_message *message, bool is_retained, uint64_t number,
                      uint64_t finished);

/** The gaps of all inboxes since the process started. Any thread may call this. */
uint64_t mqtt_edge_gaps(void);

typedef void (*mqtt_edge_send_fn)(void *ctx, struct slice topic, struct slice payload);

/** Once a second, send the rebirth requests that are due, and report the stalled edge nodes. */
void mqtt_edge_tick(struct mqtt_edge *edge, struct sparkplug *sparkplug, const char *source,
                    uint64_t now_ms, mqtt_edge_send_fn send, void *ctx);

#endif

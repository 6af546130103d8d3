/*
 * mqtt_backlog.h - finds out when a broker has delivered the messages that it had queued.
 *
 * MQTT does not mark the end of a queue. But a broker with a backlog fills its window of
 * unacknowledged messages at once, and so sends at least that many in each round trip. A *round*
 * lasts from a PINGREQ to the first tick after its PINGRESP. The backlog has ended after a few
 * rounds in a row with few messages.
 *
 * A busy broker has no such rounds. Its backlog counts as delivered once the rate has stayed far
 * below its peak, or after the caller's patience. Neither applies while the site fails to store the
 * messages of a round.
 *
 * Thread   Any. These functions do no I/O and read no clock.
 */
#ifndef NODE_WRITE_MQTT_MQTT_BACKLOG_H
#define NODE_WRITE_MQTT_MQTT_BACKLOG_H

#include <stdbool.h>
#include <stdint.h>

enum {
    MQTT_BACKLOG_FEW = 16, /* By default, mosquitto's window is 20 messages, and NATS's 1,024. */
    MQTT_BACKLOG_CALM_ROUNDS = 3,
    MQTT_BACKLOG_PEAK_PARTS = 8, /* A slow round has at most this part of the peak's messages. */
    MQTT_BACKLOG_SLOW_ROUNDS = 10,
};

/** The messages of a connection so far. */
struct mqtt_backlog_counts {
    uint64_t arrived, acknowledged;
};

/** A zeroed struct has no backlog. */
struct mqtt_backlog {
    bool may_remain;  /* For the caller to read. */
    bool awaits_pong; /* The caller clears it at each PINGRESP. */
    bool has_round;
    uint32_t calm_rounds, slow_rounds; /* In a row. */
    uint64_t peak;                     /* The most messages of a round. */
    uint64_t deadline_ms;
    struct mqtt_backlog_counts before; /* At the start of the round. */
};

/** The broker may have a backlog. If that was so before, the later deadline applies. */
void mqtt_backlog_suspect(struct mqtt_backlog *backlog, uint64_t patience_ms, uint64_t now_ms);

/** Call this every 100 ms. True: the caller must send a PINGREQ. */
bool mqtt_backlog_tick(struct mqtt_backlog *backlog, struct mqtt_backlog_counts counts,
                       uint64_t now_ms);

#endif

/*
 * mqtt_copies.h - counts equal messages, which may be the copies that overlapping filters cause.
 *
 * MQTT does not mark a copy, and an equal message may just as well be the next pulse of a meter.
 * So each one is stored, and the counts only lead to warnings (mqtt_subscriptions.h).
 *
 * Memory   The struct has no pointers, and a zeroed one has seen no message.
 * Thread   Any. It reads no clock.
 */
#ifndef NODE_WRITE_MQTT_MQTT_COPIES_H
#define NODE_WRITE_MQTT_MQTT_COPIES_H

#include "client/common/formats/mqtt_packet.h"

enum { MQTT_COPIES_RECENT_MS = 1000, MQTT_COPIES_SLOTS = 4096 };

struct mqtt_copies {
    struct mqtt_copies_slot {
        uint64_t hash;
        uint32_t count; /* The equal messages in a row, each within MQTT_COPIES_RECENT_MS. */
        uint32_t at_ms; /* The low bits of the last one's time. */
    } recent[MQTT_COPIES_SLOTS];
};

/** Remember a message. Returns how often it has come lately, at least 1. */
uint32_t mqtt_copies_note(struct mqtt_copies *copies, const struct mqtt_publish *publish,
                          uint64_t now_ms);

#endif

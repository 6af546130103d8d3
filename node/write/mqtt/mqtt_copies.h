/*
 * mqtt_copies.h - recognizes the copies that a broker sends while one filter replaces another.
 *
 * MQTT does not mark a copy, and an equal message may just as well be the next pulse of a meter.
 * So a message is taken for a copy only if all of this holds:
 *
 *   - An equal one arrived while the broker was known to have both filters. That lasts from one
 *     request to the next, for half a second at most (mqtt_subscriptions.h).
 *   - It follows within MQTT_COPIES_LATE_MS of the end of the change.
 *   - No equal one had arrived within MQTT_COPIES_RECENT_MS before the change.
 *
 * In any other case, or if a table is full, the message is stored.
 *
 * Memory   The struct has no pointers, and a zeroed one has seen no message.
 * Thread   Any. These functions read no clock.
 */
#ifndef NODE_WRITE_MQTT_MQTT_COPIES_H
#define NODE_WRITE_MQTT_MQTT_COPIES_H

#include "client/common/formats/mqtt_packet.h"

enum { MQTT_COPIES_LATE_MS = 200, MQTT_COPIES_RECENT_MS = 1000, MQTT_COPIES_SLOTS = 4096 };

struct mqtt_copies {
    uint64_t began_ms, ends_ms; /* Of the change. An `ends_ms` of 0: there is none. */
    struct mqtt_copies_slot {
        uint64_t hash;
        uint32_t count; /* The copies that are yet to come, or the recent messages in a row. */
        uint32_t at_ms; /* The low bits of a recent message's time. */
    } awaited[MQTT_COPIES_SLOTS], recent[MQTT_COPIES_SLOTS];
};

/** A change begins or goes on. */
void mqtt_copies_begin(struct mqtt_copies *copies, uint64_t now_ms);
/** No request of a change is in flight. Call this regularly. */
void mqtt_copies_settle(struct mqtt_copies *copies, uint64_t now_ms);

static inline bool mqtt_copies_are_expected(const struct mqtt_copies *copies)
{
    return copies->ends_ms != 0;
}

/** During a change, whether a message is a copy. If not, `count` copies of it may follow. */
bool mqtt_copies_is_copy(struct mqtt_copies *copies, const struct mqtt_publish *publish,
                         uint32_t count);

/** At any other time, remember a message. Returns how often it has come lately, at least 1. */
uint32_t mqtt_copies_note(struct mqtt_copies *copies, const struct mqtt_publish *publish,
                          uint64_t now_ms);

#endif

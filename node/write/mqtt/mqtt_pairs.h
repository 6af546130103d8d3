/*
 * mqtt_pairs.h - finds the copies that overlapping filters of a resumed session deliver.
 *
 * The site may know that a session once had two filters for a topic, but not whether it still has
 * both. If it does, every such message comes twice in a row. So the messages that match the same
 * filters form a *group*, and a group's copies are dropped only after this evidence:
 *
 *     A A B B C C D D E e F f      four different messages came in pairs, so e and f are dropped
 *     A A B C C D D E E F F        B came alone, so nothing of the group is dropped from then on
 *     A A A A A A A A A A A A      the pulses of a meter prove nothing
 *
 * Three filters deliver triples, and so on.
 *
 * LIMITS   All messages of groups beyond MQTT_PAIRS_GROUPS_MAX are stored.
 * Memory   The struct has no pointers, and a zeroed one has no evidence.
 * Thread   Any.
 */
#ifndef NODE_WRITE_MQTT_MQTT_PAIRS_H
#define NODE_WRITE_MQTT_MQTT_PAIRS_H

#include <stdbool.h>
#include <stdint.h>

enum { MQTT_PAIRS_NEEDED = 4, MQTT_PAIRS_GROUPS_MAX = 32 };

struct mqtt_pairs {
    uint32_t count;
    struct mqtt_pairs_group {
        uint64_t filters;
        uint64_t last, run; /* The last message, and how often it has come in a row. */
        bool is_refuted;
        uint32_t paired_count;
        uint64_t paired[MQTT_PAIRS_NEEDED]; /* Different messages that came once for each filter. */
    } groups[MQTT_PAIRS_GROUPS_MAX];
};

/** Take the next message. `filters` is a hash of the `filter_count` filters that match it, which
 * are at least two, and `message` is a hash of its topic and payload. */
bool mqtt_pairs_is_copy(struct mqtt_pairs *pairs, uint64_t filters, uint32_t filter_count,
                        uint64_t message);

#endif

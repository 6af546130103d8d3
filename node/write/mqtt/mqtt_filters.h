/*
 * mqtt_filters.h - sets of topic filters, and how filters overlap.
 *
 * A broker may send one copy of a message for each subscription that matches it (MQTT 3.1.1, 3.3.5;
 * MQTT 5, 3.3.4), and nothing tells such a copy from a repeated reading. So users should replace
 * filters that overlap with one that covers them:
 *
 *     plant/#, plant/water          -->  plant/#
 *     plant/+/temp, plant/oven/+    -->  plant/+/+
 *
 * Memory   A set has no pointers, and a zeroed one is empty. All filters are valid.
 * Thread   Any.
 */
#ifndef NODE_WRITE_MQTT_MQTT_FILTERS_H
#define NODE_WRITE_MQTT_MQTT_FILTERS_H

#include "node/settings/options.h"
#include "storage/base/slice.h"

enum {
    /* During a change, a session has the old filters and the new ones. */
    MQTT_FILTERS_MAX = 3 * OPTIONS_TOPICS_MAX,
    MQTT_FILTERS_COVER_MAX = 2 * OPTIONS_TOPIC_MAX, /* A `+` may replace an empty level. */
};

struct mqtt_filters {
    uint32_t count;
    char texts[MQTT_FILTERS_MAX][OPTIONS_TOPIC_MAX]; /* Distinct, in the order of their addition. */
};

/** The position of a filter; the set's count if it is absent. */
uint32_t mqtt_filters_find(const struct mqtt_filters *filters, const char *filter);

static inline bool mqtt_filters_has(const struct mqtt_filters *filters, const char *filter)
{
    return mqtt_filters_find(filters, filter) < filters->count;
}

/** Append a filter, unless the set has it. False: the set is full. */
bool mqtt_filters_add(struct mqtt_filters *filters, const char *filter);
void mqtt_filters_remove(struct mqtt_filters *filters, uint32_t at);

/** Whether some topic matches both. */
bool mqtt_filters_overlap(const char *a, const char *b);

/** The same, and if so, return the narrowest filter that covers both. */
bool mqtt_filters_cover(const char *a, const char *b, char ret_cover[MQTT_FILTERS_COVER_MAX]);

/** Whether `wide` matches every topic that `narrow` matches. */
bool mqtt_filters_covers(const char *wide, const char *narrow);

#endif

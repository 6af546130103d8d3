/*
 * mqtt_stats.h - what became of the MQTT messages of this node: counts by rule, and the last
 * rejections.
 *
 * A message is counted once, when it is acknowledged, or would be if it had a QoS. The counts of a
 * user's rule start anew when a reload gives its number to a rule with another topic.
 *
 * Owner    There is one set for the process.
 * Thread   Any. Each thread counts in 27 KiB of its own, from its first message until the process
 *          ends. It takes no lock for that unless a rule's topic has changed.
 */
#ifndef NODE_WRITE_MQTT_MQTT_STATS_H
#define NODE_WRITE_MQTT_MQTT_STATS_H

#include "client/common/payload/payload_rules.h"

enum { MQTT_REJECTIONS_MAX = 32, MQTT_SOURCE_MAX = 64 };

enum mqtt_count {
    MQTT_COUNT_STORED,   /* Messages whose rows are all stored. */
    MQTT_COUNT_EMPTY,    /* Valid messages without a value. */
    MQTT_COUNT_IGNORED,  /* Messages that a rule ignores, and retained ones without a timestamp. */
    MQTT_COUNT_REJECTED, /* Messages of which at least one row can never be stored. */
    MQTT_COUNT_ROWS,     /* Rows that are stored. */
    MQTT_COUNT_LEFT_OUT, /* Values that were left out of their messages. */
    MQTT_COUNT_BAD_QUALITY, /* Values that their source marks as bad or stale. */
    MQTT_COUNT_KEPT,        /* Messages that are kept as dead letters. */
    MQTT_COUNT_DISCARDED,   /* Messages that should have been kept, and are not. */
    MQTT_COUNT_IMPLAUSIBLE, /* Rows that got the arrival time instead of their own. */
    MQTT_COUNT_LAYOUT_HITS, /* Messages that had a known layout. */
    MQTT_COUNT_LAYOUT_MISSES,
    MQTT_COUNTS
};

struct mqtt_counts {
    uint64_t of[MQTT_COUNTS];
};

/** Texts are truncated. They are UTF-8, with \xNN for any other byte and for control characters. */
struct mqtt_rejection {
    int64_t time_ns;              /* The message's arrival; 0: the site's time was unknown. */
    char source[MQTT_SOURCE_MAX]; /* The client identifier, or the name of the broker. */
    char rule[32];
    char topic[256], payload[256];
    char reason[ERR_DETAIL_MAX];
};

void mqtt_stats_add(const struct payload_rule *rule, const struct mqtt_counts *counts);
/** The counts of a rule of the current set; NULL: those of all rules since the process started. */
struct mqtt_counts mqtt_stats_get(const struct payload_rule *rule);

/** Keep a sample of a rejected message, and log it unless there are many. */
void mqtt_stats_reject(const char *source, const struct payload_rule *rule, int64_t time_ns,
                       struct slice topic, struct slice payload, const char *reason);
/** Copy the last rejections, the newest first. Returns their number. */
uint32_t mqtt_stats_rejections(struct mqtt_rejection ret_rejections[MQTT_REJECTIONS_MAX]);

/** Copy text from a device into `size` bytes, in the form that `struct mqtt_rejection` has. */
void mqtt_stats_printable(struct slice text, char *ret_text, size_t size);

#endif

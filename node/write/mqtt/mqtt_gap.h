/*
 * mqtt_gap.h - what became of the messages of a period in which the site did not hear a broker.
 *
 *    the broker has lost the session             a loss: they are gone
 *    some are published with QoS 0               a loss: few brokers queue those
 *    it has queued some without timestamps       a warning: they have the time of their delivery
 *    a filter was removed soon afterward         a warning: its queue may have gone with it
 *    it has delivered those for several filters  a warning: they may be stored twice
 *
 * A failover or a quick restart is too short to report, unless the session is lost.
 *
 * The site counts all losses as one problem, with the text of the last one. It lists that until
 * it is acknowledged, so the text has a period that covers the whole series.
 *
 * Thread   Any. These functions do no I/O and read no clock.
 */
#ifndef NODE_WRITE_MQTT_MQTT_GAP_H
#define NODE_WRITE_MQTT_MQTT_GAP_H

#include "client/common/protocol/flow.h"

enum {
    MQTT_GAP_HARMLESS_S = 15,
    MQTT_GAP_TOPIC_MAX = 128,
    MQTT_GAP_SOON_S = 60, /* A backlog is assumed to take this long, or as long as its gap. */
    MQTT_GAP_WARNING_MS = 24 * 60 * 60 * 1000, /* A power cut at night is seen in the morning. */
};

/** Unix times; 0: unknown. The gap may have begun after `from_s`. */
struct mqtt_gap {
    int64_t from_s, until_s;
};

/** The gaps of one broker that this process has seen. A zeroed struct has none. */
struct mqtt_gaps {
    uint64_t losses;
    char
        qos_0_topic[MQTT_GAP_TOPIC_MAX]; /* It has shown the last loss; "": the session was lost. */
    struct mqtt_gap lost, undated, doubled, removed;      /* The last gap of each kind. */
    uint64_t lost_ms, undated_ms, doubled_ms, removed_ms; /* When they were noted; 0: never. */
    struct mqtt_gap series; /* It covers the last series of losses, also of other processes. */
};

/** The length in seconds; -1: it is unknown. */
int64_t mqtt_gap_seconds(struct mqtt_gap gap);

/** Whether a broker may still be delivering what it queued in a long gap, `after_s` later. */
bool mqtt_gap_is_recent(struct mqtt_gap gap, int64_t after_s);

/** Continue a series of losses that another process has stored, unless a later one is known. */
void mqtt_gap_resume_series(struct mqtt_gaps *gaps, struct mqtt_gap series);

void mqtt_gap_note_lost(struct mqtt_gaps *gaps, struct mqtt_gap gap, uint64_t now_ms);
/** A message with QoS 0 has arrived on this topic after the gap. False: the gap is too short. */
bool mqtt_gap_note_qos_0(struct mqtt_gaps *gaps, struct mqtt_gap gap, const char *topic,
                         uint64_t now_ms);
/** A filter was removed `after_s` after the gap. False: that is not worth a warning. */
bool mqtt_gap_note_removed(struct mqtt_gaps *gaps, struct mqtt_gap gap, int64_t after_s,
                           uint64_t now_ms);
/** One without a timestamp has arrived after it. False: the gap is not worth a warning. */
bool mqtt_gap_note_undated(struct mqtt_gaps *gaps, struct mqtt_gap gap, uint64_t now_ms);
/** Messages without timestamps that arrived in this period may have been copies. */
void mqtt_gap_note_doubled(struct mqtt_gaps *gaps, struct mqtt_gap period, uint64_t now_ms);

/** Complete a flow with the loss or the warning. False: there is none. */
bool mqtt_gap_report_lost(const struct mqtt_gaps *gaps, uint64_t now_ms, struct flow *flow);
bool mqtt_gap_report_undated(const struct mqtt_gaps *gaps, uint64_t now_ms, struct flow *flow);
bool mqtt_gap_report_doubled(const struct mqtt_gaps *gaps, uint64_t now_ms, struct flow *flow);
bool mqtt_gap_report_removed(const struct mqtt_gaps *gaps, uint64_t now_ms, struct flow *flow);

#endif

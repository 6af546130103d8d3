/*
 * mqtt_gap.h - what became of the messages of a period in which the site did not hear a broker.
 *
 *    the broker has lost the session             a loss: they are gone
 *    it has queued some without timestamps       a warning: they have the time of their delivery
 *    it has delivered those for several filters  a warning: they may be stored twice
 *
 * A failover or a quick restart misdates them too little to report.
 *
 * The site counts lost sessions as one problem, with the text of the last one. It lists that until
 * a week has passed without another, so the text has a period that covers all of that series.
 *
 * Thread   Any. These functions do no I/O and read no clock.
 */
#ifndef NODE_WRITE_MQTT_MQTT_GAP_H
#define NODE_WRITE_MQTT_MQTT_GAP_H

#include "client/common/protocol/flow.h"

enum {
    MQTT_GAP_HARMLESS_S = 15,
    MQTT_GAP_WARNING_MS = 24 * 60 * 60 * 1000, /* A power cut at night is seen in the morning. */
};

/** Unix times; 0: unknown. The gap may have begun after `from_s`. */
struct mqtt_gap {
    int64_t from_s, until_s;
};

/** The gaps of one broker that this process has seen. A zeroed struct has none. */
struct mqtt_gaps {
    uint64_t losses;                          /* Sessions that were lost. */
    struct mqtt_gap lost, undated, doubled;   /* The last gap of each kind. */
    uint64_t lost_ms, undated_ms, doubled_ms; /* When they were noted; 0: never. */
    struct mqtt_gap series; /* It covers the last series of losses, also of other processes. */
};

/** The length in seconds; -1: it is unknown. */
int64_t mqtt_gap_seconds(struct mqtt_gap gap);

/** Continue a series of losses that another process has stored, unless a later one is known. */
void mqtt_gap_resume_series(struct mqtt_gaps *gaps, struct mqtt_gap series);

void mqtt_gap_note_lost(struct mqtt_gaps *gaps, struct mqtt_gap gap, uint64_t now_ms);
/** Messages without timestamps were queued. False: the gap is not worth a warning. */
bool mqtt_gap_note_undated(struct mqtt_gaps *gaps, struct mqtt_gap gap, uint64_t now_ms);
/** Messages without timestamps that arrived in this period may have been copies. */
void mqtt_gap_note_doubled(struct mqtt_gaps *gaps, struct mqtt_gap period, uint64_t now_ms);

/** Complete a flow with the loss or the warning. False: there is none. */
bool mqtt_gap_report_lost(const struct mqtt_gaps *gaps, uint64_t now_ms, struct flow *flow);
bool mqtt_gap_report_undated(const struct mqtt_gaps *gaps, uint64_t now_ms, struct flow *flow);
bool mqtt_gap_report_doubled(const struct mqtt_gaps *gaps, uint64_t now_ms, struct flow *flow);

#endif

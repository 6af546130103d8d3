#include "node/write/mqtt/mqtt_gap.h"

#include <string.h>
#include <time.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/text/quote.h"

static struct quote moment_of(int64_t unix_s)
{
    return unix_s > 0 ? quote_time_s(unix_s) : (struct quote){"an unknown time"};
}

int64_t mqtt_gap_seconds(struct mqtt_gap gap)
{
    return gap.from_s > 0 && gap.until_s >= gap.from_s ? gap.until_s - gap.from_s : -1;
}

bool mqtt_gap_is_recent(struct mqtt_gap gap, int64_t after_s)
{
    return mqtt_gap_seconds(gap) > MQTT_GAP_HARMLESS_S &&
           after_s <= max_i64(mqtt_gap_seconds(gap), MQTT_GAP_SOON_S);
}

/* The latest time that is known of a gap; 0: none is. */
static int64_t latest_s_of(struct mqtt_gap gap)
{
    return max_i64(gap.from_s, gap.until_s);
}

void mqtt_gap_resume_series(struct mqtt_gaps *gaps, struct mqtt_gap series)
{
    if (latest_s_of(series) > latest_s_of(gaps->series))
        gaps->series = series;
}

void mqtt_gap_note_lost(struct mqtt_gaps *gaps, struct mqtt_gap gap, uint64_t now_ms)
{
    bool has_series = gaps->losses > 0 || latest_s_of(gaps->series) > 0;

    gaps->series.from_s = has_series ? min_i64(gaps->series.from_s, gap.from_s) : gap.from_s;
    gaps->series.until_s = gap.until_s;
    gaps->losses++;
    gaps->lost = gap;
    gaps->lost_ms = now_ms;
    gaps->qos_0_topic[0] = '\0';
}

bool mqtt_gap_note_qos_0(struct mqtt_gaps *gaps, struct mqtt_gap gap, const char *topic,
                         uint64_t now_ms)
{
    CHECK(topic[0] != '\0' && strlen(topic) < sizeof gaps->qos_0_topic);
    if (mqtt_gap_seconds(gap) <= MQTT_GAP_HARMLESS_S)
        return false;
    mqtt_gap_note_lost(gaps, gap, now_ms);
    (void)stpcpy(gaps->qos_0_topic, topic);
    return true;
}

bool mqtt_gap_note_removed(struct mqtt_gaps *gaps, struct mqtt_gap gap, int64_t after_s,
                           uint64_t now_ms)
{
    if (!mqtt_gap_is_recent(gap, after_s))
        return false;
    gaps->removed = gap;
    gaps->removed_ms = now_ms;
    return true;
}

bool mqtt_gap_note_undated(struct mqtt_gaps *gaps, struct mqtt_gap gap, uint64_t now_ms)
{
    if (mqtt_gap_seconds(gap) <= MQTT_GAP_HARMLESS_S)
        return false;
    gaps->undated = gap;
    gaps->undated_ms = now_ms;
    return true;
}

void mqtt_gap_note_doubled(struct mqtt_gaps *gaps, struct mqtt_gap period, uint64_t now_ms)
{
    if (gaps->doubled_ms != 0 && now_ms < gaps->doubled_ms + MQTT_GAP_WARNING_MS)
        period.from_s = gaps->doubled.from_s;
    gaps->doubled = period;
    gaps->doubled_ms = now_ms;
}

bool mqtt_gap_report_lost(const struct mqtt_gaps *gaps, uint64_t now_ms, struct flow *flow)
{
    bool is_series = gaps->series.from_s != gaps->lost.from_s;
    bool has_qos_0 = gaps->qos_0_topic[0] != '\0';
    char cause[FLOW_TEXT_MAX + 1] = "the broker has lost the session";

    if (gaps->losses == 0)
        return false;
    (void)stpcpy(flow->part, "session");
    flow->state = FLOW_IDLE;
    flow->lost = gaps->losses;
    flow->loss_age_ms = now_ms > gaps->lost_ms ? now_ms - gaps->lost_ms : 0;
    if (has_qos_0)
        flow_set_text(cause, "\"%s\" is published with QoS 0, which brokers need not queue",
                      gaps->qos_0_topic);
    flow_set_text(flow->loss,
                  "%s, so messages that %s accepted between %s and %s may be missing%s%s", cause,
                  has_qos_0 ? "the broker" : "it", moment_of(gaps->series.from_s).text,
                  moment_of(gaps->series.until_s).text,
                  is_series ? "; that period has several losses, and the last one began at " : "",
                  is_series ? moment_of(gaps->lost.from_s).text : "");
    flow_set_text(flow->remedy, "%s Resend that period if the devices still have it.",
                  has_qos_0 ? "Make the devices publish with QoS 1 (in EdgeX, set "
                              "MessageBus/Optional/Qos to 1). If they cannot, make the broker "
                              "queue QoS 0 (if it is mosquitto, with queue_qos0_messages true)."
                            : "Make the broker keep its sessions on disk (if it is mosquitto, with "
                              "persistence true and a short autosave_interval).");
    return true;
}

bool mqtt_gap_report_undated(const struct mqtt_gaps *gaps, uint64_t now_ms, struct flow *flow)
{
    if (gaps->undated_ms == 0 || now_ms >= gaps->undated_ms + MQTT_GAP_WARNING_MS)
        return false;
    (void)stpcpy(flow->part, "backlog");
    flow->state = FLOW_IDLE;
    flow_set_text(flow->warning,
                  "messages without timestamps arrived after an interruption between %s and %s; "
                  "any that the broker had queued are stored with the time of their delivery, "
                  "and with time_estimated=true if the site could tell",
                  moment_of(gaps->undated.from_s).text, moment_of(gaps->undated.until_s).text);
    flow_set_text(flow->remedy, "Do not rely on the times of those rows. Make the devices send a "
                                "timestamp with each reading.");
    return true;
}

bool mqtt_gap_report_doubled(const struct mqtt_gaps *gaps, uint64_t now_ms, struct flow *flow)
{
    if (gaps->doubled_ms == 0 || now_ms >= gaps->doubled_ms + MQTT_GAP_WARNING_MS)
        return false;
    (void)stpcpy(flow->part, "copies");
    flow->state = FLOW_IDLE;
    flow_set_text(flow->warning,
                  "messages without timestamps that arrived between %s and %s may be stored twice, "
                  "because the session had overlapping filters",
                  moment_of(gaps->doubled.from_s).text, moment_of(gaps->doubled.until_s).text);
    flow_set_text(flow->remedy, "Check the rows of that period before you count or sum them.");
    return true;
}

bool mqtt_gap_report_removed(const struct mqtt_gaps *gaps, uint64_t now_ms, struct flow *flow)
{
    if (gaps->removed_ms == 0 || now_ms >= gaps->removed_ms + MQTT_GAP_WARNING_MS)
        return false;
    (void)stpcpy(flow->part, "removed topics");
    flow->state = FLOW_IDLE;
    flow_set_text(flow->warning,
                  "a topic was removed soon after an interruption between %s and %s, and some "
                  "brokers then discard what they still have queued for it",
                  moment_of(gaps->removed.from_s).text, moment_of(gaps->removed.until_s).text);
    flow_set_text(flow->remedy, "Check that the rows of that period are complete. After an "
                                "interruption, remove topics only once their rows have arrived.");
    return true;
}

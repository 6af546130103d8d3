#include "node/write/mqtt/mqtt_gap.h"

#include <string.h>
#include <time.h>

struct moment {
    char text[32];
};

static struct moment moment_of(int64_t unix_s)
{
    struct moment moment = {"an unknown time"};
    time_t time = (time_t)unix_s;
    struct tm parts;

    if (unix_s > 0 && gmtime_r(&time, &parts) != NULL)
        (void)strftime(moment.text, sizeof moment.text, "%Y-%m-%dT%H:%M:%SZ", &parts);
    return moment;
}

int64_t mqtt_gap_seconds(struct mqtt_gap gap)
{
    return gap.from_s > 0 && gap.until_s >= gap.from_s ? gap.until_s - gap.from_s : -1;
}

void mqtt_gap_note_lost(struct mqtt_gaps *gaps, struct mqtt_gap gap, uint64_t now_ms)
{
    gaps->losses++;
    gaps->lost = gap;
    gaps->lost_ms = now_ms;
}

bool mqtt_gap_note_undated(struct mqtt_gaps *gaps, struct mqtt_gap gap, uint64_t now_ms)
{
    if (mqtt_gap_seconds(gap) <= MQTT_GAP_HARMLESS_S)
        return false;
    gaps->undated = gap;
    gaps->undated_ms = now_ms;
    return true;
}

bool mqtt_gap_report_lost(const struct mqtt_gaps *gaps, uint64_t now_ms, struct flow *flow)
{
    if (gaps->losses == 0)
        return false;
    (void)stpcpy(flow->part, "session");
    flow->state = FLOW_IDLE;
    flow->lost = gaps->losses;
    flow->loss_age_ms = now_ms > gaps->lost_ms ? now_ms - gaps->lost_ms : 0;
    flow_set_text(flow->loss,
                  "the broker has lost the session, so messages that it accepted between %s and %s "
                  "may be missing",
                  moment_of(gaps->lost.from_s).text, moment_of(gaps->lost.until_s).text);
    flow_set_text(flow->remedy,
                  "Make the broker keep its sessions on disk, with persistence true and a short "
                  "autosave_interval in mosquitto. Resend that period if the devices still have "
                  "it.");
    return true;
}

bool mqtt_gap_report_undated(const struct mqtt_gaps *gaps, uint64_t now_ms, struct flow *flow)
{
    if (gaps->undated_ms == 0 || now_ms >= gaps->undated_ms + MQTT_GAP_WARNING_MS)
        return false;
    (void)stpcpy(flow->part, "backlog");
    flow->state = FLOW_IDLE;
    flow_set_text(flow->warning,
                  "messages without timestamps, which the broker queued between %s and %s, are "
                  "stored with the time of their delivery at the end of that period",
                  moment_of(gaps->undated.from_s).text, moment_of(gaps->undated.until_s).text);
    flow_set_text(flow->remedy, "Do not rely on the times of those rows. Make the devices send a "
                                "timestamp with each reading.");
    return true;
}

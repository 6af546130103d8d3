#include "node/rules/evaluate/alarm_track.h"

#include "storage/base/check.h"
#include "storage/base/clk.h"

static void clear(struct alarm_track *track)
{
    track->phase = ALARM_CLEAR;
    track->since_ms = 0;
}

void alarm_track_wait(struct alarm_track *track, struct alarm_timer *timer, int64_t time_ms)
{
    if (track->phase != ALARM_HOLDING || time_ms - track->since_ms < timer->for_ms)
        return;
    track->phase = ALARM_FIRING;
    timer->changed(timer, track, track->since_ms + timer->for_ms);
}

void alarm_track_lose(struct alarm_track *track, const struct alarm_timer *timer)
{
    track->is_unknown = true;
    if (track->phase == ALARM_HOLDING && !timer->is_silence)
        clear(track);
}

void alarm_track_take(struct alarm_track *track, struct alarm_timer *timer, int64_t time_ns,
                      enum alarm_reading reading, bool follows_gap)
{
    int64_t time_ms = time_ns / NS_PER_MS;

    DCHECK(time_ns >= track->seen_ns);
    if (!follows_gap)
        alarm_track_wait(track, timer, time_ms - 1);
    track->seen_ns = time_ns;
    track->is_unknown = false;
    if (reading == ALARM_UNKNOWN)
        alarm_track_lose(track, timer);
    if (reading == ALARM_GOOD) {
        bool has_fired = track->phase == ALARM_FIRING;

        clear(track);
        if (has_fired)
            timer->changed(timer, track, time_ms);
    }
    if (track->phase == ALARM_CLEAR && (reading == ALARM_BAD || timer->is_silence)) {
        track->phase = ALARM_HOLDING;
        track->since_ms = time_ms;
    }
    if (timer->for_ms == 0) /* The next value may follow within this millisecond. */
        alarm_track_wait(track, timer, time_ms);
}

#include "node/rules/evaluate/alarm_track.h"

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

/* A row that is written after the site's return may be dated this much earlier, since devices round
 * their timestamps down, and their clocks differ. */
enum { SKEW_MS = 5000 };

static void clear(struct alarm_track *track)
{
    track->phase = ALARM_CLEAR;
    track->since_ms = 0;
}

static void note_firing(struct alarm_track *track)
{
    if (track->began_ms == 0)
        track->began_ms = max_i64(min_i64(track->since_ms, track->seen_ns / NS_PER_MS), 1);
    track->ended_ms = track->seen_ns / NS_PER_MS;
}

void alarm_track_wait(struct alarm_track *track, struct alarm_timer *timer, int64_t time_ms)
{
    int64_t due_ms = track->since_ms + (timer->for_ms > 0 ? timer->for_ms + track->paused_ms : 0);

    if (track->phase != ALARM_HOLDING || time_ms < due_ms)
        return;
    track->phase = ALARM_FIRING;
    note_firing(track);
    timer->changed(timer, track, due_ms);
}

void alarm_track_pause(struct alarm_track *track, int64_t from_ms, int64_t to_ms)
{
    from_ms = max_i64(max_i64(from_ms, track->resumed_ms), track->seen_ns / NS_PER_MS);
    if (track->phase == ALARM_FIRING || from_ms >= to_ms)
        return;
    track->paused_ms += to_ms - from_ms;
    track->resumed_ms = to_ms;
}

/* Shorten the pause to what is left of it after a row. */
static void shorten_pause(struct alarm_track *track, int64_t time_ms)
{
    track->paused_ms = min_i64(track->paused_ms, max_i64(track->resumed_ms - time_ms, 0));
}

static void end_pause_at_return(struct alarm_track *track, const struct alarm_timer *timer,
                                int64_t time_ms)
{
    int64_t excess_ms = track->resumed_ms - timer->returned_ms;

    if (timer->is_silence || time_ms < timer->returned_ms - SKEW_MS ||
        time_ms >= track->resumed_ms || excess_ms < 0 || excess_ms >= track->paused_ms)
        return;
    track->paused_ms -= excess_ms;
    track->resumed_ms = min_i64(timer->returned_ms, time_ms);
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
    end_pause_at_return(track, timer, time_ms);
    /* A row from within the pause shows that the last value has held until then. It does not show
     * a silence, since a device may have kept only its last rows. */
    if (!follows_gap && !timer->is_silence && time_ms < track->resumed_ms) {
        int64_t paused_ms = track->paused_ms;

        track->paused_ms = 0;
        alarm_track_wait(track, timer, time_ms - 1);
        track->paused_ms = paused_ms;
    } else if (!follows_gap) {
        alarm_track_wait(track, timer, time_ms - 1);
    }
    track->seen_ns = time_ns;
    track->is_unknown = false;
    if (reading == ALARM_NEAR)
        reading = track->phase == ALARM_FIRING ? ALARM_BAD : ALARM_GOOD;
    if (reading == ALARM_BAD && track->phase == ALARM_FIRING)
        note_firing(track);
    if (reading == ALARM_UNKNOWN)
        alarm_track_lose(track, timer);
    if (reading == ALARM_GOOD) {
        bool has_fired = track->phase == ALARM_FIRING;

        clear(track);
        if (has_fired)
            timer->changed(timer, track, time_ms);
    }
    /* A timer that runs across the whole pause keeps it. */
    if (track->phase != ALARM_HOLDING || time_ms < track->resumed_ms)
        shorten_pause(track, time_ms);
    if (track->phase == ALARM_CLEAR && (reading == ALARM_BAD || timer->is_silence)) {
        track->phase = ALARM_HOLDING;
        track->since_ms = time_ms;
    }
    if (timer->for_ms == 0) /* The next value may follow within this millisecond. */
        alarm_track_wait(track, timer, time_ms);
}

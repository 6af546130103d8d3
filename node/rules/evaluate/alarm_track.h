/*
 * alarm_track.h - follows one series of an alarm, value by value. It does no I/O.
 *
 *     clear --a bad value--> holding --for the duration--> firing --a good value--> clear
 *       ^--good or unknown------'
 *
 * A value holds until the next one. Only a good value ends the firing, so a sensor that dies does
 * not resolve its alarm. In an alarm for silence, each value starts the holding anew. A value
 * within the deadband ends the holding, but not the firing.
 *
 * Times are those of the rows, not of evaluations. So it does not matter how the values are divided
 * among evaluations, and a preview that reads them all at once finds the same changes.
 *
 * While the site is off, it cannot know whether a value holds or a sensor is silent. That time is a
 * *pause*, which does not count toward the duration. A row of that time shortens it to what is left
 * after that row. The pause ends at the first evaluation, a little after the site has returned. A
 * row from between the two shows nothing about the outage, and only ends the pause at the return.
 *
 * Thread   Any.
 */
#ifndef NODE_RULES_EVALUATE_ALARM_TRACK_H
#define NODE_RULES_EVALUATE_ALARM_TRACK_H

#include "node/rules/evaluate/alarm.h"

/* The numbers are stored in checkpoints. */
enum alarm_phase { ALARM_CLEAR = 0, ALARM_HOLDING = 1, ALARM_FIRING = 2 };

/* The `seen_ns` of a track of which only the phase is known. */
enum { ALARM_SEEN_LOST = 1 };

/** A zeroed track has seen no value. */
struct alarm_track {
    int64_t seen_ns;  /* The timestamp of the last value that it has taken. */
    int64_t since_ms; /* Since when the condition holds; 0 while it is clear. */
    /* The length of its pauses, and when the last one ended. A checkpoint adds the length to
     * `since_ms` instead. */
    int64_t paused_ms, resumed_ms;
    /* The first and the last bad row of what has fired since the owner zeroed these. */
    int64_t began_ms, ended_ms;
    int64_t arrived_ms; /* For a late alert: when its last value was found. Not stored. */
    enum alarm_phase phase;
    bool is_unknown; /* The last value was unknown, or is no longer stored. */
    bool is_gone;    /* The series had no value when it was last looked for. It is not stored. */
    bool is_late;    /* Its last value was over ALARM_RECENT_MS old when it came. Not stored. */
};

/** What the tracks of an alarm share. */
struct alarm_timer {
    bool is_silence;
    int64_t for_ms;
    int64_t returned_ms; /* The last time at which the site could take no rows at all, or 0. */
    /* Called whenever a track begins or ceases to fire, with the time of that change. */
    void (*changed)(struct alarm_timer *timer, struct alarm_track *track, int64_t time_ms);
};

/** Take a value that is not older than the last one. With `follows_gap`, values before it may have
 * been skipped, so the last one is not known to have held until this one. */
void alarm_track_take(struct alarm_track *track, struct alarm_timer *timer, int64_t time_ns,
                      enum alarm_reading reading, bool follows_gap);
/** Record that there is no further value up to and including this time. */
void alarm_track_wait(struct alarm_track *track, struct alarm_timer *timer, int64_t time_ms);
/** Record that the site was off between these times. A track that fires has no use for that. */
void alarm_track_pause(struct alarm_track *track, int64_t from_ms, int64_t to_ms);
/** Record that the last value is no longer stored. */
void alarm_track_lose(struct alarm_track *track, const struct alarm_timer *timer);

#endif

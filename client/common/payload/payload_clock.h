/*
 * payload_clock.h - notices that the clock of a series stands still or has stepped back.
 *
 * Equal values at one timestamp are stored once (payload_ties.h). That is right for a resend, but
 * loses the readings of a device whose clock has failed. No single message tells the two apart. So
 * this follows the rows that are not the newest of their series, for as long as no newer one comes:
 *
 *     arrival        0   1   2   3   4 s
 *     stands still   T   T   T   T   T      for much longer than the series' previous step
 *     stepped back   S  +1  +2  +3  +4      at the pace of the arrivals, behind the newest row
 *     a backlog      S +60 +99 ...          faster, or between new rows: no doubt
 *
 * The doubt is possible after a few seconds, and likely once it has lasted and had several signs.
 * A timestamp that stands still is a sign only in a repeat: a row that is stored already. Rows that
 * arrive together count as one. A broker's backlog has no pace, so there the doubt comes from an
 * old timestamp with far more repeats than the series has had before.
 *
 * KEEPING  A message in doubt is kept only if all its rows are repeats. A replay then stores it and
 *          deletes nothing, since the rows that it equals belong to earlier messages.
 * Limits   A device that repeats its last reading with the original timestamp looks the same.
 * Memory   None is allocated.
 * Thread   One at a time for a clock.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_CLOCK_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_CLOCK_H

#include "client/common/payload/payload.h"

/* A replay recognizes the messages without rows by this start of their stored reason, so it must
 * never change. */
#define PAYLOAD_CLOCK_NO_ROW "it equals an earlier reading and has no row of its own"
/* The reason for keeping a message. */
#define PAYLOAD_CLOCK_REASON                                                                      \
    PAYLOAD_CLOCK_NO_ROW ", but its timestamps stand still or have stepped back; a replay needs " \
                         "a rule with time: arrival, even after you set the device's clock, or "  \
                         "with overwrite: true if the device repeats old readings"
/* The warning about a message that has rows. */
#define PAYLOAD_CLOCK_WARNING                                                                \
    "its timestamps stand still or have stepped back, so equal readings may be stored only " \
    "once; set the device's clock, or set time: arrival in a rule"

/** A row that is not later than the newest of its series, and is not known to be a resend. */
struct payload_clock_row {
    int64_t time_ns, arrival_ns; /* Both are positive. */
    int64_t newest_ns;           /* The newest timestamp of the series, */
    int64_t step_ns;             /* and its distance from the one before, or 0. */
    bool is_taken;               /* The series has a row with this timestamp, */
    bool may_repeat;             /* and may have these values there already. */
};

/** A run of such rows. Zeroed, it has none. */
struct payload_clock {
    struct payload_clock_row first;
    int64_t last_ns;   /* The last arrival that has counted, */
    int64_t sign_ns;   /* the last of those that was a sign of a failed clock, */
    int64_t repeat_ns; /* and the last arrival of a repeat. */
    uint32_t signs;    /* Up to a limit. */
    uint32_t repeats;  /* The messages that have repeated a row, */
    uint32_t usual;    /* and the most that an earlier, short run has had. */
    bool has_others;   /* Not all rows have the timestamp of the first. */
};

/** Add a row, and return the doubt about it. Adding it again changes nothing. */
enum payload_doubt payload_clock_follow(struct payload_clock *clock,
                                        const struct payload_clock_row *row);

/** The rows of one message. It begins zeroed, and must outlast retries, in which a row looks like a
 * repeat of itself. */
struct payload_clock_message {
    uint8_t strongest; /* enum payload_doubt */
    bool is_clear;     /* A row has raised no doubt. */
    bool has_row;      /* A row is not known to be a repeat. */
};

static inline void payload_clock_add(struct payload_clock_message *message,
                                     enum payload_doubt doubt, bool is_repeat)
{
    if (doubt == PAYLOAD_DOUBT_NONE) {
        message->is_clear = true;
        return;
    }
    message->has_row |= !is_repeat;
    if (doubt > message->strongest)
        message->strongest = (uint8_t)doubt;
}

/** Gateways repeat the timestamps of unchanged values beside those that have changed, so one row
 * without a doubt clears the message. */
static inline enum payload_doubt payload_clock_doubt(struct payload_clock_message message)
{
    return message.is_clear ? PAYLOAD_DOUBT_NONE : (enum payload_doubt)message.strongest;
}

static inline bool payload_clock_keeps(struct payload_clock_message message)
{
    return payload_clock_doubt(message) != PAYLOAD_DOUBT_NONE && !message.has_row;
}

static inline bool payload_clock_warns(struct payload_clock_message message)
{
    return payload_clock_doubt(message) == PAYLOAD_DOUBT_LIKELY;
}

static inline const char *payload_clock_reason(struct payload_clock_message message)
{
    return message.has_row ? PAYLOAD_CLOCK_WARNING : PAYLOAD_CLOCK_REASON;
}

#endif

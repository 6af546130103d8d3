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
 * The doubt is possible after a few seconds, so that the messages are kept. It is likely after half
 * a minute more, and five messages. Rows that arrive together count as one.
 *
 * Limits   A device that repeats its last reading with the original timestamp looks the same.
 * Memory   None is allocated.
 * Thread   One at a time for a clock.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_CLOCK_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_CLOCK_H

#include "client/common/payload/payload.h"

/* The reason for keeping a message that is in doubt. */
#define PAYLOAD_CLOCK_REASON                                                                    \
    "its timestamps stand still or have stepped back, so equal readings are stored only once; " \
    "set the device's clock, or set time: arrival in a rule, or overwrite: true if it repeats " \
    "old readings"

/** A row that is not later than the newest of its series, and is not known to be a resend. */
struct payload_clock_row {
    int64_t time_ns, arrival_ns; /* Both are positive. */
    int64_t newest_ns;           /* The newest timestamp of the series, */
    int64_t step_ns;             /* and its distance from the one before, or 0. */
    bool is_taken;               /* The series has a row with this timestamp. */
};

/** A run of such rows. Zeroed, it has none. */
struct payload_clock {
    struct payload_clock_row first;
    int64_t last_ns; /* The last arrival that has counted. */
    uint32_t count;  /* The arrivals that were signs of a failed clock, up to a limit. */
    enum payload_doubt doubt;
};

/** Add a row, and return the doubt about it. Adding it again changes nothing. */
enum payload_doubt payload_clock_follow(struct payload_clock *clock,
                                        const struct payload_clock_row *row);

#endif

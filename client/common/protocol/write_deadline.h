/*
 * write_deadline.h - keeps a block from being stored after its sender has reported a failure.
 *
 * A sender that times out cannot recall the copies that it has sent. One may wait in a socket or on
 * a frozen node for minutes, and would then replace newer values or bring back deleted rows. So
 * each copy has a deadline, after which no leader admits it, and the sender reports the failure
 * only once that has passed. A copy that was admitted in time precedes all later writes in the log.
 *
 * The machines' clocks need not agree, because the deadline is on the leader's own clock:
 *
 *     leader   reads its clock: T ---response--.                 admits only before T + 0.9 D
 *     sender                                   '--> heard  ...  D later: reports the failure
 *
 * CLOCKS   Each term of a leader has a clock with an ID of its own. A leader rejects a block for
 *          another clock like a late one. Its error has a new reading, and the sender retries.
 * DRIFT    The leader read T before the sender heard it, so a delay only makes the deadline
 *          earlier. The tenth allows for clocks that run at different rates, as while NTP slews.
 * PAUSES   A clock that stands still, as in a paused virtual machine, delays the deadline. That is
 *          noticed only if the leader loses its term meanwhile.
 * Thread   One at a time.
 */
#ifndef CLIENT_COMMON_PROTOCOL_WRITE_DEADLINE_H
#define CLIENT_COMMON_PROTOCOL_WRITE_DEADLINE_H

#include "storage/block/entry.h"

/* No clock has this ID, so a block with it makes the leader send a reading. */
enum { WRITE_DEADLINE_UNKNOWN_CLOCK = 1 };

/** A reading of a leader's clock. */
struct leader_time {
    uint64_t clock; /* The clock's ID; 0: there is no reading. */
    uint64_t ms;
};

/** What a sender knows of the clock of its shard's leader. A zeroed struct knows nothing. */
struct write_deadline {
    struct leader_time reading;
    uint64_t heard_ms; /* When it arrived, on the sender's clock. */
};

/** Keep the reading of a response, if it has one. `now_ms` must be read after its arrival. */
void write_deadline_learn(struct write_deadline *deadline, struct leader_time reading,
                          uint64_t now_ms);
/** A time that the leader's clock has reached when the sender's shows `at_ms`, or had then. */
uint64_t write_deadline_before(const struct write_deadline *deadline, uint64_t at_ms);
/** Give a header a deadline that passes before the sender's clock shows `until_ms`. */
void write_deadline_set(const struct write_deadline *deadline, uint64_t until_ms,
                        struct entry_header *header);

/** A random ID for a clock. */
uint64_t write_deadline_new_clock(void);
/** On the leader: whether the block may be admitted now. One without a deadline always may. */
bool write_deadline_allows(const struct entry_header *header, struct leader_time now);

#endif

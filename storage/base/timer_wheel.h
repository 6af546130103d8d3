/*
 * timer_wheel.h - many coarse timers, each of which is set and canceled in constant time.
 *
 * Timers are hashed into slots by their time. A run visits only the slots of the time that has
 * passed, so a distant timer is touched once in each revolution of about two minutes.
 *
 * INVARIANT  A timer expires in the first run after it was set that has reached its time.
 *            The timers of one run expire in no particular order.
 * Memory     Timers are embedded by their owners. Nothing is allocated.
 * Thread     One at a time.
 */
#ifndef STORAGE_BASE_TIMER_WHEEL_H
#define STORAGE_BASE_TIMER_WHEEL_H

#include <stdint.h>

#include "storage/base/list.h"

enum { TIMER_WHEEL_SLOTS = 1024, TIMER_WHEEL_SLOT_MS = 128 };

/** A zeroed timer is not set. list_remove() cancels one. */
struct wheel_timer {
    struct list link;
    uint64_t due_ms;
};

struct timer_wheel {
    uint64_t run_ms;     /* The latest time of any run. */
    struct list visited; /* During a run: the timers that it has yet to check. */
    struct list slots[TIMER_WHEEL_SLOTS];
};

void timer_wheel_init(struct timer_wheel *wheel);

/** Set a timer, or move it. `due_ms` may be in the past. */
void timer_wheel_set(struct timer_wheel *wheel, struct wheel_timer *timer, uint64_t due_ms);

/** Remove the timers that are due, and call `expire` for each. It may set and cancel any timer. */
void timer_wheel_run(struct timer_wheel *wheel, uint64_t now_ms,
                     void (*expire)(struct wheel_timer *timer, uint64_t now_ms));

#endif

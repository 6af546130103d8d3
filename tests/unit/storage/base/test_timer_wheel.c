#include <criterion/criterion.h>

#include "storage/base/timer_wheel.h"

enum { TIMERS = 500, SPACING_MS = 997 }; /* They span several revolutions. */

static struct timer_wheel wheel;
static struct wheel_timer timers[TIMERS];
static unsigned expired;

static void count(struct wheel_timer *timer, uint64_t now_ms)
{
    cr_assert_leq(timer->due_ms, now_ms);
    expired++;
}

Test(timer_wheel, timers_expire_once_and_on_time_however_often_it_runs)
{
    static const uint64_t steps_ms[] = {100, SPACING_MS, 50000, 300000};

    for (size_t i = 0; i < sizeof steps_ms / sizeof *steps_ms; i++) {
        timer_wheel_init(&wheel);
        expired = 0;
        for (uint64_t t = 0; t < TIMERS; t++) {
            timer_wheel_set(&wheel, &timers[t], 5);
            timer_wheel_set(&wheel, &timers[t], (t + 1) * SPACING_MS);
        }
        for (uint64_t now_ms = 0; expired < TIMERS; now_ms += steps_ms[i]) {
            timer_wheel_run(&wheel, now_ms, count);
            cr_assert_eq(expired, now_ms / SPACING_MS < TIMERS ? now_ms / SPACING_MS : TIMERS);
        }
    }
}

static void repeat_and_cancel_the_other(struct wheel_timer *timer, uint64_t now_ms)
{
    count(timer, now_ms);
    timer_wheel_set(&wheel, timer, 0);
    list_remove(&timers[timer == &timers[0]].link);
}

Test(timer_wheel, a_timer_that_is_set_during_a_run_waits_for_the_next)
{
    timer_wheel_init(&wheel);
    timer_wheel_set(&wheel, &timers[0], 0);
    timer_wheel_set(&wheel, &timers[1], 0);
    for (unsigned run = 1; run <= 3; run++) {
        timer_wheel_run(&wheel, 5000, repeat_and_cancel_the_other);
        cr_assert_eq(expired, run);
    }
}

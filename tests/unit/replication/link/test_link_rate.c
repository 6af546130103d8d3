#include <criterion/criterion.h>

#include "replication/link/link_rate.h"

enum { START_MS = 100000, STEP_MS = 100 };

/* Let 10,000 bytes a second leave, and return the time of the last. */
static uint64_t drain(struct link_rate *rate, uint64_t backlog_ms, uint64_t from_ms, uint64_t ms)
{
    for (uint64_t at_ms = from_ms; at_ms <= from_ms + ms; at_ms += STEP_MS)
        link_rate_add(rate, backlog_ms, 1000, at_ms);
    return from_ms + ms;
}

Test(link_rate, a_steady_backlog_shows_the_rate_for_a_while)
{
    struct link_rate rate = {0};
    uint64_t now_ms = drain(&rate, START_MS, START_MS, LINK_RATE_SAMPLE_MS - STEP_MS);

    cr_assert_eq(link_rate_takes_ms(&rate, 50000, now_ms), 0);
    now_ms = drain(&rate, START_MS, now_ms + STEP_MS, 0);
    cr_assert_eq(link_rate_takes_ms(&rate, 50000, now_ms + LINK_RATE_VALID_MS), 5000);
    cr_assert_eq(link_rate_takes_ms(&rate, 50000, now_ms + LINK_RATE_VALID_MS + 1), 0);
}

Test(link_rate, a_stall_or_an_idle_time_is_no_low_rate)
{
    struct link_rate rate = {0};
    uint64_t now_ms = drain(&rate, START_MS, START_MS, 1000);

    now_ms = drain(&rate, START_MS, now_ms + LINK_RATE_PAUSE_MS_MAX + 1, 1000);
    cr_assert_eq(link_rate_takes_ms(&rate, 50000, now_ms), 0);
    now_ms = drain(&rate, now_ms + 1000, now_ms + 1000, 1000);
    cr_assert_eq(link_rate_takes_ms(&rate, 50000, now_ms), 0);
}

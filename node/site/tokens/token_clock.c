#include "node/site/tokens/token_clock.h"

#include <stdlib.h>

#include "node/cluster/membership/site_clock.h"

/* The kernel takes the length of a suspension from the hardware clock. So a longer gap between two
 * updates is not running time, and the site's time has to show it. */
enum { SLEPT_MS = 60000 };

static bool is_far(int64_t difference_ms)
{
    return llabs(difference_ms) > TOKEN_CLOCK_NEAR_MS;
}

static void move_to(struct token_clock *clock, int64_t time_ms)
{
    bool jumps = is_far(time_ms - clock->time_ms);

    clock->time_ms = time_ms;
    if (jumps)
        clock->jumped_s = token_clock_now_s(clock);
}

/* A record is old by the time a node applies it, so it is only a lower bound. But one that goes
 * back is the leader's correction. */
static void follow_record(struct token_clock *clock, uint32_t recorded_s)
{
    int64_t recorded_ms = (int64_t)recorded_s * 1000;
    int64_t step_ms = recorded_ms - (int64_t)clock->recorded_s * 1000;

    if (recorded_s == 0 || step_ms == 0)
        return;
    if (recorded_ms > clock->time_ms || step_ms < -TOKEN_CLOCK_NEAR_MS)
        move_to(clock, recorded_ms);
    clock->recorded_s = recorded_s;
}

static void follow_site(struct token_clock *clock, int64_t site_ms, bool is_vouched)
{
    int64_t ahead_ms = site_ms - clock->time_ms;

    if (clock->time_ms == 0 || (ahead_ms >= 0 && ahead_ms <= TOKEN_CLOCK_LEAP_MS) ||
        (is_vouched && is_far(ahead_ms)))
        move_to(clock, site_ms);
    else if (is_far(ahead_ms))
        clock->doubted_ms = ahead_ms;
}

void token_clock_update(struct token_clock *clock, struct token_clock_sample sample)
{
    uint64_t ran_ms = sample.steady_ms - clock->steady_ms;

    if (clock->time_ms != 0)
        clock->time_ms += (int64_t)(ran_ms < SLEPT_MS ? ran_ms : SLEPT_MS);
    clock->steady_ms = sample.steady_ms;
    clock->doubted_ms = 0;
    follow_record(clock, sample.recorded_s);
    if (sample.site_ms >= SITE_CLOCK_FIRST_NS / NS_PER_MS)
        follow_site(clock, sample.site_ms, sample.is_vouched);
}

uint32_t token_clock_now_s(const struct token_clock *clock)
{
    /* The greatest value is left for expiries that lie beyond it. */
    return clock->time_ms / 1000 < UINT32_MAX ? (uint32_t)(clock->time_ms / 1000) : UINT32_MAX - 1;
}

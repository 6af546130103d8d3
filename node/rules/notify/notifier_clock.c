#include "node/rules/notify/notifier_clock.h"

#include <stdlib.h>

static int64_t estimate_ms(const struct notifier_clock *clock, struct notifier_moment now)
{
    return clock->has_date ? clock->base_ms + (int64_t)now.steady_ms : now.site_ms;
}

int64_t notifier_clock_shift(const struct notifier_clock *clock, struct notifier_moment now)
{
    int64_t shift_ms = estimate_ms(clock, now) - now.site_ms;

    if (llabs(shift_ms) < NOTIFIER_CLOCK_SLACK_MS)
        return 0;
    return (shift_ms - (shift_ms < 0 ? 999 : 0)) / 1000 * 1000;
}

/* A correction takes the earliest time that fits, since a resolution from the future is none. */
bool notifier_clock_take(struct notifier_clock *clock, int64_t date_s, uint64_t built_ms,
                         struct notifier_moment now)
{
    int64_t earliest_ms = date_s * 1000, expected_ms = estimate_ms(clock, now);
    int64_t latest_ms = earliest_ms + 1000 + (int64_t)(now.steady_ms - built_ms);
    bool is_wrong = expected_ms < earliest_ms - NOTIFIER_CLOCK_SLACK_MS ||
                    expected_ms > latest_ms + NOTIFIER_CLOCK_SLACK_MS;

    if (date_s <= 0)
        return false;
    clock->has_date = true;
    clock->base_ms = (is_wrong ? earliest_ms : expected_ms) - (int64_t)now.steady_ms;
    return is_wrong;
}

#include <criterion/criterion.h>

#include "node/rules/notify/notifier_clock.h"

#define SITE_S INT64_C(1767000000)

static struct notifier_moment at(int64_t ms)
{
    return (struct notifier_moment){SITE_S * 1000 + ms, (uint64_t)(5000 + ms)};
}

Test(notifier_clock, a_rounded_or_delayed_date_shifts_nothing)
{
    struct notifier_clock clock = {0};

    cr_assert_not(notifier_clock_take(&clock, SITE_S, at(900).steady_ms, at(999)));
    cr_assert_not(notifier_clock_take(&clock, SITE_S + 1, at(1000).steady_ms, at(30000)));
    cr_assert_not(notifier_clock_take(&clock, 0, at(40000).steady_ms, at(40001)), "no Date");
    cr_assert_eq(notifier_clock_shift(&clock, at(50000)), 0);
}

Test(notifier_clock, a_difference_is_learned_once_and_never_leads_into_the_future)
{
    for (int64_t ahead_s = -600; ahead_s <= 600; ahead_s += 1200) {
        struct notifier_clock clock = {0};

        cr_assert(notifier_clock_take(&clock, SITE_S + ahead_s, at(0).steady_ms, at(300)));
        cr_assert_eq(notifier_clock_shift(&clock, at(1000)), (ahead_s - 1) * 1000);
        cr_assert_not(
            notifier_clock_take(&clock, SITE_S + ahead_s + 60, at(60000).steady_ms, at(60010)));
        cr_assert(notifier_clock_take(&clock, SITE_S + 90, at(90000).steady_ms, at(90010)));
        cr_assert_eq(notifier_clock_shift(&clock, at(91000)), 0);
    }
}

Test(notifier_clock, a_step_of_the_own_clock_needs_no_response)
{
    struct notifier_moment later = at(1000);
    struct notifier_clock clock = {0};

    cr_assert_not(notifier_clock_take(&clock, SITE_S, at(0).steady_ms, at(0)));
    later.site_ms -= 3600000;
    cr_assert_eq(notifier_clock_shift(&clock, later), 3600000);
}

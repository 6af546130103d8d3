#include "node/api/status/wear.h"

#include <criterion/criterion.h>

enum { HOUR_S = 3600, DAY_S = 24 * HOUR_S };

struct rig {
    struct wear wear;
    uint64_t bytes, uptime_ms;
};

/* Returns the bytes per day at the end. */
static uint64_t run(struct rig *rig, uint64_t bytes_per_s, unsigned seconds)
{
    uint64_t per_day = 0;

    for (unsigned i = 0; i < seconds; i++)
        per_day = wear_update(&rig->wear, rig->bytes += bytes_per_s, rig->uptime_ms += 1000);
    return per_day;
}

Test(wear, extrapolates_after_a_minute_and_ignores_the_startup)
{
    struct rig rig = {0};

    cr_assert_eq(run(&rig, 5000000, 3), 0);
    cr_assert_eq(run(&rig, 1000, 56), 0);
    cr_assert_eq(run(&rig, 1000, 1), 1000 * DAY_S);
    cr_assert_eq(run(&rig, 1000, 3 * DAY_S), 1000 * DAY_S);
}

Test(wear, counts_an_import_for_a_day)
{
    static const uint64_t import_bytes = UINT64_C(50) << 30;
    struct rig rig = {0};
    uint64_t per_day;

    cr_assert_eq(run(&rig, 0, 2 * DAY_S + HOUR_S / 2), 0);
    (void)run(&rig, import_bytes, 1);
    per_day = run(&rig, 0, DAY_S - 1);
    cr_assert_leq(per_day, import_bytes);
    cr_assert_geq(per_day, import_bytes / 25 * 24);
    cr_assert_eq(run(&rig, 0, HOUR_S), 0);
}

Test(wear, growth_is_what_retention_does_not_free_again)
{
    struct wear_growth growth = {0};
    uint64_t free_bytes = UINT64_C(1) << 40;
    int64_t per_day = 0;

    for (uint64_t s = 1; s <= 6 * DAY_S; s++) {
        free_bytes -= 1000;
        if (s > 2 * DAY_S && s % HOUR_S == WEAR_STARTUP_MS / 1000)
            free_bytes += (s > 4 * DAY_S ? 3000u : 1000u) * HOUR_S;
        cr_assert_eq(wear_update_growth(&growth, free_bytes, s * 1000, &per_day), s >= HOUR_S);
        if (s == 2 * DAY_S)
            cr_assert_eq(per_day, 1000 * DAY_S);
        if (s == 4 * DAY_S - HOUR_S + WEAR_STARTUP_MS / 1000)
            cr_assert_eq(per_day, 0);
    }
    cr_assert_lt(per_day, -1500 * DAY_S);
}

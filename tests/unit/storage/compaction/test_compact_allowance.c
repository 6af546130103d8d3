/*
 * Work that can wait makes progress on a site that restarts often, and stays within its rate.
 */
#include "storage/compaction/compact_allowance.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/base/integers.h"
#include "storage/compaction/compact_plan.h"

enum {
    HOUR_S = 3600,
    DAY_S = 24 * HOUR_S,
    START_S = 1800000000,
    RATE_1_GB = 144, /* A twentieth of the budget, for one of four shards. */
    RATE_5_GB = 723,
};

/* A site that runs for `up_s` of every `every_s`. */
struct site {
    uint64_t bytes_per_s;
    int64_t up_s, every_s;
    int64_t now_s, batch_s; /* Since START_S. */
};

/* Let time pass until a batch may begin, and return its allowance. */
static uint64_t wait_for(struct site *site, uint64_t needed)
{
    uint64_t bytes = 0;

    while (bytes == 0 && site->now_s < 1000 * DAY_S) {
        int64_t up_s = (site->now_s += 10) % site->every_s;
        struct compact_allowance allowance = {site->bytes_per_s, START_S + site->now_s,
                                              (uint64_t)min_i64(up_s, site->now_s - site->batch_s)};

        if (up_s < site->up_s)
            bytes = compact_allowance_bytes(allowance, needed);
    }
    cr_assert_geq(bytes, needed, "the batch never begins");
    site->batch_s = site->now_s;
    return bytes;
}

Test(compact_allowance, a_period_pays_at_its_end)
{
    cr_assert_eq(compact_allowance_bytes((struct compact_allowance){100, 1023, 1023}, 60000), 0);
    cr_assert_eq(compact_allowance_bytes((struct compact_allowance){100, 1024, 1}, 60000), 102400);
    cr_assert_eq(compact_allowance_bytes((struct compact_allowance){100, 1024, 0}, 60000), 0);
    cr_assert_eq(compact_allowance_bytes((struct compact_allowance){100, 2050, 1030}, 60000),
                 204800);
    cr_assert_eq(compact_allowance_bytes((struct compact_allowance){100, 5, 10}, 60000), 102400);
}

Test(compact_allowance, batches_of_days_proceed_within_the_rate_however_often_the_site_restarts)
{
    enum { BATCHES = 20, NEEDED = 2 * DAY_S * RATE_1_GB };
    static const int64_t schedules[][2] = {
        {DAY_S, DAY_S}, {8 * HOUR_S, DAY_S}, {240, 300}, {1000 * DAY_S, 1000 * DAY_S}};

    for (size_t i = 0; i < sizeof schedules / sizeof *schedules; i++) {
        struct site site = {RATE_1_GB, schedules[i][0], schedules[i][1], 0, 0};
        uint64_t written = 0;

        for (int batch = 0; batch < BATCHES; batch++) {
            cr_assert_leq(written, (uint64_t)site.now_s * RATE_1_GB + 2 * NEEDED);
            written += wait_for(&site, NEEDED);
        }
        cr_assert_leq(site.now_s * site.up_s / site.every_s, BATCHES * 2 * 2 * DAY_S);
    }
}

/* ---- Ten years of small days --------------------------------------------------------------- */

enum { DATABASES = 10, DAYS = 3650, DAY_BYTES = 650 };

/* Segments are numbered from 1, and a merged one keeps the number of its last input. */
static uint32_t merge(struct compact_segment *segments, uint32_t count,
                      const struct seal_compaction *compactions, uint32_t planned)
{
    uint32_t *places = malloc((DATABASES * DAYS + 1) * sizeof *places), kept = 0;

    cr_assert_not_null(places);
    for (uint32_t i = 0; i < count; i++)
        places[segments[i].number] = i;
    for (const struct seal_compaction *each = compactions; each < compactions + planned; each++) {
        struct compact_segment *output = &segments[places[each->inputs[each->count - 1]]];

        output->window_first_ns = segments[places[each->inputs[0]]].window_first_ns;
        for (uint32_t i = 0; i + 1 < each->count; i++) {
            output->bytes += segments[places[each->inputs[i]]].bytes;
            segments[places[each->inputs[i]]].bytes = 0;
        }
    }
    for (uint32_t i = 0; i < count; i++)
        if (segments[i].bytes > 0)
            segments[kept++] = segments[i];
    free(places);
    return kept;
}

/* The time until no span is left to merge. */
static int64_t shrink_s(struct site site)
{
    struct compact_segment *segments = malloc(DATABASES * DAYS * sizeof *segments);
    struct seal_compaction compactions[SEAL_COMPACTIONS_MAX];
    uint32_t count = DATABASES * DAYS, planned;
    uint64_t needed = 0;
    struct compact_rules rules = {.fanout = 8,
                                  .bytes_max = 1 << 30,
                                  .now_ns = INT64_MAX,
                                  .quiet_index = UINT64_MAX,
                                  .has_budget = true,
                                  .ret_needed_bytes = &needed};

    cr_assert_not_null(segments);
    for (uint32_t i = 0; i < count; i++) {
        int64_t first_ns = i / DATABASES * SEAL_WINDOW_DEFAULT_NS;

        segments[i] =
            (struct compact_segment){.number = i + 1,
                                     .database = i % DATABASES,
                                     .window_first_ns = first_ns,
                                     .window_last_ns = first_ns + SEAL_WINDOW_DEFAULT_NS - 1,
                                     .time_min_ns = first_ns,
                                     .time_max_ns = first_ns,
                                     .last_index = i / DATABASES + 1,
                                     .bytes = DAY_BYTES,
                                     .retention.allows_spans = true};
    }
    do {
        cr_assert_eq(
            compact_plan(segments, count, &rules, SEAL_COMPACTIONS_MAX, compactions, &planned),
            ERR_OK);
        count = merge(segments, count, compactions, planned);
        rules.convert_bytes = planned == 0 && needed > 0 ? wait_for(&site, needed) : 0;
    } while (planned > 0 || needed > 0);
    cr_assert_eq(count, DATABASES * (DAYS / 32 + 1));
    free(segments);
    cr_log_info("merging took %.1f hours", (double)site.now_s / HOUR_S);
    return site.now_s;
}

Test(compact_allowance, ten_years_shrink_within_a_day_with_the_usual_budget_and_hourly_restarts)
{
    cr_assert_lt(shrink_s((struct site){RATE_5_GB, HOUR_S, HOUR_S, 0, 0}), DAY_S);
}

Test(compact_allowance, ten_years_shrink_within_five_days_with_the_least_budget_and_daily_restarts)
{
    cr_assert_lt(shrink_s((struct site){RATE_1_GB, DAY_S, DAY_S, 0, 0}), 5 * DAY_S);
}

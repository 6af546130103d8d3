#include "client/uplink/send/uplink_fill.h"

#include <criterion/criterion.h>

#include "storage/base/clk.h"
#include "storage/base/rand.h"
#include "tests/support/digest_center.h"
#include "tests/support/seed.h"

static struct digest_center center, sent;
static uint64_t round_trips;

static enum err query_all(struct target *target, const struct query *queries, uint32_t count,
                          struct millrace_result *results)
{
    round_trips++;
    for (uint32_t i = 0; i < count; i++) {
        digest_center_respond(&center, &target->state.tag, &queries[i], &results[i]);
        cr_assert(queries[i].every_ns != 1 || results[i].row_count <= 8192);
    }
    return ERR_OK;
}

static enum err query_one(struct target *target, const struct query *query,
                          struct millrace_result *result)
{
    return query_all(target, query, 1, result);
}

static void take(void *ctx, struct digest_value value)
{
    digest_center_store(ctx, value);
}

static enum err write_page(struct target *target, const struct target_page *page)
{
    (void)target;
    digest_center_read_page(page, take, &sent);
    return ERR_OK;
}

static const struct target_ops ops = {
    .write = write_page, .query = query_one, .queries = query_all};
static struct target target = {.ops = &ops,
                               .state = {.is_site = true, .claimed = true, .tag = {"site", "7"}}};

static void fill(struct columns *page, struct uplink_guard guard, bool may_compare)
{
    sent.count = 0;
    round_trips = target.state.values_refused[TARGET_DIFFERENT] = 0;
    cr_assert_eq(uplink_fill_write(&target, &guard, may_compare,
                                   &(struct target_page){{"t", 1}, page, 0, page->rows}),
                 ERR_OK);
    columns_fini(page);
    *page = (struct columns){0};
}

Test(uplink_fill, sends_exactly_what_is_missing_or_unguarded_and_counts_what_differs)
{
    static struct digest_center expected;
    struct rand random;

    rand_init(&random, seed_of_run("uplink_fill"));
    for (int round = 0; round < 200; round++) {
        struct uplink_guard guard = {10, (int64_t)rand_below(&random, 10), 5, false};
        uint64_t kinds = 1 + rand_below(&random, 4), different = 0;
        bool may_compare = round % 10 != 0;
        struct columns page = {0};

        center.count = expected.count = 0;
        for (int i = 0; i < 20 * 20 * 2; i++) {
            struct digest_value value = {(char)('A' + i / 40), (char)('a' + i % 2), i / 2 % 20 - 5,
                                         rand_below(&random, 2)};
            bool is_guarded = uplink_record_is_guarded(&guard, value.time_ns);
            /* 0: both have it; 1: only the site; 2: only the center; 3: they differ. */
            uint64_t kind = rand_below(&random, kinds);

            if (kind != 2)
                digest_center_add_to_page(&page, value);
            if (kind != 2 && (!is_guarded || (kind == 1 && may_compare)))
                expected.values[expected.count++] = value;
            different += is_guarded && (may_compare ? kind == 3 : kind != 2);
            value.bits ^= kind == 3;
            if (kind != 1)
                center.values[center.count++] = value;
        }
        fill(&page, guard, may_compare);
        cr_assert_eq(sent.count, expected.count);
        for (uint32_t i = 0; i < expected.count; i++)
            cr_assert_not_null(digest_center_find(&sent, expected.values[i]));
        cr_assert_eq(target.state.values_refused[TARGET_DIFFERENT], different);
        cr_assert_leq(round_trips, 6);
    }
}

Test(uplink_fill, a_few_rows_among_many_of_the_center_are_not_compared_with_all_of_them)
{
    struct columns page = {0};

    for (int64_t i = 0; i < DIGEST_CENTER_VALUES_MAX; i++)
        center.values[center.count++] = (struct digest_value){'1', 'a', 2 * i, 1};
    digest_center_add_to_page(&page, (struct digest_value){'1', 'a', 0, 2});
    digest_center_add_to_page(&page, (struct digest_value){'1', 'a', 20001, 1});
    digest_center_add_to_page(&page, (struct digest_value){'1', 'a', 39998, 1});
    fill(&page, (struct uplink_guard){.end_ns = 40000}, true);
    cr_assert(sent.count == 1 && sent.values[0].time_ns == 20001);
    cr_assert_eq(target.state.values_refused[TARGET_DIFFERENT], 1);
}

Test(uplink_fill, finds_the_newest_timestamp_exactly_and_ignores_a_wrong_clock)
{
    const int64_t now_ns = NS_PER_S * 1800000000;
    const int64_t times_ns[] = {INT64_MIN / 2, -1, 0, now_ns / 3, now_ns - 1, now_ns + NS_PER_S};
    struct uplink_config config = {0};
    int64_t end_ns = 0;

    digest_center_store(&center, (struct digest_value){'1', 'a', 2 * now_ns, 1});
    cr_assert_eq(uplink_fill_find_end(&target, &config, now_ns, &end_ns), ERR_OK);
    cr_assert_eq(end_ns, INT64_MIN);
    for (size_t i = 0; i < sizeof times_ns / sizeof *times_ns; i++) {
        digest_center_store(&center, (struct digest_value){'2', 'b', times_ns[i], 1});
        cr_assert_eq(uplink_fill_find_end(&target, &config, now_ns, &end_ns), ERR_OK);
        cr_assert_eq(end_ns, times_ns[i] + 1);
    }
}

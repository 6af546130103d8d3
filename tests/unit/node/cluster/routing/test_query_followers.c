/* What a node learns from races between a follower's scan and the leader's. */
#include "node/cluster/routing/query_followers.h"

#include <criterion/criterion.h>

#include "node/worker/report_table.h"

enum { FOLLOWER = 3, WAIT_MS = QUERY_FOLLOWERS_WAIT_MS_MIN, MINUTE_MS = 60 * 1000 };

static uint64_t now_ms = 1000;

static uint64_t wait_ms(void)
{
    return query_followers_wait_ms(FOLLOWER, now_ms);
}

static uint32_t losses(void)
{
    struct query_followers_record record = {0};

    (void)report_table_get(REPORT_FOLLOWER, FOLLOWER, now_ms, sizeof record, &record);
    return record.losses;
}

/* Run a scan that takes so long on each node, and return it. */
static struct query_followers_scan scan(uint64_t follower_ms, uint64_t leader_ms)
{
    struct query_followers_scan made = {.follower = FOLLOWER, .began_ms = ++now_ms};

    cr_assert_gt(wait_ms(), 0);
    made.raced_ms = follower_ms > wait_ms() ? now_ms + wait_ms() : 0;
    made.is_lost = follower_ms > wait_ms() + leader_ms;
    made.ended_ms = now_ms = made.is_lost ? made.raced_ms + leader_ms : now_ms + follower_ms;
    query_followers_record(made);
    return made;
}

Test(query_followers, a_healthy_follower_races_once_for_scans_of_one_length)
{
    for (uint64_t ms = WAIT_MS + 1; ms <= QUERY_FOLLOWERS_WAIT_MS_MAX; ms += ms / 8) {
        now_ms += 6 * (uint64_t)MINUTE_MS;
        cr_assert_neq(scan(ms, ms).raced_ms, 0);
        cr_assert_eq(scan(ms, ms).raced_ms, 0);
        cr_assert_leq(wait_ms(), QUERY_FOLLOWERS_WAIT_MS_MAX);
        cr_assert_eq(losses(), 0);
    }
}

Test(query_followers, a_slow_follower_earns_no_time_with_its_own_results)
{
    for (int i = 0; i < 10; i++)
        cr_assert_not(scan(WAIT_MS, 10).is_lost);
    cr_assert(scan(2 * (uint64_t)WAIT_MS, 10).is_lost);
}

Test(query_followers, each_loss_in_a_row_doubles_the_pause_and_a_result_ends_it)
{
    static const uint64_t pauses_ms[] = {2000, 4000, 8000, 16000, 32000, 32000};

    for (uint32_t i = 0; i < sizeof pauses_ms / sizeof *pauses_ms; i++) {
        cr_assert(scan(MINUTE_MS, 10).is_lost);
        cr_assert_eq(losses(), i + 1);
        now_ms += pauses_ms[i] - 1;
        cr_assert_eq(wait_ms(), 0);
        cr_assert_eq(query_followers_wait_ms(FOLLOWER + 1, now_ms), WAIT_MS);
    }
    cr_assert_not(scan(10, 10).is_lost);
    cr_assert_eq(losses(), 0);
}

Test(query_followers, scans_that_were_running_at_a_loss_neither_add_to_it_nor_undo_it)
{
    struct query_followers_scan sibling = scan(MINUTE_MS, 10);

    query_followers_record(sibling);
    cr_assert_eq(losses(), 1);
    sibling.is_lost = false;
    query_followers_record(sibling);
    cr_assert_eq(losses(), 1);
}

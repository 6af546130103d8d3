#include "client/gateway/gateway_feed.h"

#include <criterion/criterion.h>

static struct gateway_feed *list, *feed;

static void start(void)
{
    feed = gateway_feed_get(&list, FLOW_BUS, (struct slice){"plant", 5}, "line", "");
}

static void stop(void)
{
    gateway_feed_free_all(list);
}

TestSuite(gateway_feed, .init = start, .fini = stop);

static void add_losses(void *sum, const struct flow *flow)
{
    cr_assert_not(flow_has_stopped(flow));
    *(uint64_t *)sum += flow->lost;
}

static uint64_t orphaned_losses(void)
{
    uint64_t sum = 0;

    gateway_feed_orphans(list, 1000000, add_losses, &sum);
    return sum;
}

/* Of a source that says that it has just succeeded. */
static bool has_stopped(enum flow_state state, uint64_t now_ms)
{
    struct flow flow;

    flow_init(&flow, FLOW_BUS, "plant", "line");
    flow.state = state;
    flow.patience_ms = 30000;
    gateway_feed_complete(list, &flow, now_ms);
    cr_assert_eq(orphaned_losses(), 0);
    return flow_has_stopped(&flow);
}

Test(gateway_feed, polling_is_no_progress_unless_the_values_are_stored)
{
    feed->owed_ms = 1000;
    cr_assert_not(has_stopped(FLOW_WORKING, 31000));
    cr_assert(has_stopped(FLOW_WORKING, 31001));
    cr_assert_not(has_stopped(FLOW_STANDBY, 32000));
    cr_assert_not(has_stopped(FLOW_WORKING, 33000));
}

Test(gateway_feed, a_short_or_single_failure_is_no_problem)
{
    feed->trouble_ms = feed->last_trouble_ms = 1000;
    cr_assert_not(has_stopped(FLOW_IDLE, 100000));
    feed->waiting = 1;
    cr_assert_not(has_stopped(FLOW_WORKING, 5000));
    cr_assert(has_stopped(FLOW_STANDBY, 7000));
    feed->waiting = 0;
    feed->last_trouble_ms = 7000;
    cr_assert(has_stopped(FLOW_IDLE, 7000));
}

Test(gateway_feed, a_loss_outlasts_its_source_and_is_reported_once)
{
    gateway_feed_lose(feed, 3, "dropped", "", 1000);
    cr_assert_not(has_stopped(FLOW_WORKING, 2000));
    cr_assert_eq(orphaned_losses(), 3);
}

static bool proves(bool has_succeeded)
{
    struct flow flow;

    flow_init(&flow, FLOW_BUS, "plant", "line");
    flow.patience_ms = 30000;
    flow.has_succeeded = has_succeeded;
    gateway_feed_complete(list, &flow, 2000);
    return flow.has_succeeded;
}

Test(gateway_feed, values_of_an_earlier_lease_prove_nothing)
{
    feed->has_stored = true;
    cr_assert_not(proves(false));
    (void)orphaned_losses();
    feed->owed_ms = 1000;
    cr_assert_not(proves(true));
    (void)orphaned_losses();
    feed->has_stored = true;
    cr_assert(proves(true));
}

static void note_state(void *state, const struct flow *flow)
{
    *(enum flow_state *)state = flow->state;
}

Test(gateway_feed, the_loss_of_a_part_proves_no_more_than_its_flow)
{
    enum flow_state state = FLOW_FAILING;

    gateway_feed_lose(gateway_feed_get(&list, FLOW_BUS, (struct slice){"plant", 5}, "line", "a"), 1,
                      "dropped", "", 1000);
    cr_assert_not(proves(false));
    gateway_feed_orphans(list, 2000, note_state, &state);
    cr_assert_eq(state, FLOW_STANDBY);
    cr_assert(proves(true));
    gateway_feed_orphans(list, 2000, note_state, &state);
    cr_assert_eq(state, FLOW_IDLE);
}

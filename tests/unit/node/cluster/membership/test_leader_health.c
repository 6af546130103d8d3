/*
 * Three nodes that exchange their reports over links with a delay, in simulated time. Node 1 leads.
 */
#include <criterion/criterion.h>
#include <string.h>

#include "node/cluster/membership/leader_health.h"

enum { NODES = 3, TICK_MS = LEADER_HEALTH_TICK_MS, FLIGHTS = 64, SLOW_MS = 80, AWAY_MS = 30 };

static struct machine {
    struct members members;
    struct leader_health health;
    bool stopped, lacks_broker, has_backlog;
    uint32_t delay_ms; /* Of what it sends. */
} machines[NODES + 1];
static bool cut[NODES + 1][NODES + 1];
static struct flight {
    uint64_t at_ms;
    struct leader_report report;
} flights[NODES + 1][NODES + 1][FLIGHTS];
static uint64_t now_ms = UINT32_MAX - 20000; /* The times in reports wrap during each test. */
static uint64_t meta_leader = 1, shard_leader = 1;

static void tick(uint64_t id)
{
    struct machine *machine = &machines[id];
    struct leader_facts facts = {
        now_ms, 300, meta_leader, shard_leader, machine->lacks_broker, 0, machine->has_backlog};

    leader_health_assess(&machine->health, &machine->members, &facts);
    for (uint64_t to = 1; to <= NODES; to++)
        if (to != id && !cut[id][to])
            flights[id][to][now_ms / TICK_MS % FLIGHTS] =
                (struct flight){now_ms + machine->delay_ms,
                                leader_health_report(&machine->health, (uint32_t)to - 1)};
}

static void receive(uint64_t from, uint64_t to)
{
    for (uint64_t i = 1; i <= FLIGHTS; i++) {
        struct flight *flight = &flights[from][to][(now_ms / TICK_MS + i) % FLIGHTS];

        if (flight->at_ms == 0 || flight->at_ms > now_ms)
            continue;
        leader_health_receive(&machines[to].health, &machines[to].members, from, &flight->report,
                              now_ms);
        flight->at_ms = 0;
    }
}

static void run(uint64_t ms)
{
    for (uint64_t end_ms = now_ms + ms; now_ms < end_ms; now_ms += 10) {
        for (uint64_t id = 1; id <= NODES; id++)
            if (!machines[id].stopped && now_ms / 10 % 10 == 3 * id)
                tick(id);
        for (uint64_t pair = 0; pair < (uint64_t)NODES * NODES; pair++)
            if (!machines[pair % NODES + 1].stopped)
                receive(pair / NODES + 1, pair % NODES + 1);
    }
}

static void set_up(void)
{
    struct options options = {.cluster = {.node_count = NODES, .nodes = {{.id = 1}, {.id = 2}}}};

    options.cluster.nodes[2].id = 3;
    for (options.node.id = 1; options.node.id <= NODES; options.node.id++)
        members_init(&machines[options.node.id].members, &options);
    run(2000);
}

TestSuite(leader_health, .init = set_up);

static uint32_t rating(uint64_t at, uint64_t of)
{
    return members_health(&machines[at].members, of)->rating;
}

static bool all_are_well(void)
{
    bool well = true;

    for (uint64_t at = 1; at <= NODES; at++)
        for (uint64_t of = 1; of <= NODES; of++)
            well &= rating(at, of) == (of == 1 ? PEER_GATHERS : 0);
    return well;
}

static void stop_for(uint64_t id, uint64_t ms)
{
    machines[id].stopped = true;
    run(ms);
    machines[id].stopped = false;
}

/* How many seconds from now node 1 keeps a peer on probation. */
static uint64_t probation_s(uint64_t of)
{
    uint64_t began_ms = now_ms;

    while ((rating(1, of) & PEER_ON_PROBATION) != 0)
        run(TICK_MS);
    return (now_ms - began_ms) / 1000;
}

Test(leader_health, a_site_that_is_slow_everywhere_is_well)
{
    for (uint64_t id = 1; id <= NODES; id++)
        machines[id].delay_ms = SLOW_MS;
    for (int i = 0; i < 300; i++) {
        run(TICK_MS);
        cr_assert(all_are_well());
    }
    for (int pause = 0; pause < 20; pause++) {
        now_ms += 700;
        run(1000);
        cr_assert(all_are_well());
    }
}

Test(leader_health, a_slow_node_is_unwell_and_its_peers_are_not)
{
    machines[1].delay_ms = SLOW_MS;
    run(2500);
    cr_assert_eq(rating(1, 1), PEER_GATHERS, "a short trouble changes nothing");
    run(1500);
    cr_assert_eq(rating(1, 1), PEER_UNWELL | PEER_SLOW | PEER_GATHERS);
    cr_assert_eq(rating(1, 2), PEER_BETTER);
    cr_assert(rating(2, 1) & PEER_ON_PROBATION);
    cr_assert_eq(rating(2, 2) | rating(2, 3), 0);
}

Test(leader_health, a_node_behind_a_long_queue_still_knows_its_betters)
{
    machines[1].delay_ms = 5000;
    run(4000);
    cr_assert(rating(1, 1) & PEER_UNWELL);
    cr_assert(rating(1, 2) & PEER_BETTER);
}

Test(leader_health, a_node_that_stalls_blames_itself)
{
    for (int i = 0; i < 25; i++) {
        stop_for(1, 300);
        run(100);
    }
    cr_assert(rating(1, 1) & PEER_UNWELL);
    cr_assert_eq(rating(1, 2), PEER_BETTER);
}

Test(leader_health, only_the_node_that_reaches_both_ends_of_a_cut_link_is_better)
{
    cut[2][1] = true;
    run(4000);
    cr_assert((rating(1, 1) & PEER_UNWELL) && (rating(2, 2) & PEER_UNWELL));
    cr_assert_not(rating(1, 1) & PEER_SLOW);
    cr_assert_eq(rating(1, 2), PEER_ON_PROBATION);
    cr_assert_eq(rating(1, 3), PEER_BETTER);
    cr_assert_eq(rating(3, 3), 0);
}

Test(leader_health, an_arbiter_is_never_better)
{
    machines[1].members.map.nodes[2].arbiter = true;
    cut[1][2] = cut[2][1] = true;
    run(10000);
    cr_assert_eq(rating(1, 1), PEER_GATHERS);
}

Test(leader_health, a_node_that_is_down_makes_no_other_unwell)
{
    stop_for(3, 20000);
    cr_assert_eq(rating(1, 1), PEER_GATHERS);
    cr_assert_eq(rating(1, 2), 0);
    cr_assert_eq(rating(1, 3), PEER_ON_PROBATION);
}

static void restart(uint64_t id)
{
    stop_for(id, 1000);
    machines[id].health = (struct leader_health){0};
}

Test(leader_health, probation_doubles_with_each_relapse_up_to_a_limit_and_is_forgotten)
{
    static const uint64_t expected_s[] = {3, 6, 12, 24, 48, 96, 192, 384, 600, 600};

    for (size_t i = 0; i < sizeof expected_s / sizeof *expected_s; i++) {
        restart(3);
        cr_assert_eq(probation_s(3), expected_s[i]);
    }
    run(LEADER_HEALTH_HOLD_MS_MAX);
    restart(3);
    cr_assert_eq(probation_s(3), 3);
}

Test(leader_health, a_planned_restart_is_no_relapse)
{
    struct peer_health *health = &machines[1].members.list[2].health;

    for (int i = 0; i < 3; i++) {
        health->seal_request[0] = PEER_HEALTH_DECLINES;
        health->reported_ms = now_ms;
        restart(3);
        cr_assert_eq(probation_s(3), 3);
    }
}

/* Node 2 is unwell for a while, and then stays on probation. Afterwards node 1 leads. */
static void repair_a_fault_of_node_2(bool leads)
{
    meta_leader = shard_leader = leads ? 2 : 1;
    machines[2].delay_ms = SLOW_MS;
    run(4000);
    cr_assert(rating(2, 2) & PEER_UNWELL);
    meta_leader = shard_leader = 1;
    machines[2].delay_ms = 0;
    run(10000);
}

static void make_the_leader_unwell(uint32_t delay_ms)
{
    machines[1].delay_ms = delay_ms;
    for (int i = 0; i < 60 && (rating(1, 1) & PEER_UNWELL) == 0; i++)
        run(TICK_MS);
    cr_assert(rating(1, 1) & PEER_UNWELL);
}

Test(leader_health, an_earlier_fault_of_a_follower_does_not_keep_a_slow_leader_in_place)
{
    repair_a_fault_of_node_2(false);
    make_the_leader_unwell(SLOW_MS);
    cr_assert_eq(rating(1, 2), PEER_ON_PROBATION | PEER_BETTER);
}

/* Each node is slow only while it leads, as when the load fills every link. */
Test(leader_health, a_node_that_was_unwell_as_a_leader_is_better_only_after_a_growing_wait)
{
    for (uint64_t wait_ms = LEADER_HEALTH_PATIENCE_MS; wait_ms <= 4 * LEADER_HEALTH_PATIENCE_MS;
         wait_ms *= 2) {
        repair_a_fault_of_node_2(true);
        make_the_leader_unwell(SLOW_MS);
        cr_assert_eq(rating(1, 3), PEER_BETTER);
        run(wait_ms - TICK_MS);
        cr_assert_eq(rating(1, 2), PEER_ON_PROBATION);
        run(TICK_MS);
        cr_assert_eq(rating(1, 2), PEER_ON_PROBATION | PEER_BETTER);
        machines[1].delay_ms = 0;
        run(10000);
    }
}

static void take_over_from_a_slow_leader_and_be_slow(void)
{
    meta_leader = shard_leader = 2;
    machines[2].delay_ms = SLOW_MS;
    run(4000);
    meta_leader = shard_leader = 1;
    machines[2].delay_ms = 0;
    run(1000);
    make_the_leader_unwell(SLOW_MS);
}

Test(leader_health, a_second_slow_leader_without_a_backlog_hands_over)
{
    take_over_from_a_slow_leader_and_be_slow();
    cr_assert_eq(rating(1, 3), PEER_BETTER);
}

Test(leader_health, a_leader_that_blames_the_load_hands_over_when_the_backlog_has_ended)
{
    machines[1].has_backlog = true;
    take_over_from_a_slow_leader_and_be_slow();
    machines[1].has_backlog = false;
    run(3000);
    cr_assert_eq(rating(1, 3) & PEER_BETTER, 0);
    run(3000);
    cr_assert_eq(rating(1, 3), PEER_BETTER);
}

Test(leader_health, a_leader_that_is_slow_as_soon_as_it_takes_over_from_a_slow_one_blames_the_load)
{
    machines[1].has_backlog = true;
    take_over_from_a_slow_leader_and_be_slow();
    run(LEADER_HEALTH_OVERLOAD_MS - TICK_MS);
    cr_assert_eq((rating(1, 2) | rating(1, 3)) & PEER_BETTER, 0);
    run(TICK_MS);
    cr_assert_eq(rating(1, 2) & rating(1, 3) & PEER_BETTER, PEER_BETTER);
}

Test(leader_health, a_follower_that_is_30_ms_away_leaves_the_leader_well)
{
    machines[3].delay_ms = AWAY_MS;
    for (int i = 0; i < 300; i++) {
        run(TICK_MS);
        cr_assert_eq(rating(1, 1), PEER_GATHERS);
        cr_assert_eq(rating(1, 2), 0);
    }
}

/* Once the leader is slow, a commit under either of the others needs the link between them. */
Test(leader_health, a_slow_leader_is_unwell_although_another_node_is_30_ms_away)
{
    machines[3].delay_ms = AWAY_MS;
    run(10000);
    make_the_leader_unwell(4 * AWAY_MS);
    cr_assert(rating(1, 1) & PEER_SLOW);
    cr_assert(rating(1, 2) & PEER_BETTER);
    cr_assert_not(rating(2, 2) & PEER_UNWELL);
}

Test(leader_health, a_leader_stays_unless_it_costs_twice_as_much_as_another_node)
{
    machines[3].delay_ms = AWAY_MS;
    machines[1].delay_ms = 2 * AWAY_MS;
    run(30000);
    cr_assert(all_are_well());
}

Test(leader_health, the_shards_gather_on_the_first_one_unless_the_meta_leader_invites_them)
{
    shard_leader = 2;
    run(200);
    cr_assert_eq(rating(3, 1), PEER_GATHERS);
    machines[1].lacks_broker = true;
    run(200);
    for (uint64_t at = 1; at <= NODES; at++)
        cr_assert(rating(at, 1) == 0 && rating(at, 2) == PEER_GATHERS);
}

Test(leader_health, the_shards_do_not_gather_on_a_silent_node)
{
    machines[1].stopped = true;
    run(1000);
    cr_assert_eq((rating(2, 1) | rating(2, 2) | rating(2, 3)) & PEER_GATHERS, 0);
}

Test(leader_health, a_report_has_these_bytes)
{
    uint8_t golden[] = {1, 0, 0, 0, 2, 0, 0, 0, 3, 0, 4, 0, 5, 2, 0};
    struct leader_report report;
    struct bytes bytes = {0};

    cr_assert_eq(leader_health_get_report(reader_on(golden, 14), &report), ERR_OK);
    cr_assert(report.stamp == 1 && report.echo == 2 && report.held_ms == 3);
    cr_assert(report.cost_ms == 4 && report.unreached == 5 && report.invites && !report.unwell);
    leader_health_put_report(&report, &bytes);
    cr_assert(bytes.size == 14 && memcmp(bytes.data, golden, 14) == 0);
    bytes_fini(&bytes);
    cr_assert_eq(leader_health_get_report(reader_on(golden, 13), &report), ERR_INVALID);
    cr_assert_eq(leader_health_get_report(reader_on(golden, 15), &report), ERR_INVALID);
    golden[13] = 4;
    cr_assert_eq(leader_health_get_report(reader_on(golden, 14), &report), ERR_INVALID);
}

/* The planner: its rules one by one, and its invariants under random changes. */
#include "tests/support/seed.h"
#include "tests/unit/node/cluster/membership/site_rig.h"

#define GIB (UINT64_C(1) << 30)

static void grow(uint32_t nodes, uint32_t zones)
{
    for (uint32_t id = 1; id <= nodes; id++) {
        char zone[] = {(char)('a' + id % zones), '\0'};

        cr_assert_eq(add(id, zone, 0), ERR_OK, "%s", err_detail());
    }
}

static uint32_t spread(const uint32_t *counts)
{
    uint32_t most = 0, fewest = UINT32_MAX;

    for (uint32_t at = 0; at < map.node_count; at++) {
        most = counts[at] > most ? counts[at] : most;
        fewest = counts[at] < fewest ? counts[at] : fewest;
    }
    return most - fewest;
}

static uint32_t zones_of(uint32_t set)
{
    uint32_t zones = 0;

    SITE_EACH (at, set)
        zones |= site_bit((uint32_t)map.nodes[at].zone[0] % 32);
    return site_count(zones);
}

static void expect_balanced(uint32_t zones)
{
    uint32_t replicas[SITE_NODES_MAX] = {0}, leaders[SITE_NODES_MAX] = {0};

    for (uint32_t g = 0; g < map.group_count; g++) {
        uint32_t count = site_count(map.groups[g].target);

        cr_assert_eq(count, planner_wanted(&map, g));
        cr_assert_eq(zones_of(map.groups[g].target), count < zones ? count : zones, "group %u", g);
        SITE_EACH (at, g == 0 ? 0 : map.groups[g].target)
            replicas[at]++;
        leaders[map.groups[g].leader] += g != 0;
    }
    cr_assert_leq(spread(replicas), 1, "%u nodes, %u zones, %u shards", map.node_count, zones,
                  map.group_count - 1);
    cr_assert_leq(spread(leaders), 1, "%u nodes, %u zones, %u shards", map.node_count, zones,
                  map.group_count - 1);
    cr_assert_eq(waits_for(), PLANNER_SETTLED);
}

Test(planner, moves_nothing_in_a_site_as_it_was_founded)
{
    struct planner_move move;

    for (uint32_t nodes = 1; nodes <= 9; nodes += 2) {
        for (uint32_t shards = 1; shards <= 20; shards++) {
            found(nodes, shards);
            cr_assert_not(planner_step(&map, &facts, &move), "%u nodes", nodes);
            cr_assert_eq(waits_for(), PLANNER_SETTLED);
        }
    }
}

Test(planner, balances_replicas_and_leaders_over_equal_zones)
{
    static const uint32_t shard_counts[] = {1, 4, 7, 12, 32};

    for (uint32_t zones = 1; zones <= 5; zones++) {
        for (uint32_t nodes = zones; nodes <= SITE_NODES_MAX; nodes += zones) {
            for (size_t i = 0; i < sizeof shard_counts / sizeof *shard_counts; i++) {
                found(nodes < 3 ? 1 : 3, shard_counts[i]);
                grow(nodes, zones);
                (void)settle();
                expect_balanced(zones);
            }
        }
    }
}

Test(planner, the_only_node_with_a_zone_gets_no_more_than_its_share)
{
    found(3, 12);
    cr_assert_eq(add(4, "b", 0), ERR_OK);
    (void)settle();
    cr_assert_eq(replicas_of(4), 9);
}

Test(planner, copies_only_what_the_new_nodes_end_up_with)
{
    found(3, 12);
    grow(6, 1);
    cr_assert_eq(settle(), 18);
    grow(12, 1);
    cr_assert_eq(settle(), 18);
}

Test(planner, the_meta_group_has_three_voters_or_five_and_never_fewer_than_a_shard)
{
    static const uint32_t voters[] = {0, 1, 2, 3, 3, 5, 5, 5};

    found(1, 4);
    for (uint32_t nodes = 1; nodes <= 7; nodes++) {
        grow(nodes, 1);
        (void)settle();
        cr_assert_eq(site_count(map.groups[0].target), voters[nodes]);
    }
    cr_assert_eq(set_replicas(7), ERR_OK);
    (void)settle();
    cr_assert_eq(site_count(map.groups[0].target), 7);
}

Test(planner, replaces_a_dead_node_only_where_another_can_take_its_replicas)
{
    found(3, 4);
    map.nodes[1].dead = true;
    cr_assert_eq(settle(), 0);
    cr_assert_eq(replicas_of(2), 4);
    cr_assert_eq(waits_for(), PLANNER_NODES);
    cr_assert_eq(add(4, "", 0), ERR_OK);
    cr_assert_eq(settle(), 4);
    cr_assert_eq(replicas_of(2), 0);
    cr_assert_not_null(site_map_node(&map, 2), "nothing automatic retires a node");
}

Test(planner, keeps_the_target_of_a_group_without_a_quorum)
{
    found(3, 4);
    map.nodes[0].dead = map.nodes[1].dead = true;
    grow(5, 1);
    cr_assert_eq(settle(), 0);
    cr_assert_eq(waits_for(), PLANNER_QUORUM);
}

Test(planner, a_shard_without_a_quorum_keeps_no_node_from_receiving_others)
{
    for (int is_lost = 0; is_lost < 2; is_lost++) {
        found(3, 2);
        cr_assert_eq(add(4, "", 0), ERR_OK);
        map.nodes[0].dead = true;
        /* Shard 0 waits for a restore on node 4, or for the dead node that was to send it there. */
        map.groups[1] = (struct site_group){
            .target = site_bit(3), .voters = is_lost ? 0 : site_bit(0), .leader = 3};
        cr_assert_eq(settle(), 1);
        cr_assert_eq(map.groups[2].voters, site_bit(1) | site_bit(2) | site_bit(3));
    }
}

Test(planner, a_shard_without_an_intact_copy_keeps_no_node_from_receiving_others)
{
    struct planner_move move;

    found(1, 2);
    cr_assert_eq(add(2, "", 0), ERR_OK);
    while (planner_step(&map, &facts, &move))
        cr_assert_neq(move.group, 2, "node 2 receives one shard at a time");
    facts.corrupt[1] = true;
    cr_assert(planner_step(&map, &facts, &move));
    cr_assert_eq(move.group, 2);
}

Test(planner, does_not_balance_while_a_node_is_down_or_when_told_not_to)
{
    found(3, 4);
    grow(4, 1);
    facts.down = site_map_bit(&map, 2);
    cr_assert_eq(settle(), 0);
    cr_assert_eq(waits_for(), PLANNER_PAUSED);
    facts.down = 0;
    map.settings.balance = false;
    cr_assert_eq(settle(), 0);
    map.settings.balance = true;
    cr_assert_eq(settle(), 3);
}

Test(planner, fills_no_disk_past_its_limit)
{
    found(1, 1);
    grow(2, 1);
    facts.group_bytes[1] = 20 * GIB;
    facts.disks[1].total_bytes = 100 * GIB;
    facts.disks[1].free_bytes = 39 * GIB;
    cr_assert_eq(settle(), 0);
    cr_assert_eq(waits_for(), PLANNER_SPACE);
    facts.disks[1].free_bytes = 41 * GIB;
    cr_assert_eq(settle(), 1);
}

Test(planner, a_small_site_fits_on_a_large_disk_that_others_have_mostly_filled)
{
    found(1, 1);
    grow(2, 1);
    facts.group_bytes[1] = GIB;
    facts.disks[1].total_bytes = 1000 * GIB;
    facts.disks[1].free_bytes = 9 * GIB;
    cr_assert_eq(settle(), 0);
    facts.disks[1].free_bytes = 11 * GIB;
    cr_assert_eq(settle(), 1);
}

Test(planner, uses_an_arbiter_only_beside_two_data_nodes)
{
    found(1, 4);
    grow(2, 1);
    cr_assert_eq(add(9, "", SITE_ARBITER), ERR_OK);
    (void)settle();
    cr_assert_eq(replicas_of(9), 4);
    grow(3, 1);
    (void)settle();
    cr_assert_eq(replicas_of(9), 0);
    cr_assert_eq(remove_node(1, SITE_FEWER_COPIES), ERR_OK);
    (void)settle();
    cr_assert_eq(replicas_of(9), 4);
    cr_assert_eq(remove_node(2, SITE_FEWER_COPIES), ERR_OK);
    (void)settle();
    cr_assert_eq(replicas_of(9), 0);
    cr_assert_eq(replicas_of(3), 4);
}

Test(planner, retires_a_node_only_when_no_shard_has_it)
{
    found(3, 1);
    grow(4, 1);
    map.nodes[3].leaving = true;
    map.groups[1].learners = site_bit(3);
    cr_assert_not(planner_retire(&map));
    map.groups[1].learners = 0;
    cr_assert(planner_retire(&map));
    cr_assert(site_map_is_retired(&map, 4));
}

/* ---- Random changes, while moves finish in any order --------------------------------------- */

static void change_something(uint64_t *state, uint32_t *next_id)
{
    struct site_node *node = &map.nodes[seed_below(state, map.node_count)];
    char zone[] = {(char)('a' + seed_below(state, 3)), '\0'};
    uint64_t choice = seed_below(state, 8);

    if (choice < 3)
        (void)add((*next_id)++, zone, choice == 0 ? SITE_ARBITER : 0);
    else if (choice == 3)
        (void)add((uint32_t)node->id, zone, 0);
    else if (choice < 6)
        (void)remove_node(node->id, SITE_FEWER_COPIES);
    else if (choice == 6)
        (void)set_replicas(1 + 2 * (uint32_t)seed_below(state, 3));
    else
        node->dead = !node->dead;
}

static void step_and_check(void)
{
    struct site_sets sets = site_map_sets(&map);
    uint32_t receiving = 0;
    struct planner_move move;
    const struct site_group *group;

    for (uint32_t g = 1; g < map.group_count; g++) {
        uint32_t voters = map.groups[g].voters;

        if (site_count(voters & ~sets.dead) > site_count(voters) / 2)
            receiving |= map.groups[g].target & ~voters;
    }
    if (!planner_step(&map, &facts, &move))
        return;
    group = &map.groups[move.group];
    cr_assert_eq(move.to & (sets.dead | sets.leaving), 0);
    cr_assert(move.group == 0 || (move.to & receiving & ~group->voters) == 0);
    cr_assert_neq(group->target & ~sets.arbiters & site_bit(group->leader), 0);
    cr_assert(move.from == 0 || move.to != 0 ||
              site_count(group->target) >= planner_wanted(&map, move.group));
}

Test(planner, keeps_its_invariants_and_comes_to_rest)
{
    uint64_t state = seed_of_run("planner");

    for (int round = 0; round < seed_rounds(100); round++) {
        uint32_t next_id = 10;

        found(1 + 2 * (uint32_t)seed_below(&state, 3), 1 + (uint32_t)seed_below(&state, 12));
        for (int turn = 0; turn < 200; turn++) {
            if (seed_below(&state, 8) == 0)
                change_something(&state, &next_id);
            step_and_check();
            finish((uint32_t)seed_below(&state, map.group_count));
            (void)planner_retire(&map);
        }
        for (uint32_t at = 0; at < map.node_count; at++)
            map.nodes[at].dead = false;
        for (uint32_t g = 0; g < map.group_count; g++)
            finish(g);
        (void)settle();
        cr_assert_eq(waits_for(), PLANNER_SETTLED);
    }
}

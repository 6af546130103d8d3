/* Leader choice, checked for every combination of conditions on two peers. */
#include <criterion/criterion.h>

#include "node/cluster/membership/leadership.h"

enum { HERE = 1, NODES = 3, LAST = 1000, NOW_MS = 5000 };

enum condition {
    OFFLINE = 1,
    NON_VOTING = 2,
    DECLINES = 4,
    NEEDS_SEAL = 8,
    CORRUPT = 16,
    LAGS = 32,
    CONDITIONS_END = 64,
    INELIGIBLE = OFFLINE | NON_VOTING | DECLINES,
};

static struct members members = {.count = NODES, .list = {{.id = HERE}, {.id = 2}, {.id = 3}}};

/* A site with more nodes than replicas, whose groups prefer the nodes in turn. */
static void spread_leaders(void)
{
    struct site_map *map = &members.map;

    members.version = map->version = 1;
    map->settings.replicas = 1;
    map->node_count = NODES;
    for (uint32_t at = 0; at < NODES; at++) {
        map->nodes[at].id = at + 1;
        map->groups[at] = (struct site_group){.target = 7, .leader = (uint8_t)at};
    }
}

static void rate(uint64_t id, uint32_t rating)
{
    members.list[id - 1].health.rating = rating;
}

/* `conditions` is indexed by member id. */
static struct group_state state_of(uint32_t group, const unsigned conditions[NODES + 1])
{
    struct group_state state = {.number = group, .server = HERE, .servers = NODES, .last = LAST};

    for (uint32_t i = 0; i < NODES; i++) {
        struct peer_health *health = &members.list[i].health;
        unsigned is = conditions[i + 1];

        state.peers[i].server = i + 1;
        state.peers[i].online = !(is & OFFLINE);
        state.peers[i].non_voting = is & NON_VOTING;
        state.peers[i].match = LAST - LEADERSHIP_LAG_MAX - (is & LAGS ? 1 : 0);
        health->reported_ms = NOW_MS;
        health->corrupt[group] = is & CORRUPT;
        health->seal_request[group] = is & DECLINES ? PEER_HEALTH_DECLINES : is & NEEDS_SEAL;
    }
    return state;
}

static bool chooses_well(uint32_t group, const unsigned is[NODES + 1])
{
    struct group_state state = state_of(group, is);
    uint64_t preferred = group + 1;
    uint64_t healthy = leadership_healthy_successor(&members, &state, NOW_MS);
    uint64_t any = leadership_any_successor(&members, &state, NOW_MS);

    if (leadership_rebalance(&members, &state, NOW_MS) !=
        (preferred != HERE && is[preferred] == 0 ? preferred : 0))
        return false;
    if (is[2] == 0 || is[3] == 0)
        return healthy > HERE && is[healthy] == 0 && any == healthy;
    if (healthy != 0)
        return false;
    if ((is[2] & INELIGIBLE) && (is[3] & INELIGIBLE))
        return any == 0;
    if (any <= HERE || (is[any] & INELIGIBLE))
        return false;
    return !(is[any] & LAGS) || (is[any == 2 ? 3 : 2] & (INELIGIBLE | LAGS));
}

Test(leadership, chooses_the_best_peer_under_all_conditions)
{
    spread_leaders();
    for (uint32_t group = 0; group < NODES; group++)
        for (unsigned second = 0; second < CONDITIONS_END; second++)
            for (unsigned third = 0; third < CONDITIONS_END; third++)
                if (!chooses_well(group, (unsigned[]){0, 0, second, third}))
                    cr_assert_fail("group %u, conditions %u and %u", group, second, third);
}

Test(leadership, spreads_groups_over_the_healthy_peers)
{
    spread_leaders();
    for (uint32_t group = 1; group < NODES; group++) {
        struct group_state state = state_of(group, (unsigned[NODES + 1]){0});

        cr_assert_eq(leadership_healthy_successor(&members, &state, NOW_MS), group + 1);
    }
}

Test(leadership, in_a_small_site_the_meta_leader_stays_and_the_shards_go_to_their_home)
{
    rate(3, PEER_GATHERS);
    for (unsigned is = 0; is < CONDITIONS_END; is++) {
        for (uint32_t group = 0; group <= NODES; group++) {
            struct group_state state = state_of(group, (unsigned[]){0, 0, 0, is});
            bool goes_home = group > 0 && is == 0;

            cr_assert_eq(leadership_rebalance(&members, &state, NOW_MS), goes_home ? 3 : 0);
            cr_assert_eq(leadership_any_successor(&members, &state, NOW_MS), goes_home ? 3 : 2);
        }
    }
}

Test(leadership, the_groups_of_a_small_site_leave_together_for_the_next_id)
{
    for (uint64_t leader = 1; leader <= NODES; leader++) {
        for (uint32_t group = 0; group <= NODES; group++) {
            struct group_state state = state_of(group, (unsigned[NODES + 1]){0});

            state.server = leader;
            cr_assert_eq(leadership_any_successor(&members, &state, NOW_MS), leader % NODES + 1);
        }
    }
}

Test(leadership, a_node_on_probation_gets_a_group_only_if_no_other_can_take_it)
{
    struct group_state state = state_of(1, (unsigned[NODES + 1]){0});

    spread_leaders();
    rate(2, PEER_ON_PROBATION);
    cr_assert_eq(leadership_rebalance(&members, &state, NOW_MS), 0);
    cr_assert_eq(leadership_any_successor(&members, &state, NOW_MS), 3);
    state.peers[2].online = false;
    cr_assert_eq(leadership_any_successor(&members, &state, NOW_MS), 2);
}

Test(leadership, an_unwell_leader_goes_only_to_a_better_node_even_if_that_lags)
{
    struct group_state state = state_of(1, (unsigned[]){0, 0, 0, LAGS});

    cr_assert_eq(leadership_better_successor(&members, &state, NOW_MS), 0);
    rate(3, PEER_BETTER);
    cr_assert_eq(leadership_better_successor(&members, &state, NOW_MS), 3);
}

Test(leadership, a_node_outside_the_target_is_no_home)
{
    struct group_state state = state_of(1, (unsigned[NODES + 1]){0});

    spread_leaders();
    members.map.settings.replicas = NODES;
    rate(3, PEER_GATHERS);
    cr_assert_eq(leadership_rebalance(&members, &state, NOW_MS), 3);
    members.map.groups[1].target = 3;
    cr_assert_eq(leadership_rebalance(&members, &state, NOW_MS), 0);
}

Test(leadership, an_arbiter_passes_the_meta_group_on_and_gets_it_last)
{
    struct group_state state = state_of(0, (unsigned[NODES + 1]){0});

    spread_leaders();
    members.map.settings.replicas = NODES;
    members.map.nodes[1].arbiter = true;
    rate(3, PEER_ON_PROBATION);
    cr_assert_eq(leadership_any_successor(&members, &state, NOW_MS), 3);
    state.server = 2;
    cr_assert_eq(leadership_rebalance(&members, &state, NOW_MS), HERE);
    rate(HERE, PEER_ON_PROBATION);
    cr_assert_eq(leadership_rebalance(&members, &state, NOW_MS), 0);
}

Test(leadership, healthy_replicas_share_the_scans_and_none_gets_more_than_half)
{
    for (uint32_t shards = 2; shards <= 16; shards++) {
        uint32_t scans[NODES + 1] = {0};

        for (uint32_t group = 1; group <= shards; group++) {
            struct group_state state = state_of(group, (unsigned[NODES + 1]){0});
            uint64_t scanner = leadership_scanner(&members, &state, shards, NOW_MS);
            struct group_member second = state.peers[1];

            state.peers[1] = state.peers[2];
            state.peers[2] = second;
            cr_assert_eq(leadership_scanner(&members, &state, shards, NOW_MS), scanner);
            scans[scanner]++;
        }
        cr_assert_eq(scans[0], shards / NODES, "the leader gets the smallest share");
        cr_assert(scans[2] <= shards / 2 && scans[3] <= shards / 2, "%u shards", shards);
    }
}

Test(leadership, only_a_healthy_peer_scans)
{
    for (unsigned is = 1; is < CONDITIONS_END; is++) {
        for (uint32_t group = 1; group <= 4; group++) {
            struct group_state state = state_of(group, (unsigned[]){0, 0, is, 0});

            cr_assert_eq(leadership_scanner(&members, &state, 4, NOW_MS), group <= 2 ? 3 : 0);
        }
    }
}

Test(leadership, disregards_reports_that_have_expired)
{
    struct group_state state = state_of(1, (unsigned[]){0, 0, DECLINES | CORRUPT, 0});

    spread_leaders();
    cr_assert_eq(leadership_rebalance(&members, &state, NOW_MS), 0);
    cr_assert_eq(leadership_rebalance(&members, &state, NOW_MS + PEER_HEALTH_VALID_MS), 2);
}

Test(leadership, never_chooses_a_server_that_is_not_a_member)
{
    struct group_state state = state_of(1, (unsigned[]){0, 0, 0, OFFLINE});

    state.peers[1].server = 9;
    cr_assert_eq(leadership_any_successor(&members, &state, NOW_MS), 0);
}

Test(leadership, gives_an_arbiter_the_meta_group_but_no_shard)
{
    members.map.node_count = 1;
    members.map.nodes[0] = (struct site_node){.id = 2, .arbiter = true};
    for (uint32_t group = 0; group <= 1; group++) {
        struct group_state state = state_of(group, (unsigned[]){0, 0, 0, OFFLINE});

        cr_assert_eq(leadership_any_successor(&members, &state, NOW_MS), group == 0 ? 2 : 0);
    }
}

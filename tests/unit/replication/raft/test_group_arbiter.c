/*
 * Two data servers, and server 3 as their arbiter.
 */
#include "tests/unit/replication/raft/rig.h"

enum { ARBITER = 3 };

struct trio {
    struct rig *rig;
    uint64_t leader, other;
};

static struct trio trio_new(void)
{
    struct trio trio = {.rig = rig_new(3, 3, 0)};

    trio.rig->managed = true;
    trio.rig->nodes[ARBITER].arbiter = true;
    for (uint64_t id = 1; id <= 3; id++)
        rig_start(trio.rig, id);
    trio.leader = rig_elect(trio.rig);
    trio.other = 3 - trio.leader;
    cr_assert_neq(trio.leader, ARBITER);
    rig_run(trio.rig, HEARTBEAT_MS);
    return trio;
}

/* The other data server misses these entries. Then the leader dies, and the other one returns. */
static struct trio trio_with_lagging_survivor(uint32_t entries)
{
    struct trio trio = trio_new();

    rig_kill(trio.rig, trio.other);
    rig_fill(trio.rig, trio.leader, entries);
    rig_seal(trio.rig, ARBITER);
    group_evict(trio.rig->nodes[ARBITER].group, UINT64_MAX);
    rig_kill(trio.rig, trio.leader);
    rig_start(trio.rig, trio.other);
    return trio;
}

Test(group_arbiter, does_not_lead_while_a_data_server_can)
{
    struct trio trio = trio_new();
    struct rig *rig = trio.rig;

    cr_assert_eq(group_transfer(rig->nodes[trio.leader].group, ARBITER), ERR_OK);
    rig_run(rig, 2 * ELECTION_MS);
    cr_assert_eq(rig_leader_of(rig), trio.leader);
    for (int i = 0; i < 10; i++) {
        uint64_t leader = rig_leader_of(rig);

        rig_kill(rig, leader);
        if (i % 2 == 0) {
            group_peer_lost(rig->nodes[ARBITER].group, leader);
            group_peer_lost(rig->nodes[3 - leader].group, leader);
        }
        cr_assert_eq(rig_elect(rig), 3 - leader);
        rig_start(rig, leader);
        rig_run(rig, ELECTION_MS);
    }
    cr_assert_eq(rig->nodes[ARBITER].leader_calls, 0);
    rig_free(rig);
}

Test(group_arbiter, feeds_a_survivor_that_lags_and_hands_over_at_once)
{
    struct trio trio = trio_with_lagging_survivor(40);

    rig_run(trio.rig, 3 * ELECTION_MS);
    cr_assert_eq(rig_leader_of(trio.rig), trio.other);
    cr_assert_eq(rig_applied(trio.rig, trio.other, "fill"), 40);
    cr_assert_eq(trio.rig->nodes[ARBITER].leader_calls, 2);
    cr_assert_geq(trio.rig->nodes[ARBITER].loads, 40);
    rig_free(trio.rig);
}

Test(group_arbiter, steps_down_for_a_survivor_that_refuses_the_transfer)
{
    struct trio trio = trio_with_lagging_survivor(40);

    group_set_shy(trio.rig->nodes[trio.other].group, true);
    rig_run(trio.rig, (2 * GROUP_SHY_ELECTIONS + 8) * ELECTION_MS);
    cr_assert_eq(rig_leader_of(trio.rig), trio.other);
    cr_assert_eq(rig_applied(trio.rig, trio.other, "fill"), 40);
    rig_free(trio.rig);
}

Test(group_arbiter, never_lets_a_survivor_lead_without_the_entries_that_were_trimmed)
{
    struct trio trio = trio_with_lagging_survivor(200);
    struct rig *rig = trio.rig;

    rig_run(rig, 30 * ELECTION_MS);
    cr_assert(rig_state(rig, trio.other).lacks);
    cr_assert_eq(rig->nodes[trio.other].leader_calls, 0);

    rig_start(rig, trio.leader);
    rig_run(rig, 3 * ELECTION_MS);
    cr_assert_eq(rig_leader_of(rig), trio.leader);
    cr_assert_eq(rig_applied(rig, trio.leader, "fill"), 200);
    rig_free(rig);
}

Test(group_arbiter, campaigns_in_the_end_if_the_survivor_does_not_know_of_its_promotion)
{
    struct trio trio = trio_new();
    struct rig *rig = trio.rig;
    struct group *leader = rig->nodes[trio.leader].group;

    cr_assert_eq(group_change(leader, GROUP_DEMOTE, trio.other), ERR_OK);
    rig_run(rig, 2 * HEARTBEAT_MS);
    rig->cut[trio.leader][trio.other] = true;
    cr_assert_eq(group_change(leader, GROUP_PROMOTE, trio.other), ERR_OK, "%s", err_detail());
    rig_run(rig, HEARTBEAT_MS);
    rig_kill(rig, trio.leader);
    rig_run(rig, (GROUP_ARBITER_ELECTIONS + 4) * ELECTION_MS);
    cr_assert_eq(rig_leader_of(rig), trio.other);
    rig_free(rig);
}

/*
 * Replicas whose disks are in trouble.
 */
#include "replication/raft/group_disk.h"
#include "tests/unit/replication/raft/rig.h"

enum { BACKLOG_BYTES = 200, ENTRIES = 300 };

/* Returns a follower that has stopped to take entries, while the others went on. */
static struct rig_node *stuff(struct rig *rig, bool hangs)
{
    uint64_t leader = rig_elect(rig);
    struct rig_node *node = &rig->nodes[leader % 3 + 1];

    rig_run(rig, 100);
    node->group->options.backlog_bytes_max = BACKLOG_BYTES;
    node->disk_hangs = hangs;
    node->refuse_apply = !hangs;
    for (int i = 0; i < ENTRIES; i++) {
        cr_assert_eq(rig_propose(rig, leader, "0123456789"), ERR_OK);
        rig_run(rig, 3);
    }
    rig_run(rig, 2000);
    cr_assert_eq(rig_state(rig, node->server).leader, leader);
    return node;
}

Test(group_disk, a_follower_holds_little_that_it_cannot_write_or_apply)
{
    for (int hangs = 0; hangs < 2; hangs++) {
        struct rig *rig = rig_up(3);
        struct rig_node *node = stuff(rig, hangs);

        cr_assert_lt(rig_state(rig, node->server).cached_bytes, 2 * BACKLOG_BYTES);
        node->disk_hangs = node->refuse_apply = false;
        group_poke(node->group);
        rig_run(rig, 3000);
        cr_assert_eq(rig_applied(rig, node->server, "0123456789"), ENTRIES);
        cr_assert_eq(group_backlog_bytes(node->group), 0);
        rig_free(rig);
    }
}

Test(group_disk, a_leader_reads_back_little_for_a_follower_that_takes_nothing)
{
    for (int hangs = 0; hangs < 2; hangs++) {
        struct rig *rig = rig_up(3);
        struct rig_node *leader;

        (void)stuff(rig, hangs);
        leader = &rig->nodes[rig_leader_of(rig)];
        group_evict(leader->group, UINT64_MAX);
        rig_run(rig, 20 * HEARTBEAT_MS);
        cr_assert_leq(leader->loads, 2 * 20, "%u, hangs %d", leader->loads, hangs);
        rig_free(rig);
    }
}

Test(group_disk, a_shy_server_votes_and_lets_the_other_win)
{
    for (uint64_t turn = 0; turn < 4; turn++) {
        struct rig *rig = rig_up(3);
        uint64_t leader = rig_elect(rig), shy = (leader + turn % 2) % 3 + 1,
                 other = 6 - leader - shy;

        group_set_shy(rig->nodes[shy].group, true);
        cr_assert_eq(group_transfer(rig->nodes[leader].group, shy), ERR_OK);
        rig_run(rig, 2 * ELECTION_MS);
        cr_assert_eq(rig_leader_of(rig), leader);
        rig_kill(rig, leader);
        if (turn >= 2) {
            group_peer_lost(rig->nodes[shy].group, leader);
            group_peer_lost(rig->nodes[other].group, leader);
        }
        cr_assert_eq(rig_elect(rig), other);
        rig_free(rig);
    }
}

Test(group_disk, a_shy_server_leads_if_no_other_can)
{
    struct rig *rig = rig_up(3);
    uint64_t leader = rig_elect(rig), shy = leader % 3 + 1;

    group_set_shy(rig->nodes[shy].group, true);
    rig->cut[leader][6 - leader - shy] = true;
    cr_assert_eq(rig_propose(rig, leader, "only two have it"), ERR_OK);
    rig_run(rig, 20);
    rig_kill(rig, leader);
    rig_run(rig, GROUP_SHY_ELECTIONS * ELECTION_MS);
    cr_assert_eq(rig_elect(rig), shy);
    rig_free(rig);
}

/*
 * Replicas whose logs are written only once a second, which is longer than an election timeout.
 */
#include "replication/raft/group_paced.h"
#include "tests/unit/replication/raft/rig.h"

enum { INTERVAL_MS = 1000 };

static uint64_t syncs;

static void pace(struct rig_node *node)
{
    group_set_paced(node->group, true);
    node->disk_hangs = true;
}

/* Does what a worker and its log writer do for each paced server. */
static void run_paced(struct rig *rig, uint64_t ms)
{
    for (; ms > 0; ms--) {
        rig_run(rig, 1);
        for (uint64_t id = 1; id <= rig->servers; id++) {
            struct rig_node *node = &rig->nodes[id];

            if (node->group == NULL || node->durable == node->stream || !node->disk_hangs)
                continue;
            if (rig->now_ms % INTERVAL_MS == 0 || group_needs_log(node->group) ||
                node->records[node->stream - 1].type != GROUP_COMMAND) {
                rig_sync(node, node->stream);
                syncs++;
            }
        }
    }
}

/* Returns the leader, just after a scheduled write. */
static uint64_t settle(struct rig *rig)
{
    uint64_t leader = rig_elect(rig);

    rig_run(rig, 2 * INTERVAL_MS - rig->now_ms % INTERVAL_MS);
    return leader;
}

static struct rig *paced_rig(uint64_t *ret_leader)
{
    struct rig *rig = rig_up(3);

    *ret_leader = settle(rig);
    for (uint64_t id = 1; id <= 3; id++)
        pace(&rig->nodes[id]);
    return rig;
}

Test(group_paced, a_leader_keeps_its_followers_under_a_steady_stream_of_entries)
{
    uint64_t leader;
    struct rig *rig = paced_rig(&leader);
    uint64_t term = rig_state(rig, leader).term;

    for (int i = 0; i < 3 * INTERVAL_MS / 20; i++) {
        cr_assert_eq(rig_propose(rig, leader, "row"), ERR_OK, "%d", i);
        cr_assert_leq(rig_state(rig, leader).commit, rig_state(rig, leader % 3 + 1).durable);
        run_paced(rig, 20);
    }
    run_paced(rig, 10);
    cr_assert_eq(syncs, 3 * 3);
    cr_assert_eq(rig_applied(rig, leader, "row"), 3 * INTERVAL_MS / 20);
    cr_assert_eq(rig_state(rig, leader).term, term);
    rig_free(rig);
}

Test(group_paced, an_election_does_not_wait_for_the_schedule)
{
    for (int noticed = 0; noticed < 2; noticed++) {
        uint64_t leader;
        struct rig *rig = paced_rig(&leader);

        cr_assert_eq(rig_propose(rig, leader, "row"), ERR_OK);
        run_paced(rig, 5);
        rig_kill(rig, leader);
        for (uint64_t id = 1; noticed && id <= 3; id++) {
            if (id != leader)
                group_peer_lost(rig->nodes[id].group, leader);
        }
        run_paced(rig, noticed ? ELECTION_MS / 3 : 2 * ELECTION_MS + 20);
        cr_assert_neq(rig_leader_of(rig), 0, "%d", noticed);
        cr_assert_eq(rig_applied(rig, rig_leader_of(rig), "row"), 1);
        rig_free(rig);
    }
}

Test(group_paced, a_transfer_does_not_wait_for_the_schedule_of_its_target)
{
    uint64_t leader;
    struct rig *rig = paced_rig(&leader);
    uint64_t target = leader % 3 + 1;

    cr_assert_eq(rig_propose(rig, leader, "row"), ERR_OK);
    cr_assert_eq(group_transfer(rig->nodes[leader].group, target), ERR_OK);
    group_hurry_transfer(rig->nodes[leader].group);
    run_paced(rig, 30);
    cr_assert_eq(rig_leader_of(rig), target);
    cr_assert_eq(rig_applied(rig, leader, "row"), 1);
    rig_free(rig);
}

Test(group_paced, a_follower_that_stops_gets_its_forwarded_writes_committed)
{
    uint64_t leader;
    struct rig *rig = paced_rig(&leader);

    group_hurry_peers(rig->nodes[leader % 3 + 1].group);
    run_paced(rig, 5);
    cr_assert_eq(rig_propose(rig, leader, "early"), ERR_OK);
    run_paced(rig, ELECTION_MS);
    cr_assert_eq(rig_propose(rig, leader, "late"), ERR_OK);
    run_paced(rig, ELECTION_MS);
    cr_assert_eq(rig_applied(rig, leader, "early"), 1);
    cr_assert_eq(rig_applied(rig, leader, "late"), 0);
    rig_free(rig);
}

Test(group_paced, a_read_needs_the_log_only_for_entries_that_are_committed)
{
    for (int committed = 0; committed < 2; committed++) {
        struct rig *rig = rig_up(3);
        struct rig_node *leader = &rig->nodes[settle(rig)];

        for (uint64_t id = 1; id <= 3; id++) {
            if (id == leader->server || !committed)
                pace(&rig->nodes[id]);
        }
        syncs = 0;
        cr_assert_eq(rig_propose(rig, leader->server, "row"), ERR_OK);
        run_paced(rig, 10);
        cr_assert_eq(syncs, 0);
        cr_assert_eq(group_read(leader->group, 1), ERR_OK);
        run_paced(rig, 10);
        cr_assert(leader->reads == 1 && leader->read_ok[0]);
        cr_assert_eq(syncs, committed);
        cr_assert_eq(rig_applied(rig, leader->server, "row"), committed);
        rig_free(rig);
    }
}

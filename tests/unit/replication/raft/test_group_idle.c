/*
 * Groups without work, in simulated time.
 */
#include "replication/raft/group_idle.h"
#include "tests/unit/replication/raft/rig.h"

enum { IDLE_MS = 100, BEATS = 50 };

/* Three servers that have had nothing to do for a second and `more_ms`. */
static struct rig *idle_rig(uint64_t more_ms, uint64_t *ret_leader)
{
    struct rig *rig = rig_new(3, 3, 0);

    rig->idle_ms = IDLE_MS;
    for (uint64_t id = 1; id <= 3; id++)
        rig_start(rig, id);
    *ret_leader = rig_elect(rig);
    rig_run(rig, 1000 + more_ms);
    return rig;
}

static void cut_off(struct rig *rig, uint64_t server)
{
    for (uint64_t id = 1; id <= 3; id++)
        rig->cut[server][id] = rig->cut[id][server] = true;
}

static bool is_beat(uint64_t server, uint64_t at_ms)
{
    return group_idle_next_beat(server, IDLE_MS, at_ms - 1) == at_ms;
}

Test(group_idle, beats_are_regular_and_differ_between_servers)
{
    for (uint64_t now_ms = 1000; now_ms < 1000 + IDLE_MS; now_ms++) {
        uint64_t beat_ms = group_idle_next_beat(UINT64_MAX, IDLE_MS, now_ms);

        cr_assert(beat_ms > now_ms && beat_ms <= now_ms + IDLE_MS);
        cr_assert_eq(group_idle_next_beat(UINT64_MAX, IDLE_MS, beat_ms), beat_ms + IDLE_MS);
        cr_assert_leq(is_beat(1, now_ms) + is_beat(2, now_ms) + is_beat(3, now_ms), 1);
    }
}

/* A server that is cut off keeps the group from being idle, and collects what it is sent. */
Test(group_idle, a_full_link_gets_one_heartbeat_for_each_beat)
{
    uint64_t leader;
    struct rig *rig = idle_rig(0, &leader);
    uint64_t follower = leader % 3 + 1, term = rig_state(rig, leader).term;
    uint32_t counts[2] = {0};

    rig->cut[leader][follower] = rig->cut[follower][leader] = true;
    rig_run(rig, 5 * IDLE_MS);
    for (int is_full = 0; is_full <= 1; is_full++) {
        rig->nodes[leader].links_are_full = is_full;
        rig_forget_lost(rig);
        rig_run(rig, 10 * IDLE_MS);
        for (uint32_t i = 0; i < rig->lost_count; i++)
            counts[is_full] +=
                rig->lost[i].from == leader && rig->lost[i].message->kind == GROUP_APPEND;
    }
    cr_assert_geq(counts[0], 20);
    cr_assert(counts[1] >= 9 && counts[1] <= 11, "%u heartbeats", counts[1]);
    cr_assert(rig_state(rig, leader).leading && rig_state(rig, leader).term == term);
    rig_free(rig);
}

/* That is what makes the wake-ups of a node independent of the number of its groups. */
Test(group_idle, a_server_wakes_only_for_its_own_beats_and_those_of_its_peers)
{
    uint64_t leader;
    struct rig *rig = idle_rig(0, &leader);
    uint64_t term = rig_state(rig, leader).term;

    for (uint64_t id = 1; id <= 3; id++)
        rig->nodes[id].wake_ups = 0;
    for (int ms = 0; ms < BEATS * IDLE_MS; ms++) {
        rig_run(rig, 1);
        for (uint32_t i = 0; i < rig->mail_count; i++)
            cr_assert(is_beat(rig->mail[(rig->mail_first + i) % RIG_QUEUE_MAX].from, rig->now_ms));
    }
    for (uint64_t id = 1; id <= 3; id++) {
        cr_assert_eq(rig->nodes[id].wake_ups, (id == leader ? 3 : 2) * BEATS);
        cr_assert_eq(rig_state(rig, id).term, term);
        cr_assert(rig_state(rig, leader).peers[id - 1].online);
    }
    rig_free(rig);
}

Test(group_idle, neither_a_write_nor_its_commit_nor_a_read_waits_for_a_beat)
{
    for (uint64_t phase_ms = 0; phase_ms < IDLE_MS; phase_ms += 7) {
        uint64_t leader;
        struct rig *rig = idle_rig(phase_ms, &leader);

        cr_assert_eq(rig_propose(rig, leader, "a"), ERR_OK);
        rig_run(rig, 3); /* To the followers, to their disks, and back. */
        cr_assert_eq(rig_applied(rig, leader, "a"), 1);
        rig_run(rig, HEARTBEAT_MS);
        for (uint64_t id = 1; id <= 3; id++)
            cr_assert_eq(rig_applied(rig, id, "a"), 1);

        rig_run(rig, 1000);
        cr_assert_eq(group_read(rig->nodes[leader].group, 1), ERR_OK);
        rig_run(rig, 2);
        cr_assert(rig->nodes[leader].reads == 1 && rig->nodes[leader].read_ok[0]);
        rig_free(rig);
    }
}

Test(group_idle, a_read_whose_round_was_lost_is_confirmed_with_the_next_beat)
{
    uint64_t leader;
    struct rig *rig = idle_rig(0, &leader);

    cut_off(rig, leader);
    cr_assert_eq(group_read(rig->nodes[leader].group, 1), ERR_OK);
    memset(rig->cut, 0, sizeof rig->cut);
    rig_run(rig, IDLE_MS + 2);
    cr_assert(rig->nodes[leader].reads == 1 && rig->nodes[leader].read_ok[0]);
    rig_free(rig);
}

Test(group_idle, an_isolated_leader_steps_down_and_is_replaced_in_time)
{
    for (uint64_t phase_ms = 0; phase_ms < IDLE_MS; phase_ms += 7) {
        uint64_t leader;
        struct rig *rig = idle_rig(phase_ms, &leader);

        cut_off(rig, leader);
        rig_run(rig, ELECTION_MS + IDLE_MS + HEARTBEAT_MS);
        cr_assert_not(rig_state(rig, leader).leading);
        rig_run(rig, ELECTION_MS);
        cr_assert_neq(rig_leader_of(rig), 0);
        rig_free(rig);
    }
}

Test(group_idle, a_leader_that_never_idles_gets_its_responses_at_once)
{
    uint64_t leader;
    struct rig *rig = idle_rig(0, &leader);

    rig->nodes[leader].group->options.idle_ms = 0;
    rig_run(rig, 1000);
    rig->nodes[leader].wake_ups = 0;
    rig_run(rig, BEATS * HEARTBEAT_MS);
    cr_assert_eq(rig->nodes[leader].wake_ups, 2 * BEATS); /* Its timer, and both responses. */
    rig_free(rig);
}

Test(group_idle, a_follower_that_restarts_learns_what_is_committed)
{
    uint64_t leader;
    struct rig *rig = idle_rig(0, &leader);
    uint64_t follower = leader % 3 + 1;

    cr_assert_eq(rig_propose(rig, leader, "a"), ERR_OK);
    rig_run(rig, 1000);
    rig_kill(rig, follower);
    rig_start(rig, follower);
    rig_run(rig, IDLE_MS + 1);
    cr_assert_eq(rig_applied(rig, follower, "a"), 1);
    rig_free(rig);
}

Test(group_idle, takes_writes_again_after_a_transfer_that_has_failed)
{
    for (uint64_t phase_ms = 0; phase_ms < IDLE_MS; phase_ms += 7) {
        uint64_t leader;
        struct rig *rig = idle_rig(phase_ms, &leader);
        uint64_t to = leader % 3 + 1;

        rig->cut[leader][to] = true; /* Only the TimeoutNow is lost. */
        cr_assert_eq(group_transfer(rig->nodes[leader].group, to), ERR_OK);
        rig->cut[leader][to] = false;
        rig_run(rig, 3 * ELECTION_MS);
        cr_assert_eq(rig_propose(rig, leader, "a"), ERR_OK, "%s", err_detail());
        rig_free(rig);
    }
}

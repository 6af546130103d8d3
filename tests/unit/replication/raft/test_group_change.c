/*
 * Membership changes, stopping and dropping, and their guards: each with its guard off and on.
 */
#include "tests/unit/replication/raft/solo.h"

/* ---- Helpers ------------------------------------------------------------------------------- */

/* Five servers, of which the first `voters` found the group. The others wait, without a replica. */
static struct rig *found(uint32_t voters, uint64_t guards_off, uint32_t idle_ms)
{
    struct rig *rig = rig_new(RIG_SERVERS, voters, guards_off);

    rig->managed = true;
    rig->idle_ms = idle_ms;
    for (uint64_t id = 1; id <= RIG_SERVERS; id++) {
        rig->nodes[id].waiting = id > voters;
        rig_start(rig, id);
    }
    if (rig_elect(rig) != 1) {
        cr_assert_eq(group_transfer(rig->nodes[rig_leader_of(rig)].group, 1), ERR_OK);
        rig_run(rig, HEARTBEAT_MS);
    }
    rig_run(rig, 2 * HEARTBEAT_MS);
    cr_assert_eq(rig_leader_of(rig), 1);
    return rig;
}

static struct group_member member(struct rig *rig, uint64_t at, uint64_t server)
{
    struct group_state state = rig_state(rig, at);

    for (uint32_t i = 0; i < state.servers; i++) {
        if (state.peers[i].server == server)
            return state.peers[i];
    }
    return (struct group_member){0};
}

static void change(struct rig *rig, uint64_t leader, enum group_change kind, uint64_t server)
{
    cr_assert_eq(group_change(rig->nodes[leader].group, kind, server), ERR_OK, "%s", err_detail());
    cr_assert_not(rig_state(rig, leader).configuration_committed);
    rig_run(rig, 2 * HEARTBEAT_MS);
    rig_forget_lost(rig);
    cr_assert(rig_state(rig, leader).configuration_committed);
}

struct snapshot {
    struct group_install install;
    struct buf *configuration;
};

static struct snapshot snapshot_of(struct rig *rig, uint64_t leader)
{
    struct group_state state = rig_state(rig, leader);
    struct snapshot snapshot = {.install = {.index = state.snapshot > 0 ? state.snapshot : 1,
                                            .until = state.last,
                                            .until_term = state.term}};

    cr_assert_eq(group_snapshot_at(rig->nodes[leader].group, snapshot.install.index,
                                   &snapshot.install.term, &snapshot.install.configuration_index,
                                   &snapshot.configuration),
                 ERR_OK, "%s", err_detail());
    snapshot.install.configuration = snapshot.configuration->bytes;
    snapshot.install.configuration_size = snapshot.configuration->size;
    return snapshot;
}

static void install(struct rig *rig, uint64_t server, struct snapshot snapshot)
{
    struct rig_node *node = &rig->nodes[server];

    node->waiting = false;
    node->sealed = snapshot.install.index;
    cr_assert_eq(group_install(node->group, &snapshot.install), ERR_OK, "%s", err_detail());
    cr_assert_eq(group_start(node->group, node->sealed), ERR_OK, "%s", err_detail());
    buf_unref(snapshot.configuration);
}

static void add_learner(struct rig *rig, uint64_t leader, uint64_t server)
{
    change(rig, leader, GROUP_ADD_LEARNER, server);
    install(rig, server, snapshot_of(rig, leader));
    rig_run(rig, 4 * HEARTBEAT_MS);
    cr_assert(member(rig, leader, server).caught_up);
}

static void add_voter(struct rig *rig, uint64_t leader, uint64_t server)
{
    add_learner(rig, leader, server);
    change(rig, leader, GROUP_PROMOTE, server);
}

static void transfer(struct rig *rig, uint64_t from, uint64_t to)
{
    cr_assert_eq(group_transfer(rig->nodes[from].group, to), ERR_OK, "%s", err_detail());
    rig_run(rig, 2 * HEARTBEAT_MS);
    cr_assert_eq(rig_leader_of(rig), to);
}

/* ---- Changes ------------------------------------------------------------------------------- */

Test(group_change, a_sole_voter_grows_and_shrinks_onto_another_server)
{
    struct rig *rig = found(1, 0, 0);

    cr_assert_eq(rig_propose(rig, 1, "one"), ERR_OK);
    for (uint64_t id = 2; id <= 5; id++)
        add_voter(rig, 1, id);
    cr_assert_eq(rig_state(rig, 5).voters, 5);
    transfer(rig, 1, 5);
    cr_assert_eq(rig_propose(rig, 5, "five"), ERR_OK);
    for (uint64_t id = 1; id <= 4; id++) {
        change(rig, 5, GROUP_REMOVE, id);
        rig_kill(rig, id);
    }
    rig_kill(rig, 5);
    rig_start(rig, 5);
    cr_assert_eq(rig_elect(rig), 5);
    cr_assert_eq(rig_state(rig, 5).servers, 1);
    cr_assert_eq(rig_applied(rig, 5, "one") + rig_applied(rig, 5, "five"), 2);
    rig_free(rig);
}

Test(group_change, refuses_what_does_not_apply_or_comes_too_early)
{
    struct rig *rig = found(3, 0, 0);
    struct group *leader = rig->nodes[1].group;

    cr_assert_eq(group_change(rig->nodes[2].group, GROUP_ADD_LEARNER, 4), ERR_NOT_LEADER);
    cr_assert_eq(group_change(leader, GROUP_ADD_LEARNER, 0), ERR_INVALID);
    cr_assert_eq(group_change(leader, GROUP_ADD_LEARNER, 2), ERR_INVALID);
    cr_assert_eq(group_change(leader, GROUP_PROMOTE, 2), ERR_INVALID);
    cr_assert_eq(group_change(leader, GROUP_REMOVE, 4), ERR_INVALID);
    cr_assert_eq(group_change(leader, GROUP_ADD_LEARNER, 4), ERR_OK);
    cr_assert_eq(group_change(leader, GROUP_ADD_LEARNER, 5), ERR_BUSY);
    rig_run(rig, HEARTBEAT_MS);
    cr_assert_eq(group_change(leader, GROUP_DEMOTE, 4), ERR_INVALID);
    cr_assert_eq(group_change(leader, GROUP_PROMOTE, 4), ERR_BUSY, "it has not caught up");
    for (uint64_t id = 5; id <= GROUP_SERVERS_MAX; id++)
        change(rig, 1, GROUP_ADD_LEARNER, id);
    cr_assert_eq(group_change(leader, GROUP_ADD_LEARNER, 99), ERR_LIMIT);
    cr_assert_eq(group_transfer(leader, 2), ERR_OK);
    cr_assert_eq(group_change(leader, GROUP_REMOVE, 4), ERR_BUSY);
    rig_free(rig);
}

Test(group_change, only_a_group_without_an_owner_promotes_on_its_own)
{
    for (int managed = 1; managed >= 0; managed--) {
        struct rig *rig = found(3, 0, 0);

        add_learner(rig, 1, 4);
        rig->nodes[1].group->managed = managed;
        rig_run(rig, ELECTION_MS);
        cr_assert_eq(member(rig, 1, 4).learner, managed);
        rig_free(rig);
    }
}

Test(group_change, a_removed_server_that_keeps_running_does_not_disturb)
{
    struct rig *rig = found(4, 0, 0);
    uint64_t term = rig_state(rig, 1).term;

    change(rig, 1, GROUP_REMOVE, 4);
    rig_run(rig, 20 * ELECTION_MS);
    cr_assert_eq(rig_state(rig, 4).voters, 4, "it was never told");
    cr_assert_eq(rig_leader_of(rig), 1);
    cr_assert_eq(rig_state(rig, 1).term, term);

    rig_kill(rig, 1);
    cr_assert_neq(rig_elect(rig), 4);
    cr_assert_eq(rig_state(rig, 4).term, term);
    rig_free(rig);
}

Test(group_change, a_voter_that_lost_its_log_returns_as_a_learner_of_the_same_leader)
{
    struct rig *rig = found(3, 0, 0);
    uint64_t term = rig_state(rig, 1).term;

    rig_fill(rig, 1, 20);
    group_drop(rig->nodes[3].group);
    install(rig, 3, snapshot_of(rig, 1));
    rig_run(rig, ELECTION_MS);
    cr_assert(member(rig, 1, 3).forgot);
    cr_assert_eq(rig_state(rig, 3).last, 1, "the core does not send entries twice");

    change(rig, 1, GROUP_REMOVE, 3);
    change(rig, 1, GROUP_ADD_LEARNER, 3);
    rig_run(rig, ELECTION_MS);
    cr_assert_not(member(rig, 1, 3).forgot);
    change(rig, 1, GROUP_PROMOTE, 3);
    cr_assert_eq(rig_applied(rig, 3, "fill"), 40);
    cr_assert_eq(rig_state(rig, 1).term, term);
    rig_free(rig);
}

/* ---- Stopping and dropping ----------------------------------------------------------------- */

Test(group_change, a_stopped_leader_ends_its_reads_and_starts_again)
{
    struct rig *rig = found(3, 0, 0);
    struct rig_node *node = &rig->nodes[1];
    uint32_t calls = node->leader_calls;
    struct group_state before;

    rig_fill(rig, 1, 5);
    before = rig_state(rig, 1);
    cr_assert_eq(group_sealed(node->group, 3), ERR_OK);
    cr_assert_eq(group_read(node->group, 9), ERR_OK);
    group_stop(node->group);
    cr_assert(node->reads == 1 && !node->read_ok[0]);
    cr_assert_eq(node->leader_calls, calls + 1);
    cr_assert_not(group_is_durable(node->group));
    cr_assert_eq(group_deadline(node->group), UINT64_MAX);

    cr_assert_eq(rig_propose(rig, rig_elect(rig), "later"), ERR_OK);
    cr_assert(group_is_durable(node->group));
    cr_assert_eq(rig_state(rig, 1).term, before.term);
    cr_assert_eq(rig_state(rig, 1).last, before.last);
    cr_assert_eq(rig_state(rig, 1).snapshot, 3);
    cr_assert_eq(group_start(node->group, 3), ERR_OK, "%s", err_detail());
    rig_run(rig, ELECTION_MS);
    cr_assert_eq(rig_applied(rig, 1, "later"), 1);
    rig_free(rig);
}

Test(group_change, a_dropped_replica_keeps_only_term_and_vote_and_can_return)
{
    for (int restart = 0; restart <= 1; restart++) {
        struct rig *rig = found(3, 0, 0);
        struct rig_node *node = &rig->nodes[3];
        uint64_t term = rig_state(rig, 3).term, vote = node->group->raft.voted_for;

        rig_fill(rig, 1, 5);
        rig_seal(rig, 3);
        change(rig, 1, GROUP_REMOVE, 3);
        group_drop(node->group);
        cr_assert_not(group_is_durable(node->group));
        rig_run(rig, 3);
        cr_assert(group_is_durable(node->group));
        node->applied_count = 0;
        if (restart) {
            node->waiting = true;
            rig_kill(rig, 3);
            rig_start(rig, 3);
        }
        cr_assert(group_is_empty(node->group));
        cr_assert_eq(rig_state(rig, 3).configuration_index, 0);
        cr_assert(rig_state(rig, 3).term == term && node->group->raft.voted_for == vote);

        add_voter(rig, 1, 3);
        rig_kill(rig, 3);
        rig_start(rig, 3);
        rig_run(rig, ELECTION_MS);
        cr_assert_eq(rig_applied(rig, 3, "fill"), 5);
        rig_free(rig);
    }
}

Test(group_change, a_dropped_replica_returns_with_a_term_that_the_leader_never_saw)
{
    struct rig *rig = found(1, 0, 0);
    uint64_t term = rig_state(rig, 1).term + 5;

    rig_kill(rig, 2);
    write_record(&rig->nodes[2], (struct log_record){.kind = LOG_TERM, .term = term});
    rig_start(rig, 2);
    change(rig, 1, GROUP_ADD_LEARNER, 2);
    install(rig, 2, snapshot_of(rig, 1));
    cr_assert_eq(rig_state(rig, 2).term, term);
    rig_run(rig, 4 * ELECTION_MS);
    cr_assert(member(rig, 1, 2).caught_up);
    rig_free(rig);
}

/* ---- Guards -------------------------------------------------------------------------------- */

Test(group_change, self_keeps_a_leader_from_leaving_the_others_without_one)
{
    for (int off = 1; off >= 0; off--) {
        struct rig *rig = found(2, off ? GUARD_SELF : 0, 0);

        rig->cut[1][2] = true;
        cr_assert_eq(group_change(rig->nodes[1].group, GROUP_DEMOTE, 1),
                     off ? ERR_OK : ERR_INVALID);
        rig_run(rig, 3);
        rig_kill(rig, 1);
        rig_start(rig, 1);
        rig->cut[1][2] = false;
        rig_run(rig, 10 * ELECTION_MS);
        cr_assert_eq(rig_leader_of(rig) == 0, off);
        rig_free(rig);
    }
}

Test(group_change, quorum_refuses_a_change_that_would_stop_the_group)
{
    for (int off = 1; off >= 0; off--) {
        struct rig *rig = found(3, off ? GUARD_QUORUM : 0, 0);

        rig_kill(rig, 3);
        rig_run(rig, ELECTION_MS);
        cr_assert_eq(group_change(rig->nodes[1].group, GROUP_REMOVE, 2), off ? ERR_OK : ERR_BUSY);
        cr_assert_eq(rig_propose(rig, 1, "a"), ERR_OK);
        rig_run(rig, ELECTION_MS);
        cr_assert_eq(rig_applied(rig, 1, "a"), !off);
        rig_free(rig);
    }
}

Test(group_change, slot_serves_a_learner_after_many_have_come_and_gone)
{
    for (int off = 1; off >= 0; off--) {
        struct rig *rig = found(1, off ? GUARD_SLOT : 0, 0);

        for (uint64_t id = 100; id < 100 + GROUP_SERVERS_MAX; id++) {
            change(rig, 1, GROUP_ADD_LEARNER, id);
            change(rig, 1, GROUP_REMOVE, id);
        }
        change(rig, 1, GROUP_ADD_LEARNER, 2);
        install(rig, 2, snapshot_of(rig, 1));
        rig_run(rig, ELECTION_MS);
        cr_assert_eq(rig_state(rig, 2).last == rig_state(rig, 1).last, !off);
        rig_free(rig);
    }
}

Test(group_change, founder_keeps_a_dropped_founder_from_forking_the_group)
{
    for (int off = 1; off >= 0; off--) {
        struct rig *rig = found(1, off ? GUARD_FOUNDER : 0, 0);

        cr_assert_eq(group_start(rig->nodes[3].group, 0), off ? ERR_OK : ERR_NOT_FOUND);
        add_voter(rig, 1, 2);
        transfer(rig, 1, 2);
        change(rig, 2, GROUP_REMOVE, 1);
        group_drop(rig->nodes[1].group);
        cr_assert_eq(group_start(rig->nodes[1].group, 0), off ? ERR_OK : ERR_NOT_FOUND);
        rig_run(rig, ELECTION_MS);
        cr_assert(rig_state(rig, 2).leading);
        cr_assert_eq(rig_state(rig, 1).leading, off);
        rig_free(rig);
    }
}

Test(group_change, alone_keeps_a_former_sole_voter_from_leading_on_its_old_snapshot)
{
    for (int off = 1; off >= 0; off--) {
        struct rig *rig = found(1, off ? GUARD_ALONE : 0, 0);
        struct group *group = rig->nodes[1].group;

        add_voter(rig, 1, 2);
        transfer(rig, 1, 2);
        change(rig, 2, GROUP_REMOVE, 1);
        group_drop(group);
        change(rig, 2, GROUP_ADD_LEARNER, 1);
        group->led_term = rig_state(rig, 2).term + 1; /* Or leading would fail a CHECK. */
        group->leading = off;
        install(rig, 1, snapshot_of(rig, 2));
        cr_assert_eq(rig_state(rig, 1).leading, off);
        if (!off) {
            rig_run(rig, ELECTION_MS);
            change(rig, 2, GROUP_PROMOTE, 1);
            cr_assert_eq(rig_state(rig, 1).voters, 2);
        }
        rig_free(rig);
    }
}

Test(group_change, sole_leads_a_new_term_after_it_has_heard_of_another)
{
    for (int off = 1; off >= 0; off--) {
        struct solo solo = solo_new(1, 1, 1, "", off ? GUARD_SOLE : 0);

        append(&solo, 2, 9, 1, 1, 1, "", -1);
        cr_assert_not(rig_state(solo.rig, 1).leading);
        wait_ms(&solo, 2 * ELECTION_MS + 10);
        cr_assert(rig_state(solo.rig, 1).ready);
        cr_assert_eq(rig_state(solo.rig, 1).term, off ? 9 : 10);
        solo_free(&solo);
    }
}

Test(group_change, expire_makes_a_learner_forget_a_silent_leader)
{
    for (int off = 1; off >= 0; off--) {
        struct rig *rig = found(1, off ? GUARD_EXPIRE : 0, 0);

        add_learner(rig, 1, 2);
        rig_run(rig, 3 * ELECTION_MS);
        cr_assert_eq(rig_state(rig, 2).leader, 1);
        rig_kill(rig, 1);
        rig_run(rig, ELECTION_MS + 3);
        cr_assert_eq(rig_state(rig, 2).leader, off ? 1 : 0);
        rig_start(rig, 1);
        rig_run(rig, ELECTION_MS);
        cr_assert_eq(rig_state(rig, 2).leader, 1);
        rig_free(rig);
    }
}

static void fill_and_seal(struct rig *rig, uint32_t count)
{
    rig_fill(rig, 1, count);
    for (uint64_t id = 1; id <= 3; id++)
        rig_seal(rig, id);
}

Test(group_change, retain_keeps_the_entries_after_the_snapshot_that_a_learner_copies)
{
    for (int i = 0; i < 4; i++) {
        bool off = i & 1;
        uint64_t leader = i & 2 ? 2 : 1;
        struct rig *rig = found(3, off ? GUARD_RETAIN : 0, 0);
        struct snapshot snapshot;

        fill_and_seal(rig, 10);
        rig_fill(rig, 1, 10);
        change(rig, 1, GROUP_ADD_LEARNER, 4);
        snapshot = snapshot_of(rig, 1);
        fill_and_seal(rig, 10);
        if (leader != 1)
            transfer(rig, 1, leader);
        install(rig, 4, snapshot);
        rig_run(rig, ELECTION_MS);
        cr_assert_eq(rig_state(rig, 4).lacks, off);
        cr_assert_eq(rig_applied(rig, 4, "fill"), off ? 0 : 20);
        rig_free(rig);
    }
}

static bool elects_a_leader(struct rig *rig)
{
    for (int i = 0; i < 20 && rig_leader_of(rig) == 0; i++) {
        rig_run(rig, ELECTION_MS);
        rig_forget_lost(rig);
    }
    return rig_leader_of(rig) != 0;
}

Test(group_change, learner_gets_no_entry_of_a_new_term_that_only_the_leader_has)
{
    for (int off = 1; off >= 0; off--) {
        struct rig *rig = found(3, off ? GUARD_LEARNER : 0, 0);
        uint64_t next = 0;

        add_learner(rig, 1, 4);
        rig->cut[1][2] = rig->cut[1][3] = rig->cut[1][4] = true;
        cr_assert_eq(group_change(rig->nodes[1].group, GROUP_PROMOTE, 4), ERR_OK);
        rig_run(rig, HEARTBEAT_MS);
        rig_kill(rig, 1);
        for (int i = 0; next == 0; i++) {
            cr_assert_lt(i, 20 * ELECTION_MS);
            rig_run(rig, 1);
            next = rig_state(rig, 2).leading ? 2 : rig_state(rig, 3).leading ? 3 : 0;
        }
        rig->cut[next][2] = rig->cut[next][3] = true;
        rig_run(rig, 2 * HEARTBEAT_MS);
        rig_kill(rig, next);

        memset(rig->cut, 0, sizeof rig->cut);
        rig_start(rig, 1);
        cr_assert_eq(elects_a_leader(rig), !off, "server 1 needs the vote of the learner");
        rig_free(rig);
    }
}

Test(group_change, learner_hears_of_its_demotion_only_after_that_is_committed)
{
    for (int off = 1; off >= 0; off--) {
        struct rig *rig = found(4, off ? GUARD_LEARNER : 0, 0);

        rig->cut[1][2] = rig->cut[1][3] = true;
        cr_assert_eq(group_change(rig->nodes[1].group, GROUP_DEMOTE, 4), ERR_OK);
        rig_run(rig, HEARTBEAT_MS);
        rig_kill(rig, 1);
        cr_assert_eq(elects_a_leader(rig), !off, "servers 2 and 3 need the vote of server 4");
        rig_free(rig);
    }
}

Test(group_change, a_learner_that_never_responds_holds_back_lag_max_entries_at_most)
{
    struct rig *rig = found(3, 0, 0);

    change(rig, 1, GROUP_ADD_LEARNER, 4);
    fill_and_seal(rig, 3 * rig->lag_max);
    cr_assert_eq(rig_state(rig, 1).last - rig_state(rig, 1).first + 1, rig->lag_max);
    rig_free(rig);
}

Test(group_change, dead_learner_neither_holds_back_the_log_nor_keeps_the_group_awake)
{
    for (int off = 1; off >= 0; off--) {
        struct rig *rig = found(3, off ? GUARD_DEAD : 0, 100);
        struct group *leader = rig->nodes[1].group;

        add_learner(rig, 1, 4);
        rig_run(rig, ELECTION_MS);
        cr_assert_neq(leader->beat_ms, 0, "a group with a learner is idle");
        rig_kill(rig, 4);
        group_manage(leader, (uint64_t[]){4}, 1);
        rig_run(rig, ELECTION_MS);
        fill_and_seal(rig, 10);
        rig_run(rig, ELECTION_MS);
        cr_assert_eq(leader->beat_ms == 0, off);
        for (uint64_t id = 1; id <= 3; id++)
            cr_assert_eq(group_keep_after(rig->nodes[id].group) < rig->nodes[id].sealed, off);

        rig_start(rig, 4);
        rig_run(rig, 2 * ELECTION_MS);
        cr_assert_eq(rig_state(rig, 4).lacks, !off, "if it returns, it needs a snapshot");
        rig_free(rig);
    }
}

/*
 * A group is written as one character for each of the nodes 1, 2, 3, ...:
 *
 *     L  the leader      V  a voter that has caught up      v  one that lags      x  one offline
 *     -  no member       R  a learner that has caught up    r  one that lags      n  one that is
 *     new
 *
 * A target has a T for each node in it. A step is "add 4", "promote 4", "" for none, and so on.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "node/cluster/membership/move.h"

enum { META = 0, SHARD = 1 };

static struct site_map map;

static uint32_t set_of(const char *text, const char *marks)
{
    uint32_t set = 0;

    for (uint32_t at = 0; text[at] != '\0'; at++)
        set |= strchr(marks, text[at]) != NULL ? site_bit(at) : 0;
    return set;
}

static void aim(uint32_t group, const char *target)
{
    map = (struct site_map){.version = 5, .node_count = (uint32_t)strlen(target), .group_count = 2};
    for (uint32_t at = 0; at < map.node_count; at++)
        map.nodes[at].id = at + 1;
    map.groups[group].target = set_of(target, "T");
    map.groups[group].leader = (uint8_t)(strrchr(target, 'T') - target);
}

static struct group_state state_of(uint32_t group, const char *members)
{
    struct group_state state = {.number = group, .ready = true, .configuration_committed = true};

    for (uint32_t at = 0; members[at] != '\0'; at++) {
        char kind = members[at];

        if (kind == 'L')
            state.server = at + 1;
        if (kind != '-')
            state.peers[state.servers++] = (struct group_member){
                .server = at + 1,
                .match = kind == 'n' ? 0 : 9,
                .online = kind != 'x' && kind != 'n',
                .learner = strchr("Rrn", kind) != NULL,
                .caught_up = strchr("LVR", kind) != NULL,
            };
    }
    return state;
}

static const char *text_of(struct move move)
{
    static const char *const names[] = {"add", "promote", "demote", "remove"};
    static char text[32];

    if (move.kind == MOVE_NONE)
        return "";
    if (move.kind == MOVE_VERIFY)
        return "verify";
    (void)snprintf(text, sizeof text, "%s %u",
                   move.kind == MOVE_TRANSFER ? "transfer" : names[move.change],
                   (unsigned)move.server);
    return text;
}

/* The next step, if every verification succeeds at once. */
static struct move step(const struct group_state *state, const uint64_t *lost, uint32_t lost_count)
{
    struct move_round round = {0};

    move_update_round(&map, state, move_next(&map, state, lost, lost_count, &round).kind, 1,
                      &round);
    round.verified = true;
    return move_next(&map, state, lost, lost_count, &round);
}

static const char *next(uint32_t group, const char *members, uint64_t lost)
{
    struct group_state state = state_of(group, members);

    return text_of(step(&state, &lost, lost != 0));
}

Test(move, adds_then_promotes_then_removes)
{
    aim(SHARD, "TT-T");
    cr_assert_str_eq(next(SHARD, "LVV-", 0), "add 4");
    cr_assert_str_eq(next(SHARD, "LVVn", 0), "");
    cr_assert_str_eq(next(SHARD, "LVVr", 0), "");
    cr_assert_str_eq(next(SHARD, "LVVR", 0), "promote 4");
    cr_assert_str_eq(next(SHARD, "LVVV", 0), "remove 3");
    cr_assert_str_eq(next(SHARD, "LV-V", 0), "");
}

Test(move, waits_for_a_ready_leader_a_committed_configuration_and_a_map)
{
    struct group_state state = state_of(SHARD, "LVV-");

    aim(SHARD, "TT-T");
    state.ready = false;
    cr_assert_eq(step(&state, NULL, 0).kind, MOVE_NONE);
    state.ready = true;
    state.configuration_committed = false;
    cr_assert_eq(step(&state, NULL, 0).kind, MOVE_NONE);
    map.version = 0;
    cr_assert_str_eq(next(SHARD, "LVV-", 0), "");
}

Test(move, a_shard_promotes_only_once_the_map_has_its_configuration)
{
    struct group_state state = state_of(SHARD, "LVR");

    aim(SHARD, "TTT");
    state.configuration_index = 20;
    map.groups[SHARD].index = 19;
    cr_assert_str_eq(text_of(step(&state, NULL, 0)), "");
    map.groups[SHARD].index = 20;
    cr_assert_str_eq(text_of(step(&state, NULL, 0)), "promote 3");
    aim(META, "TTT");
    state.number = META;
    cr_assert_str_eq(text_of(step(&state, NULL, 0)), "promote 3");
}

Test(move, a_leader_outside_the_target_goes_last_and_hands_over)
{
    aim(SHARD, "--TTT");
    cr_assert_str_eq(next(SHARD, "LVVVV", 0), "remove 2");
    cr_assert_str_eq(next(SHARD, "L-VVV", 0), "transfer 5");
    cr_assert_str_eq(next(SHARD, "L-VVx", 0), "transfer 3");
    cr_assert_str_eq(next(SHARD, "L-vvx", 0), "");
}

Test(move, removes_an_offline_voter_only_when_its_replacement_votes)
{
    aim(SHARD, "TT-T");
    cr_assert_str_eq(next(SHARD, "LVxR", 0), "promote 4");
    cr_assert_str_eq(next(SHARD, "LVxV", 0), "remove 3");
}

Test(move, removes_a_dead_voter_only_when_its_replacement_is_ready)
{
    aim(SHARD, "TT-T");
    map.nodes[2].dead = true;
    cr_assert_str_eq(next(SHARD, "LVx-", 0), "add 4");
    cr_assert_str_eq(next(SHARD, "LVxr", 0), "");
    cr_assert_str_eq(next(SHARD, "LVxR", 0), "remove 3");
    cr_assert_str_eq(next(SHARD, "LV-R", 0), "promote 4");
}

Test(move, never_leaves_voters_without_a_quorum_that_has_caught_up)
{
    aim(SHARD, "T-T-");
    cr_assert_str_eq(next(SHARD, "LVx-", 0), "");
    aim(SHARD, "T---");
    cr_assert_str_eq(next(SHARD, "LVx-", 0), "remove 3");
    cr_assert_str_eq(next(SHARD, "LV--", 0), "remove 2");
    aim(SHARD, "TTTT");
    cr_assert_str_eq(next(SHARD, "LvxR", 0), "");
    cr_assert_str_eq(next(SHARD, "LVxR", 0), "promote 4");
}

Test(move, removes_a_learner_that_is_no_longer_wanted_first)
{
    aim(SHARD, "TT--T");
    cr_assert_str_eq(next(SHARD, "LVVr-", 0), "remove 4");
}

Test(move, removes_a_member_that_lost_its_log_once)
{
    struct group_state state = state_of(SHARD, "LVv");

    aim(SHARD, "TTT");
    cr_assert_str_eq(next(SHARD, "LVx", 3), "remove 3");
    cr_assert_str_eq(next(SHARD, "LV-", 3), "add 3");
    cr_assert_str_eq(next(SHARD, "LVn", 3), "");
    cr_assert_str_eq(next(SHARD, "LVR", 3), "remove 3");
    cr_assert_str_eq(next(SHARD, "LxV", 3), "", "no quorum would be left");
    cr_assert_str_eq(next(SHARD, "LVV", 1), "");
    state.peers[2].forgot = true;
    cr_assert_str_eq(text_of(step(&state, NULL, 0)), "remove 3");
}

Test(move, two_of_five_that_lost_their_logs_do_not_wait_for_each_other)
{
    static const uint64_t lost[] = {4, 5};
    static const char *const steps[][2] = {
        {"LVVxx", "remove 4"}, {"LVV-x", "remove 5"}, {"LVV--", "add 4"}, {"LVVn-", "add 5"}};

    aim(SHARD, "TTTTT");
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        struct group_state state = state_of(SHARD, steps[i][0]);

        cr_assert_str_eq(text_of(step(&state, lost, 2)), steps[i][1]);
    }
}

Test(move, the_meta_group_has_every_node_of_the_map_and_no_other)
{
    aim(META, "TT--T");
    cr_assert_str_eq(next(META, "LVV--", 0), "add 5");
    cr_assert_str_eq(next(META, "LVV-R", 0), "add 4");
    cr_assert_str_eq(next(META, "LVVnR", 0), "promote 5");
    cr_assert_str_eq(next(META, "LVxnR", 0), "promote 5");
    cr_assert_str_eq(next(META, "LVVnV", 0), "demote 3");
    cr_assert_str_eq(next(META, "LVRnV", 0), "");
    cr_assert_str_eq(next(META, "LVRRV", 3), "remove 3");
    cr_assert_str_eq(next(META, "LVRRVr", 0), "remove 6");
    cr_assert_str_eq(next(META, "LVRRVx", 0), "remove 6");
    map.nodes[3].dead = true;
    cr_assert_str_eq(next(META, "LVR-V", 0), "");
}

Test(move, an_arbiter_neither_moves_a_shard_nor_succeeds_its_leader)
{
    aim(SHARD, "-TTT");
    map.nodes[1].arbiter = true;
    cr_assert_str_eq(next(SHARD, "LRRV", 0), "promote 3");
    cr_assert_str_eq(next(SHARD, "LVVx", 0), "transfer 3");
    cr_assert_str_eq(next(SHARD, "VLVV", 0), "");
}

Test(move, admits_only_a_committed_learner_that_has_acknowledged_nothing)
{
    struct group_state state = state_of(SHARD, "Lxrn");

    state.peers[1].match = 0;
    for (uint64_t server = 1; server <= 5; server++)
        cr_assert_eq(move_admits(&state, server), server == 4);
    state.configuration_committed = false;
    cr_assert_not(move_admits(&state, 4));
    state.configuration_committed = true;
    state.ready = false;
    cr_assert_not(move_admits(&state, 4));
}

Test(move, a_replica_is_dropped_only_after_its_removal_is_reported)
{
    struct group_state state = {.number = SHARD, .server = 3, .configuration_index = 10};
    struct site_group *group = &map.groups[SHARD];

    aim(SHARD, "TT-");
    group->index = 10;
    group->voters = set_of("TTT", "T");
    cr_assert_not(move_may_drop(&map, NULL, &state));
    group->voters = group->target;
    group->learners = site_bit(2);
    cr_assert_not(move_may_drop(&map, NULL, &state));
    group->learners = 0;
    cr_assert(move_may_drop(&map, NULL, &state));

    group->index = 9;
    cr_assert_not(move_may_drop(&map, NULL, &state), "it was added since");
    group->index = 11;
    group->target |= site_bit(2);
    cr_assert_not(move_may_drop(&map, NULL, &state), "it is about to be added again");
    aim(SHARD, "TT");
    group->index = 11;
    cr_assert_not(move_may_drop(&map, NULL, &state), "a retired node keeps its files");
    aim(META, "TT-");
    map.groups[META].index = 11;
    state.number = META;
    cr_assert_not(move_may_drop(&map, NULL, &state));
}

Test(move, a_report_supersedes_a_configuration_that_the_map_never_saw)
{
    struct group_state state = {
        .number = SHARD, .server = 3, .term = 5, .last_term = 4, .configuration_index = 10};
    struct group_report report = {.term = 4, .map_version = 5, .index = 9, .voters = 3};

    aim(SHARD, "TT-");
    cr_assert_not(move_may_drop(&map, &report, &state));
    report.index = 11;
    cr_assert(move_may_drop(&map, &report, &state));
    report.index = 9;
    report.term = 5;
    cr_assert(move_may_drop(&map, &report, &state));

    report.learners = site_bit(2);
    cr_assert_not(move_may_drop(&map, &report, &state));
    report.learners = 0;
    report.map_version = 4;
    cr_assert_not(move_may_drop(&map, &report, &state), "its sets are of another map");
    report.map_version = 5;
    report.index = 0;
    cr_assert_not(move_may_drop(&map, &report, &state), "it is not committed");
}

/* ---- Verification -------------------------------------------------------------------------- */

static struct move_round verification;

static const char *tick(uint32_t group, const char *members, uint64_t now_ms)
{
    struct group_state state = state_of(group, members);
    struct move move = move_next(&map, &state, NULL, 0, &verification);

    move_update_round(&map, &state, move.kind, now_ms, &verification);
    return text_of(move);
}

Test(move, one_round_verifies_the_replicas_that_stay_for_all_removals)
{
    aim(SHARD, "TT-T-");
    cr_assert_str_eq(tick(SHARD, "LVVVV", 100), "verify");
    cr_assert_str_eq(tick(SHARD, "LVVVV", 200), "verify");
    cr_assert(verification.began_ms == 100 && verification.count == 3 &&
              verification.nodes[2] == 4);
    verification.verified = true;
    cr_assert_str_eq(tick(SHARD, "LVVVV", 300), "remove 3");
    cr_assert_str_eq(tick(SHARD, "LV-VV", 400), "remove 5");
    cr_assert_str_eq(tick(SHARD, "LV-V-", 500), "");
    cr_assert_eq(verification.count, 0);
}

Test(move, a_round_begins_again_if_other_nodes_stay_or_the_move_stalls)
{
    aim(SHARD, "TT-T");
    cr_assert_str_eq(tick(SHARD, "LxVV", 100), "verify");
    cr_assert_eq(verification.count, 2);
    verification.verified = true;
    cr_assert_str_eq(tick(SHARD, "LVVV", 200), "verify");
    cr_assert(verification.began_ms == 200 && !verification.verified);
    verification.verified = true;
    cr_assert_str_eq(tick(SHARD, "LvVv", 300), "");
    cr_assert_str_eq(tick(SHARD, "LvVv", 200 + MOVE_ROUND_PAUSE_MS), "");
    cr_assert_str_eq(tick(SHARD, "LVVV", 300 + MOVE_ROUND_PAUSE_MS), "verify");
}

Test(move, a_round_outlasts_nodes_that_are_often_offline_or_behind_for_a_moment)
{
    uint64_t now_ms = 100;

    aim(SHARD, "TT-T");
    for (; now_ms < 10 * MOVE_ROUND_PAUSE_MS; now_ms += 1000) {
        cr_assert_str_eq(tick(SHARD, "LVVV", now_ms), "verify");
        cr_assert_str_eq(tick(SHARD, "LxVV", now_ms + 100), "verify");
        cr_assert_str_eq(tick(SHARD, "LVVx", now_ms + 200), "verify");
        cr_assert_str_eq(tick(SHARD, "LvVv", now_ms + 300), "");
        cr_assert(verification.began_ms == 100 && verification.count == 3);
    }
    verification.verified = true;
    cr_assert_str_eq(tick(SHARD, "LVVV", now_ms), "remove 3");
}

Test(move, a_round_begins_again_without_a_node_that_stays_offline)
{
    aim(SHARD, "TT-T");
    cr_assert_str_eq(tick(SHARD, "LVVV", 100), "verify");
    cr_assert_str_eq(tick(SHARD, "LxVV", 99 + MOVE_ROUND_PAUSE_MS), "verify");
    cr_assert_eq(verification.count, 3);
    cr_assert_str_eq(tick(SHARD, "LxVV", 100 + MOVE_ROUND_PAUSE_MS), "verify");
    cr_assert(verification.began_ms == 100 + MOVE_ROUND_PAUSE_MS && verification.count == 2);
    verification.verified = true;
    cr_assert_str_eq(tick(SHARD, "LxVV", 200 + MOVE_ROUND_PAUSE_MS), "remove 3");
}

Test(move, only_a_copy_of_a_shard_needs_a_round)
{
    aim(META, "TT-");
    cr_assert_str_eq(tick(META, "LVV", 100), "demote 3");
    aim(SHARD, "TT-");
    map.nodes[2].arbiter = true;
    cr_assert_str_eq(tick(SHARD, "LVV", 100), "remove 3");
}

Test(move, a_dead_node_that_an_arbiter_replaces_is_removed_after_a_round)
{
    aim(SHARD, "TT-T");
    map.nodes[2].dead = map.nodes[3].arbiter = true;
    cr_assert_str_eq(tick(SHARD, "LVxR", 100), "promote 4");
    cr_assert_str_eq(tick(SHARD, "LVxV", 200), "verify");
    cr_assert_eq(verification.count, 2);
}

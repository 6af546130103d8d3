/*
 * Which node succeeds a leader that leaves: never one that is leaving too, and one with corrupt
 * files only if there is no other. The groups and the peers' reports are mocked.
 */
#include <criterion/criterion.h>
#include <string.h>

#include "node/cluster/replica/replica_internal.h"
#include "tests/unit/node/cluster/replica/group_fake.h"

enum { HERE = 1, NODES = 3, NOBODY = 0 };

static struct node node;
static struct worker worker = {.node = &node};

static unsigned resets;

void links_discard_backlog(struct links *links)
{
    (void)links;
    resets++;
}

static struct peer_health *health_of(uint64_t server)
{
    return &node.members.list[server - 1].health;
}

static uint64_t successor_of(uint32_t group)
{
    struct replica replica = {.worker = &worker, .number = group};

    state.number = group;
    moved_to = NOBODY;
    return replica_hand_over(&replica) ? moved_to : NOBODY;
}

static void begin(void)
{
    state = (struct group_state){.server = HERE, .leading = true, .servers = NODES};
    for (uint32_t i = 0; i < NODES; i++) {
        state.peers[i].server = i + 1;
        state.peers[i].online = true;
        node.members.list[i].id = i + 1;
        node.members.list[i].health.reported_ms = now_ms;
    }
    node.members.count = NODES;
}

/* A site with more nodes than replicas, in which node 1 is the home of every group. */
static void grow(void)
{
    struct site_map *map = &node.members.map;

    node.members.version = map->version = 1;
    map->settings.replicas = 1;
    map->node_count = NODES;
    for (uint32_t at = 0; at < NODES; at++) {
        map->nodes[at].id = at + 1;
        map->groups[at].target = 7;
    }
}

Test(replica_hand_over, spreads_the_groups_over_the_others)
{
    begin();
    grow();
    cr_assert_eq(successor_of(1), 2);
    cr_assert_eq(successor_of(2), 3);
    health_of(2)->corrupt[1] = true;
    cr_assert_eq(successor_of(1), 3);
    transfer_says = ERR_BUSY;
    cr_assert_eq(successor_of(1), 3, "a transfer that is under way is no reason to give up");
    state.leading = false;
    cr_assert_eq(successor_of(1), NOBODY);
}

Test(replica_hand_over, prefers_a_corrupt_server_to_none_but_none_that_leaves)
{
    begin();
    health_of(2)->corrupt[1] = health_of(3)->corrupt[1] = true;
    state.peers[1].match = 5;
    state.peers[2].match = 7;
    cr_assert_eq(successor_of(1), 3, "it has more");
    health_of(3)->seal_request[1] = PEER_HEALTH_DECLINES;
    cr_assert_eq(successor_of(1), 2);
    state.peers[1].non_voting = true;
    cr_assert_eq(successor_of(1), NOBODY);
    state.peers[1].non_voting = false;
    state.peers[1].online = false;
    cr_assert_eq(successor_of(1), NOBODY);
}

Test(replica_hand_over, with_brokers_the_meta_group_moves_only_for_them_and_in_turn)
{
    struct replica replica = {.worker = &worker, .number = META_GROUP, .led_since_ms = 1};

    begin();
    grow();
    now_ms += 10000;
    for (uint64_t server = 1; server <= NODES; server++)
        health_of(server)->reported_ms = now_ms;
    state.server = 2;
    replica_balance(&replica, &state, now_ms);
    cr_assert_eq(moved_to, 1, "the preferred leader");
    moved_to = NOBODY;
    replica.sent_home_ms = 0;
    node.options.mqtt.broker_count = 1;
    replica_balance(&replica, &state, now_ms);
    cr_assert_eq(moved_to, NOBODY);
    for (state.server = 1; state.server <= NODES; state.server++) {
        replica.tasks.unreachable_broker = "hall";
        replica_balance(&replica, &state, now_ms);
        cr_assert_eq(moved_to, state.server % NODES + 1);
    }
    cr_assert_eq(replica.tasks.left_for_broker_ms, now_ms);
    state.server = 1;
    state.peers[1].online = state.peers[2].online = false;
    replica.tasks.unreachable_broker = "hall";
    replica_balance(&replica, &state, now_ms + 1);
    cr_assert_eq(replica.tasks.left_for_broker_ms, now_ms, "without a successor, no pause begins");
}

/* Otherwise a transfer to or from this node would wait for the schedule of its write budget. */
Test(replica_hand_over, each_paced_turn_checks_whether_the_group_needs_its_log)
{
    static const struct replica_ops ops;
    static _Atomic uint64_t leaders[1];
    static atomic_bool takes_writes[1];
    struct replica replica = {.worker = &worker, .ops = &ops, .startup.done = true};

    begin();
    node.leaders = leaders;
    node.takes_writes = takes_writes;
    worker.pacing.schedule.interval_ms = 100;
    replica_end_turn(&replica, now_ms);
    cr_assert(is_paced);
    cr_assert_eq(log_checks, 1);
    worker.pacing.schedule.interval_ms = 0;
    replica_end_turn(&replica, now_ms);
    cr_assert_not(is_paced);
    cr_assert_eq(log_checks, 1);
}

static struct replica balanced = {.worker = &worker};

static uint64_t balance(uint64_t leader, uint32_t group)
{
    now_ms += 10000;
    for (uint64_t server = 1; server <= NODES; server++)
        health_of(server)->reported_ms = now_ms;
    balanced.number = state.number = group;
    balanced.led_since_ms = 1;
    state.server = leader;
    moved_to = NOBODY;
    replica_balance(&balanced, &state, now_ms);
    return moved_to;
}

Test(replica_hand_over, the_meta_group_goes_to_a_node_with_valid_rule_files_and_stays)
{
    begin();
    grow();
    balanced.tasks.invalid_rule_files = 1;
    cr_assert_eq(balance(1, META_GROUP), NOBODY, "no node is known to be better");
    cr_assert_eq(balance(2, META_GROUP), 1, "some rules are better than none");
    balanced.tasks.valid_rule_files = 4;
    cr_assert_eq(balance(1, META_GROUP), 3);
    cr_assert_eq(balance(3, META_GROUP), NOBODY);
    node.options.mqtt.broker_count = 1;
    cr_assert_eq(balance(1, META_GROUP), NOBODY, "it has come back for a broker");
    node.options.mqtt.broker_count = 0;
    balanced.tasks.invalid_rule_files = 0;
    cr_assert_eq(balance(3, META_GROUP), 1);
}

Test(replica_hand_over, the_meta_group_leaves_a_node_without_the_stored_settings_and_stays_away)
{
    begin();
    grow();
    balanced.tasks.without_settings = 7;
    cr_assert_eq(balance(1, META_GROUP), NOBODY, "no node is better");
    balanced.tasks.without_settings = 3;
    cr_assert_eq(balance(1, META_GROUP), 3);
    cr_assert_eq(balance(3, META_GROUP), NOBODY);
    balanced.tasks.without_settings = 0;
    cr_assert_eq(balance(3, META_GROUP), 1);
}

Test(replica_hand_over, an_unwell_leader_leaves_for_a_better_node_that_will_keep_the_group)
{
    begin();
    health_of(HERE)->rating = PEER_UNWELL;
    cr_assert_eq(balance(HERE, META_GROUP), NOBODY);
    health_of(2)->rating = health_of(3)->rating = PEER_BETTER;
    cr_assert_eq(balance(HERE, META_GROUP), 2);
    balanced.tasks.valid_rule_files = 1;
    balanced.tasks.invalid_rule_files = 2;
    cr_assert_eq(balance(HERE, META_GROUP), 3);
    node.options.mqtt.broker_count = 1;
    balanced.left_ms = 0;
    cr_assert_eq(balance(HERE, META_GROUP), NOBODY, "a cut link does not end the subscriptions");
    balanced.unwell_ms = 0;
    health_of(HERE)->rating |= PEER_SLOW;
    cr_assert_eq(balance(HERE, META_GROUP), 3);
    balanced.unwell_ms = 0;
    cr_assert_eq(balance(HERE, META_GROUP), NOBODY, "it has come back for a broker");
}

Test(replica_hand_over, a_slow_leader_whose_transfer_fails_resigns_if_it_can_be_spared)
{
    begin();
    health_of(HERE)->rating = PEER_UNWELL;
    health_of(2)->rating = PEER_BETTER;
    cr_assert_eq(balance(HERE, 1), 2);
    cr_assert_eq(balance(HERE, 1), 2, "it is not slow");
    health_of(HERE)->rating |= PEER_SLOW;
    state.peers[2].online = false;
    cr_assert_eq(balance(HERE, 1), 2, "the others are no quorum");
    cr_assert_eq(resignations, 0);
    state.peers[2].online = true;
    cr_assert_eq(balance(HERE, 1), NOBODY);
    cr_assert_eq(balance(HERE, 1), 2, "it has just resigned");
    cr_assert(resignations == 1 && resets == 1);
}

Test(replica_hand_over, a_former_leader_discards_its_backlog_once_if_no_other_appears)
{
    node.options.raft.election_ms = 300;
    for (int has_leader = 1; has_leader >= 0; has_leader--) {
        balanced.deposed_ms = now_ms;
        state.leader = 0;
        replica_end_backlog(&balanced, &state, now_ms + 599);
        cr_assert_eq(resets, 0);
        state.leader = has_leader ? 2 : 0;
        replica_end_backlog(&balanced, &state, now_ms + 600);
        state.leader = 0;
        replica_end_backlog(&balanced, &state, now_ms + 700);
        cr_assert_eq(resets, has_leader ? 0 : 1);
    }
}

/*
 * How a leader carries out the steps of a move, and when a replica closes. The steps are mocked.
 */
#include "node/cluster/health/trust.h"
#include "node/cluster/membership/move.h"
#include "node/cluster/repair/state/rejoin.h"
#include "tests/unit/node/cluster/replica/group_fake.h"

enum { SELF = 1, PREFERRED = 2, OTHER = 3, GROUP = 1, ELECTION_MS = 300 };

static struct node node = {.server = SELF, .groups = 2, .worker_count = 1};
static struct worker worker = {.node = &node};
static struct replica replica = {.number = GROUP, .worker = &worker};
static struct site_map map = {.site = 1, .version = 1, .node_count = 3, .group_count = 2};

static struct move next_move;
static uint32_t lost_seen; /* How many nodes the last step was told of. */
static bool may_drop, map_is_applied;
static unsigned removals, closes;

struct move move_tick(struct group *group, const struct site_map *of, const uint64_t *lost,
                      uint32_t lost_count, uint64_t at_ms, struct move_round *round)
{
    (void)at_ms;
    (void)round;
    (void)group;
    (void)of;
    (void)lost;
    lost_seen = lost_count;
    return next_move;
}

bool move_may_drop(const struct site_map *of, const struct group_report *report,
                   const struct group_state *own)
{
    (void)of;
    (void)report;
    (void)own;
    return may_drop;
}

const char *move_text(const struct move *move)
{
    (void)move;
    return "step";
}

uint32_t trust_refused(const struct node *of, bool begun)
{
    (void)of;
    (void)begun;
    return 0;
}
bool trust_has(const struct node *of, uint64_t server)
{
    (void)of;
    (void)server;
    return true;
}

bool trust_map_is_applied(const struct node *of)
{
    (void)of;
    return map_is_applied;
}

void rejoin_wake(struct rejoin *rejoin)
{
    (void)rejoin;
}

uint64_t rejoin_leader(const struct rejoin *rejoin, uint32_t group)
{
    (void)rejoin;
    (void)group;
    return 0;
}

void rejoin_removed(struct rejoin *rejoin, uint32_t group)
{
    (void)rejoin;
    cr_assert_eq(group, GROUP);
    removals++;
}

void replica_close(struct replica *of)
{
    (void)of;
    closes++;
}

/* This node leads, and is the only voter outside the target. */
static void set_up(void)
{
    state = (struct group_state){.number = GROUP, .server = SELF, .leading = true, .servers = 3};
    for (uint32_t at = 0; at < 3; at++) {
        node.members.list[at].id = map.nodes[at].id = at + 1;
        state.peers[at] =
            (struct group_member){.server = at + 1, .online = true, .caught_up = true};
    }
    node.members.count = 3;
    node.options.raft.election_ms = ELECTION_MS;
    map.settings.replicas = 2;
    map.groups[0] = (struct site_group){.target = 7};
    map.groups[GROUP] = (struct site_group){.target = 6, .leader = PREFERRED - 1};
    cr_assert(members_set_map(&node.members, &map));
    next_move = (struct move){.kind = MOVE_TRANSFER, .server = PREFERRED};
}

TestSuite(replica_move, .init = set_up);

static void decline(uint64_t server)
{
    struct peer_health *health = &node.members.list[server - 1].health;

    health->seal_request[GROUP] = PEER_HEALTH_DECLINES;
    health->reported_ms = now_ms;
}

/* The node that a tick after `ms` transfers leadership to; 0: none. */
static uint64_t tick_after(uint64_t ms)
{
    now_ms += ms;
    moved_to = 0;
    (void)replica_move(&replica, &map, &state, now_ms);
    return moved_to;
}

Test(replica_move, a_leader_that_leaves_tries_the_preferred_node_and_then_another)
{
    cr_assert_eq(tick_after(0), PREFERRED);
    cr_assert_eq(tick_after(ELECTION_MS), 0);
    cr_assert_eq(tick_after(ELECTION_MS), OTHER);
}

Test(replica_move, a_leader_that_leaves_skips_nodes_that_decline)
{
    decline(PREFERRED);
    decline(OTHER);
    cr_assert_eq(tick_after(0), 0);
    node.members.list[OTHER - 1].health.seal_request[GROUP] = 0;
    cr_assert_eq(tick_after(0), OTHER);
}

Test(replica_move, the_only_successor_is_retried_seldom)
{
    map.groups[GROUP].target = site_bit(PREFERRED - 1);
    cr_assert_eq(tick_after(0), PREFERRED);
    cr_assert_eq(tick_after(2 * ELECTION_MS), 0);
    cr_assert_eq(tick_after(3000), PREFERRED);
}

Test(replica_move, a_member_counts_as_lost_only_while_it_is_silent)
{
    next_move.kind = MOVE_NONE;
    replica.lost[replica.lost_count++] = OTHER;
    state.peers[OTHER - 1].online = false;
    (void)tick_after(100);
    state.peers[OTHER - 1].online = true;
    (void)tick_after(100);
    cr_assert_eq(lost_seen, 1);
    (void)tick_after(100);
    cr_assert_eq(lost_seen, 0);
}

Test(replica_move, a_removed_replica_closes_only_on_a_map_that_the_meta_group_has_applied)
{
    map_is_applied = true;
    replica_check_removed(&replica, &map, &state);
    may_drop = true;
    map_is_applied = false;
    replica_check_removed(&replica, &map, &state);
    cr_assert_eq(closes, 0);
    map_is_applied = true;
    replica_check_removed(&replica, &map, &state);
    cr_assert(closes == 1 && removals == 1);
}

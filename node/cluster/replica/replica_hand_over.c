/*
 * When a leader transfers its group to another node. node/cluster/membership/leadership.h decides
 * to which.
 *
 *    the node is drained or stopping   at once, to any node that can lead
 *    its disk is unhealthy             the same, but only if the group can spare this node
 *    it has corrupt files              to a healthy node only
 *    it lacks the stored settings      the meta group, to a healthy node that has applied them
 *    its rule files have errors        the meta group, to a healthy node whose files have none
 *    it cannot reach an MQTT broker    the meta group, to the next healthy node
 *    it is slow, or misses some node   to a better one (node/cluster/membership/leader_health.h)
 *    none of these                     to the group's home, if that is healthy
 *
 * In the first two cases the node also declines to lead (node/cluster/health/peer_reports.h), so
 * that the others do not return the group. With mqtt.brokers, the meta group has no home: that node
 * may be unable to reach a broker, and every transfer interrupts the subscriptions. Nor do the last
 * two cases give the meta group to a node that would return it for its settings or rule files.
 */
#include <inttypes.h>

#include "node/cluster/health/disk_watch.h"
#include "node/cluster/membership/leadership.h"
#include "node/cluster/replica/replica_internal.h"
#include "replication/raft/group_disk.h"
#include "storage/base/log_line.h"

/* The pause between two attempts to transfer leadership, each of which ends within an election
 * timeout. */
enum { LEAVE_AGAIN_MS = 1000 };
/* The group may come back because the other nodes cannot reach a broker, which matters more. */
enum { STAY_WITH_BROKERS_MS = 10 * 60 * 1000 };
/* A node that steps down may win the election again, and each one holds up writes. */
enum { RESIGN_AGAIN_MS = 30000 };

static const char *reason(const struct node *node, uint32_t group)
{
    if (node_leaves(node))
        return "this node is drained";
    if (atomic_load(&node->disk_state.full))
        return "this node's disk is full";
    return atomic_load(&node->seals_fail[group]) ? "seals are failing on this node"
                                                 : "this node's disk is slow";
}

bool replica_hand_over(struct replica *replica)
{
    const struct node *node = replica->worker->node;
    struct group_state state;
    uint64_t server;

    group_state(replica->group, &state);
    if (!state.leading)
        return false;
    server = leadership_any_successor(&node->members, &state, worker_now_ms());
    if (server == 0)
        return false;
    if (replica_transfer(replica, server) != ERR_OK)
        return true; /* An earlier transfer is in progress. */
    if (!atomic_load_explicit(&node->stopping, memory_order_relaxed))
        log_info("group=%" PRIu32 " transferring leadership to node %" PRIu64 " because %s",
                 replica->number, server, reason(node, replica->number));
    return true;
}

bool replica_avoid_disk(struct replica *replica, const struct group_state *state, uint64_t now_ms)
{
    const struct node *node = replica->worker->node;
    bool unfit = disk_watch_is_unfit(node, replica->number);

    group_set_shy(replica->group, unfit);
    /* A failed attempt blocks writes for an election timeout, so let them proceed between
     * attempts. */
    if (unfit && disk_health_can_be_spared(state) &&
        now_ms - replica->left_ms >= 2 * (uint64_t)node->options.raft.election_ms &&
        replica_hand_over(replica))
        replica->left_ms = now_ms;
    return unfit;
}

void replica_leave(struct replica *replica, const struct group_state *state, uint64_t now_ms)
{
    const struct node *node = replica->worker->node;
    uint64_t server = leadership_healthy_successor(&node->members, state, now_ms);

    if (server == 0 || now_ms - replica->left_ms < LEAVE_AGAIN_MS)
        return;
    replica->left_ms = now_ms;
    if (replica_transfer(replica, server) == ERR_OK)
        log_info("group=%u transferring leadership to node %" PRIu64
                 " because this node has corrupt files",
                 replica->number, server);
}

static void follow_brokers(struct replica *replica, const struct group_state *state,
                           uint64_t now_ms)
{
    struct node *node = replica->worker->node;
    uint64_t server = leadership_next_successor(&node->members, state, now_ms);

    if (server == 0 || replica_transfer(replica, server) != ERR_OK)
        return;
    log_info("group=%u transferring leadership to node %" PRIu64
             " because this node cannot reach MQTT broker %s",
             replica->number, server, replica->tasks.unreachable_broker);
    replica->tasks.unreachable_broker = NULL;
    replica->tasks.left_for_broker_ms = now_ms;
}

/* `slots` is one of the sets in struct replica_tasks. */
static bool is_among(const struct node *node, uint64_t slots, uint64_t server)
{
    int slot = members_slot(&node->members, server);

    return slot >= 0 && (slots >> slot & 1) != 0;
}

static bool follows_brokers(const struct replica *replica)
{
    return replica->number == META_GROUP && worker_options(replica->worker)->mqtt.broker_count > 0;
}

/* Transfer to `server`, unless that is 0 or the last attempt is too recent. Returns whether a
 * transfer was tried. */
static bool leave_for(struct replica *replica, uint64_t server, uint64_t pause_ms, const char *why,
                      uint64_t now_ms)
{
    if (follows_brokers(replica))
        pause_ms = STAY_WITH_BROKERS_MS;
    if (server == 0 || (replica->left_ms != 0 && now_ms - replica->left_ms < pause_ms))
        return false;
    replica->left_ms = now_ms;
    if (replica_transfer(replica, server) == ERR_OK)
        log_info("group=%u transferring leadership to node %" PRIu64 " because %s", replica->number,
                 server, why);
    return true;
}

/* The group's state, in which only the peers in `slots` are online. */
static struct group_state limit_to(const struct node *node, const struct group_state *state,
                                   uint64_t slots)
{
    struct group_state among = *state;

    for (uint32_t i = 0; i < among.servers; i++)
        among.peers[i].online &= is_among(node, slots, among.peers[i].server);
    return among;
}

/* The meta leader evaluates the rules and creates databases, so it should have all rule files and
 * the stored settings. Returns whether a transfer was tried. */
static bool leave_tasks(struct replica *replica, const struct group_state *state, uint64_t now_ms)
{
    const struct node *node = replica->worker->node;
    const struct replica_tasks *tasks = &replica->tasks;
    bool lacks_settings = is_among(node, tasks->without_settings, state->server);
    struct group_state among;

    if (!lacks_settings && !is_among(node, tasks->invalid_rule_files, state->server))
        return false;
    among =
        limit_to(node, state, lacks_settings ? ~tasks->without_settings : tasks->valid_rule_files);
    return leave_for(replica, leadership_healthy_successor(&node->members, &among, now_ms),
                     LEADERSHIP_RETRY_MS,
                     lacks_settings ? "this node cannot apply the stored settings"
                                    : "this node's rule files have errors",
                     now_ms);
}

/* The slots of the nodes that would not return the group by the rule above. */
static uint64_t keepers(const struct replica *replica, const struct group_state *state)
{
    const struct node *node = replica->worker->node;
    const struct replica_tasks *tasks = &replica->tasks;
    bool has_rules = is_among(node, tasks->valid_rule_files, state->server);

    return ~(tasks->without_settings | (has_rules ? tasks->invalid_rule_files : 0));
}

void replica_end_backlog(struct replica *replica, const struct group_state *state, uint64_t now_ms)
{
    uint64_t wait_ms = 2 * (uint64_t)replica->worker->node->options.raft.election_ms;

    if (replica->deposed_ms == 0 || (state->leader == 0 && now_ms < replica->deposed_ms + wait_ms))
        return;
    replica->deposed_ms = 0;
    if (state->leader == 0)
        links_discard_backlog(replica->worker->links);
}

/* A transfer waits behind all that is queued for a full link, which can take many seconds. */
static bool resign_if_stuck(struct replica *replica, const struct group_state *among,
                            uint64_t now_ms)
{
    const struct node *node = replica->worker->node;

    if (replica->unwell_ms == 0 || !leadership_is_slow(&node->members) ||
        now_ms < replica->unwell_ms + 2 * (uint64_t)node->options.raft.election_ms ||
        (replica->resigned_ms != 0 && now_ms < replica->resigned_ms + RESIGN_AGAIN_MS) ||
        !disk_health_can_be_spared(among))
        return false;
    log_info("group=%u stepping down because this node is too slow to transfer leadership",
             replica->number);
    replica->resigned_ms = now_ms;
    group_resign(replica->group);
    links_discard_backlog(replica->worker->links);
    return true;
}

static void leave_unwell(struct replica *replica, const struct group_state *among, uint64_t now_ms)
{
    const struct members *members = &replica->worker->node->members;

    /* One node without a meta leader is better than a subscriber that may not reach the brokers. */
    if (follows_brokers(replica) && !leadership_is_slow(members))
        return;
    if (!resign_if_stuck(replica, among, now_ms) &&
        leave_for(replica, leadership_better_successor(members, among, now_ms), LEAVE_AGAIN_MS,
                  leadership_is_slow(members) ? "this node responds much more slowly"
                                              : "this node reaches fewer nodes",
                  now_ms) &&
        replica->unwell_ms == 0)
        replica->unwell_ms = now_ms;
}

static void send_home(struct replica *replica, const struct group_state *among, uint64_t now_ms)
{
    /* Chance decides the first election of a new site. Its winner has displaced nobody, so it need
     * not wait, and the leaders are in their places before clients begin. */
    bool is_first = among->term <= LEADERSHIP_FIRST_TERM;
    uint64_t home = leadership_rebalance(&replica->worker->node->members, among, now_ms);

    if (home == 0 || replica->led_since_ms == 0 ||
        (!is_first && now_ms < replica->led_since_ms + LEADERSHIP_SETTLE_MS) ||
        (replica->sent_home_ms != 0 && now_ms < replica->sent_home_ms + LEADERSHIP_RETRY_MS))
        return;
    replica->sent_home_ms = now_ms;
    if (replica_transfer(replica, home) == ERR_OK)
        log_info("group=%u transferring leadership to the preferred leader, node %" PRIu64,
                 replica->number, home);
}

void replica_balance(struct replica *replica, const struct group_state *state, uint64_t now_ms)
{
    const struct node *node = replica->worker->node;
    bool is_unwell = leadership_is_unwell(&node->members);
    struct group_state among;

    if (!is_unwell)
        replica->unwell_ms = 0;
    if (group_is_moving(replica->group) || leave_tasks(replica, state, now_ms))
        return;
    among = limit_to(node, state, keepers(replica, state));
    if (replica->tasks.unreachable_broker != NULL)
        follow_brokers(replica, state, now_ms);
    else if (is_unwell)
        leave_unwell(replica, &among, now_ms);
    else if (!follows_brokers(replica))
        send_home(replica, &among, now_ms);
}

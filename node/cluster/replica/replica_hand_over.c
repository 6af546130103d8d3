/*
 * When a leader transfers its group to another node. node/cluster/membership/leadership.h decides
 * to which.
 *
 *    the node is drained or stopping   at once, to any node that can lead
 *    its disk is unhealthy             the same, but only if the group can spare this node
 *    it has corrupt files              to a healthy node only
 *    it cannot reach an MQTT broker    the meta group, to the next healthy node
 *    it lacks the stored settings      the meta group, to a healthy node that has applied them
 *    its rule files have errors        the meta group, to a healthy node whose files have none
 *    none of these                     to the preferred leader or its stand-in, if that is healthy
 *
 * In the first two cases the node also declines to lead (node/cluster/health/peer_reports.h), so
 * that the others do not return the group. With mqtt.brokers, the meta group has no preferred
 * leader: that node may be unable to reach a broker, and every transfer interrupts the
 * subscriptions. Nor does a node with valid rule files return the meta group to one with errors,
 * nor any node to one that lacks the stored settings.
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
enum { RULES_WITH_BROKERS_MS = 10 * 60 * 1000 };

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
    server = leadership_any_successor(&node->members, &state, node_level(node), worker_now_ms());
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
    uint64_t server = leadership_healthy_successor(&node->members, state, node_level(node), now_ms);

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
    uint64_t server;

    if (replica->tasks.unreachable_broker == NULL)
        return;
    server = leadership_next_successor(&node->members, state, now_ms);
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

/* The meta leader evaluates the rules and creates databases, so it should have all rule files and
 * the stored settings. Hand over to one of `slots`. Returns whether a transfer was tried. */
static bool leave_tasks(struct replica *replica, const struct group_state *state, uint64_t slots,
                        const char *why, uint64_t now_ms)
{
    const struct node *node = replica->worker->node;
    uint64_t pause_ms = worker_options(replica->worker)->mqtt.broker_count > 0
                            ? RULES_WITH_BROKERS_MS
                            : LEADERSHIP_REBALANCE_MS;
    struct group_state among = *state;
    uint64_t server;

    for (uint32_t i = 0; i < among.servers; i++)
        among.peers[i].online &= is_among(node, slots, among.peers[i].server);
    server = leadership_healthy_successor(&node->members, &among, node_level(node), now_ms);
    if (server == 0 || (replica->left_ms != 0 && now_ms - replica->left_ms < pause_ms))
        return false;
    replica->left_ms = now_ms;
    if (replica_transfer(replica, server) == ERR_OK)
        log_info("group=%u transferring leadership to node %" PRIu64 " because %s", replica->number,
                 server, why);
    return true;
}

void replica_balance(struct replica *replica, const struct group_state *state, uint64_t now_ms)
{
    const struct node *node = replica->worker->node;
    /* Chance decides the first election of a new site. Its winner has displaced nobody, so it need
     * not wait, and the leaders are in their places before clients begin. */
    bool is_first = state->term <= LEADERSHIP_FIRST_TERM && !replica->has_rebalanced;
    bool is_meta = replica->number == META_GROUP;
    uint64_t preferred;

    if (is_meta && is_among(node, replica->tasks.without_settings, state->server) &&
        leave_tasks(replica, state, ~replica->tasks.without_settings,
                    "this node cannot apply the stored settings", now_ms))
        return;
    if (is_meta && is_among(node, replica->tasks.invalid_rule_files, state->server) &&
        leave_tasks(replica, state, replica->tasks.valid_rule_files,
                    "this node's rule files have errors", now_ms))
        return;
    if (is_meta && worker_options(replica->worker)->mqtt.broker_count > 0) {
        follow_brokers(replica, state, now_ms);
        return;
    }
    if (replica->led_since_ms == 0 ||
        (!is_first && now_ms - replica->led_since_ms < LEADERSHIP_REBALANCE_MS))
        return;
    preferred = leadership_rebalance(&node->members, state, node_level(node), now_ms);
    if (preferred == 0 || is_among(node, replica->tasks.without_settings, preferred) ||
        (is_meta && is_among(node, replica->tasks.invalid_rule_files, preferred) &&
         is_among(node, replica->tasks.valid_rule_files, state->server)))
        return;
    replica->led_since_ms = now_ms; /* If the transfer fails, wait as long again. */
    replica->has_rebalanced = true;
    if (replica_transfer(replica, preferred) == ERR_OK)
        log_info("group=%u transferring leadership to the preferred leader, node %" PRIu64,
                 replica->number, preferred);
}

/*
 * What a replica does every 100 ms.
 */
#include "node/cluster/replica/replica_internal.h"
#include "node/cluster/replica/replica_verify.h"
#include "replication/raft/group_timeout.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"

enum { SEEK_TURN_MS = 100 };

/* Check what must hold outside the callbacks of the group, whose present state is `state`. */
static void check_invariants(const struct replica *replica, const struct group_state *state)
{
    bool runs = replica_runs(replica), leads = replica->led_since_ms != 0;

    DCHECK(node_hosts(replica->worker->node, replica->number) == (runs && !replica->is_arbiter));
    DCHECK(runs || !leads);
    DCHECK(leads || !state->ready);
    DCHECK(leads || replica->last_proposed == 0);
    DCHECK(leads || replica->reads == NULL);
    DCHECK(replica->last_proposed <= state->last);
    DCHECK(replica->ticket_accepted <= replica->ticket_issued);
    if (!runs)
        return;
    DCHECK(replica_progress(replica).applied == state->applied);
    DCHECK(replica_progress(replica).saved <= state->applied);
    /* The log gives up only what is saved. Entry 1, the first configuration, changes no state. */
    DCHECK(state->snapshot <= max_u64(replica_progress(replica).saved, 1));
    DCHECK(group_keep_after(replica->group) <= state->snapshot);
}

static void publish_status(struct replica *replica, const struct board_group *status)
{
    struct node *node = replica->worker->node;

    uv_mutex_lock(&node->board_lock);
    node->board[replica->number] = *status;
    uv_mutex_unlock(&node->board_lock);
}

/* A replica that does not run releases nothing from the log, since it may still start from it. */
static void tick_stopped(struct replica *replica, const struct group_state *state, uint64_t now_ms)
{
    struct board_group status = {.at_ms = now_ms};

    status.group.number = state->number;
    status.group.server = state->server;
    status.group.term = state->term;
    status.group.leader = node_leader(replica->worker->node, replica->number);
    publish_status(replica, &status);
}

/* After the start of a site, no node has a leader to wait for. Each waits a tick longer than the
 * one with the next lower id, so that they do not split the vote. If there is a leader, nobody
 * grants the pre-vote. */
static void seek_first_leader(struct replica *replica)
{
    const struct node *node = replica->worker->node;
    uint64_t waited_ms;

    if (replica->startup.led_ns != 0 || node_leaves(node))
        return;
    waited_ms = (clk_now_ns() - replica->startup.began_ns) / (uint64_t)NS_PER_MS;
    if (waited_ms >= (uint64_t)members_rank(&node->members, node->server) * SEEK_TURN_MS &&
        waited_ms < node->options.raft.election_ms)
        group_campaign_early(replica->group);
}

void replica_tick(struct replica *replica, uint64_t now_ms)
{
    const struct replica_ops *ops = replica->ops;
    struct worker *worker = replica->worker;
    const struct site_map *map = replica_map(replica);
    struct board_group status = {.at_ms = now_ms};
    uint64_t keep_after = group_keep_after(replica->group), saved;
    bool corrupt, unfit, moves;

    THREAD_OWNED(&worker->owner);
    replica_lifecycle_tick(replica);
    group_state(replica->group, &status.group);
    check_invariants(replica, &status.group);
    if (replica_runs(replica) && map != NULL)
        replica_check_removed(replica, map, &status.group);
    if (!replica_runs(replica)) {
        tick_stopped(replica, &status.group, now_ms);
        return;
    }
    replica_rejoin_tick(replica, map, &status.group, now_ms);
    corrupt = ops->inspect != NULL && ops->inspect(replica->machine, &status, now_ms);
    publish_status(replica, &status);

    saved = replica_progress(replica).saved;
    replica_request_save(replica, &status.group, saved);
    replica_verify_publish(replica, saved);
    replica_leave_for_log(replica, &status.group, saved, now_ms);
    if (keep_after > replica->kept_after) {
        replica->kept_after = keep_after;
        log_port_keep_after(worker->log, replica->number, keep_after);
    }
    if (ops->save != NULL)
        replica_save_for_log(replica, &status.group, now_ms);
    ops->tick(replica->machine, &status, now_ms);

    replica_verify_poll(replica, now_ms);
    moves = map != NULL && worker->phase == WORKER_RUNNING &&
            replica_move(replica, map, &status.group, now_ms);
    unfit = replica_avoid_disk(replica, &status.group, now_ms);
    seek_first_leader(replica);
    replica_end_backlog(replica, &status.group, now_ms);
    if (!status.group.ready || worker->phase != WORKER_RUNNING)
        return;
    if (node_leaves(worker->node))
        (void)replica_hand_over(replica); /* If no other node can lead, this one continues. */
    else if (!corrupt && !unfit && !moves)
        replica_balance(replica, &status.group, now_ms);
}

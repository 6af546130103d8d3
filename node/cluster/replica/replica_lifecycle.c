/*
 * Starting and stopping a replica while the node runs; replica.h has the diagram of its states.
 * Whatever blocks on the disk is left to the rejoin thread, which sends commands to the worker.
 *
 * At startup only the log and the directory count, since the saved site map may be stale. A group
 * with a log runs even if the map does not assign it to this node, and a group without a log does
 * not run even if the map does.
 */
#include <inttypes.h>

#include "node/cluster/repair/state/rejoin.h"
#include "node/cluster/replica/replica_internal.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"
#include "storage/base/sm.h"

/* The phases that may follow each one. A phase follows itself when it is first published, and
 * when a stopped replica has dropped its log. */
static const uint32_t next_phases[] = {
    [REPLICA_RUNNING] = SM_TO(REPLICA_RUNNING) | SM_TO(REPLICA_HELD) | SM_TO(REPLICA_CLOSING),
    [REPLICA_HELD] = SM_TO(REPLICA_RUNNING) | SM_TO(REPLICA_CLOSING),
    [REPLICA_CLOSING] = SM_TO(REPLICA_STOPPED),
    [REPLICA_STOPPED] = SM_TO(REPLICA_STOPPED) | SM_TO(REPLICA_RUNNING),
};

static void set_phase(struct replica *replica, enum replica_phase phase)
{
    DCHECK((next_phases[replica->phase] & SM_TO(phase)) != 0);
    replica->phase = phase;
    atomic_store(&replica->worker->node->absent[replica->number],
                 phase != REPLICA_RUNNING || replica->is_arbiter);
}

/* Hand the folder to the rejoin thread. */
static void report_stopped(struct replica *replica)
{
    struct group_state state;

    set_phase(replica, REPLICA_STOPPED);
    group_state(replica->group, &state);
    DCHECK(!state.leading);
    rejoin_stopped(replica->worker->node->rejoin, &state);
}

/* ---- Closing -------------------------------------------------------------------------------- */

static void finish_closing(struct replica *replica)
{
    if (replica->ops->release(replica->machine) && group_is_durable(replica->group))
        report_stopped(replica);
}

void replica_close(struct replica *replica)
{
    struct peer_health *health = members_own_health(&replica->worker->node->members);

    set_phase(replica, REPLICA_CLOSING);
    group_stop(replica->group);
    replica_fail_reads(replica);
    bytes_fini(&replica->offer.bytes);
    replica->installed = false;
    replica->lacks_ms = replica->lacking_ms = 0;
    atomic_store(&health->seal_request[replica->number], 0);
    atomic_store(&health->corrupt[replica->number], false);
    finish_closing(replica);
}

void replica_lifecycle_tick(struct replica *replica)
{
    if (replica->phase == REPLICA_CLOSING)
        finish_closing(replica);
    else if (replica_runs(replica) &&
             rejoin_is_staging(replica->worker->node->rejoin, replica->number))
        replica_close(replica);
}

/* ---- Starting with the node ----------------------------------------------------------------- */

/* A founder may have crashed before it had written the first record of each group. */
static bool is_founding(const struct replica *replica, const struct group_state *state)
{
    struct node *node = replica->worker->node;

    return state->term == 0 && members_version(&node->members) == 0 &&
           !rejoin_is_staging(node->rejoin, META_GROUP);
}

static enum err create_missing_state(struct replica *replica)
{
    enum err err = replica->has_no_state ? replica_load(replica, 0, 0) : ERR_OK;

    if (replica->has_no_state && err == ERR_OK)
        replica->ops->take(replica->machine);
    replica->has_no_state = false;
    return err;
}

enum err replica_decide(struct replica *replica, bool log_is_empty)
{
    struct node *node = replica->worker->node;
    bool has_log = !group_is_empty(replica->group);
    struct group_install install;
    struct group_state state;
    uint32_t listed;
    enum err err = ERR_OK;

    if (!replica_runs(replica)) {
        report_stopped(replica);
        return ERR_OK;
    }
    set_phase(replica, REPLICA_RUNNING);
    if (log_is_empty && !rejoin_next(node->rejoin, &listed)) /* The node will hold its groups. */
        return node->members.count == 1 ? create_missing_state(replica) : ERR_OK;
    group_state(replica->group, &state);
    if (rejoin_install(node->rejoin, replica->number, &install)) {
        state.snapshot = install.index;
    } else if (!has_log && !is_founding(replica, &state)) {
        if (!replica->has_no_state)
            err = rejoin_lose_group(node->rejoin, replica->number);
        replica_close(replica);
        return err;
    }
    if (!replica->has_no_state || replica->is_arbiter || state.snapshot <= 1 ||
        node->members.count == 1)
        return create_missing_state(replica);
    log_error("group=%" PRIu32 " this replica will rejoin, since its folder is missing",
              replica->number);
    err = rejoin_lose_state(node->rejoin, replica->number);
    replica_close(replica);
    return err;
}

void replica_hold(struct replica *replica)
{
    set_phase(replica, REPLICA_HELD);
}

static enum err start_group(struct replica *replica)
{
    if (replica->ops->before_start != NULL)
        replica->ops->before_start(replica->machine);
    replica->startup.began_ns = clk_now_ns();
    replica->startup.from = replica_progress(replica).applied;
    return replica_begin(replica, replica->startup.from);
}

enum err replica_start(struct replica *replica)
{
    return replica_runs(replica) ? start_group(replica) : ERR_OK;
}

enum err replica_end_hold(struct replica *replica)
{
    enum err err;

    DCHECK(replica->phase == REPLICA_HELD);
    if (rejoin_is_staging(replica->worker->node->rejoin, replica->number)) {
        replica_close(replica);
        return ERR_OK;
    }
    err = create_missing_state(replica);
    if (err != ERR_OK)
        return err;
    set_phase(replica, REPLICA_RUNNING);
    return start_group(replica);
}

/* ---- Commands of the rejoin thread --------------------------------------------------------- */

/* A new node learns from its first map that it is an arbiter, and has opened shards by then. */
static enum err become_arbiter(struct replica *replica)
{
    replica->ops->close(replica->machine);
    replica->ops = &replica_arbiter_ops;
    return replica->ops->open(replica);
}

static enum err start_loaded(struct replica *replica)
{
    struct err_note note;
    enum err err = ERR_OK;

    if (node_is_arbiter_of(replica->worker->node, replica->number) && !replica->is_arbiter)
        err = become_arbiter(replica);
    if (err != ERR_OK)
        return err;
    replica->ops->take(replica->machine);
    replica->has_no_state = false;
    replica->age = (struct replica_age){0};
    replica->startup.done = true; /* It measures the start of the node. */
    set_phase(replica, REPLICA_RUNNING);
    err_save(&note, start_group(replica));
    if (note.code == ERR_OK)
        return ERR_OK;
    replica_close(replica);
    return err_restore(&note);
}

/* Returns false while the drop record is not durable. The worker is woken when it is. */
static bool drop_log(struct replica *replica)
{
    if (!group_is_empty(replica->group)) {
        group_drop(replica->group);
        replica->kept_after = 0;
    }
    if (!group_is_durable(replica->group))
        return false;
    report_stopped(replica);
    return true;
}

void replica_take_command(struct worker *worker)
{
    struct rejoin *rejoin = worker->node->rejoin;
    uint32_t group;
    enum rejoin_command command = rejoin_command(rejoin, &group);
    struct replica *replica = worker->replicas[group];

    if (command == REJOIN_NO_COMMAND || replica == NULL || replica->phase != REPLICA_STOPPED ||
        worker->phase != WORKER_RUNNING)
        return;
    if (command == REJOIN_START)
        rejoin_end_command(rejoin, start_loaded(replica));
    else if (drop_log(replica))
        rejoin_end_command(rejoin, ERR_OK);
}

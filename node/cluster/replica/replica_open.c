/*
 * Creating a replica, and the callbacks of its Raft group (struct group_io): entries
 * go to the log, messages to the links, and committed entries to the state machine.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/common/protocol/level.h"
#include "node/cluster/health/history_exchange.h"
#include "node/cluster/health/link_watch.h"
#include "node/cluster/repair/state/rejoin.h"
#include "node/cluster/replica/replica_internal.h"
#include "node/worker/memory.h"
#include "node/worker/spill.h"
#include "replication/raft/group_timeout.h"
#include "replication/raft/raft_wire.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"
#include "storage/base/probe.h"

enum {
    /* The interval between log lines about an unreadable entry, which a follower keeps
     * requesting. */
    LOAD_LINE_MS = 10000,
    EXIT_SOFTWARE = 70, /* EX_SOFTWARE: the group's state can no longer be trusted. */
};

/* ---- The group's callbacks ------------------------------------------------------------------ */

static uint64_t io_now(void *ctx)
{
    (void)ctx;
    return worker_now_ms();
}

static uint64_t io_append(void *ctx, struct group *group, const struct log_record *record)
{
    struct replica *replica = ctx;

    (void)group;
    PROBE(log_queued, record->group);
    return pacing_append(replica->worker, record);
}

static void io_send(void *ctx, struct group *group, uint64_t to, struct group_message *message,
                    bool urgent)
{
    struct replica *replica = ctx;

    (void)group;
    if (replica->worker->phase == WORKER_CLOSING || !history_exchange_before(replica->worker, to))
        group_message_free(message);
    else
        links_message(replica->worker->links, to, replica->number, message, urgent);
}

static uint64_t io_link_busy_ms(void *ctx, uint64_t server, bool is_leader)
{
    const struct replica *replica = ctx;

    return replica->worker->phase != WORKER_CLOSING
               ? link_watch_busy_ms(replica->worker, server, is_leader)
               : 0;
}

static bool io_link_is_full(void *ctx, uint64_t server)
{
    const struct replica *replica = ctx;

    return replica->worker->phase != WORKER_CLOSING &&
           links_is_full(replica->worker->links, server);
}

static bool io_send_queued(void *ctx, struct group *group, uint64_t to)
{
    struct replica *replica = ctx;

    (void)group;
    return replica->worker->phase != WORKER_CLOSING &&
           links_queued(replica->worker->links, to, replica->number);
}

static bool is_committed_and_durable(const struct group *group, uint64_t index)
{
    struct group_state state;

    group_state(group, &state);
    return index <= state.commit && index <= state.durable;
}

static enum err io_apply(void *ctx, struct group *group, uint64_t index, uint64_t term,
                         struct buf *payload)
{
    struct replica *replica = ctx;
    uint64_t begin_ns;
    enum err err;

    (void)term;
    DCHECK(replica_runs(replica));
    /* The state machine acknowledges whatever it applies. */
    DCHECK(is_committed_and_durable(group, index));
    DCHECK(index == replica_progress(replica).applied + 1);
    begin_ns = replica->startup.done ? 0 : clk_now_ns();
    err = replica->ops->apply(replica->machine, index, payload);
    if (begin_ns != 0)
        replica->startup.apply_ns += clk_now_ns() - begin_ns;
    if (err == ERR_OK)
        replica_note_command(replica, payload);
    return err;
}

static void io_leader(void *ctx, struct group *group, bool leading)
{
    (void)group;
    replica_leader_changed(ctx, leading);
}

static void io_read_done(void *ctx, struct group *group, uint64_t token, bool ok)
{
    (void)group;
    replica_read_done(ctx, token, ok);
}

static void io_fatal(void *ctx, struct group *group, const char *what)
{
    struct replica *replica = ctx;

    (void)group;
    log_error("group=%u the node is exiting: %s; its log may be corrupt. Restart it; if this error "
              "recurs, leave it stopped, and the other nodes continue without it",
              replica->number, what);
    _exit(EXIT_SOFTWARE);
}

/* Reads an old entry that a follower needs, in the pool. */
struct load_task {
    struct pool_job job;
    struct replica *replica;
    uint64_t index, term, position;
    struct buf *payload;
};

static void load_run(struct pool_job *job)
{
    struct load_task *task = CONTAINER_OF(job, struct load_task, job);
    enum err err = log_read(task->replica->worker->node->log, task->position, task->replica->number,
                            task->index, &task->payload);

    if (err != ERR_OK) {
        task->payload = NULL;
        log_every(LOAD_LINE_MS, LOG_WARN,
                  "group=%u failed to read entry %" PRIu64 " for a follower: %s",
                  task->replica->number, task->index, err_detail());
    }
}

static void load_done(struct pool_job *job)
{
    struct load_task *task = CONTAINER_OF(job, struct load_task, job);

    group_loaded(task->replica->group, task->index, task->term, task->payload);
    buf_unref(task->payload);
    free(task);
}

static void io_load(void *ctx, struct group *group, uint64_t index, uint64_t term,
                    uint64_t position)
{
    struct replica *replica = ctx;
    struct load_task *task = calloc(1, sizeof *task);

    (void)group;
    if (task == NULL) {
        log_error("group=%u no memory to read an entry from the log", replica->number);
        abort();
    }
    *task = (struct load_task){.job = {.run = load_run, .done = load_done},
                               .replica = replica,
                               .index = index,
                               .term = term,
                               .position = position};
    worker_pool(replica->worker, &task->job);
}

static struct group_io group_io_of(struct replica *replica)
{
    return (struct group_io){
        .ctx = replica,
        .now_ms = io_now,
        .append = io_append,
        .send = io_send,
        .send_queued = io_send_queued,
        .link_is_full = io_link_is_full,
        .link_busy_ms = io_link_busy_ms,
        .apply = io_apply,
        .leader = io_leader,
        .load = io_load,
        .read_done = io_read_done,
        .fatal = io_fatal,
    };
}

/* ---- Lifetime ------------------------------------------------------------------------------- */

/* A node that has saved a site map founds nothing, and cluster.nodes may be out of date. */
static void name_founders(const struct node *node, struct group_options *options)
{
    const struct members *members = &node->members;

    if (node_level(node) >= LEVEL_SITE_MAP && members_version(members) != 0)
        return;
    for (uint32_t i = 0; i < members->configured_count; i++)
        options->voters[options->voter_count++] = members->configured[i].id;
}

enum err replica_new(struct worker *worker, uint32_t number, const struct replica_ops *ops,
                     struct replica **ret_replica)
{
    struct node *node = worker->node;
    struct replica *replica = calloc(1, sizeof *replica);
    struct group_options options = {
        .number = number,
        .server = node->server,
        .seed = clk_now_ns() ^ (node->server << 32) ^ number,
        .election_ms = node->options.raft.election_ms,
        .election_max_ms = max_u32(node->options.raft.election_ms, GROUP_TIMEOUT_MAX_MS),
        .heartbeat_ms = node->options.raft.heartbeat_ms,
        .idle_ms = node->options.raft.idle_heartbeat_ms,
        .inflight_bytes_max = node->options.limits.inflight_bytes,
        .backlog_bytes_max = budget_part(memory_limit(), BUDGET_UNAPPLIED, node->shards,
                                         node->options.limits.inflight_bytes),
    };
    struct group_io io;
    enum err err;

    if (replica == NULL)
        return err_set(ERR_NO_MEMORY, "group %u", number);
    replica->worker = worker;
    replica->number = number;
    replica->clock = write_deadline_new_clock();
    replica->ops = node_is_arbiter_of(node, number) ? &replica_arbiter_ops : ops;
    replica->phase = rejoin_is_staging(node->rejoin, number) ? REPLICA_STOPPED : REPLICA_RUNNING;
    name_founders(node, &options);
    err = replica->ops->open(replica);
    if (err == ERR_OK) {
        io = group_io_of(replica);
        err = group_new(&options, &io, &replica->group);
    }
    if (err != ERR_OK) {
        replica_free(replica);
        return err;
    }
    *ret_replica = replica;
    return ERR_OK;
}

void replica_free(struct replica *replica)
{
    DCHECK(replica->reads == NULL);
    if (replica->group != NULL)
        group_free(replica->group);
    if (replica->machine != NULL)
        replica->ops->close(replica->machine);
    bytes_fini(&replica->offer.bytes);
    command_history_reset(&replica->history, 0);
    free(replica);
}

enum err replica_replay(struct replica *replica, const struct log_record *record)
{
    struct log_record kept = *record;
    enum err err;

    if (record->kind != LOG_ENTRY || record->payload == NULL)
        return group_replay(replica->group, record);
    if (replica_runs(replica) && record->index <= replica->evict_to)
        return group_replay_sealed(replica->group, record);
    /* Replayed entries get a third of the budget. The rest is for their new series, which take much
     * more memory than the entries. */
    kept.payload = spill_take(replica->worker->node->options.node.data_dir,
                              buf_ref(record->payload), memory_budget(BUDGET_HEADS) / 3);
    err = group_replay(replica->group, &kept);
    buf_unref(kept.payload);
    return err;
}

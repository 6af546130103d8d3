/*
 * After a delete, the leader finds the rows that it has removed, and logs them for the marks
 * (storage/store_removal.h). Followers keep their snapshots until then, in case they become leader.
 * Deletes are handled one at a time, in the order of the log.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "node/cluster/shard/shard_internal.h"
#include "node/worker/memory.h"
#include "node/worker/query_pool.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/fault.h"
#include "storage/base/log_line.h"
#include "storage/store_removal.h"

enum {
    WAITING_MAX = 32,    /* At this many snapshots, the leader makes further deletes wait. */
    SNAPSHOTS_MAX = 256, /* Deletes that are already in flight still get one, up to this number. */
    SCAN_S = 300,        /* A scan is abandoned after this many seconds. */
    SCAN_MEMORY = 64 << 20,
};

struct removal_task {
    struct removal_task *next;
    struct pool_job job;
    struct shard *shard;
    uint64_t index;                /* The log index of the delete. */
    struct store_removal *removal; /* Owned. */
    struct scan_limits limits;
    enum { TASK_WAITING, TASK_RUNNING, TASK_DONE } state;
    struct err_note outcome;
};

struct scan_limits shard_delete_limits(struct shard *shard)
{
    struct node *node = shard->worker->node;

    return (struct scan_limits){.memory_bytes =
                                    budget_part(memory_available(), BUDGET_POOL,
                                                2 * node->options.pool_threads, SCAN_MEMORY),
                                .deadline_ns = clk_now_ns() + (uint64_t)SCAN_S * NS_PER_S,
                                .cancel = &shard->cancel,
                                .stop = &node->closing};
}

/* ---- Snapshots ----------------------------------------------------------------------------- */

void shard_removal_prepare(struct shard *shard, uint64_t index, struct buf *entry)
{
    struct removal_task **end = &shard->removals.tasks, *task;
    struct store_removal *removal =
        shard->removals.count < SNAPSHOTS_MAX ? store_removal_prepare(shard->store, entry) : NULL;

    if (removal == NULL)
        return;
    task = FAULT("removal.snapshot") ? NULL : calloc(1, sizeof *task);
    if (task == NULL) {
        store_removal_free(removal);
        return;
    }
    *task = (struct removal_task){.shard = shard, .index = index, .removal = removal};
    while (*end != NULL)
        end = &(*end)->next;
    DCHECK((shard->removals.tasks == NULL) == (shard->removals.count == 0));
    *end = task;
    shard->removals.count++;
}

void shard_removal_drop(struct shard *shard, uint64_t below)
{
    struct removal_task *task;

    while ((task = shard->removals.tasks) != NULL && task->index < below &&
           task->state != TASK_RUNNING) {
        shard->removals.tasks = task->next;
        shard->removals.count--;
        store_removal_free(task->removal);
        free(task);
    }
}

enum err shard_removal_check_limit(const struct shard *shard)
{
    if (shard->removals.count < WAITING_MAX)
        return ERR_OK;
    return err_set(ERR_BUSY, "shard %u is still recording the rows of %u earlier deletes",
                   shard->id, shard->removals.count);
}

/* ---- The leader ---------------------------------------------------------------------------- */

static void scan_in_pool(struct pool_job *job)
{
    struct removal_task *task = CONTAINER_OF(job, struct removal_task, job);

    (void)FAULT("removal.scan"); /* Tests kill the leader here. */
    err_save(&task->outcome, store_removal_run(task->removal, &task->limits));
}

static void scan_finished(struct pool_job *job)
{
    struct removal_task *task = CONTAINER_OF(job, struct removal_task, job);
    struct shard *shard = task->shard;
    enum err err = task->outcome.code;

    shard->tasks--;
    task->state = TASK_DONE;
    if (err == ERR_CANCELED)
        return;
    if (err != ERR_OK)
        log_warn("shard=%u failed to find the rows of the delete at log index %" PRIu64
                 ", so uplinks and continuous queries do not repeat it: %s: %s",
                 shard->id, task->index, err_name(err_restore(&task->outcome)), err_detail());
    shard_suspect(shard, err);
    shard_removal_tick(shard);
}

static bool may_lead(const struct shard *shard)
{
    return shard->worker->phase != WORKER_CLOSING && group_is_ready(shard->replica->group) &&
           !atomic_load(&shard->cancel);
}

void shard_removal_applied(struct shard *shard)
{
    struct removal_task *task = shard->removals.tasks;
    uint64_t pending;

    if (task == NULL)
        return;
    pending = store_removal_pending(shard->store);
    shard_removal_drop(shard, pending != 0 ? pending : UINT64_MAX);
    task = shard->removals.tasks;
    if (task == NULL || task->state != TASK_WAITING || !may_lead(shard))
        return;
    task->state = TASK_RUNNING;
    task->limits = shard_delete_limits(shard);
    task->job = (struct pool_job){.run = scan_in_pool, .done = scan_finished};
    shard->tasks++;
    query_pool_run(shard->worker, QUERY_WORK_SCAN, &task->job);
}

/* This entry is written even if the disk is short of space, since it releases the snapshots. */
void shard_removal_tick(struct shard *shard)
{
    uint64_t pending = store_removal_pending(shard->store);
    const struct removal_task *task;
    struct answer refusal;
    struct buf *entry;

    shard_removal_applied(shard);
    task = shard->removals.tasks;
    if (pending == 0 || shard->removals.entry_index > store_applied_index(shard->store) ||
        !may_lead(shard) || !replica_can_propose(shard->replica, &refusal))
        return;
    if (task != NULL && task->index > pending)
        task = NULL;
    if (task != NULL && task->state != TASK_DONE)
        return;
    entry = store_removal_entry(shard->store, pending, task != NULL ? task->removal : NULL);
    if (entry == NULL ||
        replica_propose(shard->replica, entry, &shard->removals.entry_index) != ERR_OK)
        shard->removals.entry_index = 0; /* The next tick tries again. */
    else if (task == NULL)
        log_warn("shard=%u has no record of the rows of the delete at log index %" PRIu64
                 ", so uplinks and continuous queries do not repeat it",
                 shard->id, pending);
    buf_unref(entry);
}

/*
 * Changes to a shard's manifest: seals, and merged segments that replace their inputs. Every
 * replica runs them in the pool, one at a time and in the order in which they were queued.
 *
 * A seal takes CPU time and the disk from the log. If all replicas ran it at once, every quorum
 * would be slow meanwhile. So they take turns with a large one: the leader begins at once, and each
 * follower a little later.
 */
#include <stdlib.h>

#include "node/cluster/shard/shard_internal.h"
#include "node/cluster/shard/shard_memory.h"
#include "replication/log/log_pace.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"

enum {
    FAILS_LINE_MS = 60 * 1000, /* The interval between log lines about failing seals. */
    TURNS = 3,                 /* Further replicas share them. */
    /* A turn ends when the next head has this fraction of the frozen one. The seals of four shards
     * on three replicas are then evenly spread. */
    TURN_PARTS = 4 * TURNS,
    /* If writes have slowed down, it ends after about the time that the seal takes. */
    TURN_BYTES_PER_MS = 16 * 1024,
    TURN_MS_MAX = 1000,
    TURN_MS_MIN = 100, /* A seal that is even shorter does not wait. */
};

struct seal_task {
    struct pool_job job;
    struct shard *shard;
    struct seal_job *seal; /* Either `seal` or `compaction` is set. */
    struct compact_job *compaction;
    enum err err;
    struct err_note note;
    struct seal_task *next;
};

/* A seal writes new files before it removes old ones. On a full disk, a seal that drops rows
 * therefore gets the space of the log's ballast. */
static enum err run_seal(struct log *log, struct seal_job *job)
{
    struct err_note note;
    enum err err = seal_run(job);

    if (err != ERR_DISK_FULL)
        return err;
    err_save(&note, err);
    if (seal_drops_rows(job) && log_give_ballast(log, LOG_BALLAST_DROPS))
        return seal_run(job);
    return err_restore(&note);
}

static void seal_in_pool(struct pool_job *job)
{
    struct seal_task *task = CONTAINER_OF(job, struct seal_task, job);

    task->err = task->seal != NULL ? run_seal(task->shard->worker->node->log, task->seal)
                                   : compact_adopt(task->compaction);
    if (task->err != ERR_OK)
        err_save(&task->note, task->err);
}

static void note_outcome(struct shard *shard, const struct seal_task *task)
{
    bool failed_before = atomic_exchange(shard_seals_fail(shard), task->err != ERR_OK);

    if (task->err == ERR_OK && failed_before)
        log_info("shard=%u sealing succeeded again", shard->id);
    else if (failed_before)
        log_every(FAILS_LINE_MS, LOG_ERROR, "shard=%u seal failed again: %s: %s", shard->id,
                  err_name(task->err), task->note.detail);
    else if (task->err != ERR_OK)
        log_error("shard=%u seal failed; its rows remain in memory and in the log: %s: %s",
                  shard->id, err_name(task->err), task->note.detail);
}

static void seal_done(struct shard *shard, struct seal_task *task)
{
    enum err err;

    if (task->err != ERR_CANCELED)
        note_outcome(shard, task);
    store_seal_done(shard->store, task->seal, task->err != ERR_OK);
    shard_suspect(shard, task->err);
    if (task->err == ERR_OK) {
        uint64_t sealed = store_sealed_index(shard->store);

        err = group_sealed(shard->replica->group, sealed);
        if (err != ERR_OK)
            log_warn("group=%u failed to prune the log: %s", shard->replica->number, err_detail());
        group_evict(shard->replica->group, sealed);
    }
}

void shard_compact_end(struct shard *shard, struct compact_job *job, enum err err)
{
    if (err == ERR_CORRUPT && store_compact_is_stale(shard->store, job))
        /* The inputs were dropped meanwhile. Real corruption will be detected again. */
        err = ERR_CANCELED;
    if (err != ERR_OK && err != ERR_CANCELED && err != shard->compact_err)
        log_warn("shard=%u compaction failed; keeping its input segments and retrying every %d s: "
                 "%s: %s",
                 shard->id, COMPACT_RETRY_S, err_name(err), err_detail());
    if (err != ERR_CANCELED)
        shard->compact_err = err;
    shard_suspect(shard, err);
    store_compact_done(shard->store, job, err != ERR_OK);
}

static void charge_manifest(const struct shard *shard, const struct seal_task *task)
{
    const struct node *node = shard->worker->node;

    if (node->options.log.writes_per_day > 0)
        log_pace_charge_file(node->writer, task->seal != NULL ? task->seal->manifest_bytes
                                                              : task->compaction->manifest_bytes);
}

static void seal_finished(struct pool_job *job)
{
    struct seal_task *task = CONTAINER_OF(job, struct seal_task, job);
    struct shard *shard = task->shard;

    CHECK(shard->seals == task); /* Only the first task of the list runs. */
    DCHECK(!shard->seal_delay.is_set);
    shard->seals = task->next;
    if (shard->seals == NULL)
        shard->seals_end = &shard->seals;
    charge_manifest(shard, task);
    if (task->seal != NULL)
        seal_done(shard, task);
    else
        shard_compact_end(shard, task->compaction,
                          task->err == ERR_OK ? ERR_OK : err_restore(&task->note));
    free(task);
    if (shard->seals != NULL)
        worker_pool(shard->worker, &shard->seals->job);
    group_poke(shard->replica->group);
}

/* ---- Turns of the replicas ------------------------------------------------------------------ */

/* How many turns come before that of this replica. */
static uint32_t turns_before(const struct shard *shard)
{
    uint32_t own = 0, leader = UINT32_MAX;
    struct group_state state;

    group_state(shard->replica->group, &state);
    for (uint32_t at = 0; at < state.servers; at++) {
        own = state.peers[at].server == state.server ? at : own;
        leader = state.peers[at].server == state.leader ? at : leader;
    }
    return leader == UINT32_MAX ? 0 : (own + state.servers - leader) % state.servers % TURNS;
}

static struct shard_seal_delay delay_of_seal(const struct shard *shard)
{
    uint64_t frozen = store_memory(shard->store).bytes;
    uint64_t turn_ms = min_u64(frozen / TURN_BYTES_PER_MS, TURN_MS_MAX);
    uint32_t turns = turn_ms < TURN_MS_MIN ? 0 : turns_before(shard);

    return (struct shard_seal_delay){.is_set = turns > 0,
                                     .until_ms = worker_now_ms() + turns * turn_ms,
                                     .until_bytes = frozen + turns * frozen / TURN_PARTS};
}

static bool may_go_on_waiting(const struct shard *shard)
{
    return shard->seals->next == NULL && worker_now_ms() < shard->seal_delay.until_ms &&
           shard->worker->phase == WORKER_RUNNING && !atomic_load(&shard->cancel) &&
           store_memory(shard->store).bytes < shard->seal_delay.until_bytes &&
           !shard_memory_is_over(shard);
}

void shard_seal_resume(struct shard *shard)
{
    if (!shard->seal_delay.is_set)
        return;
    CHECK(shard->seals != NULL);
    if (may_go_on_waiting(shard))
        return;
    shard->seal_delay.is_set = false;
    worker_pool(shard->worker, &shard->seals->job);
}

/* ---- The queue ------------------------------------------------------------------------------ */

static void queue_task(struct shard *shard, struct seal_job *seal, struct compact_job *compaction)
{
    struct seal_task *task = calloc(1, sizeof *task);

    if (task == NULL) {
        log_error("shard=%u no memory for a seal", shard->id);
        abort();
    }
    DCHECK((seal == NULL) != (compaction == NULL));
    *task = (struct seal_task){.job = {.run = seal_in_pool, .done = seal_finished},
                               .shard = shard,
                               .seal = seal,
                               .compaction = compaction};
    *shard->seals_end = task;
    shard->seals_end = &task->next;
    if (shard->seals == task && seal != NULL)
        shard->seal_delay = delay_of_seal(shard);
    if (shard->seals == task && !shard->seal_delay.is_set)
        worker_pool(shard->worker, &task->job);
    shard_seal_resume(shard);
}

void shard_seal(struct shard *shard, struct seal_job *job)
{
    queue_task(shard, job, NULL);
}

void shard_seal_again(struct shard *shard)
{
    struct seal_job *job;

    if (!atomic_load(shard_seals_fail(shard)) || shard->worker->phase != WORKER_RUNNING)
        return;
    job = store_seal_again(shard->store);
    if (job != NULL)
        shard_seal(shard, job);
}

bool shard_seals_wait(const struct shard *shard)
{
    return shard->seals != NULL && shard->seals->next != NULL;
}

void shard_adopt(struct shard *shard, struct compact_job *job)
{
    queue_task(shard, NULL, job);
}

/*
 * Changes to a shard's manifest: seals, and merged segments that replace their inputs. Every
 * replica runs them in the pool, one at a time and in the order in which they were queued.
 */
#include <stdlib.h>

#include "node/cluster/shard/shard_internal.h"
#include "replication/log/log_pace.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"

enum { FAILS_LINE_MS = 60 * 1000 }; /* The interval between log lines about failing seals. */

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
    if (shard->seals == task)
        worker_pool(shard->worker, &task->job);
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

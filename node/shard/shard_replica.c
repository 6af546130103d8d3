/*
 * A shard as the state machine of a replica: opening its store, and what it does every 100 ms.
 */
#include <stdio.h>
#include <stdlib.h>

#include "node/shard/shard_internal.h"
#include "node/shard/shard_memory.h"
#include "node/worker/memory.h"
#include "storage/base/log_line.h"
#include "storage/store_damage.h"

/* ---- Opening ------------------------------------------------------------------------------- */

/* This shard's part of the series that its database may have. */
static uint64_t database_series_max(void *ctx, struct slice name)
{
    const struct shard *shard = ctx;
    const struct schema_database *database = schema_map_database(&shard->worker->schema, name);
    uint64_t shards = shard->worker->node->shards;

    return database == NULL ? 0 : (database->series_max + shards - 1) / shards;
}

struct store_options shard_store_options(struct shard *shard, char *dir, size_t size)
{
    struct node *node = shard->worker->node;

    (void)snprintf(dir, size, "%s/shard-%u", node->options.node.data_dir, shard->id);
    return (struct store_options){
        .disk = node->disk,
        .dir = dir,
        .shard = shard->id,
        .series_max = node->options.storage.series_max,
        .database_series_max = database_series_max,
        .database_ctx = shard,
        .head_bytes_max = shard_head_bytes_max(shard),
        .seal_bytes = node->options.storage.seal_bytes,
        .saves_flash = node->options.log.writes_per_day > 0,
        .producers_max = node->options.storage.producers_max,
        .seal_memory =
            (size_t)budget_part(memory_limit(), BUDGET_POOL, node->options.pool_threads, SIZE_MAX),
        .compact_memory = (size_t)node->options.storage.compact_memory,
        .last_bytes = node->options.storage.last_bytes / node->shards,
        .cancel = &node->stopping,
    };
}

static enum err open_store(struct shard *shard)
{
    char dir[4096];
    struct store_options options = shard_store_options(shard, dir, sizeof dir);
    enum err err;

    if (shard->replica->starts_later)
        return store_open_absent(&options, &shard->store);
    err = store_open(&options, &shard->store);
    if ((err != ERR_CORRUPT && err != ERR_IO) || shard->worker->node->members.count == 1)
        return err;
    /* Start even with corrupt files, since other nodes can supply them. */
    log_error("shard=%u this replica is waiting to be repaired from the other nodes: %s", shard->id,
              err_detail());
    if (store_open_waiting(&options, &shard->store) == ERR_OK)
        return ERR_OK;
    err = replica_lose_state(shard->replica); /* The manifest is corrupt as well. */
    return err == ERR_OK ? store_open_absent(&options, &shard->store) : err;
}

static enum err op_open(struct replica *replica)
{
    struct shard *shard = calloc(1, sizeof *shard);
    enum err err;

    if (shard == NULL)
        return err_set(ERR_NO_MEMORY, "group %u", replica->number);
    shard->replica = replica;
    shard->worker = replica->worker;
    shard->id = shard_of_group(replica->number);
    shard->parked_end = &shard->parked;
    shard->waiting_end = &shard->waiting;
    shard->seals_end = &shard->seals;
    shard->deletes_end = &shard->deletes;
    err = open_store(shard);
    if (err != ERR_OK) {
        free(shard);
        return err;
    }
    replica->evict_to = store_sealed_index(shard->store);
    replica->machine = shard;
    return ERR_OK;
}

static void op_close(void *machine)
{
    struct shard *shard = machine;

    shard_memory_pass_turn(shard);
    store_close(shard->store);
    free(shard);
}

static void op_before_start(void *shard)
{
    shard_teach_cutoffs(shard, NULL);
}

static enum err op_skip_first_entry(void *machine)
{
    struct shard *shard = machine;
    enum store_outcome outcome;
    struct seal_job *job;

    return store_apply(shard->store, 1, NULL, &outcome, &job);
}

/* ---- Running ------------------------------------------------------------------------------- */

static struct replica_progress op_progress(const void *machine)
{
    const struct shard *shard = machine;

    return (struct replica_progress){.applied = store_applied_index(shard->store),
                                     .saved = store_sealed_index(shard->store),
                                     .backlogged = shard_seals_wait(shard)};
}

static enum err op_encode(void *machine, struct bytes *out, uint64_t *ret_index)
{
    struct shard *shard = machine;

    return store_manifest(shard->store, out, ret_index);
}

static enum err op_check(const void *machine)
{
    const struct shard *shard = machine;

    if (!store_lacks_catalog(shard->store))
        return ERR_OK;
    return err_set(ERR_UNAVAILABLE, "shard %u: the catalog is corrupt and is being repaired",
                   shard->id);
}

static bool op_inspect(void *machine, struct board_group *board, uint64_t now_ms)
{
    struct shard *shard = machine;
    bool corrupt = shard_check_damage(shard, &board->group, now_ms);

    store_stats(shard->store, &board->store);
    board->drops_done = shard->drops_done;
    atomic_store_explicit(&shard->worker->node->series[shard->id], (uint32_t)board->store.series,
                          memory_order_relaxed);
    return corrupt;
}

static void op_tick(void *machine, const struct board_group *board, uint64_t now_ms)
{
    struct shard *shard = machine;

    shard_compact_tick(shard, now_ms);
    shard_sweep_tick(shard);
    if (board->group.ready && shard->worker->phase == WORKER_RUNNING && shard->seal_index == 0)
        shard_seal_tick(shard, board, now_ms);
    if (shard_memory_tick(shard, board))
        group_poke(shard->replica->group);
    shard_seal_again(shard);
}

const struct replica_ops shard_replica_ops = {
    .open = op_open,
    .close = op_close,
    .progress = op_progress,
    .encode = op_encode,
    .apply = shard_apply,
    .step_down = shard_step_down,
    .cancel = shard_cancel,
    .tick = op_tick,
    .before_start = op_before_start,
    .skip_first_entry = op_skip_first_entry,
    .check = op_check,
    .inspect = op_inspect,
    .end_turn = shard_end_turn,
};

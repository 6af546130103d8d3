/* A shard as the state machine of a replica: opening and closing its store, and its periodic
 * work. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/cluster/shard/shard_internal.h"
#include "node/cluster/shard/shard_memory.h"
#include "node/worker/memory.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"
#include "storage/store_damage.h"
#include "storage/store_marks.h"

/* ---- Invariants ---------------------------------------------------------------------------- */

static bool ends_at(struct write_request *const *link, struct write_request *const *end)
{
    while (*link != NULL)
        link = &(*link)->next;
    return link == end;
}

/* Whether the entry is one that this leader has proposed, and not applied yet. */
static bool is_in_flight(const struct shard *shard, uint64_t index)
{
    return index <= shard->replica->last_proposed && index > store_applied_index(shard->store);
}

static bool writes_are_in_flight(const struct shard *shard)
{
    for (const struct write_request *write = shard->waiting; write != NULL; write = write->next) {
        if (!is_in_flight(shard, write->wait_index))
            return false;
    }
    return true;
}

static bool marks_are_in_flight(const struct shard *shard)
{
    for (const struct order_request *mark = shard->marks; mark != NULL; mark = mark->next) {
        if (!is_in_flight(shard, mark->wait_index))
            return false;
    }
    return true;
}

/* A delete may go on waiting after it is applied (shard_sweep.c). */
static bool deletes_are_proposed(const struct shard *shard)
{
    for (const struct order_request *each = shard->deletes; each != NULL; each = each->next) {
        if (each->wait_index > shard->replica->last_proposed)
            return false;
    }
    return true;
}

/* Check what must hold between two turns of the worker. A follower has proposed nothing, so these
 * also say that no request waits there for an entry. */
static void check_invariants(const struct shard *shard)
{
    DCHECK(!shard->resuming);
    DCHECK(ends_at(&shard->parked, shard->parked_end));
    DCHECK(ends_at(&shard->waiting, shard->waiting_end));
    DCHECK((shard->deletes == NULL) == (shard->deletes_end == &shard->deletes));
    DCHECK((shard->seals == NULL) == (shard->seals_end == &shard->seals));

    /* Every request waits for an event that will come. */
    DCHECK(shard->parked == NULL || shard->declaring || shard->is_throttled ||
           shard->moving_ms != 0);
    DCHECK(shard->parked != NULL || !shard->declaring);
    DCHECK(shard->moved == NULL || shard->moving_ms != 0);
    DCHECK(writes_are_in_flight(shard));
    DCHECK(marks_are_in_flight(shard));
    DCHECK(deletes_are_proposed(shard));
    DCHECK(shard->seal_index == 0 || is_in_flight(shard, shard->seal_index));

    /* The folder of a stopped replica belongs to the rejoin thread. */
    DCHECK(shard->store != NULL || !replica_runs(shard->replica));
    DCHECK(shard->store == NULL || shard->replica->phase != REPLICA_STOPPED);
    DCHECK(shard->store != NULL || shard->tasks == 0);
    DCHECK(shard->store != NULL || shard->seals == NULL);
    DCHECK(shard->store != NULL || shard->removals.count == 0);
}

/* ---- Opening ------------------------------------------------------------------------------- */

/* This shard's share of its database's series limit. */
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

    shard_dir(node, shard->id, dir, size);
    return (struct store_options){
        .disk = node->disk,
        .dir = dir,
        .shard = shard->id,
        .series_max = node->options.storage.series_max,
        .database_series_max = database_series_max,
        .database_admits_from = shard_admits_from,
        .database_ctx = shard,
        .head_bytes_max = shard_head_bytes_max(shard),
        .seal_bytes = node->options.storage.seal_bytes,
        .saves_flash = node->options.log.writes_per_day > 0,
        .producers_max = node->options.storage.producers_max,
        .seal_memory = (size_t)budget_part(memory_available(), BUDGET_POOL,
                                           node->options.pool_threads, SIZE_MAX),
        .compact_memory = (size_t)node->options.storage.compact_memory,
        .last_bytes = node->options.storage.last_bytes / node->shards,
        .cancel = &shard->cancel,
    };
}

static void ignore_name(void *arg, const char *name)
{
    (void)arg;
    (void)name;
}

bool shard_has_dir(const struct node *node, uint32_t id)
{
    char dir[4096];

    shard_dir(node, id, dir, sizeof dir);
    return node->disk->list(node->disk->ctx, dir, ignore_name, NULL) != ERR_NOT_FOUND;
}

static bool is_repairable(const struct shard *shard, enum err err)
{
    return (err == ERR_CORRUPT || err == ERR_IO) && shard->worker->node->members.count > 1;
}

/* Open the store even with corrupt files, if other nodes can supply them. */
static enum err open_store(struct shard *shard, struct store **ret_store)
{
    char dir[4096];
    struct store_options options = shard_store_options(shard, dir, sizeof dir);
    enum err err = store_open(&options, ret_store);

    if (!is_repairable(shard, err))
        return err;
    log_error("shard=%u this replica is waiting to be repaired from the other nodes: %s", shard->id,
              err_detail());
    return store_open_waiting(&options, ret_store) == ERR_OK ? ERR_OK : err;
}

static enum err open_at_start(struct shard *shard)
{
    struct replica *replica = shard->replica;
    const struct node *node = shard->worker->node;
    enum err err;

    /* With a site map, a missing folder is normal. The log shows whether the shard belongs on this
     * node. */
    replica->has_no_state = (members_version(&node->members) != 0 || node->options.cluster.join) &&
                            !shard_has_dir(node, shard->id);
    if (!replica_runs(replica) || replica->has_no_state)
        return ERR_OK;
    err = open_store(shard, &shard->store);
    if (err == ERR_OK)
        replica->evict_to = store_sealed_index(shard->store);
    /* The manifest is corrupt as well. */
    return is_repairable(shard, err) ? replica_lose_state(replica) : err;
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
    err = open_at_start(shard);
    if (err != ERR_OK) {
        free(shard);
        return err;
    }
    replica->machine = shard;
    return ERR_OK;
}

static void close_store(struct store **store)
{
    if (*store != NULL)
        store_close(*store);
    *store = NULL;
}

static void op_close(void *machine)
{
    struct shard *shard = machine;

    DCHECK(shard->tasks == 0);
    DCHECK(shard->seals == NULL);
    DCHECK(shard->waiting == NULL);
    shard_memory_pass_turn(shard);
    shard_removal_drop(shard, UINT64_MAX);
    close_store(&shard->store);
    close_store(&shard->loaded);
    memory_hold(BUDGET_CATALOG, &shard->order_bytes, 0);
    free(shard);
}

static enum err op_load(void *machine, uint64_t low, uint64_t high)
{
    struct shard *shard = machine;
    uint64_t index;
    enum err err;

    close_store(&shard->loaded);
    err = open_store(shard, &shard->loaded);
    if (err != ERR_OK)
        return err;
    index = store_sealed_index(shard->loaded);
    if (index >= low && index <= high)
        return ERR_OK;
    close_store(&shard->loaded);
    return err_set(ERR_CORRUPT, "shard %u ends at entry %" PRIu64 ", which does not fit its log",
                   shard->id, index);
}

static void op_take(void *machine)
{
    struct shard *shard = machine;

    DCHECK(shard->store == NULL);
    shard->store = shard->loaded;
    shard->loaded = NULL;
    atomic_store(&shard->cancel, false);
}

/* Close the store once no task uses it. Writes that are parked or wait for a new leader do not use
 * the store, and are completed at the end of the turn. */
static bool op_release(void *machine)
{
    struct shard *shard = machine;
    struct scrub_list *scrub = shard->worker->node->scrub_list;

    DCHECK(shard->replica->phase == REPLICA_CLOSING);
    atomic_store(&shard->cancel, true);
    shard_memory_pass_turn(shard);
    if (shard->tasks > 0)
        shard_compact_cancel(shard);
    if (shard->tasks > 0 || shard->seals != NULL || shard->declaring ||
        (scrub != NULL && !scrub_release(scrub, shard->id)))
        return false;
    shard_removal_drop(shard, UINT64_MAX);
    shard->removals.entry_index = 0;
    close_store(&shard->store);
    atomic_store(shard_seals_fail(shard), false);
    shard->compact_err = ERR_OK;
    shard->sweep = (struct shard_sweep){0};
    shard->idle = (struct shard_idle){0};
    shard->quiet = shard->erase = (struct shard_aged){0};
    shard->drops_done = shard->alters_done = shard->damaged_ms = shard->compact_wanted_ms = 0;
    return true;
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

    if (shard->store == NULL)
        return (struct replica_progress){0};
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

static bool op_inspect(void *machine, struct board_group *status, uint64_t now_ms)
{
    struct shard *shard = machine;
    bool corrupt = shard_check_damage(shard, &status->group, now_ms);

    store_stats(shard->store, &status->store);
    status->drops_done = shard->drops_done;
    status->compact_err = shard->compact_err;
    atomic_store_explicit(&shard->worker->node->series[shard->id], store_series(shard->store),
                          memory_order_relaxed);
    return corrupt;
}

static void op_tick(void *machine, const struct board_group *status, uint64_t now_ms)
{
    struct shard *shard = machine;

    router_expire_orders(shard->worker, &shard->deletes, &shard->deletes_end, status->group.applied,
                         now_ms);
    router_expire_orders(shard->worker, &shard->marks, NULL, status->group.applied, now_ms);
    store_marks_expire_readers(shard->store, now_ms);
    shard_memory_trim_history(shard, now_ms);
    shard_memory_trim_orders(shard);
    shard_compact_tick(shard, now_ms);
    shard_removal_tick(shard);
    shard_sweep_tick(shard);
    shard_forget_tick(shard, now_ms);
    if (status->group.ready && shard->worker->phase == WORKER_RUNNING && shard->seal_index == 0)
        shard_seal_tick(shard, status, now_ms);
    if (shard_memory_tick(shard, status))
        group_poke(shard->replica->group);
    shard_seal_again(shard);
}

static void op_cancel(void *machine)
{
    shard_seal_resume(machine);
    shard_cancel(machine);
}

static void op_end_turn(void *machine)
{
    struct shard *shard = machine;

    if (atomic_load_explicit(&shard->worker->node->stopping, memory_order_relaxed))
        atomic_store(&shard->cancel, true);
    shard_seal_resume(shard);
    shard_end_turn(shard);
    shard_query_end_turn(shard);
    check_invariants(shard);
}

const struct replica_ops shard_replica_ops = {
    .open = op_open,
    .close = op_close,
    .load = op_load,
    .take = op_take,
    .release = op_release,
    .progress = op_progress,
    .encode = op_encode,
    .apply = shard_apply,
    .step_down = shard_step_down,
    .cancel = op_cancel,
    .tick = op_tick,
    .before_start = op_before_start,
    .skip_first_entry = op_skip_first_entry,
    .check = op_check,
    .inspect = op_inspect,
    .end_turn = op_end_turn,
};

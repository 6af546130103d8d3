/*
 * The meta group as the state machine of a replica.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/level.h"
#include "node/cluster/meta/meta_internal.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"

static enum err op_open(struct replica *replica)
{
    struct node *node = replica->worker->node;
    struct meta *meta = NULL;
    enum err err = meta_open(replica, !replica_runs(replica), &meta);

    if (err == ERR_CORRUPT && node->members.count > 1) {
        log_error("group=0 the meta group will rejoin from the other nodes: %s", err_detail());
        err = replica_lose_state(replica);
        if (err == ERR_OK)
            err = meta_open(replica, true, &meta);
    }
    replica->machine = meta;
    return err;
}

static void free_loaded(struct meta *meta)
{
    if (meta->loaded != NULL)
        meta_state_fini(meta->loaded);
    free(meta->loaded);
    meta->loaded = NULL;
}

static void op_close(void *meta)
{
    free_loaded(meta);
    meta_close(meta);
}

static enum err op_load(void *machine, uint64_t low, uint64_t high)
{
    struct meta *meta = machine;
    enum err err;

    free_loaded(meta);
    meta->loaded = calloc(1, sizeof *meta->loaded);
    if (meta->loaded == NULL)
        return err_set(ERR_NO_MEMORY, "the meta group's state");
    meta->loaded->level = LEVEL_FIRST;
    err = meta_load(meta->replica->worker->node, meta->loaded);
    if (err == ERR_NOT_FOUND)
        err = ERR_OK; /* Nothing was ever saved. */
    if (err == ERR_OK && (meta->loaded->applied < low || meta->loaded->applied > high))
        err =
            err_set(ERR_CORRUPT,
                    "the meta group's state ends at entry %" PRIu64 ", which does not fit its log",
                    meta->loaded->applied);
    if (err != ERR_OK)
        free_loaded(meta);
    return err;
}

/* Replace a worker's copy of the state. A type may have been freed and declared anew since
 * `before`, so the worker first forgets all its types. */
static void propagate(struct meta *meta, const struct schema_map *before, struct worker *to)
{
    struct worker *from = meta->replica->worker;
    const struct schema_map *map = &meta->state.map, *both[] = {before, map};

    for (size_t m = 0; m < 2; m++) {
        for (uint32_t i = 0; i < both[m]->database_count; i++) {
            struct slice name = {both[m]->databases[i].name, strlen(both[m]->databases[i].name)};

            if (both[m] == map || schema_map_database(map, name) == NULL)
                worker_teach_forget(from, to, name, (struct slice){"", 0});
        }
    }
    for (uint32_t i = 0; i < map->database_count; i++)
        worker_teach_database(from, to, &map->databases[i]);
    for (uint32_t i = 0; i < map->fields.totals.tables; i++) {
        const struct field_table *table = map->fields.tables[i];
        struct field_entry field;

        for (uint32_t cursor = 0; field_types_next(table, &cursor, &field);)
            worker_teach(from, to, field_types_key(table), field.name, field.type);
    }
    worker_teach_access(from, to, &meta->state.access);
}

static void op_take(void *machine)
{
    struct meta *meta = machine;
    struct node *node = meta->replica->worker->node;
    struct meta_state before = meta->state;

    DCHECK(!meta->saving);
    /* If the file is the one that this replica saved, the state in memory is at least as new. Going
     * back would show workers a retention or a permission that has since been changed. */
    if (meta->loaded->applied != meta->saved) {
        meta->state = *meta->loaded;
        meta->state.map.forgets = before.map.forgets + 1;
        *meta->loaded = before;
        meta->changed_ms = 0;
        meta_loaded(meta);
        for (uint32_t i = 0; i < node->worker_count; i++)
            propagate(meta, &before.map, &node->workers[i]);
        meta_service_notify(meta);
    }
    free_loaded(meta);
}

static struct replica_progress op_progress(const void *machine)
{
    const struct meta *meta = machine;

    return (struct replica_progress){.applied = meta->state.applied, .saved = meta->saved};
}

static enum err op_encode(void *machine, struct bytes *out, uint64_t *ret_index)
{
    const struct meta *meta = machine;

    *ret_index = meta->state.applied;
    meta_encode(&meta->state, out);
    return out->failed ? err_set(ERR_NO_MEMORY, "the meta group's state") : ERR_OK;
}

static enum err op_apply(void *meta, uint64_t index, struct buf *payload)
{
    return meta_apply(meta, index, payload);
}

static void op_end_requests(void *machine)
{
    struct meta *meta = machine;

    replica_fail_reads(meta->replica);
    meta_lost(meta);
}

static void op_save(void *meta)
{
    meta_save_again(meta);
}

static void set_current(struct worker *worker, void *yes)
{
    worker->access_current = yes != NULL;
    worker->was_current |= worker->access_current;
    if (worker->access_current && worker->counted_unsure) {
        worker->counted_unsure = false;
        atomic_fetch_sub(&worker->node->workers_unsure, 1);
    }
}

/* Tell the workers whether they know all clients (node/worker/gate.h). */
static void tell_current(struct replica *replica, const struct group_state *state)
{
    struct worker *worker = replica->worker;
    bool caught_up = state->applied > 0 && group_has_applied_all(state);
    /* Once the replica has caught up, entries in flight do not count, since their commands have not
     * been acknowledged. */
    bool current = state->leader != 0 && !state->lacks && (caught_up || worker->access_current);

    if (current == worker->access_current)
        return;
    /* This goes through the mailbox, so that it does not overtake the updates of the clients. */
    for (uint32_t i = 0; i < worker->node->worker_count; i++)
        worker_call(worker, &worker->node->workers[i], set_current, current ? replica : NULL);
}

/* The state stays in memory, where workers read it, until op_take() replaces it. */
static bool op_release(void *machine)
{
    struct meta *meta = machine;

    tell_current(meta->replica, &(struct group_state){0});
    return !meta->saving;
}

/* Nothing of a leadership outlasts it, since the next leader may replace its entries. */
static void check_leadership(const struct meta *meta)
{
    bool leads = meta->replica->led_since_ms != 0;

    DCHECK(leads || meta->waiting == NULL);
    DCHECK(leads || meta->orders == NULL);
    DCHECK(leads || !meta->grants_leases);
    DCHECK(meta->site_proposed <= meta->replica->last_proposed);
    DCHECK(meta->documents_proposed <= meta->replica->last_proposed);
}

static void op_tick(void *machine, const struct board_group *status, uint64_t now_ms)
{
    struct meta *meta = machine;

    check_leadership(meta);
    meta_tick(meta, now_ms);
    tell_current(meta->replica, &status->group);
}

const struct replica_ops meta_replica_ops = {
    .open = op_open,
    .close = op_close,
    .load = op_load,
    .take = op_take,
    .release = op_release,
    .progress = op_progress,
    .encode = op_encode,
    .apply = op_apply,
    .step_down = op_end_requests,
    .cancel = op_end_requests,
    .tick = op_tick,
    .save = op_save,
};

bool meta_may_lag(struct meta *meta)
{
    struct replica *replica = meta->replica;
    struct group_state state;

    group_state(replica->group, &state);
    return !replica_runs(replica) || !group_has_applied_all(&state) ||
           replica_age_ms(replica, &state) > replica->worker->node->options.raft.election_ms;
}

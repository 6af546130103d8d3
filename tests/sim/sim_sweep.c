/*
 * A leader looks for series without rows and proposes to retire them, one source at a time, while
 * writes, deletes, seals and elections go on. No retired series may ever have a row. That replicas
 * retire the same ones is part of their hash (sim_store.c) and of their files (sim_order.c).
 */
#include "storage/base/check.h"
#include "storage/scan/scan.h"
#include "storage/store_sweep.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_files.h"
#include "tests/support/contents.h"

static void step(struct sim_replica *replica)
{
    struct sim_store *store = &replica->store;
    enum err err = store_sweep_run(store->sweep, 0);

    if (err == ERR_TIMEOUT)
        return;
    if (err != ERR_OK && !sim_files_again(replica, err))
        sim_found(replica->node->sim, replica, err_detail());
    store_sweep_done(store->real, store->sweep, err != ERR_OK);
    store->sweep = NULL;
}

/* Unlike a node, this does not wait for seals and commands in flight: safety must not need that. */
static void propose(struct sim_replica *replica)
{
    struct buf *entry;
    uint64_t index;

    CHECK(store_sweep_command(replica->store.real, &entry) == ERR_OK);
    if (entry != NULL && group_propose(replica->group, &entry, 1, &index) == ERR_OK)
        replica->node->sim->counters->retire_orders++;
    buf_unref(entry);
}

void sim_sweep_turn(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    struct sim_store *store = &replica->store;

    if (store->sweep != NULL)
        step(replica);
    else if (!sim->quiet && group_is_ready(replica->group) && sim_chance(sim, 1, 10)) {
        propose(replica);
        CHECK(store_sweep_begin(store->real, &store->sweep) == ERR_OK);
    }
}

void sim_sweep_check(struct sim_replica *replica)
{
    struct snapshot *snapshot = NULL;
    struct contents contents = {0};
    enum err err;

    do {
        snapshot_free(snapshot);
        snapshot = store_snapshot(replica->store.real, NULL);
        CHECK(snapshot != NULL);
        err = scan_load(snapshot, NULL, &(struct scan_limits){0});
        if (err == ERR_OK)
            err = contents_read(snapshot, &contents);
    } while (sim_files_again(replica, err));
    if (err != ERR_OK)
        sim_found(replica->node->sim, replica, err_detail());
    /* The key of a forgotten series may have rows again, under another ID. */
    for (uint32_t at = 0; at < snapshot->series->series; at++)
        if (retired_has(snapshot->retired, at) &&
            !catalog_view_is_forgotten(snapshot->series, at) &&
            contents_have_series(&contents, snapshot, catalog_view_id(snapshot->series, at)))
            sim_found(replica->node->sim, replica, "RETIRED: a series that has rows");
    contents_fini(&contents);
    snapshot_free(snapshot);
}

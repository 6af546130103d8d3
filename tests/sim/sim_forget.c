/*
 * A leader looks for retired series that nothing names and proposes to forget them, while writes,
 * deletes, seals, crashes and elections go on. Forgetting must not change what readers see. That
 * replicas forget the same series is part of their hash (sim_store.c) and of their files
 * (sim_order.c). sim_client.c checks what becomes of the IDs that clients still have.
 */
#include "storage/base/check.h"
#include "storage/store_forgetting.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_files.h"

static void step(struct sim_replica *replica)
{
    struct sim_store *store = &replica->store;
    enum err err = store_forgetting_run(store->forgetting, 0);

    if (err == ERR_TIMEOUT)
        return;
    if (err != ERR_OK && !sim_files_again(replica, err))
        sim_found(replica->node->sim, replica, err_detail());
    store_forgetting_done(store->real, store->forgetting, err != ERR_OK);
    store->forgetting = NULL;
}

/* Unlike a node, this does not wait for seals in flight: safety must not need that. */
static void propose(struct sim_replica *replica)
{
    struct buf *entry;
    uint64_t index;

    CHECK(store_forgetting_command(replica->store.real, &entry) == ERR_OK);
    if (entry == NULL)
        return;
    if (group_propose(replica->group, &entry, 1, &index) == ERR_OK)
        sim_client_return(replica);
    else
        store_forgetting_cancel(replica->store.real);
    buf_unref(entry);
}

void sim_forget_turn(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    struct sim_store *store = &replica->store;

    if (store->forgetting != NULL)
        step(replica);
    else if (!sim->quiet && group_is_ready(replica->group) && sim_chance(sim, 1, 20)) {
        propose(replica);
        CHECK(store_forgetting_begin(store->real, &store->forgetting) == ERR_OK);
    }
}

enum err sim_forget_apply(struct sim_replica *replica, uint64_t index, struct buf *entry,
                          enum store_outcome *ret_outcome, struct seal_job **ret_job)
{
    struct store *store = replica->store.real;
    uint64_t rows = sim_order_digest(replica);
    uint32_t backlog = store_forgetting_backlog(store);
    enum err err = store_apply(store, index, entry, ret_outcome, ret_job);

    if (err != ERR_OK)
        return err;
    replica->node->sim->counters->forgotten += backlog - store_forgetting_backlog(store);
    if (sim_order_digest(replica) != rows)
        sim_found(replica->node->sim, replica, "FORGOTTEN: series that have rows");
    return ERR_OK;
}

/*
 * When a replica begins a seal, with a clock, a group and a pool of the test's own.
 */
#include <criterion/criterion.h>

#include "node/cluster/shard/shard_internal.h"
#include "node/cluster/shard/shard_memory.h"
#include "tests/support/store_rig.h"

/* A head of so many small blocks counts as 2 to 4 MiB, so a turn lasts 125 to 250 ms. */
enum { LARGE_BLOCKS = 4200, TURN_MS_ABOVE = 125, TURN_MS_BELOW = 250 };

static struct store_rig stored;
static struct node node;
static struct worker worker = {.node = &node};
static struct replica replica = {.worker = &worker};
static struct shard shard = {.replica = &replica, .worker = &worker};
static struct group_state state = {
    .leader = 7,
    .servers = 4,
    .peers = {{.server = 3}, {.server = 7}, {.server = 8}, {.server = 9}}};
static struct pool_job *running;
static uint64_t now_ms;
static bool lacks_memory;

/* ---- In place of the rest of the node ------------------------------------------------------ */

void group_state(const struct group *group, struct group_state *ret_state)
{
    (void)group;
    *ret_state = state;
}

void group_poke(struct group *group)
{
    (void)group;
}

enum err group_sealed(struct group *group, uint64_t index)
{
    (void)group, (void)index;
    return ERR_OK;
}

void group_evict(struct group *group, uint64_t index)
{
    (void)group, (void)index;
}

void worker_pool(struct worker *of, struct pool_job *job)
{
    (void)of;
    cr_assert_null(running, "two changes of the manifest run at once");
    running = job;
}

uint64_t worker_now_ms(void)
{
    return now_ms;
}

bool shard_memory_is_over(const struct shard *of)
{
    (void)of;
    return lacks_memory;
}

void scrub_suspect(struct scrub_list *list, uint32_t id)
{
    (void)list, (void)id;
}

/* ---- Tests --------------------------------------------------------------------------------- */

static void set_up(void)
{
    store_rig_init(&stored);
    cr_assert_eq(store_rig_open(&stored), ERR_OK, "%s", err_detail());
    shard.store = stored.store;
    shard.seals_end = &shard.seals;
    worker.phase = WORKER_RUNNING;
}

static void finish_seal(void)
{
    struct pool_job *job = running;

    cr_assert_not_null(job);
    running = NULL;
    job->run(job);
    job->done(job);
}

static void tear_down(void)
{
    store_rig_fini(&stored);
}

TestSuite(shard_manifest, .init = set_up, .fini = tear_down);

static void write_blocks(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct entries_value value = {"cpu", "a", i + 1, "v", FIELD_INT, 1, NULL, 0};

        store_rig_write(&stored, &(struct entries_from){0}, &value, 1);
    }
}

/* Apply a seal command as the node `server`, after so many blocks. */
static void order_seal(uint64_t server, uint32_t blocks)
{
    struct seal_job *job = NULL;
    enum store_outcome outcome;
    struct buf *entry;

    write_blocks(blocks);
    entry = entries_seal(0, stored.log_count);
    stored.log = realloc(stored.log, (stored.log_count + 1) * sizeof(struct buf *));
    cr_assert_not_null(stored.log);
    stored.log[stored.log_count++] = entry;
    cr_assert_eq(store_apply(stored.store, stored.log_count, entry, &outcome, &job), ERR_OK);
    state.server = server;
    shard_seal(&shard, job);
}

static bool runs_after(uint64_t ms)
{
    now_ms += ms;
    shard_seal_resume(&shard);
    return running != NULL;
}

Test(shard_manifest, replicas_take_three_turns_beginning_with_the_leader)
{
    static const struct {
        uint64_t server, turns;
    } cases[] = {{7, 0}, {8, 1}, {9, 2}, {3, 0}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        order_seal(cases[i].server, LARGE_BLOCKS);
        cr_assert_eq(runs_after(cases[i].turns * TURN_MS_ABOVE), cases[i].turns == 0);
        cr_assert(runs_after(cases[i].turns * (TURN_MS_BELOW - TURN_MS_ABOVE)));
        finish_seal();
    }
}

Test(shard_manifest, a_seal_does_not_wait_if_it_is_small_or_no_leader_is_known)
{
    order_seal(9, 10);
    finish_seal();
    state.leader = 0;
    order_seal(9, LARGE_BLOCKS);
    finish_seal();
}

Test(shard_manifest, a_turn_is_shorter_if_the_next_head_fills_quickly)
{
    order_seal(8, LARGE_BLOCKS);
    write_blocks(LARGE_BLOCKS / 14);
    cr_assert_not(runs_after(0));
    write_blocks(LARGE_BLOCKS / 14);
    cr_assert(runs_after(0));
    finish_seal();
}

Test(shard_manifest, the_next_seal_ends_the_wait_and_does_not_wait_itself)
{
    order_seal(9, LARGE_BLOCKS);
    cr_assert_null(running);
    order_seal(9, 1);
    finish_seal();
    finish_seal();
    cr_assert_null(shard.seals);
}

Test(shard_manifest, a_lack_of_memory_ends_the_wait)
{
    order_seal(9, LARGE_BLOCKS);
    cr_assert_not(runs_after(0));
    lacks_memory = true;
    cr_assert(runs_after(0));
    finish_seal();
}

Test(shard_manifest, nothing_waits_in_a_worker_or_replica_that_closes)
{
    order_seal(9, LARGE_BLOCKS);
    worker.phase = WORKER_CLOSING;
    cr_assert(runs_after(0));
    finish_seal();
    worker.phase = WORKER_RUNNING;
    order_seal(9, LARGE_BLOCKS);
    cr_assert_not(runs_after(0));
    atomic_store(&shard.cancel, true);
    cr_assert(runs_after(0));
    finish_seal();
}

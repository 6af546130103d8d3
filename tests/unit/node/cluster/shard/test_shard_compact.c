/*
 * What a shard orders to be merged, and how it comes to make it: with a clock and a compactor of
 * the test's own.
 */
#include <criterion/criterion.h>

#include "node/cluster/shard/shard_internal.h"
#include "node/cluster/shard/shard_memory.h"
#include "node/worker/compactor.h"
#include "storage/base/clk.h"
#include "storage/base/fault.h"
#include "tests/support/store_rig.h"

enum { START_MS = 1000000 };

static struct store_rig stored;
static struct node node = {.shards = 1, .groups = 2, .worker_count = 1};
static struct worker worker = {.node = &node};
static struct replica replica = {.worker = &worker, .number = 1};
static struct shard shard = {.replica = &replica, .worker = &worker};
static struct compact_task *queued;
static struct pool_job *to_adopt;
static unsigned suspects;
static uint64_t now_ms;

/* ---- In place of the rest of the node ------------------------------------------------------ */

void compactor_queue(struct compactor *compactor, struct compact_task *task)
{
    (void)compactor;
    cr_assert_null(queued);
    queued = task;
}

void compactor_skip(struct compactor *compactor,
                    bool (*is_meant)(const struct compact_task *task, const void *arg),
                    const void *arg)
{
    struct compact_task *task = queued;

    (void)compactor;
    if (!is_meant(task, arg))
        return;
    queued = NULL;
    task->done(task);
}

static unsigned pauses;

void compactor_pause(void *arg)
{
    (void)arg;
    pauses++;
}

void group_state(const struct group *group, struct group_state *ret_state)
{
    (void)group;
    *ret_state = (struct group_state){0};
}

bool shard_memory_is_over(const struct shard *of)
{
    (void)of;
    return false;
}

void group_poke(struct group *group)
{
    (void)group;
}

enum err group_sealed(struct group *group, uint64_t index)
{
    (void)group;
    return err_set(ERR_INVALID, "nothing is sealed up to %u", (unsigned)index);
}

void group_evict(struct group *group, uint64_t index)
{
    (void)group;
    (void)index;
}

void worker_pool(struct worker *of, struct pool_job *job)
{
    (void)of;
    to_adopt = job;
}

void scrub_suspect(struct scrub_list *list, uint32_t id)
{
    (void)list;
    cr_assert_eq(id, shard.id);
    suspects++;
}

uint64_t shard_memory_spare(const struct shard *of)
{
    (void)of;
    return 0;
}

uint64_t worker_now_ms(void)
{
    return now_ms;
}

uint64_t clk_now_ns(void)
{
    return now_ms * NS_PER_MS;
}

uint64_t clk_coarse_ms(void)
{
    return now_ms;
}

uint64_t clk_boot_ns(void)
{
    return clk_now_ns();
}

bool clk_is_synchronized(void)
{
    return true;
}

int64_t clk_thread_ms(void)
{
    return 0;
}

/* It begins at a multiple of every period of the allowance. */
int64_t clk_wall_ns(void)
{
    return (INT64_C(1) << 30) * NS_PER_S + ((int64_t)now_ms - START_MS) * NS_PER_MS;
}

/* ---- Tests --------------------------------------------------------------------------------- */

static void set_up(void)
{
    store_rig_init(&stored);
    cr_assert_eq(store_rig_open(&stored), ERR_OK, "%s", err_detail());
    shard.store = stored.store;
    shard.seals_end = &shard.seals;
    node.options.storage.segment_bytes_max = 1 << 30;
    node.options.storage.erase_after_ms = 1000;
    now_ms = START_MS;
}

static void tear_down(void)
{
    store_rig_fini(&stored);
}

TestSuite(shard_compact, .init = set_up, .fini = tear_down);

static void put_of(const char *host, int64_t time_ns)
{
    struct entries_value value = {"cpu", host, time_ns, "v", FIELD_INT, 1, NULL, 0};

    store_rig_write(&stored, &(struct entries_from){0}, &value, 1);
}

static void put(int64_t time_ns)
{
    put_of("a", time_ns);
}

static void apply(struct buf *entry)
{
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(&stored, entry, &outcome), ERR_OK, "%s", err_detail());
}

static struct store_stats stats(void)
{
    struct store_stats now;

    store_stats(stored.store, &now);
    return now;
}

/* Two segments that are ordered to become one. */
static void order(void)
{
    struct seal_compaction compaction = {2, {1, 2}};

    put(1);
    cr_assert_eq(store_rig_seal(&stored), ERR_OK);
    put(2);
    cr_assert_eq(store_rig_seal(&stored), ERR_OK);
    apply(entries_compact(0, 0, &compaction, 1));
    cr_assert_eq(stats().compactions, 1);
}

static void run_queued(void)
{
    struct compact_task *task = queued;

    cr_assert_not_null(task);
    queued = NULL;
    task->run(task);
    task->done(task);
}

Test(shard_compact, what_was_ordered_is_made_and_taken_in)
{
    order();
    shard_compact_tick(&shard, now_ms);
    shard_compact_tick(&shard, now_ms); /* One at a time. */
    run_queued();
    cr_assert_gt(pauses, 0, "the merge did not yield to writers");
    cr_assert_not_null(to_adopt);
    cr_assert_eq(stats().segments, 2);
    to_adopt->run(to_adopt);
    to_adopt->done(to_adopt);
    cr_assert_eq(shard.compact_err, ERR_OK);
    cr_assert_eq(stats().segments, 1);
    cr_assert_eq(stats().compactions, 0);
    shard_compact_tick(&shard, now_ms);
    cr_assert_null(queued);
}

Test(shard_compact, a_merge_that_waits_for_the_compactor_is_canceled_without_a_failure)
{
    struct shard other = {.worker = &worker, .store = stored.store};

    order();
    shard_compact_tick(&shard, now_ms);
    shard_compact_cancel(&other);
    cr_assert_eq(shard.tasks, 1);
    shard_compact_cancel(&shard);
    cr_assert(shard.tasks == 0 && shard.compact_err == ERR_OK && to_adopt == NULL);
    cr_assert_eq(stats().segments, 2);
}

Test(shard_compact, what_fails_is_said_once_and_not_tried_at_once)
{
    order();
    shard_compact_tick(&shard, now_ms);
    cr_assert_eq(fault_arm("compact.merge:fail:1"), ERR_OK);
    run_queued();
    cr_assert_eq(fault_arm(""), ERR_OK);
    cr_assert_null(to_adopt);
    cr_assert_neq(shard.compact_err, ERR_OK);
    cr_assert_eq(suspects, 1);
    cr_assert_eq(stats().segments, 2);
    shard_compact_tick(&shard, now_ms);
    cr_assert_null(queued);
}

Test(shard_compact, a_shard_that_stops_begins_nothing)
{
    order();
    worker.phase = WORKER_CLOSING;
    shard_compact_tick(&shard, now_ms);
    cr_assert_null(queued);
}

/* A segment of a and one of b; a's are deleted, and due. */
static void delete_due(void)
{
    put(1);
    put(2);
    cr_assert_eq(store_rig_seal(&stored), ERR_OK);
    put_of("b", 1);
    cr_assert_eq(store_rig_seal(&stored), ERR_OK);
    replica.led_since_ms = now_ms;
    shard_compact_tick(&shard, now_ms);
    apply(entries_delete(0, 0, "cpu", "a", 1, 1));
    shard_compact_tick(&shard, now_ms += 999);
    shard_compact_tick(&shard, now_ms += 1); /* From here on it is known. */
    cr_assert_null(queued);
    now_ms += 1000;
}

Test(shard_compact, deleted_rows_are_erased_when_they_were_for_some_time)
{
    struct seal_compaction compactions[SEAL_COMPACTIONS_MAX];
    struct seal_clean cleans[SEAL_CLEANS_MAX];

    delete_due();
    shard_compact_tick(&shard, now_ms);
    cr_assert_eq(shard_compact_plan(&shard, compactions), 0);
    run_queued(); /* Who has them? */
    cr_assert_eq(shard_compact_plan(&shard, compactions), 1);
    cr_assert_eq(compactions[0].count, 1);
    cr_assert_eq(compactions[0].inputs[0], 1);
    cr_assert_eq(shard_compact_cleans(&shard, cleans), 1);
    cr_assert_eq(cleans[0].number, 2);
    shard_compact_tick(&shard, now_ms += 1000);
    cr_assert_null(queued, "that is known");
}

Test(shard_compact, only_the_leader_looks_for_deleted_rows_and_once_a_second)
{
    delete_due();
    replica.led_since_ms = 0;
    shard_compact_tick(&shard, now_ms);
    cr_assert_null(queued);
    replica.led_since_ms = now_ms;
    shard.proved_ms = now_ms - 999;
    shard_compact_tick(&shard, now_ms);
    cr_assert_null(queued);
    shard_compact_tick(&shard, now_ms += 1);
    run_queued();
}

Test(shard_compact, what_is_damaged_proves_nothing_and_is_suspected)
{
    struct seal_compaction compactions[SEAL_COMPACTIONS_MAX];
    struct seal_clean cleans[SEAL_CLEANS_MAX];

    delete_due();
    shard_compact_tick(&shard, now_ms);
    for (uint64_t offset = 64; offset < 300; offset++) /* Frames and index. */
        mem_disk_flip(stored.disk, "data/00000001.mrs", offset, 1);
    run_queued();
    cr_assert_eq(suspects, 1);
    cr_assert_eq(shard_compact_plan(&shard, compactions), 0);
    cr_assert_eq(shard_compact_cleans(&shard, cleans), 0);
}

Test(shard_compact, one_is_ordered_alone_if_no_seal_is_near)
{
    cr_assert_not(shard_compact_is_due(&shard, 0));
    cr_assert(shard_compact_is_due(&shard, 1)); /* Nothing is in memory. */
    put(1);
    now_ms += 5000;
    cr_assert_not(shard_compact_is_due(&shard, 1));
    now_ms += 5000;
    cr_assert(shard_compact_is_due(&shard, 1));
    cr_assert_not(shard_compact_is_due(&shard, 0)); /* It came with a seal. */
    cr_assert_not(shard_compact_is_due(&shard, 1));
}

Test(shard_compact, old_segments_are_converted_within_the_write_budget)
{
    struct seal_compaction compactions[SEAL_COMPACTIONS_MAX];

    put(1);
    cr_assert_eq(store_rig_seal(&stored), ERR_OK);
    shard.quiet.index = UINT64_MAX;
    replica.led_since_ms = now_ms;
    now_ms += 60 * 1000;
    cr_assert_eq(shard_compact_plan(&shard, compactions), 1);
    node.options.log.writes_per_day = 1000000000; /* Conversions get 578 bytes a second. */
    cr_assert_eq(shard_compact_plan(&shard, compactions), 0);
    replica.led_since_ms = now_ms += 450 * 1000; /* A new leader does not wait any longer. */
    cr_assert_eq(shard_compact_plan(&shard, compactions), 0);
    now_ms += 2 * 1000;
    cr_assert_eq(shard_compact_plan(&shard, compactions), 1);
    apply(seal_order_entry(0, 0,
                           &(struct seal_content){.compactions = compactions,
                                                  .compaction_count = 1,
                                                  .upgrades = true}));
    shard_compact_tick(&shard, now_ms);
    cr_assert_eq(shard.converted_ms, now_ms, "the allowance starts anew");
    shard_compact_cancel(&shard);
}

Test(shard_compact, days_under_a_retention_are_merged_within_the_write_budget)
{
    struct schema_database database = {.retention_ns = 4000 * (uint64_t)SEAL_WINDOW_DEFAULT_NS};
    struct seal_compaction compactions[SEAL_COMPACTIONS_MAX];

    cr_assert_eq(schema_map_set_database(&worker.schema, (struct slice){"db", 2}, &database),
                 ERR_OK);
    worker.access_current = true;
    put(1);
    put(SEAL_WINDOW_DEFAULT_NS);
    apply(seal_order_entry(0, stored.log_count, &(struct seal_content){.upgrades = true}));
    shard.quiet.index = UINT64_MAX;
    replica.led_since_ms = now_ms;
    node.options.log.writes_per_day = 1000000000; /* Spans get 578 bytes a second. */
    now_ms += 400 * 1000;
    cr_assert_eq(shard_compact_plan(&shard, compactions), 0);
    now_ms += 112 * 1000;
    cr_assert_eq(shard_compact_plan(&shard, compactions), 1);
    schema_map_fini(&worker.schema);
}

/* A size limit evicts live rows only when compaction cannot make them fit. */
#include <criterion/criterion.h>

#include "node/cluster/shard/shard_internal.h"
#include "node/worker/report_table.h"
#include "storage/base/clk.h"
#include "tests/support/store_rig.h"

#define DAY_NS SEAL_WINDOW_DEFAULT_NS

static struct store_rig replica;
static struct node node = {.shards = 1, .groups = 2, .worker_count = 1};
static struct worker worker = {.node = &node};
static struct shard shard = {.worker = &worker};
static struct schema_database database;

static void write_days(const char *host, int64_t first, int64_t count)
{
    for (int64_t day = first; day < first + count; day++) {
        struct entries_value value = {"cpu", host, day * DAY_NS, "v", FIELD_INT, 1, NULL, 0};

        store_rig_write(&replica, &(struct entries_from){0}, &value, 1);
    }
    cr_assert_eq(store_rig_seal(&replica), ERR_OK);
}

static uint64_t stored_bytes(void)
{
    struct store_database stored;

    store_database(replica.store, 0, &stored);
    return stored.bytes;
}

/* Days 1 to 8 exactly fill the limit. */
static void set_up(void)
{
    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK);
    shard.store = replica.store;
    node.options.storage.segment_bytes_max = 1 << 30;
    write_days("a", 1, 8);
    database.retention_bytes = stored_bytes();
    cr_assert_eq(schema_map_set_database(&worker.schema, (struct slice){"db", 2}, &database),
                 ERR_OK);
}

static void tear_down(void)
{
    schema_map_fini(&worker.schema);
    store_rig_fini(&replica);
}

TestSuite(shard_size_limit, .init = set_up, .fini = tear_down);

static bool evicts(void)
{
    return shard_size_limit_cutoff(&shard, &database, 0, stored_bytes()) != INT64_MIN;
}

static void apply(struct buf *entry)
{
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(&replica, entry, &outcome), ERR_OK);
}

static uint64_t size_limit(const void *ctx, struct slice name)
{
    (void)name;
    return shard_size_limit(ctx, &database);
}

static void reclaim(void)
{
    struct compact_rules rules = {
        .fanout = 8, .bytes_max = 1 << 30, .size_limit = size_limit, .ctx = &worker};
    struct seal_compaction merges[SEAL_COMPACTIONS_MAX];
    uint32_t count;

    cr_assert_not(evicts());
    cr_assert(shard_size_limit_tick(&shard, 1));
    cr_assert_eq(store_rig_prove(&replica, replica.log_count), ERR_OK);
    cr_assert_eq(store_plan_compactions(replica.store, &rules, merges, &count), ERR_OK);
    apply(entries_compact(0, 0, merges, count));
    cr_assert_not(evicts());
    cr_assert_eq(store_rig_compact(&replica), ERR_OK);
    cr_assert_not(shard_size_limit_tick(&shard, 2));
}

Test(shard_size_limit, replaced_rows_evict_nothing)
{
    write_days("a", 3, 6);
    reclaim();
    cr_assert_eq(stored_bytes(), database.retention_bytes);
}

Test(shard_size_limit, new_series_in_the_same_range_count_after_the_merge)
{
    write_days("b", 3, 6);
    reclaim();
    cr_assert(evicts());
}

Test(shard_size_limit, deleted_rows_evict_nothing)
{
    apply(entries_delete(0, 0, "cpu", "a", 4 * DAY_NS, 6 * DAY_NS));
    write_days("a", 9, 2);
    reclaim();
    cr_assert_lt(stored_bytes(), database.retention_bytes);
}

Test(shard_size_limit, a_disk_without_space_for_merges_evicts_at_once)
{
    write_days("a", 3, 6);
    shard.compact_err = ERR_DISK_FULL;
    cr_assert(evicts());
    shard.compact_err = ERR_OK;
    node.disk_state.full = true;
    cr_assert(evicts());
}

Test(shard_size_limit, deletes_do_not_suspend_the_limit_forever)
{
    write_days("a", 9, 12);
    apply(entries_delete(0, 0, "cpu", "a", DAY_NS, 20 * DAY_NS));
    cr_assert(shard_size_limit_tick(&shard, 1) && !evicts());
    cr_assert(shard_size_limit_tick(&shard, 1 + 3600 * 1000) && evicts());
}

static void check_report(void *ctx, uint64_t key, const void *name, size_t size)
{
    (void)ctx, (void)key, (void)size;
    cr_assert_str_eq(name, "db");
}

static uint32_t reports_at(uint64_t now_ms)
{
    (void)shard_size_limit_tick(&shard, now_ms);
    return report_table_each(REPORT_FUTURE_ROWS, now_ms, check_report, NULL);
}

Test(shard_size_limit, future_rows_are_reported_while_they_take_half_of_the_limit)
{
    int64_t next_year = clk_wall_ns() / DAY_NS + 365;

    write_days("a", next_year, 3);
    cr_assert_eq(reports_at(1), 0);
    write_days("a", next_year + 3, 2);
    cr_assert(reports_at(2) == 1 && reports_at(3) == 1);
    apply(entries_delete(0, 0, "cpu", "a", next_year * DAY_NS, INT64_MAX));
    cr_assert_eq(store_rig_prove(&replica, replica.log_count), ERR_OK);
    apply(entries_compact(0, 0, &(struct seal_compaction){3, {9, 10, 11}}, 1));
    cr_assert_eq(store_rig_compact(&replica), ERR_OK);
    cr_assert_eq(reports_at(3 + 3500), 0);
}

/* An idle leader visits no segment, and still notices everything that can give it work. */
#include <criterion/criterion.h>

#include "client/common/protocol/level.h"
#include "node/cluster/shard/shard_internal.h"
#include "storage/base/clk.h"
#include "storage/store_internal.h"
#include "storage/store_proof.h"
#include "tests/support/store_rig.h"

#define DAY_NS SEAL_WINDOW_DEFAULT_NS

static struct store_rig rig;
static struct node node = {.shards = 1, .groups = 2, .worker_count = 1, .level = LEVEL};
static struct worker worker = {.node = &node, .access_current = true};
static struct replica replica = {.worker = &worker, .number = 1};
static struct shard shard = {.replica = &replica, .worker = &worker};
static int64_t wall_ns = 20000 * DAY_NS;

/* ---- In place of the clocks ---------------------------------------------------------------- */

int64_t clk_wall_ns(void)
{
    return wall_ns;
}

uint64_t clk_now_ns(void)
{
    return 1;
}

uint64_t clk_coarse_ms(void)
{
    return 1;
}

uint64_t clk_boot_ns(void)
{
    return 1;
}

int64_t clk_thread_ms(void)
{
    return 1;
}

bool clk_is_synchronized(void)
{
    return true;
}

/* ---- Tests --------------------------------------------------------------------------------- */

static void set_database(struct schema_database database)
{
    cr_assert_eq(schema_map_set_database(&worker.schema, slice_from_text("db"), &database), ERR_OK);
}

static void write_row(int64_t time_ns)
{
    struct entries_value value = {"cpu", "a", time_ns, "v", FIELD_INT, 1, NULL, 0};

    store_rig_write(&rig, &(struct entries_from){0}, &value, 1);
}

static void seal_row(int64_t time_ns)
{
    write_row(time_ns);
    cr_assert_eq(store_rig_seal(&rig), ERR_OK);
}

static void set_up(void)
{
    store_rig_init(&rig);
    cr_assert_eq(store_rig_open(&rig), ERR_OK);
    shard.store = rig.store;
    node.options.storage.segment_bytes_max = 1 << 30;
    set_database((struct schema_database){0});
    seal_row(wall_ns);
    seal_row(wall_ns + 1);
}

static void tear_down(void)
{
    schema_map_fini(&worker.schema);
    store_rig_fini(&rig);
}

TestSuite(shard_idle, .init = set_up, .fini = tear_down);

/* What a leader does every second. Returns whether it has found work for a seal. */
static bool check(void)
{
    struct proof_job *proof;
    bool is_due;

    (void)shard_size_limit_tick(&shard, 1);
    cr_assert_eq(store_proof_begin(rig.store, 0, &proof), ERR_OK);
    cr_assert_null(proof);
    buf_unref(shard_seal_order(&shard, (struct slice){NULL, 0}, &is_due));
    return is_due;
}

static void expect_idle(void)
{
    struct segment **segments = rig.store->segments;

    cr_assert_not(check());
    cr_assert_not(check());
    rig.store->segments = NULL; /* A visit would crash. */
    cr_assert_not(check());
    rig.store->segments = segments;
}

Test(shard_idle, no_segment_is_visited_under_a_retention_a_size_limit_and_a_delete)
{
    enum store_outcome outcome;

    seal_row(wall_ns + 400 * DAY_NS);
    set_database(
        (struct schema_database){.retention_ns = 4000 * DAY_NS, .retention_bytes = 1 << 20});
    cr_assert_eq(
        store_rig_apply(&rig, entries_delete(0, 0, "cpu", "a", wall_ns, wall_ns), &outcome),
        ERR_OK);
    expect_idle();
}

Test(shard_idle, no_segment_is_visited_while_a_database_stays_above_its_limit)
{
    cr_assert_eq(store_rig_apply(&rig,
                                 entries_compact(0, 0, &(struct seal_compaction){2, {1, 2}}, 1),
                                 &(enum store_outcome){0}),
                 ERR_OK);
    cr_assert_eq(store_rig_compact(&rig), ERR_OK);
    set_database((struct schema_database){.retention_bytes = 1});
    expect_idle();
}

Test(shard_idle, rows_in_the_head_change_nothing)
{
    uint64_t digest;

    shard.quiet.index = rig.log_count;
    digest = shard_idle_digest(&shard);
    write_row(wall_ns + 2);
    shard.quiet.index = rig.log_count;
    cr_assert_eq(shard_idle_digest(&shard), digest);
}

Test(shard_idle, a_window_is_merged_when_it_ends)
{
    shard.quiet.index = rig.log_count;
    wall_ns += DAY_NS - 1;
    expect_idle();
    wall_ns++;
    cr_assert(check());
}

Test(shard_idle, a_window_is_merged_when_it_becomes_quiet)
{
    wall_ns += DAY_NS;
    expect_idle();
    shard.quiet.index = rig.log_count;
    cr_assert(check());
}

Test(shard_idle, a_window_is_merged_when_a_reader_stops_dividing_it)
{
    wall_ns += DAY_NS;
    shard.quiet.index = rig.log_count;
    store_marks_note_reader(rig.store, slice_from_text("db"), 2, 0, 0);
    expect_idle();
    store_marks_expire_readers(rig.store, STORE_READER_MS);
    cr_assert(check());
}

Test(shard_idle, days_are_merged_when_the_retention_allows_it)
{
    seal_row(wall_ns - 100 * DAY_NS);
    seal_row(wall_ns - 101 * DAY_NS);
    shard.quiet.index = rig.log_count;
    set_database((struct schema_database){.retention_bytes = 1 << 14});
    expect_idle();
    set_database((struct schema_database){0});
    cr_assert(check());
}

Test(shard_idle, an_empty_segment_is_dropped_when_the_one_that_it_waits_for_turns_out_corrupt)
{
    struct proof_job *proof;

    cr_assert_eq(store_rig_apply(&rig, entries_delete(0, 0, "cpu", NULL, wall_ns, wall_ns + 1),
                                 &(enum store_outcome){0}),
                 ERR_OK);
    cr_assert_eq(store_proof_begin(rig.store, rig.log_count, &proof), ERR_OK);
    cr_assert_eq(proof_run(proof), ERR_OK);
    cr_assert_eq(proof->count, 2);
    proof->items[1].asked = false;
    store_proof_done(rig.store, proof, false);
    expect_idle();
    segment_set_damaged(rig.store->segments[1]);
    cr_assert(check());
}

/*
 * Merging and pruning many small days: each step replaces the manifest once, and no power cut
 * changes what is read.
 */
#include <criterion/criterion.h>

#include "storage/store_compact.h"
#include "storage/store_internal.h"
#include "storage/store_proof.h"
#include "tests/support/store_rig.h"

#define DAY_NS SEAL_WINDOW_DEFAULT_NS

enum { DAYS = 12, SPAN_DAYS = 4 };

static struct store_rig replica;

static void set_up(void)
{
    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
}

static void tear_down(void)
{
    store_rig_fini(&replica);
}

TestSuite(compact_batches, .init = set_up, .fini = tear_down);

static void apply(struct buf *entry)
{
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(&replica, entry, &outcome), ERR_OK, "%s", err_detail());
}

/* A row for each day, whose bits are those of a NaN with a payload. */
static void write_days(const char *table, const char *host, int64_t first, int64_t count)
{
    for (int64_t day = first; day < first + count; day++) {
        struct entries_value value = {table,
                                      host,
                                      day * DAY_NS + 5,
                                      "v",
                                      FIELD_FLOAT,
                                      UINT64_C(0x7ff8000000000001) + (uint64_t)day,
                                      NULL,
                                      0};

        store_rig_write(&replica, &(struct entries_from){0}, &value, 1);
    }
}

static void seal(void)
{
    cr_assert_eq(store_rig_seal(&replica), ERR_OK, "%s", err_detail());
}

static struct compact_retention retention(const void *ctx, struct slice database)
{
    (void)ctx;
    (void)database;
    return (struct compact_retention){.allows_spans = true, .age_ns = 24 * SPAN_DAYS * DAY_NS};
}

/* The command that a leader would propose now, or NULL if there is nothing to do. */
static struct buf *plan(bool merges_spans, bool extended)
{
    static struct seal_compaction compactions[SEAL_COMPACTIONS_MAX];
    static uint64_t empties[SEAL_EMPTIES_MAX];
    struct compact_rules rules = {.fanout = 8,
                                  .bytes_max = 1 << 20,
                                  .now_ns = INT64_MAX,
                                  .quiet_index = UINT64_MAX,
                                  .extended = extended,
                                  .retention = merges_spans ? retention : NULL};
    struct seal_content content = {
        .compactions = compactions, .upgrades = true, .extended = extended, .empties = empties};

    cr_assert_eq(store_rig_prove(&replica, replica.log_count), ERR_OK, "%s", err_detail());
    cr_assert_eq(
        store_plan_compactions(replica.store, &rules, compactions, &content.compaction_count),
        ERR_OK);
    if (extended)
        cr_assert_eq(store_plan_empties(replica.store, empties, &content.empty_count), ERR_OK);
    return content.compaction_count + content.empty_count == 0 ? NULL
                                                               : seal_order_entry(0, 0, &content);
}

/* Run commands and their compactions until there are no more, or one fails. */
static enum err settle(void)
{
    enum store_outcome outcome;
    struct buf *command;
    enum err err = store_rig_compact(&replica);

    while (err == ERR_OK && (command = plan(true, true)) != NULL) {
        err = store_rig_apply(&replica, command, &outcome);
        if (err == ERR_OK)
            err = store_rig_compact(&replica);
    }
    return err;
}

static void prune(const char *table, int64_t days)
{
    apply(entries_delete(0, 0, table, NULL, INT64_MIN, days * DAY_NS - 1));
}

static void expect(const struct contents *before)
{
    struct contents now;

    cr_assert_eq(store_rig_read(&replica, &now), ERR_OK, "%s", err_detail());
    cr_assert(contents_equal(&now, before), "%zu values, not %zu", now.count, before->count);
    contents_fini(&now);
}

static void expect_segments(uint32_t count)
{
    cr_assert_eq(replica.store->segment_count, count, "%u segments", replica.store->segment_count);
    cr_assert_eq(replica.store->compactions.count, 0);
    cr_assert_eq(replica.store->tombstones.size, 0);
}

/* ---- Batches ------------------------------------------------------------------------------- */

static struct compact_job *run_spans(void)
{
    struct compact_job *job = NULL;

    cr_assert_eq(store_compact_begin(replica.store, &job), ERR_OK);
    cr_assert_eq(compact_run(job), ERR_OK, "%s", err_detail());
    cr_assert(job->is_optional);
    return job;
}

static void adopt(struct compact_job *job)
{
    store_compact_ready(replica.store, job);
    cr_assert_eq(compact_adopt(job), ERR_OK, "%s", err_detail());
    store_compact_done(replica.store, job, false);
}

Test(compact_batches, one_job_adopts_all_spans)
{
    write_days("cpu", "a", 0, 60);
    seal();
    apply(plan(true, true));
    adopt(run_spans());
    expect_segments(60 / SPAN_DAYS);
}

Test(compact_batches, a_corrupt_input_delays_only_its_own_output_and_later_ones)
{
    write_days("cpu", "a", 0, DAYS);
    seal();
    apply(plan(true, true));
    mem_disk_flip(replica.disk, "data/00000006.mrs", 70, 1);
    adopt(run_spans());
    cr_assert_eq(replica.store->segment_count, DAYS - SPAN_DAYS + 1);
    cr_assert_eq(store_rig_compact(&replica), ERR_CORRUPT);
}

Test(compact_batches, an_output_that_expires_meanwhile_is_left_out)
{
    struct seal_database database = {{"db", 2}, DAY_NS, SPAN_DAYS * DAY_NS, 0, 0};
    struct contents before;
    struct compact_job *job;

    write_days("cpu", "a", 0, DAYS);
    seal();
    apply(plan(true, true));
    job = run_spans();
    apply(entries_drop(0, 0, &database, 1));
    cr_assert_eq(store_rig_read(&replica, &before), ERR_OK);
    cr_assert(mem_disk_exists(replica.disk, "data/00000015.mrs"));
    adopt(job);
    cr_assert_not(mem_disk_exists(replica.disk, "data/00000015.mrs"));
    expect_segments(2);
    expect(&before);
    contents_fini(&before);
}

/* ---- Empty segments ------------------------------------------------------------------------ */

Test(compact_batches, one_command_drops_all_that_a_delete_has_emptied)
{
    enum { PRUNED = PROOF_SEGMENTS + 44 };

    for (int64_t first = 0; first < PRUNED + 20; first += 64) {
        write_days("cpu", "a", first, 64);
        seal();
    }
    prune("cpu", PRUNED);
    cr_assert_null(plan(false, true), "it waits for the second part of the check");
    apply(plan(false, true));
    expect_segments(20);
}

Test(compact_batches, a_segment_with_any_other_row_is_not_empty)
{
    struct contents before;

    write_days("cpu", "a", 0, 4);
    write_days("mem", "a", 0, 1);
    write_days("cpu", "b", 1, 1);
    seal();
    prune("cpu", 1);
    apply(entries_delete(0, 0, "cpu", "a", DAY_NS, 2 * DAY_NS));
    apply(entries_delete_part(
        &(struct entries_part){.field = "v", .first_ns = 2 * DAY_NS, .last_ns = 3 * DAY_NS}));
    apply(entries_delete(0, 0, "cpu", NULL, 3 * DAY_NS, 3 * DAY_NS + 4));
    write_days("cpu", "a", 0, 1); /* It comes after the delete. */
    seal();
    cr_assert_eq(store_rig_read(&replica, &before), ERR_OK);
    cr_assert_eq(store_rig_prove(&replica, replica.log_count), ERR_OK);
    for (uint32_t i = 0; i < replica.store->segment_count; i++)
        cr_assert_not(segment_proof(replica.store->segments[i]).emptied, "segment %u", i + 1);
    cr_assert_eq(settle(), ERR_OK);
    expect(&before);
    contents_fini(&before);
}

Test(compact_batches, empty_compactions_of_an_earlier_level_are_dropped)
{
    write_days("cpu", "a", 0, 4);
    seal();
    prune("cpu", 3);
    apply(plan(false, false));
    cr_assert_eq(store_rig_compact(&replica), ERR_OK);
    cr_assert_eq(replica.store->compactions.count, 3);
    apply(plan(false, true));
    expect_segments(1);
}

/* ---- Power cuts ---------------------------------------------------------------------------- */

/* Days 0 to 4 are dropped, day 5 is rewritten, and the rest becomes two spans. False: the disk had
 * fewer calls. */
static bool cut_power_at(uint64_t nth, enum mem_disk_crash how)
{
    struct contents before;
    uint64_t calls;

    write_days("cpu", "a", 0, DAYS);
    write_days("mem", "a", 5, 1);
    seal();
    prune("cpu", 6);
    cr_assert_eq(store_rig_read(&replica, &before), ERR_OK);
    cr_assert_eq(before.count, DAYS - 6 + 1);
    cr_assert_eq(store_rig_prove(&replica, replica.log_count), ERR_OK);
    calls = mem_disk_calls(replica.disk, MEM_DISK_ANY);
    mem_disk_fail(replica.disk, MEM_DISK_ANY, nth, ERR_IO, true);
    (void)(settle() == ERR_OK);
    calls = mem_disk_calls(replica.disk, MEM_DISK_ANY) - calls;
    store_rig_close(&replica);
    mem_disk_crash(replica.disk, how, nth);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "call %u: %s", (unsigned)nth, err_detail());
    expect(&before);
    cr_assert_eq(settle(), ERR_OK, "call %u: %s", (unsigned)nth, err_detail());
    expect_segments(2);
    expect(&before);
    contents_fini(&before);
    tear_down();
    set_up();
    return calls >= nth;
}

Test(compact_batches, the_power_may_fail_at_any_call_of_pruning_and_merging, .timeout = 600)
{
    uint64_t nth = 1;

    while (cut_power_at(nth, MEM_DISK_POWER) && cut_power_at(nth, MEM_DISK_TORN))
        nth++;
    cr_assert_gt(nth, 50);
}

/*
 * A sweep retires exactly the series that have no rows, whatever happens while it runs.
 */
#include <criterion/criterion.h>

#include <stdio.h>
#include <stdlib.h>

#include "storage/block/retire_command.h"
#include "storage/compaction/manifest.h"
#include "storage/segment/segment_cache.h"
#include "storage/store_compact.h"
#include "storage/store_damage.h"
#include "storage/store_sweep.h"
#include "tests/support/admit.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"

static struct store_rig replica;
static struct sweep_job *job; /* The job that is running. */

static void set_up(void)
{
    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
}

static void tear_down(void)
{
    store_rig_fini(&replica);
}

TestSuite(store_sweep, .init = set_up, .fini = tear_down);

/* ---- What a leader does -------------------------------------------------------------------- */

static void apply(struct buf *entry)
{
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(&replica, entry, &outcome), ERR_OK, "%s", err_detail());
    cr_assert_neq(outcome, STORE_REFUSED, "%s", err_detail());
}

static void put(const char *table, const char *host, int64_t time_ns)
{
    struct entries_value value = {table, host, time_ns, "v", FIELD_INT, 1, NULL, 0};

    store_rig_write(&replica, &(struct entries_from){0}, &value, 1);
}

static enum err admit(const char *host)
{
    struct entries_value value = {"cpu", host, 1000, "v", FIELD_INT, 1, NULL, 0};
    struct buf *entry = entries_block(&(struct entries_from){0}, &value, 1);
    bool duplicate;
    enum err err = store_admit(replica.store, entry, 1, &duplicate);

    if (err == ERR_OK)
        store_retract(replica.store);
    buf_unref(entry);
    return err;
}

static void expire(int64_t cutoff_ns, uint8_t flags)
{
    struct seal_database database = {{"db", 2}, SEAL_WINDOW_MIN_NS, cutoff_ns, 0, flags};

    apply(entries_drop(0, 0, &database, 1));
}

static void erase(const char *table, const char *host, int64_t first_ns, int64_t last_ns)
{
    apply(entries_delete(0, 0, table, host, first_ns, last_ns));
}

/* Begin a job, or let it read one source. */
static void step(void)
{
    enum err err;

    if (job == NULL) {
        cr_assert_eq(store_sweep_begin(replica.store, &job), ERR_OK);
    } else if ((err = store_sweep_run(job, 0)) != ERR_TIMEOUT) {
        cr_assert_eq(err, ERR_OK, "%s", err_detail());
        store_sweep_done(replica.store, job, false);
        job = NULL;
    }
}

static struct buf *next_command(void)
{
    struct buf *entry;

    cr_assert_eq(store_sweep_command(replica.store, &entry), ERR_OK);
    return entry;
}

/* Search until there is a command to propose. NULL: all sweeps have finished. */
static struct buf *search(void)
{
    struct buf *entry;

    while ((entry = next_command()) == NULL &&
           store_sweep_index(replica.store) < store_applied_index(replica.store))
        step();
    return entry;
}

static void sweep(void)
{
    for (struct buf *entry; (entry = search()) != NULL;)
        apply(entry);
}

static void restart(void)
{
    if (job != NULL)
        store_sweep_done(replica.store, job, true);
    job = NULL;
    store_rig_close(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
}

static uint64_t retired(void)
{
    struct store_stats stats;

    store_stats(replica.store, &stats);
    return stats.retired_series;
}

/* ---- Cases --------------------------------------------------------------------------------- */

Test(store_sweep, expired_series_stop_counting_until_they_get_a_row)
{
    replica.options.series_max = 3;
    restart();
    put("cpu", "old", 1);
    put("cpu", "new", 1);
    put("cpu", "new", 10);
    put("other/cpu", "old", 1);
    expire(10, 0);
    cr_assert_eq(admit("next"), ERR_LIMIT);
    sweep();
    cr_assert_eq(retired(), 1);
    cr_assert_eq(admit("next"), ERR_OK);
    restart();
    cr_assert_eq(admit("next"), ERR_OK);
    put("cpu", "old", 11);
    cr_assert_eq(retired(), 0);
    cr_assert_eq(admit("next"), ERR_LIMIT);
}

Test(store_sweep, a_row_that_overtakes_the_command_keeps_its_series)
{
    struct buf *command;

    put("cpu", "a", 1);
    put("cpu", "b", 1);
    erase("cpu", NULL, 0, 5);
    command = search();
    put("cpu", "a", 1);
    apply(command);
    cr_assert_eq(retired(), 1);
    cr_assert_null(search());
}

Test(store_sweep, a_command_after_a_seal_is_skipped_and_proposed_again)
{
    struct buf *command;

    put("cpu", "a", 1);
    put("cpu", "b", 1);
    erase("cpu", NULL, 0, 5);
    command = search();
    put("cpu", "a", 1);
    cr_assert_eq(store_rig_seal(&replica), ERR_OK);
    apply(command);
    cr_assert_eq(retired(), 0);
    sweep();
    cr_assert_eq(retired(), 1);
}

Test(store_sweep, a_start_finds_what_was_emptied_before_it)
{
    put("cpu", "a", 1);
    put("cpu", "b", 9);
    erase("cpu", NULL, 0, 5);
    restart();
    sweep();
    cr_assert_eq(retired(), 1);
}

Test(store_sweep, a_segment_that_cannot_be_read_retires_nothing)
{
    enum err err;

    put("cpu", "a", 9);
    erase("cpu", NULL, 0, 5);
    step();
    mem_disk_fail(replica.disk, MEM_DISK_ANY, 1, ERR_IO, false);
    err = store_sweep_run(job, UINT32_MAX);
    cr_assert(err == ERR_IO || err == ERR_CORRUPT, "%s", err_name(err));
    store_sweep_done(replica.store, job, true);
    job = NULL;
    cr_assert_null(next_command());
    cr_assert_lt(store_sweep_index(replica.store), store_applied_index(replica.store));
}

Test(store_sweep, a_shard_with_more_series_than_a_command_spans_takes_several)
{
    enum { BLOCK = 50000, SERIES = (RETIRE_COMMAND_SERIES / BLOCK + 1) * BLOCK };
    static struct entries_value values[BLOCK];
    static char hosts[BLOCK][8];

    for (unsigned n = 0; n < SERIES; n++) {
        (void)snprintf(hosts[n % BLOCK], sizeof *hosts, "%u", n);
        values[n % BLOCK] =
            (struct entries_value){"cpu", hosts[n % BLOCK], n % 3, "v", FIELD_INT, 1, NULL, 0};
        if (n % BLOCK == BLOCK - 1)
            store_rig_write(&replica, &(struct entries_from){0}, values, BLOCK);
    }
    erase("cpu", NULL, 1, 1);
    apply(search());
    cr_assert_lt(retired(), SERIES / 3);
    sweep();
    cr_assert_eq(retired(), SERIES / 3);
}

static uint16_t manifest_version(struct bytes *ret_manifest)
{
    uint64_t index;
    struct reader reader;

    bytes_clear(ret_manifest);
    cr_assert_eq(store_manifest(replica.store, ret_manifest, &index), ERR_OK);
    reader = reader_on(ret_manifest->data, ret_manifest->size);
    (void)reader_u64(&reader); /* The magic number and the checksum. */
    return reader_u16(&reader);
}

/* Retire the first of many series, so that the set ends in zeros. A pending compaction then raises
 * the manifest to the version that omits them, and the next seal lowers it again. */
static void pass_through_version_12(bool restarts, struct bytes *ret_manifest)
{
    struct compact_rules rules = {
        .fanout = 2, .bytes_max = 1 << 20, .now_ns = INT64_MAX, .quiet_index = UINT64_MAX};
    struct seal_compaction compactions[SEAL_COMPACTIONS_MAX];
    struct seal_content content = {.compactions = compactions, .upgrades = true, .extended = true};

    for (int64_t time_ns = 0; time_ns < 2; time_ns++) {
        for (char host[] = "a"; host[0] <= 'z'; host[0]++)
            put("cpu", host, time_ns);
        cr_assert_eq(store_rig_seal(&replica), ERR_OK, "%s", err_detail());
    }
    erase("cpu", "a", 0, 1);
    sweep();
    cr_assert_eq(retired(), 1);
    cr_assert_eq(
        store_plan_compactions(replica.store, &rules, compactions, &content.compaction_count),
        ERR_OK);
    apply(seal_order_entry(0, replica.log_count, &content));
    cr_assert_eq(manifest_version(ret_manifest), MANIFEST_VERSION_FORGETTING);
    if (restarts)
        restart();
    cr_assert_eq(store_rig_compact(&replica), ERR_OK, "%s", err_detail());
    cr_assert_eq(store_rig_seal(&replica), ERR_OK, "%s", err_detail());
    cr_assert_lt(manifest_version(ret_manifest), MANIFEST_VERSION_FORGETTING);
}

Test(store_sweep, a_replica_that_restarts_during_a_compaction_seals_the_same_manifest)
{
    struct bytes steady = {0}, restarted = {0};

    pass_through_version_12(false, &steady);
    tear_down();
    set_up();
    pass_through_version_12(true, &restarted);
    cr_assert(slice_equal(bytes_slice(&steady), bytes_slice(&restarted)));
    bytes_fini(&steady);
    bytes_fini(&restarted);
}

/* ---- Any history --------------------------------------------------------------------------- */

/* No retired series has rows; and if `exactly`, all others do. Returns a hash of the set. */
static uint64_t check_retired(bool exactly)
{
    struct snapshot *snapshot = contents_snapshot(replica.store);
    struct contents contents;
    uint64_t hash = 0, count = 0;

    cr_assert_eq(contents_read(snapshot, &contents), ERR_OK, "%s", err_detail());
    for (uint32_t id = 0; id < snapshot->series->count; id++) {
        bool has_rows = contents_have_series(&contents, snapshot, id);

        if (retired_has(snapshot->retired, id)) {
            cr_assert_not(has_rows, "series %u is retired and has rows", id);
            hash = hash * 1000003 + id + 1;
            count++;
        } else if (exactly) {
            cr_assert(has_rows, "series %u has no rows and is not retired", id);
        }
    }
    cr_assert_eq(retired(), count);
    contents_fini(&contents);
    snapshot_free(snapshot);
    return hash;
}

static void compact(void)
{
    struct compact_rules rules = {
        .fanout = 2, .bytes_max = 1 << 20, .now_ns = INT64_MAX, .quiet_index = UINT64_MAX};
    struct seal_compaction compactions[SEAL_COMPACTIONS_MAX];
    uint32_t count;

    cr_assert_eq(store_rig_prove(&replica, store_applied_index(replica.store)), ERR_OK);
    cr_assert_eq(store_plan_compactions(replica.store, &rules, compactions, &count), ERR_OK);
    apply(entries_compact(0, replica.log_count, compactions, count));
    cr_assert_eq(store_rig_compact(&replica), ERR_OK, "%s", err_detail());
}

static void change(uint64_t *seed, int64_t *cutoff_ns)
{
    static const char *const tables[] = {"cpu", "mem", "other/cpu"};
    const char *table = tables[seed_below(seed, 3)];
    char host[] = {(char)('a' + seed_below(seed, 6)), '\0'};
    int64_t time_ns = *cutoff_ns + (int64_t)seed_below(seed, 20);
    uint64_t what = seed_below(seed, 40);

    if (what < 28)
        put(table, host, time_ns);
    else if (what < 34)
        erase(table, what < 32 ? host : NULL, time_ns - 10, time_ns + 5);
    else if (what < 36)
        expire(*cutoff_ns += (int64_t)seed_below(seed, 10), 0);
    else if (what < 37)
        expire(*cutoff_ns -= (int64_t)seed_below(seed, 5), SEAL_REOPENS);
    else if (what < 39)
        cr_assert_eq(store_rig_seal(&replica), ERR_OK, "%s", err_detail());
    else
        compact();
}

Test(store_sweep, any_history_ends_with_exactly_the_empty_series_retired)
{
    uint64_t seed = seed_of_run("store_sweep"), most = 0;
    int64_t cutoff_ns = 1000;
    struct buf *in_flight = NULL;

    for (int turn = 1; turn <= 1500; turn++) {
        change(&seed, &cutoff_ns);
        for (uint64_t steps = seed_below(&seed, 8); steps > 0; steps--)
            step();
        if (in_flight != NULL)
            apply(in_flight);
        in_flight = next_command();
        if (seed_below(&seed, 50) == 0) {
            uint64_t before = check_retired(false);

            restart(); /* Replays the log from the last seal, as another replica would. */
            cr_assert_eq(check_retired(false), before);
        }
        if (turn % 25 == 0)
            sweep();
        (void)check_retired(turn % 25 == 0);
        most = retired() > most ? retired() : most;
    }
    cr_assert_gt(most, 3);
    buf_unref(in_flight);
}

Test(store_sweep, opens_no_segment_of_a_database_without_suspects)
{
    uint64_t opens[2];

    put("cpu", "silent", 5000);
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 10; i++) {
            put("other/cpu", "a", i);
            cr_assert_eq(store_rig_seal(&replica), ERR_OK);
        }
        sweep();
        expire(round + 1, 0);
        (void)segment_cache_close_idle();
        segment_cache_limit(SEGMENT_CACHE_DIRECTORIES, 0);
        opens[round] = mem_disk_calls(replica.disk, MEM_DISK_OPEN);
        cr_assert_null(search());
        opens[round] = mem_disk_calls(replica.disk, MEM_DISK_OPEN) - opens[round];
    }
    cr_assert(opens[0] == 1 && opens[1] == 1, "%d and %d", (int)opens[0], (int)opens[1]);
}

/* Merges, sweeps, last values and queries for changes in a shard whose IDs are far apart. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/compaction/merge.h"
#include "storage/scan/scan.h"
#include "storage/store_last.h"
#include "storage/store_sweep.h"
#include "tests/support/holes.h"
#include "tests/support/scan_rows.h"

enum { BILLION = 1000000000, HOSTS_MAX = 5000 };

static const struct scan_limits limits = {
    .memory_bytes = 1 << 24, .result_bytes = 1 << 24, .page_bytes = 1 << 24};
static struct store_rig rig;

static void set_up(void)
{
    holes_limit_memory();
    store_rig_init(&rig);
    rig.options.last_bytes = 1 << 20;
    cr_assert_eq(store_rig_open(&rig), ERR_OK, "%s", err_detail());
}

static void tear_down(void)
{
    store_rig_fini(&rig);
}

TestSuite(holes, .init = set_up, .fini = tear_down);

static void apply(struct buf *entry)
{
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(&rig, entry, &outcome), ERR_OK, "%s", err_detail());
    cr_assert_neq(outcome, STORE_REFUSED, "%s", err_detail());
}

/* Write a row for each host from `first` up to `end`, with the timestamp as its value. */
static void put(const char *table, uint32_t first, uint32_t end, int64_t time_ns)
{
    static struct entries_value values[HOSTS_MAX];
    static char hosts[HOSTS_MAX][12];

    cr_assert_leq(end - first, HOSTS_MAX);
    for (uint32_t i = 0; i < end - first; i++) {
        (void)snprintf(hosts[i], sizeof hosts[i], "%u", first + i);
        values[i] = (struct entries_value){table,     hosts[i],          time_ns, "v",
                                           FIELD_INT, (uint64_t)time_ns, NULL,    0};
    }
    store_rig_write(&rig, &(struct entries_from){0}, values, end - first);
}

/* Four groups of `hosts` series of "cpu", with a billion IDs before each. */
static void put_scattered(uint32_t hosts, int64_t time_ns)
{
    for (uint32_t i = 0; i < 4; i++) {
        holes_skip(&rig, BILLION, BILLION / 4);
        put("cpu", i * hosts, (i + 1) * hosts, time_ns);
    }
}

static void erase(const char *table, const char *host, int64_t first_ns, int64_t last_ns)
{
    apply(entries_delete(0, 0, table, host, first_ns, last_ns));
}

static uint32_t id_of(const char *host)
{
    char key[256];
    size_t size = entries_key("cpu", host, key);

    return store_find_series(rig.store, key, size, key_hash(key, size));
}

/* Run the next job of a sweep, if there is one, up to store_sweep_done(). */
static struct sweep_job *run_sweep_job(void)
{
    struct sweep_job *job;
    enum err err = ERR_OK;

    cr_assert_eq(store_sweep_begin(rig.store, &job), ERR_OK);
    while (job != NULL && (err = store_sweep_run(job, 0)) == ERR_TIMEOUT)
        continue;
    cr_assert_eq(err, ERR_OK, "%s", err_detail());
    return job;
}

/* Returns how many jobs that took. */
static uint32_t retire_empty_series(void)
{
    uint32_t jobs = 0;

    while (store_sweep_index(rig.store) < store_applied_index(rig.store)) {
        struct sweep_job *job = run_sweep_job();
        struct buf *entry;

        jobs += job != NULL;
        if (job != NULL)
            store_sweep_done(rig.store, job, false);
        cr_assert_eq(store_sweep_command(rig.store, &entry), ERR_OK);
        if (entry != NULL)
            apply(entry);
    }
    return jobs;
}

/* ---- Merges ---------------------------------------------------------------------------------- */

/* The hash of a segment with all visible rows. */
static uint64_t merge_all(size_t memory)
{
    struct snapshot *snapshot = contents_snapshot(rig.store);
    struct merge_filter filter = {.from_ns = INT64_MIN,
                                  .last_ns = INT64_MAX,
                                  .tombstones = snapshot->tombstones,
                                  .tombstone_count = snapshot->tombstone_count};
    struct segment_info info = {.number = 9999, .first_index = 1, .last_index = 1};
    struct segment_writer *writer;

    cr_assert_eq(segment_writer_new(mem_disk_table(rig.disk), "data", 0, &info, SEGMENT_VERSION,
                                    COLUMN_CODEC_DICTIONARIES, &writer),
                 ERR_OK);
    cr_assert_eq(merge_sources(snapshot->sources, snapshot->source_count, snapshot->series, &filter,
                               memory, NULL, writer),
                 ERR_OK, "%s", err_detail());
    cr_assert_eq(segment_writer_finish(writer, &info), ERR_OK, "%s", err_detail());
    cr_assert_eq(info.rows, 2 * (4 * 1200 - 3) + 5);
    segment_writer_free(writer);
    snapshot_free(snapshot);
    return info.hash;
}

Test(holes, a_merge_writes_the_same_bytes_after_hidden_series_are_forgotten)
{
    uint64_t hash;

    put("gone", 0, 5, 1);
    put_scattered(1200, 1);
    put("mem", 0, 5, 1);
    put("cpu", 0, 4 * 1200, 2);
    erase("gone", NULL, INT64_MIN, INT64_MAX);
    erase("cpu", "0", INT64_MIN, INT64_MAX);
    erase("cpu", "1500", INT64_MIN, INT64_MAX);
    erase("cpu", "4799", INT64_MIN, INT64_MAX);
    retire_empty_series();
    hash = merge_all(64 << 20);

    holes_forget(&rig);
    cr_assert_eq(catalog_series(rig.store->catalog), 4 * 1200 - 3 + 5);
    cr_assert_eq(catalog_tables(rig.store->catalog), 2);
    cr_assert_eq(merge_all(64 << 20), hash, "while they are pending");
    cr_assert_eq(store_rig_seal(&rig), ERR_OK);
    cr_assert_eq(merge_all(64 << 20), hash, "in one slice, with buckets");
    cr_assert_eq(merge_all(20000), hash, "in many slices");
}

/* ---- Sweeps ---------------------------------------------------------------------------------- */

Test(holes, a_sweep_needs_one_job_for_series_that_are_far_apart)
{
    put_scattered(10, 1);
    put("cpu", 5, 6, 2);
    erase("cpu", NULL, 1, 1);
    cr_assert_eq(retire_empty_series(), 1);
    cr_assert_eq(rig.store->retired.total, 39);
    put("cpu", 39, 40, 3);
    cr_assert_eq(store_retired_of(rig.store, slice_from_text("db")), 38);
    holes_forget(&rig);
    cr_assert_eq(catalog_series(rig.store->catalog), 2);
    cr_assert(id_of("5") != CATALOG_NONE && id_of("39") != CATALOG_NONE);
}

Test(holes, a_sweep_starts_over_if_a_seal_shifts_its_series)
{
    struct sweep_job *job;

    put_scattered(1, 1);
    put("cpu", 2, 4, 2);
    erase("cpu", "0", INT64_MIN, INT64_MAX);
    retire_empty_series();
    erase("cpu", "1", 1, 1);
    job = run_sweep_job();
    holes_forget(&rig);
    cr_assert_eq(store_rig_seal(&rig), ERR_OK);
    store_sweep_done(rig.store, job, false); /* Host 2 now has the position that it has found. */
    retire_empty_series();
    holes_forget(&rig);
    cr_assert_eq(id_of("1"), CATALOG_NONE);
    cr_assert_eq(catalog_series(rig.store->catalog), 2);
}

/* ---- Last values ----------------------------------------------------------------------------- */

Test(holes, the_cache_of_last_values_follows_series_with_any_id)
{
    uint32_t field = last_cache_add_field(&rig.store->last, slice_from_text("v"));
    struct last_value value;
    char host[12];

    put_scattered(100, 1);
    put("cpu", 0, 400, 2);
    for (uint32_t i = 0; i < 400; i++) {
        (void)snprintf(host, sizeof host, "%u", i);
        cr_assert_eq(store_last_look(rig.store, id_of(host), field, &value), LAST_VALUE);
    }
    put("cpu", 0, 400, 3);
    for (uint32_t i = 0; i < 400; i++) {
        (void)snprintf(host, sizeof host, "%u", i);
        cr_assert_eq(store_last(rig.store, id_of(host), field, &value), LAST_VALUE);
        cr_assert_eq(value.bits, 3);
    }
    cr_assert_lt(last_cache_bytes(&rig.store->last), 400 * 256);
    cr_assert_eq(store_last_look(rig.store, BILLION / 2, field, &value), LAST_UNKNOWN);
}

/* ---- Changes --------------------------------------------------------------------------------- */

static enum err count_rows(void *arg, const struct columns *batch)
{
    *(uint32_t *)arg += batch->rows;
    return ERR_OK;
}

static uint32_t count_changes(uint64_t since, uint32_t id_min, uint32_t id_max)
{
    struct query query = {.database = "db",
                          .table = "cpu",
                          .from_ns = INT64_MIN,
                          .to_ns = INT64_MAX,
                          .page = {.on = true, .series_first = id_min, .series_last = id_max},
                          .changes = {.on = true, .since = since}};
    struct snapshot *snapshot = store_snapshot(rig.store, &query);
    struct query_place next;
    uint32_t rows = 0;

    cr_assert_eq(scan_load(snapshot, &query, &limits), ERR_OK);
    cr_assert_eq(scan_page(snapshot, &query, &limits, count_rows, &rows, &next), ERR_OK, "%s",
                 err_detail());
    snapshot_free(snapshot);
    return rows;
}

Test(holes, a_page_of_changes_may_begin_and_end_anywhere)
{
    uint64_t since;

    put_scattered(10, 1);
    cr_assert_eq(store_rig_seal(&rig), ERR_OK);
    since = rig.log_count;
    put("cpu", 5, 35, 2);
    for (int is_sealed = 0; is_sealed < 2; is_sealed++) {
        cr_assert_eq(count_changes(since, 0, UINT32_MAX), 30);
        cr_assert_eq(count_changes(since, id_of("12"), id_of("31")), 20);
        cr_assert_eq(count_changes(since, id_of("10") - 7, id_of("29") + 7), 20);
        cr_assert_eq(count_changes(since, id_of("10") - 7, id_of("10") - 1), 0);
        cr_assert_eq(store_rig_seal(&rig), ERR_OK);
    }
}

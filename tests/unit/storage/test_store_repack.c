/*
 * Two replicas apply the same log, and only one repacks. Queries must not be able to tell.
 */
#include "storage/store_repack.h"

#include <criterion/criterion.h>
#include <string.h>

#include "storage/aggregate/aggregate.h"
#include "storage/base/metric.h"
#include "storage/scan/scan_head.h"
#include "storage/segment/segment_cache.h"
#include "storage/snapshot/head_segment.h"
#include "storage/store_history.h"
#include "tests/support/scan_rows.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"
#include "tests/support/world.h"

enum { AMPLE = 64 << 20, TIMES = 200, ENOUGH = STORE_REPACK_COST_MIN / STORE_REPACK_BLOCK_COST };

static const char *const tables[] = {"cpu", "mem", "other/cpu"};
static const char *const hosts[] = {"a", "b", "c", "d"};
static const char *const fields[] = {"u", "v", "w", "x", "y", "z"};
static const struct scan_limits limits = {.memory_bytes = AMPLE, .result_bytes = AMPLE};
static const struct query all = {
    .database = "db", .table = "cpu", .from_ns = INT64_MIN, .to_ns = INT64_MAX};

static struct store_rig plain, repacked;
static uint64_t chance, now_ms;

static void set_up(void)
{
    chance = seed_of_run("store repack");
    store_rig_init(&plain);
    store_rig_init(&repacked);
    cr_assert_eq(store_rig_open(&plain), ERR_OK, "%s", err_detail());
    cr_assert_eq(store_rig_open(&repacked), ERR_OK, "%s", err_detail());
}

static void tear_down(void)
{
    store_rig_fini(&plain);
    store_rig_fini(&repacked);
    cr_assert_eq(metric_sum(METRIC_MEMORY_REPACKED), 0);
}

TestSuite(store_repack, .init = set_up, .fini = tear_down);

static void write_blocks(uint32_t count)
{
    while (count-- > 0) {
        struct entries_value values[3];

        for (uint32_t i = 0; i < 3; i++)
            values[i] = (struct entries_value){.table = tables[seed_below(&chance, 3)],
                                               .host = hosts[seed_below(&chance, 4)],
                                               .time_ns = (int64_t)seed_below(&chance, TIMES),
                                               .field = fields[seed_below(&chance, 6)],
                                               .type = FIELD_INT,
                                               .bits = seed_below(&chance, 1000)};
        store_rig_write(&plain, &(struct entries_from){0}, values, 3);
        store_rig_write(&repacked, &(struct entries_from){0}, values, 3);
    }
}

static void delete_some(void)
{
    int64_t first_ns = (int64_t)seed_below(&chance, TIMES);
    struct buf *entry =
        entries_delete(0, store_applied_index(plain.store), "cpu", "a", first_ns, first_ns + 50);
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(&plain, entries_copy(entry), &outcome), ERR_OK);
    cr_assert_eq(store_rig_apply(&repacked, entry, &outcome), ERR_OK);
}

static struct repack_job *tick(uint64_t bytes_max)
{
    now_ms += STORE_REPACK_QUIET_MS;
    return store_repack_begin(repacked.store, now_ms, bytes_max);
}

/* Let the period of the last writes pass, and one without any. */
static struct repack_job *begin(uint64_t bytes_max)
{
    struct repack_job *job = tick(bytes_max);

    return job != NULL ? job : tick(bytes_max);
}

/* False: no repack was due. */
static bool repack(void)
{
    struct repack_job *job = begin(AMPLE);

    if (job == NULL)
        return false;
    cr_assert_eq(store_repack_run(job), ERR_OK, "%s", err_detail());
    store_repack_done(repacked.store, job, now_ms);
    return true;
}

static enum err take_lines(void *arg, const struct columns *batch)
{
    lines_of_columns(batch, false, arg);
    return ERR_OK;
}

static struct lines read_at(struct store *store, const struct query *query, uint64_t index)
{
    struct lines lines = {0};
    struct columns result = {0};
    struct snapshot *snapshot;
    struct aggregate *aggregate;

    cr_assert_eq(store_history_acquire(store, query, index, &snapshot), ERR_OK);
    cr_assert_eq(scan_load(snapshot, query, &limits), ERR_OK, "%s", err_detail());
    if (query->agg == QUERY_RAW) {
        cr_assert_eq(scan_rows(snapshot, query, &limits, take_lines, &lines), ERR_OK);
    } else {
        cr_assert_eq(aggregate_new(query, AMPLE, &aggregate), ERR_OK);
        cr_assert_eq(scan_aggregate(snapshot, query, &limits, aggregate), ERR_OK);
        cr_assert_eq(aggregate_finish(aggregate, &result), ERR_OK);
        lines_of_columns(&result, false, &lines);
        columns_fini(&result);
        aggregate_free(aggregate);
    }
    snapshot_free(snapshot);
    store_history_release(store, index, now_ms);
    return lines;
}

static void compare_at(uint64_t index)
{
    struct query query = all;
    struct lines expected, found;
    size_t same = 0;

    query.table = tables[seed_below(&chance, 2)];
    for (uint32_t i = 0; i < 6; i++)
        if (seed_below(&chance, 3) > 0)
            query.fields[query.field_count++] = fields[i];
    query.where[0] = (struct query_match){.name = "host", .value = hosts[seed_below(&chance, 4)]};
    query.where_count = (uint32_t)seed_below(&chance, 2);
    query.from_ns = (int64_t)seed_below(&chance, TIMES / 2);
    query.agg = seed_below(&chance, 2) == 0 ? QUERY_RAW : QUERY_SUM;
    query.last = query.agg == QUERY_RAW && seed_below(&chance, 3) == 0;
    expected = read_at(plain.store, &query, index);
    found = read_at(repacked.store, &query, index);
    cr_assert_eq(found.count, expected.count);
    while (same < found.count && strcmp(found.lines[same], expected.lines[same]) == 0)
        same++;
    cr_assert_eq(same, found.count, "%s, not %s", found.lines[same], expected.lines[same]);
    lines_free(&expected);
    lines_free(&found);
}

/* How many sources of the head a query reads. */
static size_t count_sources(const struct query *query)
{
    struct snapshot *snapshot = store_snapshot(repacked.store, query);
    struct bytes sources = {0};
    struct scan_match match;
    size_t count;

    cr_assert_eq(scan_match_find(snapshot->series, query, &limits, &match), ERR_OK);
    cr_assert_eq(scan_head_select(snapshot, query, &match, &sources), ERR_OK);
    count = sources.size / sizeof(struct snapshot_source);
    bytes_fini(&sources);
    scan_match_fini(&match);
    snapshot_free(snapshot);
    return count;
}

Test(store_repack, queries_see_the_same_rows_at_any_index)
{
    uint64_t first = 1;

    for (uint32_t round = 0; round < (uint32_t)seed_rounds(24); round++) {
        write_blocks(1 + (uint32_t)seed_below(&chance, 2 * ENOUGH));
        (void)repack();
        write_blocks((uint32_t)seed_below(&chance, 3));
        for (uint32_t i = 0; i < 4; i++) {
            uint64_t now = store_history_now(plain.store);

            compare_at(now);
            compare_at(first + seed_below(&chance, now - first + 1));
        }
        if (seed_below(&chance, 8) == 0) {
            delete_some();
            first = store_history_now(plain.store);
        }
    }
}

Test(store_repack, a_query_reads_logarithmically_many_sources)
{
    for (uint32_t repacks = 1; repacks <= 16; repacks++) {
        write_blocks(ENOUGH);
        cr_assert(repack());
        cr_assert_leq(count_sources(&all), (size_t)(32 - __builtin_clz(repacks)));
    }
}

Test(store_repack, changes_are_read_from_blocks)
{
    struct query changes = all;
    size_t blocks;

    changes.changes.on = true;
    write_blocks(ENOUGH);
    blocks = count_sources(&changes);
    cr_assert(repack());
    cr_assert_eq(count_sources(&all), 1);
    cr_assert_eq(count_sources(&changes), blocks);
}

Test(store_repack, waits_for_enough_blocks_and_a_quiet_second)
{
    write_blocks(ENOUGH / 2);
    cr_assert_not(repack());
    write_blocks(STORE_REPACK_QUIET_COST / STORE_REPACK_BLOCK_COST);
    cr_assert_null(tick(AMPLE));
    cr_assert_null(store_repack_begin(repacked.store, now_ms + STORE_REPACK_QUIET_MS - 1, AMPLE));
    cr_assert(repack());
    cr_assert_not(repack());
}

Test(store_repack, a_steady_load_is_repacked_rarely)
{
    uint32_t repacks = 0;

    for (uint32_t second = 0; second < 20; second++) {
        struct repack_job *job;

        write_blocks(ENOUGH);
        job = tick(AMPLE);
        if (job == NULL)
            continue;
        cr_assert_eq(store_repack_run(job), ERR_OK, "%s", err_detail());
        store_repack_done(repacked.store, job, now_ms);
        repacks++;
    }
    cr_assert_eq(repacks, 1);
}

Test(store_repack, a_delete_discards_the_result_of_a_running_job)
{
    struct repack_job *job;

    write_blocks(ENOUGH);
    job = begin(AMPLE);
    cr_assert_eq(store_repack_run(job), ERR_OK);
    delete_some();
    cr_assert(store_repack_is_canceled(job));
    store_repack_done(repacked.store, job, now_ms);
    cr_assert_eq(store_repack_bytes(repacked.store), 0);
    write_blocks(ENOUGH);
    cr_assert(repack());
}

Test(store_repack, stays_within_its_memory_and_then_pauses)
{
    struct repack_job *job;

    write_blocks(ENOUGH);
    job = begin(100);
    cr_assert_eq(store_repack_run(job), ERR_DISK_FULL);
    store_repack_done(repacked.store, job, now_ms);
    cr_assert_not(repack());
    now_ms += STORE_REPACK_RETRY_MS;
    cr_assert(repack());
    store_repack_trim(repacked.store, now_ms, store_repack_bytes(repacked.store));
    cr_assert_gt(store_repack_bytes(repacked.store), 0);
    store_repack_trim(repacked.store, now_ms, 100);
    cr_assert_eq(store_repack_bytes(repacked.store), 0);
    cr_assert_not(repack());
}

Test(store_repack, does_not_merge_what_it_cannot_hold_twice)
{
    struct repack_job *job;

    write_blocks(ENOUGH);
    cr_assert(repack());
    write_blocks(ENOUGH);
    job = begin(store_repack_bytes(repacked.store) * 5 / 2);
    cr_assert_eq(store_repack_run(job), ERR_OK, "%s", err_detail());
    store_repack_done(repacked.store, job, now_ms);
    cr_assert_eq(count_sources(&all), 2);
    compare_at(store_history_now(plain.store));
}

Test(store_repack, a_corrupt_copy_fails_the_query_and_is_dropped)
{
    struct lines lines = {0};
    struct snapshot *snapshot;

    write_blocks(ENOUGH);
    cr_assert(repack());
    snapshot = store_snapshot(repacked.store, &all);
    for (size_t i = sizeof(struct segment_header); i < snapshot->repacked->disk.file.size; i++)
        snapshot->repacked->disk.file.data[i] ^= 1;
    cr_assert_eq(scan_rows(snapshot, &all, &limits, take_lines, &lines), ERR_CORRUPT);
    store_repack_trim(repacked.store, now_ms, AMPLE);
    cr_assert_eq(store_repack_bytes(repacked.store), 0);
    snapshot_free(snapshot);
    compare_at(store_history_now(plain.store));
}

/* Unlike a sealed segment, a head segment is not confined to a range of time. */
Test(store_repack, a_chunk_may_span_all_times)
{
    static const int64_t times_ns[] = {INT64_MIN + 2, -1, INT64_MAX - 1};

    for (uint32_t i = 0; i < 3 * 4; i++) {
        struct entries_value value = {"cpu", hosts[i / 3], times_ns[i % 3],
                                      "u",   FIELD_INT,    .bits = i};

        store_rig_write(&plain, &(struct entries_from){0}, &value, 1);
        store_rig_write(&repacked, &(struct entries_from){0}, &value, 1);
    }
    write_blocks(ENOUGH);
    cr_assert(repack());
    for (uint32_t i = 0; i < 16; i++)
        compare_at(store_history_now(plain.store));
}

static struct head_segment *evicted;

/* What the worker does if it drops a head segment while another thread evicts its file. */
static void free_evicted(struct segment_cache_item *item)
{
    (void)item;
    segment_unref(evicted->segment);
    evicted->segment = NULL;
    evicted->disk.table = (struct disk){0};
}

Test(store_repack, a_copy_may_be_freed_while_the_cache_evicts_its_file)
{
    struct segment_cache_item item = {SEGMENT_CACHE_FILES, 1, .drop = free_evicted}, *place = NULL;
    struct snapshot *snapshot;

    write_blocks(ENOUGH);
    cr_assert(repack());
    snapshot = store_snapshot(repacked.store, &all);
    evicted = snapshot->repacked;
    store_repack_drop(repacked.store);
    segment_cache_release(segment_cache_put(&place, &item)); /* The newest is dropped first. */
    cr_assert(segment_cache_close_idle());
    cr_assert_null(evicted->segment);
    snapshot_free(snapshot);
}

/* Scans with a filter over enough rows that regions are collected in parts, the index decides whole
 * chunks, a head block has many pieces, and first and last values take several windows. */
#include "storage/scan/scan_regions.h"

#include <criterion/criterion.h>
#include <string.h>

#include "storage/query/row_filter.h"
#include "storage/scan/scan_packed.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"

enum { HOSTS = 3, HOSTS_MAX = 5, TIMES = 30000, FIELDS = 5, SEALED = TIMES - 400 };

static const char *const hosts[HOSTS_MAX] = {"a", "b", "c", "d", "e"};
static const char *const names[FIELDS] = {"v", "w", "x", "y", "z"};

/* All fields of a row have this value. A host's index is its ID. */
static int model[HOSTS_MAX][TIMES];
static struct store_rig replica;
static uint64_t chance;

/* The query selects low <= value < high. */
static int low, high;

static int below(int count)
{
    return (int)seed_below(&chance, (uint64_t)count);
}

/* Write a random walk as one block. */
static void write_rows(int host_from, int host_to, int from, int to, int fields)
{
    static struct entries_value values[BLOCK_ROWS_MAX * FIELDS];
    size_t count = 0;

    for (int host = host_from; host < host_to; host++) {
        for (int t = from; t < to; t++) {
            model[host][t] = (t > 0 ? model[host][t - 1] : 0) + below(3) - 1;
            for (int f = 0; f < fields; f++)
                values[count++] = (struct entries_value){
                    "t", hosts[host], t, names[f], FIELD_INT, .bits = (uint64_t)model[host][t]};
        }
    }
    store_rig_write(&replica, &(struct entries_from){0}, values, count);
}

static void put_comparison(struct bytes *program, int field, enum row_filter_op op, int value)
{
    row_filter_put_text(program, ROW_FILTER_FIELD, slice_from_text(names[field]));
    row_filter_put_bits(program, ROW_FILTER_INT, (uint64_t)value);
    row_filter_put(program, op);
}

static struct query make_query(struct bytes *program, int fields, int times)
{
    struct query query = {"db", "t", {"v"}, 1, .group_by = {"host"}, .to_ns = times};

    low = model[below(HOSTS)][below(times)];
    high = low + (1 << below(10));
    put_comparison(program, 0, ROW_FILTER_LESS, high);
    for (int field = 0; field < fields; field++) {
        put_comparison(program, field, ROW_FILTER_GREATER_EQUAL, low);
        row_filter_put(program, ROW_FILTER_AND);
    }
    query.filter = (struct slice){(const char *)program->data, program->size};
    return query;
}

static bool passes(int host, int t)
{
    return model[host][t] >= low && model[host][t] < high;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

struct reading {
    struct scan_regions regions;
    int next; /* The position in `model`, by host and then by time, after the latest row. */
};

static void expect_none_before(struct reading *reading, int end)
{
    for (; reading->next < end; reading->next++)
        if (reading->next % TIMES < reading->regions.query->to_ns &&
            passes(reading->next / TIMES, reading->next % TIMES))
            cr_assert_fail("row %d is missing", reading->next);
}

static enum err check_rows(void *arg, uint32_t id, const struct scan_chunk *chunk, uint32_t start,
                           uint32_t rows)
{
    struct reading *reading = arg;

    for (uint32_t row = start; row < start + rows; row++) {
        int t = (int)chunk->times_ns[row], at = (int)id * TIMES + t;

        expect_none_before(reading, at);
        if (reading->next++ != at || chunk->field_count != 1 || !passes((int)id, t) ||
            (int)chunk->fields->bits[row] != model[id][t])
            cr_assert_fail("row %d is wrong", at);
    }
    return ERR_OK;
}

static enum err read_region(void *arg, const struct scan_region *region, enum scan_fit *ret_fit)
{
    struct reading *reading = arg;

    return scan_regions_collect(&reading->regions, region, check_rows, reading, ret_fit);
}

static void compare_rows(const struct snapshot *snapshot, const struct query *query,
                         const struct scan_limits *limits)
{
    struct reading reading = {0};

    cr_assert_eq(scan_regions_init(&reading.regions, snapshot, query, limits), ERR_OK);
    cr_assert_eq(scan_regions_run(&reading.regions, SCAN_BY_SERIES, read_region, &reading), ERR_OK);
    expect_none_before(&reading, HOSTS * TIMES);
    scan_regions_fini(&reading.regions);
}

/* ---- Aggregates ---------------------------------------------------------------------------- */

/* The sum of a host's passing values, or the time of the first or last. False: there is none. */
static bool expected_of(const struct query *query, int host, int64_t *ret_result)
{
    bool found = false;

    *ret_result = 0;
    for (int t = 0; t < query->to_ns && !(found && query->agg == QUERY_FIRST); t++) {
        if (passes(host, t))
            *ret_result = query->agg == QUERY_SUM ? *ret_result + model[host][t] : t;
        found |= passes(host, t);
    }
    return found;
}

static void compare_aggregate(const struct snapshot *snapshot, struct query query,
                              const struct scan_limits *limits, enum query_agg agg)
{
    struct aggregate *aggregate;
    struct columns found;
    uint32_t row = 0;
    int64_t expected;

    query.agg = agg;
    query.times = agg != QUERY_SUM;
    query.group_count = 1;
    cr_assert_eq(aggregate_new(&query, UINT64_MAX, &aggregate), ERR_OK);
    cr_assert_eq(scan_aggregate(snapshot, &query, limits, aggregate), ERR_OK, "%s", err_detail());
    cr_assert_eq(aggregate_finish(aggregate, &found), ERR_OK);
    for (int host = 0; host < HOSTS; host++) {
        if (expected_of(&query, host, &expected)) {
            cr_assert_lt(row, found.rows);
            cr_assert_eq((int64_t)found.columns[found.count - 1].values[row++], expected);
        }
    }
    cr_assert_eq(row, found.rows);
    columns_fini(&found);
    aggregate_free(aggregate);
}

static void compare(int queries, int fields, int times)
{
    struct snapshot *snapshot = contents_snapshot(replica.store);

    for (int i = 0; i < queries; i++) {
        struct scan_limits limits = {.memory_bytes = UINT64_C(1) << (i % 3 == 2 ? 17 : 26)};
        struct bytes program = {0};
        struct query query = make_query(&program, fields, times);

        compare_rows(snapshot, &query, &limits);
        compare_aggregate(snapshot, query, &limits, QUERY_SUM);
        compare_aggregate(snapshot, query, &limits, QUERY_FIRST);
        compare_aggregate(snapshot, query, &limits, QUERY_LAST);
        bytes_fini(&program);
    }
    snapshot_free(snapshot);
}

static void open_store(void)
{
    chance = seed_of_run("scan_regions");
    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK);
}

Test(scan_regions, filters_segments_and_rows_that_overwrite_them)
{
    open_store();
    for (int from = 0; from < SEALED; from += SEALED / 2) {
        write_rows(0, HOSTS, from, from + SEALED / 2, 1);
        cr_assert_eq(store_rig_seal(&replica), ERR_OK);
    }
    write_rows(0, HOSTS, SEALED, TIMES, 1);
    compare(9, 1, TIMES);
    write_rows(1, 2, SEALED / 2 - 300, SEALED / 2 + 300, 1);
    compare(9, 1, TIMES);
    store_rig_fini(&replica);
}

Test(scan_regions, filters_a_block_whose_columns_are_too_large_to_keep)
{
    open_store();
    write_rows(0, HOSTS, 0, BLOCK_ROWS_MAX / HOSTS, FIELDS);
    compare(2, FIELDS, BLOCK_ROWS_MAX / HOSTS);
    store_rig_fini(&replica);
}

Test(scan_regions, first_and_last_stop_once_they_have_their_values)
{
    static const enum query_agg aggs[] = {QUERY_SUM, QUERY_FIRST, QUERY_LAST};
    const struct scan_limits limits = {.memory_bytes = 1 << 26};
    struct query query = {"db", "t", {"v"}, 1, .group_by = {"host"}, .to_ns = TIMES};
    struct bytes program = {0};
    struct snapshot *snapshot;
    uint64_t reads[3];

    open_store();
    for (int from = 0; from < TIMES; from += TIMES / 30) {
        write_rows(0, HOSTS, from, from + TIMES / 30, 1);
        cr_assert_eq(store_rig_seal(&replica), ERR_OK);
    }
    low = -TIMES;
    high = TIMES + 1;
    put_comparison(&program, 0, ROW_FILTER_LESS, high);
    query.filter = (struct slice){(const char *)program.data, program.size};
    snapshot = contents_snapshot(replica.store);
    for (int i = 0; i < 3; i++) {
        uint64_t before = mem_disk_calls(replica.disk, MEM_DISK_READ);

        compare_aggregate(snapshot, query, &limits, aggs[i]);
        reads[i] = mem_disk_calls(replica.disk, MEM_DISK_READ) - before;
    }
    cr_assert_lt(reads[1], reads[0] / 2);
    cr_assert_lt(reads[2], reads[0] / 2);
    snapshot_free(snapshot);
    bytes_fini(&program);
    store_rig_fini(&replica);
}

Test(scan_regions, a_large_region_is_collected_in_parts_with_its_groups_kept_open)
{
    const struct scan_limits limits = {.memory_bytes = 1 << 26};
    struct query query = {"db", "t", {"v"}, 1, .to_ns = TIMES};
    struct reading reading = {0};
    struct snapshot *snapshot;

    /* Parts pay only if the segments have more than two groups of rows each. */
    open_store();
    for (int host = 0; host < HOSTS_MAX; host++)
        write_rows(host, host + 1, 0, TIMES, 1);
    cr_assert_eq(store_rig_seal(&replica), ERR_OK);
    write_rows(1, 2, TIMES / 2 - 20, TIMES / 2 + 20, 1);
    low = -TIMES;
    high = TIMES + 1;
    snapshot = contents_snapshot(replica.store);
    cr_assert_eq(scan_regions_init(&reading.regions, snapshot, &query, &limits), ERR_OK);
    cr_assert_eq(scan_regions_run(&reading.regions, SCAN_BY_SERIES, read_region, &reading), ERR_OK);
    cr_assert_eq(reading.next, HOSTS_MAX * TIMES);
    cr_assert_gt(reading.regions.decode.reader.parked_count, 0);
    scan_regions_fini(&reading.regions);
    snapshot_free(snapshot);
    store_rig_fini(&replica);
}

Test(scan_regions, an_unknown_codec_of_packed_values_fails_with_the_name_of_the_field)
{
    struct section_reader reader = {0};
    struct snapshot *snapshot;
    struct reader values;
    bool done;

    open_store();
    write_rows(0, 1, 0, 2000, 1);
    cr_assert_eq(store_rig_seal(&replica), ERR_OK);
    snapshot = contents_snapshot(replica.store);
    cr_assert_eq(section_open(&reader, snapshot->sources, snapshot->series), ERR_OK);
    section_go(&reader, 1);
    cr_assert_eq(section_packed(&reader, 0, &values), ERR_OK);
    *(uint8_t *)(uintptr_t)values.at = 0xff; /* The checksum has already been verified. */
    cr_assert_eq(scan_packed_add(&(struct scan_packed){0}, NULL, &reader, QUERY_SUM, 0, 0, &done),
                 ERR_CORRUPT);
    cr_assert_not_null(strstr(err_detail(), "1.mrs: group 0, chunk 1: bad values of field v"), "%s",
                       err_detail());
    section_fini(&reader);
    snapshot_free(snapshot);
    store_rig_fini(&replica);
}

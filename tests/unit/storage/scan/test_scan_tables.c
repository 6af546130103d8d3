/* An aggregate of many small tables reads each segment in a few large pieces. */
#include "storage/scan/scan_tables.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/segment/segment_ahead.h"
#include "tests/support/store_rig.h"

enum { TABLES = 300, SEGMENTS = 3, NAME_SIZE = sizeof "t000" };

static struct store_rig rig;
static char names[TABLES][NAME_SIZE];

static void set_up(void)
{
    static struct entries_value values[TABLES];

    store_rig_init(&rig);
    cr_assert_eq(store_rig_open(&rig), ERR_OK, "%s", err_detail());
    for (unsigned time = 0; time < SEGMENTS; time++) {
        for (unsigned i = 0; i < TABLES; i++) {
            (void)snprintf(names[i], sizeof names[i], "t%03u", i);
            values[i] =
                (struct entries_value){names[i], "a", time, "v", FIELD_INT, .bits = i + time};
        }
        store_rig_write(&rig, &(struct entries_from){0}, values, TABLES);
        cr_assert_eq(store_rig_seal(&rig), ERR_OK, "%s", err_detail());
    }
}

static void tear_down(void)
{
    store_rig_fini(&rig);
}

TestSuite(scan_tables, .init = set_up, .fini = tear_down);

/* Check the sum of all tables, while the scan's read with the number `fault` fails, unless that is
 * 0. Returns the number of reads. */
static uint64_t check_sum(uint64_t memory_bytes, uint64_t fault)
{
    struct query query = {"db", names[0], {"v"}, 1, .agg = QUERY_SUM, .to_ns = SEGMENTS};
    struct scan_limits limits = {.memory_bytes = memory_bytes, .result_bytes = 1 << 20};
    struct snapshot *snapshot;
    struct aggregate *aggregate;
    struct columns result = {0};
    uint64_t before;

    query.tables.names = (struct slice){(const char *)names, sizeof names};
    snapshot = store_snapshot(rig.store, &query);
    cr_assert_not_null(snapshot);
    cr_assert_eq(scan_load(snapshot, &query, &limits), ERR_OK, "%s", err_detail());
    cr_assert_eq(aggregate_new(&query, 1 << 20, &aggregate), ERR_OK);
    before = mem_disk_calls(rig.disk, MEM_DISK_READ);
    mem_disk_fail(rig.disk, MEM_DISK_READ, fault, ERR_IO, false);
    cr_assert_eq(scan_aggregate(snapshot, &query, &limits, aggregate), ERR_OK, "%s", err_detail());
    cr_assert_eq(aggregate_finish(aggregate, &result), ERR_OK);
    cr_assert_eq(result.rows, 1);
    cr_assert_eq(result.columns[0].values[0], TABLES * SEGMENTS * (TABLES + SEGMENTS - 2) / 2);
    columns_fini(&result);
    aggregate_free(aggregate);
    snapshot_free(snapshot);
    return mem_disk_calls(rig.disk, MEM_DISK_READ) - before;
}

Test(scan_tables, one_read_serves_many_tables)
{
    cr_assert_lt(check_sum(16 << 20, 0), SEGMENTS * TABLES / 10);
}

Test(scan_tables, the_buffers_take_an_eighth_of_the_memory_at_most)
{
    uint64_t reads = check_sum(8 * SEGMENT_AHEAD_BYTES, 0);

    cr_assert_geq(reads, (SEGMENTS - 1) * TABLES);
    cr_assert_lt(reads, (SEGMENTS - 1) * TABLES + TABLES / 10);
}

/* The first table is read from each segment by itself, and the last read fills a buffer. */
Test(scan_tables, a_fault_while_reading_ahead_does_not_fail_the_query)
{
    (void)check_sum(16 << 20, check_sum(16 << 20, 0));
}

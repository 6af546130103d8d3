/*
 * Which blocks of a store's head a scan gets to see.
 */
#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/scan/scan_regions.h"
#include "tests/support/store_rig.h"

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

TestSuite(scan_head, .init = set_up, .fini = tear_down);

static struct entries_value row(const char *table, uint32_t host, int64_t time_ns)
{
    static char hosts[2000][8];

    (void)snprintf(hosts[host], sizeof hosts[host], "h%u", host);
    return (struct entries_value){table, hosts[host], time_ns, "v", FIELD_INT, 1, NULL, 0};
}

static void write_rows(const struct entries_value *values, size_t count)
{
    store_rig_write(&replica, &(struct entries_from){0}, values, count);
}

static void write_row(const char *table, uint32_t host, int64_t time_ns)
{
    struct entries_value value = row(table, host, time_ns);

    write_rows(&value, 1);
}

/* Count the sources of a scan of database "db". A NULL host means all hosts. */
static uint32_t selected(const char *table, const char *host, int64_t from_ns, int64_t to_ns)
{
    static const struct scan_limits limits = {.memory_bytes = 1 << 20};
    struct query query = {.database = "db",
                          .table = table,
                          .where = {{"host", host, QUERY_EQUAL}},
                          .where_count = host != NULL,
                          .from_ns = from_ns,
                          .to_ns = to_ns};
    uint32_t refs = replica.log[0]->refs, count;
    struct snapshot *snapshot = store_snapshot(replica.store, &query);
    struct scan_regions regions;

    cr_assert_eq(scan_load(snapshot, &query, &limits), ERR_OK);
    cr_assert_eq(scan_regions_init(&regions, snapshot, &query, &limits), ERR_OK);
    cr_assert_eq(replica.log[0]->refs, refs, "entries are borrowed");
    count = regions.decode.snapshot->source_count;
    scan_regions_fini(&regions);
    snapshot_free(snapshot);
    return count;
}

Test(scan_head, skips_single_rows_of_other_tables_databases_series_and_times)
{
    for (int64_t time_ns = 0; time_ns < 30; time_ns += 10) {
        for (uint32_t host = 0; host < 100; host++) {
            write_row("cpu", host, time_ns);
            write_row("disk", host, time_ns);
            write_row("other/cpu", host, time_ns);
        }
    }
    cr_assert_eq(selected("cpu", NULL, INT64_MIN, INT64_MAX), 300);
    cr_assert_eq(selected("cpu", "h7", INT64_MIN, INT64_MAX), 3);
    cr_assert_eq(selected("disk", "h7", 10, 15), 1);
    cr_assert_eq(selected("cpu", "h7", 21, INT64_MAX), 0);
    cr_assert_eq(selected("cpu", "none", INT64_MIN, INT64_MAX), 0);
    cr_assert_eq(selected("none", NULL, INT64_MIN, INT64_MAX), 0);
}

Test(scan_head, skips_a_large_block_of_another_table_whose_ids_are_interleaved)
{
    static struct entries_value values[2000];
    char table[16];

    write_row("disk", 0, 1);
    for (uint32_t i = 1; i < 64; i++) { /* Table 64, cpu, gets the same bit as table 0. */
        (void)snprintf(table, sizeof table, "t%u", i);
        write_row(table, 0, 1);
    }
    write_row("cpu", 0, 1);
    for (uint32_t host = 0; host < 2000; host++)
        values[host] = row("disk", host, 2);
    write_rows(values, 2000);
    cr_assert_eq(selected("cpu", NULL, INT64_MIN, INT64_MAX), 1);
    cr_assert_eq(selected("disk", "h1999", INT64_MIN, INT64_MAX), 1);
}

Test(scan_head, selects_a_block_of_several_tables_for_each_of_them)
{
    static struct entries_value values[2000];

    write_row("cpu", 0, 1);
    write_row("net", 0, 1);
    write_row("cpu", 1, 1);
    for (uint32_t host = 0; host < 2000; host++)
        values[host] = row(host % 2 == 0 ? "cpu" : "disk", host, 2);
    write_rows(values, 1000);
    cr_assert_eq(selected("cpu", NULL, 2, INT64_MAX), 1);
    cr_assert_eq(selected("disk", NULL, 2, INT64_MAX), 1);
    cr_assert_eq(selected("net", NULL, 2, INT64_MAX), 0);
    write_rows(values, 2000); /* This one has too many series for a summary of its tables. */
    cr_assert_eq(selected("cpu", NULL, 2, INT64_MAX), 2);
    cr_assert_eq(selected("disk", NULL, 2, INT64_MAX), 2);
}

Test(scan_head, skips_a_recent_block_whose_many_series_surround_the_wanted_one)
{
    static struct entries_value values[2000];

    for (uint32_t host = 0; host < 2000; host++)
        values[host] = row("cpu", host, 1);
    write_rows(values, 2000);
    for (uint32_t turn = 0; turn < 5; turn++) {
        for (uint32_t i = 0; i < 400; i++)
            values[i] = row("cpu", 5 * i + turn, 2);
        write_rows(values, 400);
    }
    cr_assert_eq(selected("cpu", "h1001", 2, INT64_MAX), 1);
}

Test(scan_head, skips_a_block_whose_few_series_surround_the_wanted_one)
{
    for (uint32_t host = 0; host < 3; host++)
        write_row("cpu", host, 1);
    write_rows((struct entries_value[]){row("cpu", 0, 2), row("cpu", 2, 2)}, 2);
    cr_assert_eq(selected("cpu", "h1", 2, INT64_MAX), 0);
    cr_assert_eq(selected("cpu", "h2", 2, INT64_MAX), 1);
}

#include <criterion/criterion.h>
#include <stdlib.h>

#include "node/cluster/membership/reports_wire.h"
#include "storage/disk/file.h"

enum { GROUPS = 3, NODE_SIZE = 35, GROUP_SIZE = 62 };

static const struct node_report node = {
    .disk_total_bytes = 1000,
    .disk_free_bytes = 600,
    .replicas = {.intact = true, .copy_group = 1, .copied_bytes = 30, .copy_bytes = 80}};
static const struct group_report meta = {
    .term = 3, .map_version = 7, .index = 1, .voters = 7, .learners = 8};
static const struct group_report shard = {.term = 5,
                                          .map_version = 7,
                                          .index = 40,
                                          .voters = 11,
                                          .learners = 4,
                                          .bytes = 123456,
                                          .series = 900,
                                          .drop = 17,
                                          .cutoffs = 0x1122334455667788};
static struct bytes bytes;
static struct reader rest;

static void tear_down(void)
{
    bytes_fini(&bytes);
}

TestSuite(reports_wire, .fini = tear_down);

static void expect_golden(const char *path)
{
    uint8_t *golden;
    size_t size;

    cr_assert_eq(disk_read_all(disk_system(), path, 1024, &golden, &size), ERR_OK);
    cr_assert_eq(bytes.size, size);
    cr_assert_arr_eq(bytes.data, golden, size);
    free(golden);
}

static void put(uint32_t first, uint32_t second, const struct group_report *of_second)
{
    bytes_clear(&bytes);
    reports_wire_put_node(&node, &bytes);
    reports_wire_put_group(first, &meta, &bytes);
    reports_wire_put_group(second, of_second, &bytes);
}

static enum err open_report(size_t size)
{
    struct node_report read;

    return reports_wire_open(reader_on(bytes.data, size), GROUPS, &read, &rest);
}

Test(reports_wire, writes_and_reads_the_golden_report)
{
    struct node_report read;
    struct group_report report;
    struct bytes first;
    uint32_t group;

    put(0, 2, &shard);
    expect_golden(GOLDEN_DIR "/report_v1.bin");
    cr_assert_eq(reports_wire_open(reader_on(bytes.data, bytes.size), GROUPS, &read, &rest),
                 ERR_OK);
    first = bytes;
    bytes = (struct bytes){0};
    reports_wire_put_node(&read, &bytes);
    while (reports_wire_next_group(&rest, &group, &report))
        reports_wire_put_group(group, &report, &bytes);
    bytes_fini(&first);
    expect_golden(GOLDEN_DIR "/report_v1.bin");
}

Test(reports_wire, a_shard_that_has_forgotten_series_also_reports_its_next_id)
{
    struct group_report report = shard;
    uint32_t group;

    report.next_id = 5000;
    put(0, 2, &report);
    expect_golden(GOLDEN_DIR "/report_next_id_v1.bin");
    cr_assert_eq(open_report(bytes.size - 1), ERR_INVALID);
    cr_assert_eq(open_report(bytes.size), ERR_OK);
    cr_assert(reports_wire_next_group(&rest, &group, &report) && report.next_id == 0);
    cr_assert(reports_wire_next_group(&rest, &group, &report) && group == 2);
    cr_assert_eq(report.series, 900);
    cr_assert_eq(report.next_id, 5000);
    report.next_id = report.series;
    put(0, 2, &report);
    cr_assert_eq(open_report(bytes.size), ERR_INVALID);
}

Test(reports_wire, rejects_a_report_that_is_truncated_or_impossible)
{
    put(0, 2, &shard);
    for (size_t size = 0; size <= bytes.size; size++)
        cr_assert_eq(open_report(size) == ERR_OK,
                     size >= NODE_SIZE && (size - NODE_SIZE) % GROUP_SIZE == 0, "%zu", size);
    put(0, GROUPS, &shard);
    cr_assert_eq(open_report(bytes.size), ERR_INVALID);
    put(1, 1, &shard);
    cr_assert_eq(open_report(bytes.size), ERR_INVALID);
    put(0, 1, &(struct group_report){.learners = 1});
    cr_assert_eq(open_report(bytes.size), ERR_INVALID);
    put(0, 1, &(struct group_report){.voters = 3, .learners = 1});
    cr_assert_eq(open_report(bytes.size), ERR_INVALID);
}

Test(reports_wire, writes_and_reads_the_golden_cutoffs)
{
    struct report_cutoff cutoff;
    uint32_t number;

    bytes_put_u32(&bytes, 1);
    reports_wire_put_cutoff(&(struct report_cutoff){{"plant", 5}, 17, 60000000000}, &bytes);
    reports_wire_put_cutoff(&(struct report_cutoff){{"a/b", 3}, 0, -5}, &bytes);
    expect_golden(GOLDEN_DIR "/cutoffs_v1.bin");
    cr_assert_eq(reports_wire_open_cutoffs(reader_on(bytes.data, bytes.size), 1, &number, &rest),
                 ERR_INVALID);
    cr_assert_eq(
        reports_wire_open_cutoffs(reader_on(bytes.data, bytes.size - 1), 2, &number, &rest),
        ERR_INVALID);
    cr_assert_eq(reports_wire_open_cutoffs(reader_on(bytes.data, bytes.size), 2, &number, &rest),
                 ERR_OK);
    cr_assert_eq(number, 1);
    cr_assert(reports_wire_next_cutoff(&rest, &cutoff));
    cr_assert(slice_equal(cutoff.database, (struct slice){"plant", 5}) && cutoff.drop == 17);
    cr_assert(reports_wire_next_cutoff(&rest, &cutoff));
    cr_assert_eq(cutoff.before_ns, -5);
    cr_assert_not(reports_wire_next_cutoff(&rest, &cutoff));
}

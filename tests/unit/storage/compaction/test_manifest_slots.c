/*
 * The slots of a large manifest keep its records in place when old segments are dropped.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/crc32c.h"
#include "storage/compaction/compact_order.h"
#include "tests/support/mem_disk.h"

enum { DATABASES = 10, YEAR = 365, FLAGS_AT = 10, SLOTS_AT = 68 };

static struct manifest manifest;
static struct seal_rule rules[DATABASES];

static void tear_down(void)
{
    manifest_fini(&manifest);
}

TestSuite(manifest_slots, .fini = tear_down);

/* A segment for each day and database. The times are the numbers of the days. */
static void fill(uint32_t days)
{
    uint32_t count = days * DATABASES;

    manifest = (struct manifest){.sealed_index = days,
                                 .next_segment = count + 1,
                                 .segment_count = count,
                                 .segments = malloc(count * sizeof *manifest.segments)};
    cr_assert_not_null(manifest.segments);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t day = i / DATABASES + 1;

        manifest.segments[i] = (struct segment_info){.number = i + 1,
                                                     .first_index = day,
                                                     .last_index = day,
                                                     .clean_index = day,
                                                     .database = i % DATABASES,
                                                     .window_last_ns = day,
                                                     .time_max_ns = day,
                                                     .bound_ns = day};
    }
}

static void seal(bool extended)
{
    uint64_t *dropped = NULL;
    uint32_t count;

    cr_assert_eq(compact_order_drop(&manifest, (struct seal_order){.extended = extended}, rules,
                                    &dropped, &count),
                 ERR_OK);
    free(dropped);
}

static void expire(uint32_t databases, int64_t days)
{
    for (uint32_t i = 0; i < databases; i++)
        rules[i].cutoff_ns = days + 1;
    seal(true);
}

/* The bytes that it takes to bring the manifest, its copy and both spares up to date. */
static uint64_t save(struct spare spares[2], struct mem_disk *disk)
{
    uint64_t written = 0;
    struct manifest read;

    for (int i = 0; i < 2; i++) {
        cr_assert_eq(manifest_update(&manifest, spares, mem_disk_table(disk), "data"), ERR_OK);
        written += spares[0].written + spares[1].written;
    }
    cr_assert_eq(manifest_load(mem_disk_table(disk), "data", 0, &read), ERR_OK, "%s", err_detail());
    cr_assert(read.slots == manifest.slots && read.segment_count == manifest.segment_count);
    cr_assert_eq(read.catalog.forgotten, manifest.catalog.forgotten);
    cr_assert_eq(read.segments[0].number, manifest.segments[0].number);
    manifest_fini(&read);
    return written;
}

Test(manifest_slots, dropping_old_segments_or_changing_the_catalog_moves_no_later_record)
{
    struct mem_disk *disk = mem_disk_new();
    struct spare spares[2] = {0};

    cr_assert_eq(mem_disk_table(disk)->make_dir(disk, "data"), ERR_OK);
    fill(10 * YEAR);
    seal(true);
    cr_assert_gt(save(spares, disk), 16000000);
    expire(1, YEAR);
    cr_assert_lt(save(spares, disk), 1700000);
    expire(DATABASES, 1);
    cr_assert_lt(save(spares, disk), 100000);
    manifest.catalog.files[manifest.catalog.count++] =
        (struct catalog_file_info){.count = 1, .size = 1000};
    cr_assert_lt(save(spares, disk), 100000);
    mem_disk_free(disk);
}

Test(manifest_slots, only_a_large_manifest_gets_them_from_an_extended_command_and_never_too_many)
{
    fill(YEAR);
    seal(false);
    cr_assert_eq(manifest.slots, 0);
    for (int64_t days = 0; days < YEAR; days++) {
        expire(DATABASES, days);
        cr_assert_eq(manifest.slots > 0, manifest.segment_count >= MANIFEST_SLOTS_FROM);
        cr_assert_leq(manifest.slots, manifest.segment_count / 2);
    }
}

Test(manifest_slots, a_replica_that_lags_with_a_compaction_has_as_many)
{
    const struct seal_compaction merge = {2, {1, 1 + DATABASES}};
    struct buf *entry = seal_order_entry(
        0, 0, &(struct seal_content){.compactions = &merge, .compaction_count = 1});
    struct seal_order order;

    fill(YEAR);
    cr_assert_eq(seal_order_read(entry, &order), ERR_OK);
    cr_assert_eq(compact_order_take(&manifest, order, YEAR, rules), ERR_OK);
    expire(1, 5); /* This removes five files here, and four where the compaction is done. */
    cr_assert_eq(manifest.slots, MANIFEST_SLOTS_MIN + 4);
    buf_unref(entry);
}

static enum err decode_changed(const struct bytes *bytes, size_t at, uint8_t value)
{
    uint8_t *copy = malloc(bytes->size);
    struct manifest read = {0};
    uint32_t crc;
    enum err err;

    cr_assert_not_null(copy);
    memcpy(copy, bytes->data, bytes->size);
    copy[at] = value;
    crc = crc32c(0, copy + 8, bytes->size - 8);
    memcpy(copy + 4, &crc, sizeof crc);
    err = manifest_decode(copy, bytes->size, &read);
    manifest_fini(&read);
    free(copy);
    return err;
}

Test(manifest_slots, they_are_written_as_in_the_golden_file_and_checked)
{
    FILE *file = fopen(GOLDEN_DIR "/manifest_slots_v12.bin", "rb");
    struct bytes bytes = {0};
    uint8_t golden[4096];

    fill(1);
    manifest.slots = MANIFEST_SLOTS_MIN + 1;
    manifest_encode(&manifest, &bytes);
    cr_assert_not_null(file);
    cr_assert_eq(fread(golden, 1, sizeof golden, file), bytes.size);
    cr_assert_eq(fclose(file), 0);
    cr_assert_arr_eq(bytes.data, golden, bytes.size);
    cr_assert_eq(bytes.data[8], MANIFEST_VERSION_FORGETTING);
    cr_assert_eq(decode_changed(&bytes, SLOTS_AT, MANIFEST_SLOTS_MIN + 1), ERR_OK);
    cr_assert_eq(decode_changed(&bytes, SLOTS_AT, MANIFEST_SLOTS_MIN - 1), ERR_CORRUPT);
    cr_assert_eq(decode_changed(&bytes, SLOTS_AT, MANIFEST_SLOTS_MIN + 2), ERR_CORRUPT);
    cr_assert_eq(decode_changed(&bytes, SLOTS_AT + 3, UINT8_MAX), ERR_CORRUPT);
    for (uint8_t flags = 1; flags < 8; flags++)
        cr_assert(flags == 3 || decode_changed(&bytes, FLAGS_AT, flags) == ERR_CORRUPT);
    cr_assert_eq(decode_changed(&bytes, SLOTS_AT + 100, 1), ERR_CORRUPT);
    bytes_fini(&bytes);
}

Test(manifest_slots, the_fewest_hold_the_longest_list_of_the_catalog)
{
    struct bytes bytes = {0};

    manifest.catalog = (struct catalog_files){.count = CATALOG_FILES_MAX, .forgotten = 1};
    manifest.slots = MANIFEST_SLOTS_MIN;
    manifest_encode(&manifest, &bytes);
    cr_assert_eq(bytes.data[FLAGS_AT], 1);
    bytes_fini(&bytes);
}

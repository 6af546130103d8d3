/*
 * The files of a shard, byte for byte: tests/golden/store_v2, and store_v1, which older programs
 * wrote.
 *
 * What a version has written stays readable for ever, and is written again the same, because all
 * replicas have to make the same segments. GOLDEN_WRITE=1 makes the files of store_v2 anew: only
 * when a version changes.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/base/types.h"
#include "storage/block/mark_request.h"
#include "storage/block/removal.h"
#include "storage/block/row_set.h"
#include "storage/block/series_selector.h"
#include "storage/block/tombstone.h"
#include "storage/compaction/manifest.h"
#include "storage/store_damage.h"
#include "storage/store_marks.h"
#include "storage/store_removal.h"
#include "tests/support/store_rig.h"

enum { FILES = 6, DENSE_ROWS = 300 };

/* What is in a folder. */
static const struct golden {
    const char *folder;
    const char *files[FILES];
    uint64_t sealed_index, series;
    uint32_t dense_rows; /* Beside the others. */
} today = {"store_v2",
           {"manifest.mrm", "00000005.mrc", "00000001.mrs", "00000002.mrs", "00000003.mrs",
            "00000004.mrs"},
           6,
           5,
           DENSE_ROWS},
  /* A manifest of version 5. */
    level_2 = {"store_v3", {"manifest.mrm"}, 0, 0, 0},
  /* One of version 6. */
    level_4 = {"store_v4", {"manifest.mrm"}, 0, 0, 0},
  /* One of version 7. */
    level_5 = {"store_v5", {"manifest.mrm"}, 0, 0, 0},
  /* One of version 8. */
    level_6 = {"store_v6", {"manifest.mrm"}, 0, 0, 0},
  /* One of version 9. */
    level_7 = {"store_v7", {"manifest.mrm"}, 0, 0, 0},
  /* One of version 10, with segments of version 4 beside those of version 3. */
    upgraded = {"store_v8",
                {"manifest.mrm", "00000001.mrc", "00000001.mrs", "00000002.mrs", "00000004.mrs"},
                0,
                0,
                0},
  /* One of version 11. */
    long_names = {"store_v9", {"manifest.mrm"}, 0, 0, 0},
  /* One of version 12, with a run of version 4. */
    forgetting = {"store_v10",
                  {"manifest.mrm", "00000007.mrc", "00000001.mrs", "00000003.mrs"},
                  0,
                  0,
                  0},
  /* One of version 13, with a segment of version 5 beside one of version 3. */
    sparse = {"store_v11",
              {"manifest.mrm", "00000002.mrc", "00000001.mrs", "00000002.mrs"},
              0,
              0,
              0},
  /* Segments of version 2. */
    old = {"store_v1",
           {"manifest.mrm", "00000004.mrc", "00000001.mrs", "00000002.mrs", "00000003.mrs",
            "00000004.mrs"},
           5,
           4,
           0};

/* A series whose values are three neighbouring numbers. */
static void write_dense(struct store_rig *replica)
{
    static struct entries_value values[DENSE_ROWS];

    for (uint32_t i = 0; i < DENSE_ROWS; i++)
        values[i] = (struct entries_value){
            .table = "cpu",
            .host = "edge-4",
            .time_ns = 1700000000000000000 + i * 1000000000ll,
            .field = "level",
            .type = FIELD_INT,
            .bits = 70 + (i * i / 7 + i) % 3,
        };
    store_rig_write(replica, &(struct entries_from){0, 0xabcd, 1, 2}, values, DENSE_ROWS);
}

/* Two seals: all types, two tables, one row that is written in both, and a cutoff. */
static void write_sample(struct store_rig *replica)
{
    const struct entries_value first[] = {
        {"cpu", "edge-1", 1700000000000000000, "user", FIELD_FLOAT, 0x3ff8000000000000, NULL, 0},
        {"cpu", "edge-1", 1700000000000000000, "idle", FIELD_INT, (uint64_t)-3, NULL, 0},
        {"cpu", "edge-2", 1700000001000000000, "user", FIELD_FLOAT, 0x4004000000000000, NULL, 0},
        {"door", "edge-1", -1, "open", FIELD_BOOL, 1, NULL, 0},
        {"door", "edge-1", -1, "count", FIELD_UINT, UINT64_MAX, NULL, 0},
    };
    const struct entries_value second[] = {
        {"cpu", "edge-1", 1700000000000000000, "user", FIELD_FLOAT, 0x4010000000000000, NULL, 0},
        {"door", "edge-3", 7, "note", FIELD_STRING, 0, "stuck", 0},
    };
    const struct seal_database database = {{"db", 2}, SEAL_WINDOW_DEFAULT_NS, -1000, 0, 0};
    enum store_outcome outcome;

    store_rig_write(replica, &(struct entries_from){0, 0xabcd, 1, 1}, first, 5);
    write_dense(replica);
    cr_assert_eq(store_rig_seal(replica), ERR_OK, "%s", err_detail());
    store_rig_write(replica, &(struct entries_from){0, 0xabcd, 1, 3}, second, 2);
    cr_assert_eq(store_rig_apply(replica, entries_drop(0, 4, &database, 1), &outcome), ERR_OK, "%s",
                 err_detail());
    cr_assert_eq(
        store_rig_apply(replica, entries_delete(0, 5, "cpu", "edge-2", 0, INT64_MAX), &outcome),
        ERR_OK, "%s", err_detail());
}

static void expect_dense(const struct contents *contents)
{
    for (uint32_t i = 0; i < DENSE_ROWS; i++) {
        char line[128];

        (void)snprintf(line, sizeof line, "db/cpu host=edge-4 %020lld level integer %x",
                       1700000000000000000ll + i * 1000000000ll, 70 + (i * i / 7 + i) % 3);
        cr_assert(contents_have(contents, line), "no %s", line);
    }
}

static void expect_sample(struct store_rig *replica, const struct golden *golden)
{
    static const char *const lines[] = {
        "db/cpu host=edge-1 01700000000000000000 user float 4010000000000000",
        "db/cpu host=edge-1 01700000000000000000 idle integer fffffffffffffffd",
        "db/door host=edge-1 -0000000000000000001 open boolean 1",
        "db/door host=edge-1 -0000000000000000001 count unsigned ffffffffffffffff",
        "db/door host=edge-3 00000000000000000007 note string stuck",
    };
    struct contents contents;

    cr_assert_eq(store_rig_read(replica, &contents), ERR_OK, "%s", err_detail());
    cr_assert_eq(contents.count, 5 + golden->dense_rows);
    if (golden->dense_rows > 0)
        expect_dense(&contents);
    for (size_t i = 0; i < 5; i++)
        cr_assert(contents_have(&contents, lines[i]), "no %s", lines[i]);
    contents_fini(&contents);
}

static void golden_path(const struct golden *golden, size_t file, char *ret_path, size_t room)
{
    (void)snprintf(ret_path, room, "%s/%s/%s", GOLDEN_DIR, golden->folder, golden->files[file]);
}

static void write_golden(struct store_rig *replica, const struct golden *golden)
{
    for (size_t i = 0; i < FILES && golden->files[i] != NULL; i++) {
        char path[4096];
        size_t size = 0;
        uint8_t *bytes;
        FILE *file;

        (void)snprintf(path, sizeof path, "data/%s", golden->files[i]);
        bytes = mem_disk_get(replica->disk, path, &size);
        golden_path(golden, i, path, sizeof path);
        file = fopen(path, "wb");
        cr_assert_not_null(file, "%s", path);
        cr_assert_eq(fwrite(bytes, 1, size, file), size);
        cr_assert_eq(fclose(file), 0);
        free(bytes);
    }
}

static uint8_t *read_golden(const struct golden *golden, size_t at, size_t *ret_size)
{
    enum { ROOM = 1 << 16 };
    uint8_t *bytes = malloc(ROOM);
    char path[4096];
    FILE *file;

    golden_path(golden, at, path, sizeof path);
    file = fopen(path, "rb");
    cr_assert_not_null(file, "%s", path);
    *ret_size = fread(bytes, 1, ROOM, file);
    (void)fclose(file);
    return bytes;
}

Test(formats, files_are_written_as_the_golden_ones)
{
    const struct golden *golden = &today;
    struct store_rig replica;

    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
    write_sample(&replica);
    if (getenv("GOLDEN_WRITE") != NULL)
        write_golden(&replica, golden);
    for (size_t i = 0; i < FILES; i++) {
        size_t size = 0;
        size_t golden_size;
        char path[64];
        uint8_t *want = read_golden(golden, i, &golden_size);
        uint8_t *bytes;

        (void)snprintf(path, sizeof path, "data/%s", golden->files[i]);
        bytes = mem_disk_get(replica.disk, path, &size);
        cr_assert_eq(size, golden_size, "%s", golden->files[i]);
        cr_assert_arr_eq(bytes, want, size, "%s", golden->files[i]);
        free(bytes);
        free(want);
    }
    store_rig_fini(&replica);
}

static void check_reading(const struct golden *golden)
{
    struct store_rig replica;
    struct store_stats stats;

    store_rig_init(&replica);
    cr_assert_eq(replica.options.disk->make_dir(replica.disk, "data"), ERR_OK);
    for (size_t i = 0; i < FILES; i++) {
        size_t size;
        char path[64];
        uint8_t *bytes = read_golden(golden, i, &size);

        (void)snprintf(path, sizeof path, "data/%s", golden->files[i]);
        mem_disk_put(replica.disk, path, bytes, size);
        free(bytes);
    }
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
    expect_sample(&replica, golden);
    store_stats(replica.store, &stats);
    cr_assert_eq(stats.sealed_index, golden->sealed_index);
    cr_assert_eq(stats.series, golden->series);
    cr_assert_eq(stats.rows, 5 + golden->dense_rows);
    cr_assert_eq(stats.points, 7 + golden->dense_rows);
    store_rig_fini(&replica);
}

Test(formats, golden_files_are_read)
{
    check_reading(&today);
}

Test(formats, files_of_older_programs_are_read)
{
    check_reading(&old);
}

Test(formats, retired_series_and_a_cutoff_taken_back_are_written_as_the_golden_ones)
{
    const struct entries_value other = {"other/cpu", "a", 1, "v", FIELD_INT, 1, NULL, 0};
    const struct seal_database cut = {{"db", 2}, SEAL_WINDOW_DEFAULT_NS, 1700000001000000000, 0, 0};
    const struct seal_database orders[] = {
        {{"db", 2}, SEAL_WINDOW_DEFAULT_NS, 0, 0, SEAL_REOPENS},
        {{"other", 5}, SEAL_WINDOW_DEFAULT_NS, INT64_MIN, 1, SEAL_RETIRES}};
    enum store_outcome outcome;
    struct manifest manifest;
    struct store_rig replica;
    size_t size = 0, golden_size;
    uint8_t *bytes, *want;

    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
    write_sample(&replica);
    store_rig_write(&replica, &(struct entries_from){0}, &other, 1);
    cr_assert_eq(store_rig_apply(&replica, entries_drop(0, 7, &cut, 1), &outcome), ERR_OK);
    cr_assert_eq(store_rig_apply(&replica, entries_drop(0, 8, orders, 2), &outcome), ERR_OK);
    if (getenv("GOLDEN_WRITE") != NULL)
        write_golden(&replica, &level_2);
    want = read_golden(&level_2, 0, &golden_size);
    bytes = mem_disk_get(replica.disk, "data/manifest.mrm", &size);
    cr_assert_eq(size, golden_size);
    cr_assert_arr_eq(bytes, want, size);
    cr_assert_eq(manifest_decode(want, size, &manifest), ERR_OK, "%s", err_detail());
    cr_assert(manifest.retired->size == 1 && manifest.retired->bytes[0] == 1 << 5);
    cr_assert_eq(tombstones_form(&manifest.tombstones), TOMBSTONE_OF_DATABASE);
    manifest_fini(&manifest);
    free(bytes);
    free(want);
    store_rig_fini(&replica);
}

static struct buf *drop_series(const char *host)
{
    struct bytes tables = {0}, choice = {0}, bytes = {0};
    size_t begun = series_selector_begin(SERIES_SELECTOR_IN, &choice);
    struct buf *entry;

    bytes_put_string(&choice, "host", 4);
    series_selector_set_put(&(struct slice){host, strlen(host)}, 1, &choice);
    series_selector_end(begun, &choice);
    series_selector_set_put(&(struct slice){"cpu", 3}, 1, &tables);
    tombstone_put(&(struct tombstone){.table_key = {"\2db", 3},
                                      .first_ns = INT64_MIN,
                                      .last_ns = INT64_MAX,
                                      .tables = {(char *)tables.data, tables.size},
                                      .choice = {(char *)choice.data, choice.size}},
                  &bytes);
    entry = seal_order_entry(0, 6,
                             &(struct seal_content){.tombstone = {(char *)bytes.data, bytes.size}});
    bytes_fini(&tables);
    bytes_fini(&choice);
    bytes_fini(&bytes);
    return entry;
}

Test(formats, a_wide_tombstone_is_written_as_the_golden_one)
{
    enum store_outcome outcome;
    struct manifest manifest;
    struct store_rig replica;
    size_t size = 0, golden_size;
    uint8_t *bytes, *want;

    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
    write_sample(&replica);
    cr_assert_eq(store_rig_apply(&replica, drop_series("edge-4"), &outcome), ERR_OK);
    if (getenv("GOLDEN_WRITE") != NULL)
        write_golden(&replica, &level_4);
    want = read_golden(&level_4, 0, &golden_size);
    bytes = mem_disk_get(replica.disk, "data/manifest.mrm", &size);
    cr_assert_eq(size, golden_size);
    cr_assert_arr_eq(bytes, want, size);
    cr_assert_eq(manifest_decode(want, size, &manifest), ERR_OK, "%s", err_detail());
    cr_assert_eq(manifest.retired->bytes[0], 1 << 3, "the fourth series");
    cr_assert_eq(tombstones_form(&manifest.tombstones), TOMBSTONE_WIDE);
    manifest_fini(&manifest);
    free(bytes);
    free(want);
    store_rig_fini(&replica);
}

Test(formats, a_partial_tombstone_is_written_as_the_golden_one)
{
    struct entries_part part = {.field = "level", .first_ns = INT64_MIN, .last_ns = INT64_MAX};
    enum store_outcome outcome;
    struct manifest manifest;
    struct store_rig replica;
    struct bytes rows = {0};
    size_t size = 0, golden_size;
    uint8_t *bytes, *want;

    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
    write_sample(&replica);
    for (int64_t i = 0; i < 3; i++)
        cr_assert(row_set_add(&rows, 3, 1700000000000000000 + i * 2000000000));
    part.rows = (struct slice){(const char *)rows.data, rows.size};
    cr_assert_eq(store_rig_apply(&replica, entries_delete_part(&part), &outcome), ERR_OK);
    if (getenv("GOLDEN_WRITE") != NULL)
        write_golden(&replica, &level_5);
    want = read_golden(&level_5, 0, &golden_size);
    bytes = mem_disk_get(replica.disk, "data/manifest.mrm", &size);
    cr_assert_eq(size, golden_size);
    cr_assert_arr_eq(bytes, want, size);
    cr_assert_eq(manifest_decode(want, size, &manifest), ERR_OK, "%s", err_detail());
    cr_assert_null(manifest.retired);
    cr_assert_eq(tombstones_form(&manifest.tombstones), TOMBSTONE_EXTENDED);
    manifest_fini(&manifest);
    bytes_fini(&rows);
    free(bytes);
    free(want);
    store_rig_fini(&replica);
}

Test(formats, a_mark_is_written_as_the_golden_one_and_leaves_only_the_horizon_when_removed)
{
    struct mark_request request = {
        .op = MARK_SET, .mark = mark_initial((struct mark_key){{"db", 2}, MARK_UPLINK, {"hq", 2}})};
    enum store_outcome outcome;
    struct manifest manifest;
    struct store_rig replica;
    struct marks marks = {0};
    size_t size = 0, golden_size;
    uint8_t *bytes, *want;

    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
    write_sample(&replica);
    request.mark.wants_deletes = true;
    request.mark.ranges[0].since = 2;
    cr_assert_eq(store_rig_apply(&replica, mark_request_entry(&request, 1700), &outcome), ERR_OK);
    cr_assert_eq(store_rig_apply(&replica, drop_series("edge-4"), &outcome), ERR_OK);
    if (getenv("GOLDEN_WRITE") != NULL)
        write_golden(&replica, &level_6);
    want = read_golden(&level_6, 0, &golden_size);
    bytes = mem_disk_get(replica.disk, "data/manifest.mrm", &size);
    cr_assert_eq(size, golden_size);
    cr_assert_arr_eq(bytes, want, size);
    cr_assert_eq(want[8], MANIFEST_VERSION_LEVEL_6);
    cr_assert_eq(manifest_decode(want, size, &manifest), ERR_OK, "%s", err_detail());
    cr_assert_eq(marks_load(&marks, &manifest.marks), ERR_OK);
    cr_assert(marks.items[0].mark.ranges[0].since == 2 && marks.items[0].mark.delete_count == 1);
    free(bytes);

    request.op = MARK_REMOVE;
    request.mark.version = MARK_VERSION_ANY;
    cr_assert_eq(store_rig_apply(&replica, mark_request_entry(&request, 1700), &outcome), ERR_OK);
    cr_assert_eq(store_rig_seal(&replica), ERR_OK);
    bytes = mem_disk_get(replica.disk, "data/manifest.mrm", &size);
    marks_fini(&marks);
    manifest_fini(&manifest);
    cr_assert_eq(manifest_decode(bytes, size, &manifest), ERR_OK, "%s", err_detail());
    cr_assert_eq(marks_load(&marks, &manifest.marks), ERR_OK);
    cr_assert(marks.count == 1 && marks.items[0].mark.key.kind == MARK_HORIZON);
    marks_fini(&marks);
    manifest_fini(&manifest);
    free(bytes);
    free(want);
    store_rig_fini(&replica);
}

/* A forwarded delete of a range in all series of db/cpu that have the first id. */
static struct buf *forwarded_range(uint64_t upto)
{
    struct bytes tables = {0}, rows = {0}, encoded = {0};
    struct tombstone tombstone = {.table_key = {"\2db", 3}, .last_ns = INT64_MAX};
    struct buf *entry;

    series_selector_set_put(&(struct slice){"cpu", 3}, 1, &tables);
    row_set_put_run(&rows, 0, 0, INT64_MAX, 0);
    tombstone.tables = (struct slice){(const char *)tables.data, tables.size};
    tombstone.rows = (struct slice){(const char *)rows.data, rows.size};
    tombstone_put(&tombstone, &encoded);
    entry = seal_order_entry(
        0, upto,
        &(struct seal_content){.tombstone = {(const char *)encoded.data, encoded.size},
                               .deletion = {.on = true, .time_ns = 1800, .receipt = {7, 8, 9}}});
    bytes_fini(&tables);
    bytes_fini(&rows);
    bytes_fini(&encoded);
    return entry;
}

/* The digests in it are compared between releases too. */
Test(formats, removals_and_receipts_are_written_as_the_golden_ones)
{
    struct mark_request request = {
        .op = MARK_SET,
        .mark = mark_initial((struct mark_key){{"db", 2}, MARK_UPLINK, {"hq", 2}}),
        .knows_removals = true};
    struct store_removal *job;
    enum store_outcome outcome;
    struct manifest manifest;
    struct store_rig replica;
    struct marks marks = {0};
    struct removal removal;
    size_t size = 0, golden_size;
    uint8_t *bytes, *want;
    struct reader list;
    struct buf *entry;

    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
    write_sample(&replica);
    request.mark.wants_deletes = request.mark.wants_pruning = true;
    cr_assert_eq(store_rig_apply(&replica, mark_request_entry(&request, 1700), &outcome), ERR_OK);
    entry = forwarded_range(replica.log_count);
    job = store_removal_prepare(replica.store, entry);
    cr_assert_eq(store_rig_apply(&replica, entry, &outcome), ERR_OK);
    cr_assert_eq(store_removal_run(job, &(struct scan_limits){.memory_bytes = 1 << 24}), ERR_OK);
    entry = store_removal_entry(replica.store, replica.log_count, job);
    store_removal_free(job);
    cr_assert_eq(store_rig_apply(&replica, entry, &outcome), ERR_OK);
    cr_assert_eq(store_rig_seal(&replica), ERR_OK);
    if (getenv("GOLDEN_WRITE") != NULL)
        write_golden(&replica, &level_7);
    want = read_golden(&level_7, 0, &golden_size);
    bytes = mem_disk_get(replica.disk, "data/manifest.mrm", &size);
    cr_assert_eq(size, golden_size);
    cr_assert_arr_eq(bytes, want, size);
    cr_assert_eq(want[8], MANIFEST_VERSION_LEVEL_7);
    cr_assert_eq(manifest_decode(want, size, &manifest), ERR_OK, "%s", err_detail());
    cr_assert_eq(tombstones_form(&manifest.tombstones), TOMBSTONE_RANGES);
    cr_assert_eq(marks_load(&marks, &manifest.marks), ERR_OK);
    cr_assert(marks.items[0].mark.wants_pruning && marks.receipts.size > 0);
    list = reader_on(marks.items[0].mark.removals.data, marks.items[0].mark.removals.size);
    cr_assert(removals_next(&list, &removal, NULL));
    cr_assert(removal.flags == 0 && removal.time_ns == 1800 && removal.rows.count > 0);
    marks_fini(&marks);
    manifest_fini(&manifest);
    free(bytes);
    free(want);
    store_rig_fini(&replica);
}

/* A day of widened float32 values at irregular minutes. */
static void write_day(struct store_rig *replica, int64_t day, bool upgrades)
{
    static struct entries_value values[DENSE_ROWS];
    enum store_outcome outcome;

    for (uint32_t i = 0; i < DENSE_ROWS; i++)
        values[i] = (struct entries_value){
            .table = "cpu",
            .host = "edge-1",
            .time_ns = day * SEAL_WINDOW_DEFAULT_NS + (i * 4 + i * i % 7 % 4) * 60000000000ll,
            .field = "level",
            .type = FIELD_FLOAT,
            .bits = float_to_bits((float)(i * i % 29 * (i * i % 29)) / 100),
        };
    store_rig_write(replica, &(struct entries_from){0}, values, DENSE_ROWS);
    cr_assert_eq(store_rig_apply(replica,
                                 seal_order_entry(0, replica->log_count,
                                                  &(struct seal_content){.upgrades = upgrades}),
                                 &outcome),
                 ERR_OK);
}

Test(formats, segments_of_version_4_are_written_and_read_as_the_golden_ones)
{
    struct store_rig replica, reader;
    struct contents written, read;
    enum store_outcome outcome;

    store_rig_init(&replica);
    store_rig_init(&reader);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
    for (int64_t day = 0; day < 3; day++)
        write_day(&replica, day, day == 1);
    cr_assert_eq(store_rig_read(&replica, &written), ERR_OK);
    cr_assert_eq(store_rig_apply(&replica,
                                 entries_compact(0, 0, &(struct seal_compaction){1, {3}}, 1),
                                 &outcome),
                 ERR_OK);
    cr_assert_eq(store_rig_compact(&replica), ERR_OK);
    if (getenv("GOLDEN_WRITE") != NULL)
        write_golden(&replica, &upgraded);
    cr_assert_eq(reader.options.disk->make_dir(reader.disk, "data"), ERR_OK);
    for (size_t i = 0; upgraded.files[i] != NULL; i++) {
        size_t size = 0, golden_size;
        uint8_t *want = read_golden(&upgraded, i, &golden_size), *bytes;
        char path[64];

        (void)snprintf(path, sizeof path, "data/%s", upgraded.files[i]);
        bytes = mem_disk_get(replica.disk, path, &size);
        cr_assert_eq(size, golden_size, "%s", path);
        cr_assert_arr_eq(bytes, want, size, "%s", path);
        cr_assert_eq(want[8], ((uint8_t[]){10, 3, 3, 4, 4})[i], "the version of %s", path);
        mem_disk_put(reader.disk, path, want, size);
        free(bytes);
        free(want);
    }
    cr_assert_eq(store_rig_open(&reader), ERR_OK, "%s", err_detail());
    cr_assert_eq(store_rig_read(&reader, &read), ERR_OK, "%s", err_detail());
    cr_assert(read.count == (size_t)3 * DENSE_ROWS && contents_equal(&read, &written));
    contents_fini(&read);
    contents_fini(&written);
    store_rig_fini(&reader);
    store_rig_fini(&replica);
}

/* Write a day of two series: one field is in every row, one only in the first series, and the
 * others, of all types, are rare. */
static void write_sparse_day(struct store_rig *replica, int64_t day, bool is_sparse)
{
    static const char *const names[] = {"a", "b", "c", "d", "e"};
    static struct entries_value values[3 * 1200];
    enum store_outcome outcome;
    size_t count = 0;

    for (uint32_t i = 0; i < 1200; i++) {
        struct entries_value value = {"plc",
                                      i < 600 ? "edge-1" : "edge-2",
                                      day * SEAL_WINDOW_DEFAULT_NS + i,
                                      "seq",
                                      FIELD_INT,
                                      i,
                                      "on",
                                      0};

        values[count++] = value;
        value.field = "first";
        if (i < 600 && i % 2 == 0)
            values[count++] = value;
        value.field = names[i / 20 % 5];
        value.type = (enum field_type)(1 + i / 20 % 5);
        value.bits = value.type == FIELD_FLOAT ? float_to_bits(i / 8.0) : i / 100 % 2;
        if (i % 20 == 0)
            values[count++] = value;
    }
    store_rig_write(replica, &(struct entries_from){0}, values, count);
    cr_assert_eq(store_rig_apply(replica,
                                 seal_order_entry(0, replica->log_count,
                                                  &(struct seal_content){.upgrades = is_sparse,
                                                                         .extended = is_sparse,
                                                                         .sparse = is_sparse}),
                                 &outcome),
                 ERR_OK);
}

Test(formats, segments_of_version_5_are_written_and_read_as_the_golden_ones)
{
    struct store_rig replica, reader;
    struct contents written, read;

    store_rig_init(&replica);
    store_rig_init(&reader);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
    write_sparse_day(&replica, 0, false);
    write_sparse_day(&replica, 1, true);
    cr_assert_eq(store_rig_read(&replica, &written), ERR_OK);
    if (getenv("GOLDEN_WRITE") != NULL)
        write_golden(&replica, &sparse);
    cr_assert_eq(reader.options.disk->make_dir(reader.disk, "data"), ERR_OK);
    for (size_t i = 0; sparse.files[i] != NULL; i++) {
        size_t size = 0, golden_size;
        uint8_t *want = read_golden(&sparse, i, &golden_size), *bytes;
        char path[64];

        (void)snprintf(path, sizeof path, "data/%s", sparse.files[i]);
        bytes = mem_disk_get(replica.disk, path, &size);
        cr_assert_eq(size, golden_size, "%s", path);
        cr_assert_arr_eq(bytes, want, size, "%s", path);
        cr_assert_eq(want[8], ((uint8_t[]){13, 3, 3, 5})[i], "the version of %s", path);
        mem_disk_put(reader.disk, path, want, size);
        free(bytes);
        free(want);
    }
    cr_assert_eq(store_rig_open(&reader), ERR_OK, "%s", err_detail());
    cr_assert_eq(store_rig_read(&reader, &read), ERR_OK, "%s", err_detail());
    cr_assert(read.count == (size_t)2 * (1200 + 300 + 60) && contents_equal(&read, &written));
    cr_assert(contents_have(&read, "db/plc host=edge-2 00000086400000001180 e string on"));
    contents_fini(&read);
    contents_fini(&written);
    store_rig_fini(&reader);
    store_rig_fini(&replica);
}

Test(formats, a_manifest_has_version_11_once_a_segment_number_has_nine_digits)
{
    struct store_rig replica;
    struct manifest manifest;
    struct bytes again = {0};
    size_t size;
    uint8_t *want = read_golden(&today, 0, &size);

    cr_assert_eq(manifest_decode(want, size, &manifest), ERR_OK, "%s", err_detail());
    free(want);
    manifest.next_segment = SEGMENT_NAME_WRAP;
    manifest_encode(&manifest, &again);
    cr_assert_eq(again.data[8], MANIFEST_VERSION);
    bytes_fini(&again);

    manifest.next_segment++;
    store_rig_init(&replica);
    cr_assert_eq(replica.options.disk->make_dir(replica.disk, "data"), ERR_OK);
    cr_assert_eq(manifest_save(&manifest, replica.options.disk, "data"), ERR_OK);
    if (getenv("GOLDEN_WRITE") != NULL)
        write_golden(&replica, &long_names);
    store_rig_fini(&replica);
    manifest_encode(&manifest, &again);
    manifest_fini(&manifest);

    want = read_golden(&long_names, 0, &size);
    cr_assert_eq(want[8], MANIFEST_VERSION_LONG_NAMES);
    cr_assert_eq(again.size, size);
    cr_assert_arr_eq(again.data, want, size);
    cr_assert_eq(manifest_decode(want, size, &manifest), ERR_OK, "%s", err_detail());
    cr_assert(manifest.next_segment == SEGMENT_NAME_WRAP + 1 && manifest.segment_count == 4);
    manifest_fini(&manifest);
    bytes_fini(&again);
    free(want);
}

/* Series 1 and 2 are forgotten, with table 1 and database 1. Series 4 is only retired. */
static void write_forgetting(struct store_rig *replica)
{
    static const char *const series[][2] = {
        {"cpu", "a"}, {"gone/cpu", "a"}, {"gone/cpu", "b"}, {"other/cpu", "a"}, {"other/cpu", "b"}};
    const struct seal_database drop = {
        {"gone", 4}, SEAL_WINDOW_DEFAULT_NS, INT64_MIN, 1, SEAL_RETIRES};
    enum store_outcome outcome;

    for (size_t i = 0; i < 5; i++)
        store_rig_write(
            replica, &(struct entries_from){0},
            &(struct entries_value){series[i][0], series[i][1], 7, "v", FIELD_INT, i, NULL, 0}, 1);
    cr_assert_eq(store_rig_seal(replica), ERR_OK, "%s", err_detail());
    cr_assert_eq(store_rig_apply(replica, entries_drop(0, 0, &drop, 1), &outcome), ERR_OK);
    cr_assert_eq(store_rig_apply(replica, entries_delete(0, 0, "other/cpu", "b", 0, 9), &outcome),
                 ERR_OK);
    store_rig_sweep(replica);
    cr_assert(store_rig_forget(replica));
    cr_assert_eq(store_rig_seal(replica), ERR_OK, "%s", err_detail());
}

Test(formats, a_catalog_that_has_forgotten_series_is_written_as_the_golden_one_and_read_back)
{
    struct store_rig writer, reader;
    struct store_stats stats;
    struct contents contents;
    char key[256];
    size_t size = entries_key("other/cpu", "a", key);

    store_rig_init(&writer);
    store_rig_init(&reader);
    cr_assert_eq(store_rig_open(&writer), ERR_OK, "%s", err_detail());
    cr_assert_eq(reader.options.disk->make_dir(reader.disk, "data"), ERR_OK);
    write_forgetting(&writer);
    if (getenv("GOLDEN_WRITE") != NULL)
        write_golden(&writer, &forgetting);
    for (size_t i = 0; forgetting.files[i] != NULL; i++) {
        size_t golden_size, written_size = 0;
        uint8_t *want = read_golden(&forgetting, i, &golden_size), *written;
        char path[64];

        (void)snprintf(path, sizeof path, "data/%s", forgetting.files[i]);
        written = mem_disk_get(writer.disk, path, &written_size);
        cr_assert_eq(written_size, golden_size, "%s", path);
        cr_assert_arr_eq(written, want, golden_size, "%s", path);
        cr_assert(i != 0 || want[8] == MANIFEST_VERSION_FORGETTING);
        mem_disk_put(reader.disk, path, want, golden_size);
        free(written);
        free(want);
    }
    cr_assert_eq(store_rig_open(&reader), ERR_OK, "%s", err_detail());
    cr_assert_eq(store_find_series(reader.store, key, size, key_hash(key, size)), 3);
    cr_assert_eq(store_database_find(reader.store, (struct slice){"other", 5}), 2);
    store_stats(reader.store, &stats);
    cr_assert_eq(stats.retired_series, 1);
    cr_assert_eq(store_rig_read(&reader, &contents), ERR_OK, "%s", err_detail());
    cr_assert_eq(contents.count, 2);
    cr_assert(contents_have(&contents, "db/cpu host=a 00000000000000000007 v integer 0"));
    cr_assert(contents_have(&contents, "other/cpu host=a 00000000000000000007 v integer 3"));
    contents_fini(&contents);
    store_rig_fini(&writer);
    store_rig_fini(&reader);
}

Test(formats, a_compaction_with_exact_fields_is_written_as_the_golden_one_and_read_back)
{
    struct seal_compaction compaction = {1, {1}};
    struct seal_content content = {
        .compactions = &compaction, .compaction_count = 1, .upgrades = true, .extended = true};
    struct store_rig writer;
    struct manifest manifest;
    struct bytes written = {0};
    enum store_outcome outcome;
    uint64_t index;
    uint8_t *golden;
    size_t size;

    store_rig_init(&writer);
    cr_assert_eq(store_rig_open(&writer), ERR_OK, "%s", err_detail());
    store_rig_write(&writer, &(struct entries_from){0},
                    &(struct entries_value){"cpu", "a", 7, "v", FIELD_INT, 1, NULL, 0}, 1);
    cr_assert_eq(store_rig_seal(&writer), ERR_OK, "%s", err_detail());
    cr_assert_eq(store_rig_apply(&writer, seal_order_entry(0, 0, &content), &outcome), ERR_OK);
    cr_assert_eq(store_manifest(writer.store, &written, &index), ERR_OK);
    cr_assert_eq(
        disk_read_all(disk_system(), GOLDEN_DIR "/manifest_exact_v12.bin", 4096, &golden, &size),
        ERR_OK);
    cr_assert_eq(written.size, size);
    cr_assert_arr_eq(written.data, golden, size);
    cr_assert_eq(golden[8], MANIFEST_VERSION_FORGETTING);
    cr_assert_eq(manifest_decode(golden, size, &manifest), ERR_OK, "%s", err_detail());
    cr_assert_eq(manifest.compactions.count, 1);
    cr_assert(manifest.compactions.items[0].exact_fields);
    manifest_fini(&manifest);
    free(golden);
    bytes_fini(&written);
    store_rig_fini(&writer);
}

/* A shard's persistent counters pass their boundaries, and files with wrapped names still open. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "storage/store_internal.h"
#include "storage/verify/shard_check.h"
#include "tests/support/admit.h"
#include "tests/support/boundaries.h"
#include "tests/support/store_rig.h"

static struct store_rig replica;
static size_t rows;

static void set_up(void)
{
    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK);
}

static void tear_down(void)
{
    store_rig_fini(&replica);
}

TestSuite(counters, .init = set_up, .fini = tear_down);

/* This bypasses the rig's log, whose indexes start at 1. */
static void apply(struct buf *entry)
{
    struct seal_job *job = NULL;
    enum store_outcome outcome;

    cr_assert_eq(
        store_apply(replica.store, store_applied_index(replica.store) + 1, entry, &outcome, &job),
        ERR_OK, "%s", err_detail());
    if (job != NULL) {
        cr_assert_eq(seal_run(job), ERR_OK, "%s", err_detail());
        store_seal_done(replica.store, job, false);
    }
    buf_unref(entry);
}

static void add_segment(struct entries_from from)
{
    struct entries_value value = {"cpu", "a", (int64_t)rows++, "v", FIELD_INT, 7, NULL, 0};
    struct buf *entry = entries_block(&from, &value, 1);
    bool duplicate;

    cr_assert_eq(store_admit(replica.store, entry, 1, &duplicate), ERR_OK, "%s", err_detail());
    cr_assert_not(duplicate);
    apply(entry);
    apply(entries_seal(0, store_applied_index(replica.store)));
}

static void restart(void)
{
    store_rig_close(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
}

static void skip_to(uint64_t number)
{
    struct manifest *manifest = &replica.store->sealer.manifest;

    manifest->next_segment = manifest->sealed_index = manifest->rows = manifest->points = number;
    cr_assert_eq(manifest_save(manifest, replica.options.disk, "data"), ERR_OK);
    restart();
}

static void fail(void *arg, const struct damage *finding)
{
    (void)arg;
    cr_expect_fail("%s: %s", finding->path, finding->what);
}

static void expect_intact(void)
{
    struct damage_sink sink = {.report = fail};
    struct shard_check found;
    struct contents contents;

    cr_assert_eq(shard_check_run(replica.options.disk, "data", 0, &sink, &found), ERR_OK);
    restart();
    cr_assert_eq(store_rig_read(&replica, &contents), ERR_OK, "%s", err_detail());
    cr_assert_eq(contents.count, rows);
    contents_fini(&contents);
}

Test(counters, segment_numbers_and_log_indexes_pass_every_boundary)
{
    add_segment((struct entries_from){0});
    for (unsigned i = 0; i < BOUNDARIES_64; i++) {
        struct seal_compaction merge = {2, {boundary(i) - 1, boundary(i)}};

        skip_to(boundary(i) - 2);
        for (int n = 0; n < 4; n++)
            add_segment((struct entries_from){0});
        rows--;
        apply(entries_delete(0, store_applied_index(replica.store), "cpu", "a", (int64_t)rows,
                             INT64_MAX));
        apply(entries_compact(0, store_applied_index(replica.store), &merge, 1));
        cr_assert_eq(store_rig_compact(&replica), ERR_OK, "%s", err_detail());
        expect_intact();
        cr_assert_eq(replica.store->segment_count, 1 + 3 * (i + 1));
    }
}

Test(counters, producer_epochs_and_sequences_pass_every_boundary)
{
    for (unsigned i = 0; i < BOUNDARIES_64; i++) {
        uint32_t epoch = i < BOUNDARIES_32 ? (uint32_t)boundary(i) : UINT32_MAX;
        struct producer_state state = {boundary(i) - 1, epoch - 1};
        uint64_t producer = i + 1;

        add_segment((struct entries_from){0});
        producers_note(replica.store->producers, producer, &state,
                       store_applied_index(replica.store));
        add_segment((struct entries_from){0, producer, epoch - 1, boundary(i)});
        restart();
        state = *producers_find(replica.store->producers, producer);
        cr_assert_eq(producers_judge(&state, epoch - 1, boundary(i) - 1), PRODUCERS_DUPLICATE);
        cr_assert_eq(producers_judge(&state, epoch - 1, boundary(i) + 1), PRODUCERS_NEXT);
        add_segment((struct entries_from){0, producer, epoch, 1});
        expect_intact();
        state = *producers_find(replica.store->producers, producer);
        cr_assert_eq(state.epoch, epoch);
        cr_assert_eq(producers_judge(&state, 0, 1), PRODUCERS_GAP, "a wrapped epoch is rejected");
    }
}

Test(counters, drop_numbers_pass_every_boundary)
{
    for (unsigned i = 0; i < 2 * BOUNDARIES_64; i++) {
        struct seal_database drop = {
            {"db", 2}, SEAL_WINDOW_DEFAULT_NS, INT64_MIN, boundary(i / 2) - 1 + i % 2, 0};

        add_segment((struct entries_from){0});
        apply(entries_drop(0, store_applied_index(replica.store), &drop, 1));
        rows = 0;
        expect_intact();
        cr_assert_eq(store_database_cutoff(replica.store, drop.name).drop, drop.drop);
    }
}

static enum err add_table(struct catalog *catalog, uint32_t number)
{
    char key[32];
    size_t size = (size_t)snprintf(key, sizeof key, "\002db\007%07u", number);

    return catalog_add(catalog, (struct slice){key, size + 1}, size, key_hash(key, size + 1));
}

Test(counters, table_numbers_end_with_a_clear_error)
{
    struct catalog *catalog = replica.store->catalog;
    uint32_t count = 0;

    while (count < CATALOG_TABLES_MAX && add_table(catalog, count) == ERR_OK)
        count++;
    cr_assert_eq(add_table(catalog, count), ERR_LIMIT);
    cr_assert_not_null(strstr(err_detail(), "limit of 1048576 tables"));
    cr_assert_eq(catalog_table(catalog, count - 1), count - 1);
}

Test(counters, series_ids_pass_20_bits)
{
    enum { FILLERS = (1 << 20) - 2 };
    struct catalog *catalog;
    char key[] = "\002db\001t\001k\006......";
    struct contents contents;

    replica.options.series_max = 2 * FILLERS;
    restart();
    catalog = replica.store->catalog;
    for (uint32_t id = 0; id < FILLERS; id++) {
        for (unsigned digit = 0; digit < 6; digit++)
            key[sizeof key - 2 - digit] = (char)('a' + (id >> 4 * digit & 15));
        if (catalog_add(catalog, slice_from_text(key), 5, key_hash(key, sizeof key - 1)) != ERR_OK)
            cr_assert_fail("%s", err_detail());
        catalog_confirm(catalog);
    }
    for (; rows < 4; rows++) {
        struct entries_value value = {"cpu", &"abcd"[rows], 1, "v", FIELD_INT, 7, NULL, 0};

        store_rig_write(&replica, &(struct entries_from){0}, &value, 1);
    }
    apply(entries_seal(0, store_applied_index(replica.store)));
    apply(entries_delete(0, store_applied_index(replica.store), "cpu", "d", 0, INT64_MAX));
    restart();
    cr_assert_eq(catalog_count(replica.store->catalog), FILLERS + 4);
    cr_assert_eq(store_rig_read(&replica, &contents), ERR_OK, "%s", err_detail());
    cr_assert_eq(contents.count, 3);
    contents_fini(&contents);
}

Test(counters, series_ids_in_a_manifest_cannot_wrap)
{
    for (uint32_t added = 1; added <= 3; added++) {
        struct catalog_files read,
            files = {.count = 2,
                     .files = {{.count = CATALOG_SERIES_MAX - 1},
                               {.first = CATALOG_SERIES_MAX - 1, .count = added}}};
        struct bytes bytes = {0};
        struct reader reader;

        catalog_files_encode(&files, &bytes);
        reader = reader_on(bytes.data, bytes.size);
        cr_assert_eq(catalog_files_decode(&reader, false, &read),
                     added == 1 ? ERR_OK : ERR_CORRUPT);
        bytes_fini(&bytes);
    }
}

Test(counters, file_names_have_all_digits)
{
    char name[SEGMENT_NAME_SIZE];

    segment_name(UINT64_MAX, name);
    cr_assert_str_eq(name, "18446744073709551615.mrs");
    catalog_file_name(&(struct catalog_file_info){.first = CATALOG_SERIES_MAX - 1, .count = 1},
                      name);
    cr_assert_str_eq(name, "4294967280.mrc");
}

static void rename_file(const char *from, const char *to)
{
    const struct disk *disk = replica.options.disk;

    cr_assert_eq(disk->rename(disk->ctx, from, to), ERR_OK);
}

Test(counters, wrapped_names_are_read_and_renamed)
{
    skip_to(SEGMENT_NAME_WRAP - 1);
    for (int n = 0; n < 4; n++)
        add_segment((struct entries_from){0});
    /* One keeps its full name, as after a crash during the renaming. */
    rename_file("data/100000000.mrs", "data/00000000.mrs");
    rename_file("data/100000002.mrs", "data/00000002.mrs");
    expect_intact();
    cr_assert(mem_disk_exists(replica.disk, "data/100000002.mrs"));
    expect_intact();
}

Test(counters, a_name_that_two_segments_claim_belongs_to_the_one_in_the_file)
{
    add_segment((struct entries_from){0});
    add_segment((struct entries_from){0});
    skip_to(SEGMENT_NAME_WRAP + 1);
    add_segment((struct entries_from){0});
    add_segment((struct entries_from){0});
    rename_file("data/100000001.mrs", "data/00000001.mrs");
    rename_file("data/100000002.mrs", "data/lost");
    restart();
    for (int i = 0; i < 4; i++)
        cr_assert_eq(segment_is_damaged(replica.store->segments[i]), i == 0 || i == 3);
}

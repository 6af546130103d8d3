/*
 * A catalog under churn, with its files: it agrees with a model, its size follows the live series,
 * and what it writes is paid for by the series that come and go.
 */
#include <criterion/criterion.h>

#include <stdio.h>
#include <stdlib.h>

#include "storage/catalog/catalog_file.h"
#include "storage/catalog/catalog_run.h"
#include "storage/catalog/catalog_worth.h"
#include "storage/catalog/position_set.h"
#include "tests/support/entries.h"
#include "tests/support/mem_disk.h"
#include "tests/support/seed.h"

enum { IDS_MAX = 40000, TEXT_SIZE = 256 };
enum state { LIVE, DEAD, FORGOTTEN };

static struct mem_disk *disk;
static struct catalog *catalog;
static struct catalog_files files;
static struct catalog_run *runs[CATALOG_FILES_MAX];
static struct catalog_file_options options;
static enum state states[IDS_MAX];
static uint32_t series_a_table;
static uint64_t written; /* Series in all files that were written. */

static void set_up(void)
{
    disk = mem_disk_new();
    options = (struct catalog_file_options){.disk = mem_disk_table(disk), .dir = ".", .small = 8};
    series_a_table = IDS_MAX;
    cr_assert_eq(catalog_new(&catalog), ERR_OK);
}

static void close_catalog(void)
{
    catalog_free(catalog);
    for (uint32_t i = 0; i < files.count; i++)
        catalog_run_unref(runs[i]);
}

static void tear_down(void)
{
    close_catalog();
    mem_disk_free(disk);
}

TestSuite(catalog_worth, .init = set_up, .fini = tear_down);

/* Neighbors alternate between two tables, so a table has series in several runs. */
static struct slice key_of(uint32_t id, char *text)
{
    uint32_t table = id / series_a_table * 2 + id % 2;
    char name[32], host[16];

    (void)snprintf(name, sizeof name, "d%u/t%u", table / 6, table);
    (void)snprintf(host, sizeof host, "h%u", id);
    return (struct slice){text, entries_key(name, host, text)};
}

static void add(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char text[TEXT_SIZE];
        struct slice key = key_of(catalog_count(catalog), text);

        cr_assert_lt(catalog_count(catalog), IDS_MAX);
        cr_assert_eq(catalog_add(catalog, key, key_table_size(key.data, key.size),
                                 key_hash(key.data, key.size)),
                     ERR_OK);
        catalog_confirm(catalog);
    }
}

static void seal(void)
{
    struct catalog_change change;
    struct catalog_view view;
    struct buf *none = NULL;
    uint32_t before = files.count;

    cr_assert_eq(catalog_freeze(catalog, &view), ERR_OK);
    cr_assert_eq(catalog_file_write(&options, &view, &files, runs, &change), ERR_OK, "%s",
                 err_detail());
    catalog_view_fini(&view);
    for (uint32_t i = files.count - (change.run != NULL); i < before; i++)
        catalog_run_unref(runs[i]);
    if (change.run != NULL) {
        runs[files.count - 1] = change.run;
        written += change.run->header.count;
    }
    cr_assert_eq(catalog_replace(catalog, &change, &none), ERR_OK);
}

static void reopen(void)
{
    struct bytes bytes = {0};
    struct reader reader;

    close_catalog();
    catalog_files_encode(&files, &bytes);
    reader = reader_on(bytes.data, bytes.size);
    cr_assert_eq(catalog_files_decode(&reader, files.forgotten > 0, &files), ERR_OK, "%s",
                 err_detail());
    bytes_fini(&bytes);
    cr_assert_eq(catalog_new(&catalog), ERR_OK);
    for (uint32_t i = 0; i < files.count; i++) {
        cr_assert_eq(catalog_file_open(options.disk, ".", options.shard, &files.files[i], &runs[i]),
                     ERR_OK);
        cr_assert_eq(catalog_load(catalog, runs[i]), ERR_OK, "%s", err_detail());
    }
    cr_assert_eq(catalog_files_loaded(&files, catalog), ERR_OK, "%s", err_detail());
}

/* Forget the dead series that are worth it. Returns how many they were. */
static uint32_t forget(void)
{
    struct catalog_view view = catalog_view(catalog);
    uint32_t count = 0;
    struct buf *set;

    cr_assert_eq(position_set_copy(NULL, view.series, &set), ERR_OK);
    for (uint32_t at = 0; at < view.series; at++)
        if (states[catalog_view_id(&view, at)] == DEAD)
            position_set_add(set, at);
    cr_assert_eq(catalog_worth_keep(&view, set, &count), ERR_OK);
    for (uint32_t at = 0; (at = position_set_next(set, at, view.series)) < view.series; at++)
        states[catalog_view_id(&view, at)] = FORGOTTEN;
    cr_assert(count == 0 || catalog_drop(catalog, set) == ERR_OK, "%s", err_detail());
    catalog_view_fini(&view);
    buf_unref(set);
    return count;
}

static bool agrees(const struct catalog_view *view, uint32_t id)
{
    char text[TEXT_SIZE], buffer[CATALOG_KEY_ROOM];
    struct slice key = key_of(id, text), table = {key.data, key_table_size(key.data, key.size)};
    uint32_t found = catalog_find(catalog, key.data, key.size, key_hash(key.data, key.size));
    uint32_t position = catalog_view_position(view, id);

    if (states[id] == FORGOTTEN)
        return found == CATALOG_NONE && !catalog_knows(catalog, id) &&
               !catalog_has(catalog, id, key) &&
               (position == CATALOG_NONE ? catalog_view_key(view, id, buffer).size == 0
                                         : catalog_view_is_forgotten(view, position));
    return found == id && catalog_knows(catalog, id) && catalog_view_id(view, position) == id &&
           slice_equal(catalog_view_key(view, id, buffer), key) &&
           slice_equal(catalog_view_table_key(view, catalog_view_table(view, id)), table);
}

static void expect_model(void)
{
    struct catalog_view view = catalog_view(catalog);
    uint32_t series = 0, position = 0;

    for (uint32_t id = 0; id < view.count; id++) {
        if (!agrees(&view, id) || catalog_view_seek(&view, id) != position)
            cr_assert_fail("series %u", id);
        series += states[id] != FORGOTTEN;
        position += catalog_view_position(&view, id) != CATALOG_NONE;
    }
    cr_assert_eq(catalog_series(catalog), series);
    cr_assert_eq(view.series, position);
    catalog_view_fini(&view);
}

static void kill_range(uint32_t first, uint32_t end, uint32_t step)
{
    for (uint32_t id = first; id < end && id < catalog_count(catalog); id += step)
        states[id] = states[id] == LIVE ? DEAD : states[id];
}

Test(catalog_worth, any_churn_leaves_the_other_series_as_they_were)
{
    uint64_t random = seed_of_run("catalog_worth");

    series_a_table = 40;
    for (uint32_t round = 0; round < 80; round++) {
        uint32_t first;

        add((uint32_t)seed_below(&random, round % 16 == 0 ? 600 : 12));
        seal();
        if (round % 8 == 0)
            reopen();
        first = (uint32_t)seed_below(&random, round % 3 == 0 ? 200 : catalog_count(catalog));
        kill_range(first, first + (uint32_t)seed_below(&random, 300),
                   1 + (uint32_t)seed_below(&random, 3));
        if (forget() > 0 || round % 8 == 0)
            expect_model();
    }
    cr_assert_gt(files.forgotten, 0);
}

Test(catalog_worth, the_size_follows_the_live_series_and_tables)
{
    uint64_t young;

    series_a_table = 2;
    add(100);
    seal();
    young = files.files[0].size;
    for (uint32_t round = 0; round < 10; round++) {
        add(2000);
        seal();
        kill_range(100, IDS_MAX, 1);
        cr_assert_eq(forget(), 2000);
        seal();
    }
    cr_assert_eq(files.count, 1);
    cr_assert_lt(files.files[0].size, young * 5 / 4);
    cr_assert_eq(catalog_tables(catalog), 100);
    reopen();
    expect_model();
}

Test(catalog_worth, a_few_series_do_not_make_a_seal_rewrite_a_large_run)
{
    options.small = CATALOG_FILE_SMALL;
    add(20000);
    seal();
    written = 0;
    for (uint32_t round = 0; round < 20; round++) {
        add(1);
        seal();
        kill_range(200 * round, 200 * (round + 1), 1);
        cr_assert_eq(forget(), 0);
    }
    cr_assert_eq(written, 20 * 21 / 2);
    kill_range(0, 5100, 1);
    cr_assert_eq(forget(), 5100);
}

Test(catalog_worth, dead_tables_count_for_more_than_their_series)
{
    add(8000);
    series_a_table = 2;
    add(400);
    seal();
    kill_range(8000, IDS_MAX, 1);
    cr_assert_eq(forget(), 400);
    cr_assert_eq(catalog_tables(catalog), 2);
}

Test(catalog_worth, a_catalog_is_rewritten_for_another_shard_without_some_series)
{
    struct catalog_files child;
    struct catalog_view view;

    series_a_table = 10;
    add(200);
    seal();
    add(20);
    seal();
    kill_range(0, IDS_MAX, 2);
    cr_assert_eq(forget(), 110);
    view = catalog_view(catalog);
    options.shard = 5;
    cr_assert_eq(catalog_file_rewrite(&options, &view, &child), ERR_OK, "%s", err_detail());
    catalog_view_fini(&view);
    cr_assert_eq(files.count, 2);
    catalog_run_unref(runs[1]);
    files = child;
    reopen();
    expect_model();
}

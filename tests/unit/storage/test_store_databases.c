/* The cached figures of each database equal those that its segments give, whatever happens. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/store_compact.h"
#include "storage/store_damage.h"
#include "storage/store_internal.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"

#define DAY_NS SEAL_WINDOW_DEFAULT_NS

enum { DATABASES = 3, DAYS = 8, STEPS = 400 };

static const char *const names[DATABASES] = {"a", "b", "c"};
static const char *const tables[DATABASES] = {"a/cpu", "b/cpu", "c/cpu"};
static struct store_rig rig;

static void set_up(void)
{
    store_rig_init(&rig);
    cr_assert_eq(store_rig_open(&rig), ERR_OK);
}

static void tear_down(void)
{
    store_rig_fini(&rig);
}

TestSuite(store_databases, .init = set_up, .fini = tear_down);

static void write_row(uint32_t database, int64_t time_ns)
{
    struct entries_value value = {tables[database], "h", time_ns, "v", FIELD_INT, 1, NULL, 0};

    store_rig_write(&rig, &(struct entries_from){0}, &value, 1);
}

static void apply(struct buf *entry)
{
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(&rig, entry, &outcome), ERR_OK, "%s", err_detail());
}

static void cut(uint32_t database, int64_t cutoff_ns, uint64_t drop)
{
    struct seal_database order = {slice_from_text(names[database]), DAY_NS, cutoff_ns, drop, 0};

    apply(entries_drop(0, rig.log_count, &order, 1));
}

static void compact(void)
{
    struct compact_rules rules = {.fanout = 2, .bytes_max = 1 << 30};
    struct seal_compaction merges[SEAL_COMPACTIONS_MAX];
    uint32_t count;

    cr_assert_eq(store_plan_compactions(rig.store, &rules, merges, &count), ERR_OK);
    apply(entries_compact(0, rig.log_count, merges, count));
    cr_assert_eq(store_rig_compact(&rig), ERR_OK);
}

static void expect_figures(uint32_t number, int64_t now_ns)
{
    const struct store *store = rig.store;
    struct cutoff cutoff = cutoffs_find(&store->cutoffs, store->databases.names[number]);
    struct store_database expected = {.time_min_ns = INT64_MAX}, found;
    uint64_t future_bytes = 0;

    for (uint32_t i = 0; i < store->segment_count; i++) {
        const struct segment_info *info = segment_info(store->segments[i]);
        bool gone = info->last_index < cutoff.erased_index || info->bound_ns < cutoff.before_ns;

        if (info->database != number)
            continue;
        cr_assert_eq(store_is_gone(store, info), gone);
        if (gone)
            continue;
        expected.segments++;
        expected.bytes += info->size;
        expected.rows += info->rows;
        if (info->time_min_ns < expected.time_min_ns)
            expected.time_min_ns = info->time_min_ns;
        if (info->time_min_ns > now_ns || info->time_max_ns > now_ns + DAY_NS)
            future_bytes += info->size;
    }
    store_database(store, number, &found);
    cr_assert_eq(found.segments, expected.segments);
    cr_assert_eq(found.bytes, expected.bytes);
    cr_assert_eq(found.rows, expected.rows);
    cr_assert_eq(found.time_min_ns, expected.time_min_ns);
    cr_assert_eq(store_bytes_after(store, number, now_ns), future_bytes);
}

static void expect_all_files(void)
{
    struct store_file *files;
    uint32_t count;

    cr_assert_eq(store_files(rig.store, &files, &count), ERR_OK);
    for (uint32_t i = 0; i < count; i++) {
        cr_assert(store_has_file(rig.store, &files[i]));
        files[i].number += rig.store->sealer.manifest.next_segment;
        cr_assert(files[i].kind != STORE_FILE_SEGMENT || !store_has_file(rig.store, &files[i]));
    }
    free(files);
}

Test(store_databases, figures_follow_seals_compactions_cutoffs_and_drops)
{
    uint64_t seed = seed_of_run("store_databases");
    int64_t now_ns = DAYS / 2 * DAY_NS;

    for (uint32_t step = 1; step <= STEPS; step++) {
        uint32_t database = (uint32_t)seed_below(&seed, DATABASES);
        int64_t from_ns =
            store_database_cutoff(rig.store, slice_from_text(names[database])).before_ns;
        int64_t time_ns = (int64_t)seed_below(&seed, DAYS * DAY_NS);
        uint64_t action = seed_below(&seed, 40);

        if (action == 0)
            cut(database, INT64_MIN, step);
        else if (action == 1)
            cut(database, time_ns / 2, 0);
        else if (action == 2)
            now_ns = time_ns;
        else if (action < 7)
            compact();
        else if (action < 16)
            cr_assert_eq(store_rig_seal(&rig), ERR_OK);
        else if (time_ns >= from_ns)
            write_row(database, time_ns);
        for (uint32_t i = 0; i < store_database_count(rig.store); i++)
            expect_figures(i, now_ns);
        expect_all_files();
    }
}

Test(store_databases, figures_are_read_without_the_segments_once_they_are_known)
{
    struct store_database before, after;
    uint64_t future_bytes, changes;
    struct segment **segments;

    for (int64_t day = 0; day < DAYS; day++)
        write_row(0, day * DAY_NS);
    cr_assert_eq(store_rig_seal(&rig), ERR_OK);
    store_database(rig.store, 0, &before);
    future_bytes = store_bytes_after(rig.store, 0, 5 * DAY_NS);
    changes = store_changes(rig.store);
    write_row(0, 5 * DAY_NS);
    cr_assert_eq(store_changes(rig.store), changes);
    cr_assert_eq(store_rig_seal(&rig), ERR_OK);
    cr_assert_gt(store_changes(rig.store), changes);

    segments = rig.store->segments;
    rig.store->segments = NULL; /* A visit would crash. */
    store_database(rig.store, 0, &after);
    cr_assert_eq(after.segments, before.segments + 1);
    cr_assert_eq(store_bytes_after(rig.store, 0, 5 * DAY_NS + 1), future_bytes);
    rig.store->segments = segments;
}

static void drop_by_name(const char *name, uint64_t drop, bool extended)
{
    struct seal_database order = {slice_from_text(name), DAY_NS, INT64_MIN, drop, 0};

    apply(seal_order_entry(
        0, rig.log_count,
        &(struct seal_content){
            .databases = &order, .database_count = 1, .upgrades = true, .extended = extended}));
}

static void drop_empty_databases(uint64_t first, uint64_t count, bool extended)
{
    for (uint64_t drop = first; drop < first + count; drop++) {
        char name[32];

        (void)snprintf(name, sizeof name, "trial%u", (unsigned)drop);
        drop_by_name(name, drop, extended);
    }
}

static uint64_t rows_of(const char *name)
{
    struct store_database found;

    store_database(rig.store, store_database_find(rig.store, slice_from_text(name)), &found);
    return found.rows;
}

Test(store_databases, from_level_10_the_manifest_does_not_grow_with_past_drops)
{
    size_t plain_size;

    drop_empty_databases(1, 100, false);
    plain_size = rig.store->sealer.manifest.cutoffs.size;
    cr_assert_gt(plain_size, 100 * 24);
    for (uint64_t drop = 101; drop < 300; drop++) {
        drop_empty_databases(drop, 1, true);
        cr_assert_lt(rig.store->sealer.manifest.cutoffs.size, plain_size / 4);
    }
}

Test(store_databases, a_forgotten_drop_is_not_repeated_and_does_not_hide_a_late_one)
{
    write_row(0, 1);
    drop_by_name("b", 5, true);
    drop_empty_databases(100, 2 * CUTOFFS_SLACK, true);
    cr_assert_geq(store_database_cutoff(rig.store, slice_from_text("b")).drop, 100);
    write_row(1, 1);
    store_rig_close(&rig);
    cr_assert_eq(store_rig_open(&rig), ERR_OK);

    drop_by_name("b", 5, true);
    cr_assert_eq(rows_of("b"), 1);
    cr_assert_eq(rows_of("a"), 1);
    drop_by_name("a", 6, true);
    cr_assert_eq(rows_of("a"), 0);
}

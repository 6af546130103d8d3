/*
 * A parent with a random history is split, and its children are opened as stores. This also tests
 * split_series.c, split_segment.c and split_marks.c.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/block/forget_command.h"
#include "storage/block/removal.h"
#include "storage/block/row_set.h"
#include "storage/block/series_selector.h"
#include "storage/scan/scan.h"
#include "storage/snapshot/receipts.h"
#include "storage/split/split.h"
#include "storage/store_marks.h"
#include "storage/store_removal.h"
#include "storage/verify/shard_check.h"
#include "storage/verify/shard_files.h"
#include "tests/support/admit.h"
#include "tests/support/scan_rows.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"
#include "tests/support/world.h"

#define DAY_NS SEAL_WINDOW_DEFAULT_NS

enum { HOSTS = 24, PRODUCER = 7 };

static const struct scan_limits limits = {.memory_bytes = 1 << 24, .result_bytes = 1 << 24};
static const struct mark_key hq = {{"db", 2}, MARK_UPLINK, {"hq", 2}};
static const char *const tables[] = {"cpu", "mem", "other/cpu", "third/disk"};
static struct store_rig parent;
static struct split_usage usage_of_db;
static char hosts[HOSTS][8];
static uint64_t chance;

static void set_up(void)
{
    chance = seed_of_run("split");
    for (unsigned i = 0; i < HOSTS; i++)
        (void)snprintf(hosts[i], sizeof hosts[i], "h%u", i);
    store_rig_init(&parent);
    cr_assert_eq(store_rig_open(&parent), ERR_OK);
    cr_assert_eq(parent.options.disk->make_dir(parent.options.disk->ctx, "new"), ERR_OK);
    cr_assert_eq(parent.options.disk->sync_dir(parent.options.disk->ctx, "."), ERR_OK);
}

static void tear_down(void)
{
    store_rig_fini(&parent);
}

TestSuite(split, .init = set_up, .fini = tear_down);

/* ---- The parent ---------------------------------------------------------------------------- */

static uint32_t below(uint32_t bound)
{
    return (uint32_t)seed_below(&chance, bound);
}

static void apply(struct buf *entry)
{
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(&parent, entry, &outcome), ERR_OK, "%s", err_detail());
    cr_assert_neq(outcome, STORE_REFUSED, "%s", err_detail());
}

static void seal(void)
{
    cr_assert_eq(store_rig_seal(&parent), ERR_OK, "%s", err_detail());
}

static void write_one(const char *table, const char *host, int64_t time_ns)
{
    struct entries_value value = {table, host, time_ns, "i", FIELD_INT, below(1000), NULL, 0};

    store_rig_write(&parent, &(struct entries_from){0}, &value, 1);
}

/* Rows of three days with few timestamps, so that many are overwritten. */
static void write_some(void)
{
    static const char *const fields[] = {"f", "i", "s"}, *const texts[] = {"", "on", "a fault"};
    static const enum field_type types[] = {FIELD_FLOAT, FIELD_INT, FIELD_STRING};
    struct entries_value values[60];

    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        uint32_t field = below(3);

        values[i] = (struct entries_value){tables[below(4)],
                                           hosts[below(HOSTS)],
                                           below(3) * DAY_NS + below(6),
                                           fields[field],
                                           types[field],
                                           seed_below(&chance, UINT64_MAX),
                                           texts[below(3)],
                                           0};
    }
    store_rig_write(&parent, &(struct entries_from){0}, values, sizeof values / sizeof *values);
}

static uint32_t id_of(struct store *store, const char *table, const char *host)
{
    char key[256];
    size_t size = entries_key(table, host, key);

    return store_find_series(store, key, size, key_hash(key, size));
}

static void delete_rows(const char *host, int64_t time_ns)
{
    uint32_t id = id_of(parent.store, "cpu", host);
    struct bytes set = {0};

    if (id != BLOCK_ID_NONE) {
        cr_assert(row_set_add(&set, id, time_ns));
        apply(entries_delete_part(&(struct entries_part){
            .rows = bytes_slice(&set), .first_ns = time_ns, .last_ns = time_ns}));
    }
    bytes_fini(&set);
}

/* It hides all rows of the table, and retires its series. */
static void drop_table(const char *name)
{
    struct slice table = slice_from_text(name);
    struct bytes set = {0}, bytes = {0};

    series_selector_set_put(&table, 1, &set);
    tombstone_put(
        &(struct tombstone){{"\2db", 3}, INT64_MIN, INT64_MAX, .tables = bytes_slice(&set)},
        &bytes);
    apply(seal_order_entry(0, parent.log_count,
                           &(struct seal_content){.tombstone = bytes_slice(&bytes)}));
    bytes_fini(&set);
    bytes_fini(&bytes);
}

static void cut_off(const char *name, int64_t cutoff_ns, uint64_t drop)
{
    struct seal_database database = {slice_from_text(name), DAY_NS, cutoff_ns, drop,
                                     drop != 0 ? SEAL_RETIRES : 0};

    apply(entries_drop(0, parent.log_count, &database, 1));
}

static void make_history(unsigned steps)
{
    for (unsigned i = 0; i < steps; i++) {
        write_some();
        switch (below(10)) {
        case 0:
            apply(entries_delete(0, parent.log_count, tables[below(4)], hosts[below(HOSTS)], 2,
                                 DAY_NS + 3));
            break;
        case 1:
            apply(entries_delete_part(&(struct entries_part){.field = "s", .last_ns = DAY_NS}));
            break;
        case 2:
        case 3:
            delete_rows(hosts[below(HOSTS)], below(3) * DAY_NS + below(6));
            break;
        case 4:
            drop_table("mem");
            break;
        case 5:
            cut_off("third", INT64_MIN, i + 1);
            break;
        default:
            seal();
        }
    }
}

/* ---- The children -------------------------------------------------------------------------- */

static enum err put_state(const struct mark *mark, struct bytes *out)
{
    bytes_put(out, mark->state.data, mark->state.size);
    bytes_put_text(out, "+");
    return ERR_OK;
}

static enum err take_usage(void *arg, const struct split_usage *usage)
{
    (void)arg;
    if (slice_is(usage->database, "db"))
        usage_of_db = *usage;
    return ERR_OK;
}

static enum err split_on(struct mem_disk *disk, uint32_t factor)
{
    return split_run(&(struct split_options){.disk = mem_disk_table(disk),
                                             .parent = "data",
                                             .to = "new",
                                             .shards = 1,
                                             .factor = factor,
                                             .put_state = put_state,
                                             .on_usage = take_usage});
}

static void split(uint32_t factor)
{
    cr_assert_eq(split_on(parent.disk, factor), ERR_OK, "%s", err_detail());
}

static void fail_on_fault(void *arg, const struct damage *fault)
{
    (void)arg;
    cr_assert_fail("%s: %s", fault->path, fault->what);
}

static struct store *open_child(struct mem_disk *disk, uint32_t shard)
{
    struct store_options options = parent.options;
    struct damage_sink sink = {.report = fail_on_fault};
    struct shard_check found;
    struct store *store;
    char dir[32];

    (void)snprintf(dir, sizeof dir, "new/shard-%u", shard);
    options.disk = mem_disk_table(disk);
    options.dir = dir;
    options.shard = shard;
    cr_assert_eq(shard_check_run(options.disk, dir, shard, &sink, &found), ERR_OK);
    cr_assert(found.has_manifest);
    cr_assert_eq(store_open(&options, &store), ERR_OK, "%s", err_detail());
    return store;
}

static enum err add_lines(void *lines, const struct columns *batch)
{
    lines_of_columns(batch, false, lines);
    return ERR_OK;
}

/* Append what a query returns of a table. */
static void query(struct store *store, const char *name, struct lines *lines)
{
    const char *slash = strchr(name, '/');
    char database[16] = "db";
    struct query all = {.database = database,
                        .table = slash != NULL ? slash + 1 : name,
                        .from_ns = INT64_MIN,
                        .to_ns = INT64_MAX};
    struct snapshot *snapshot;

    if (slash != NULL)
        (void)snprintf(database, sizeof database, "%.*s", (int)(slash - name), name);
    snapshot = store_snapshot(store, &all);
    cr_assert_eq(scan_load(snapshot, &all, &limits), ERR_OK);
    cr_assert_eq(scan_rows(snapshot, &all, &limits, add_lines, lines), ERR_OK, "%s", err_detail());
    snapshot_free(snapshot);
}

static void check_lines(struct lines *expected, struct lines *found)
{
    cr_assert_eq(found->count, expected->count);
    if (found->count > 0) {
        qsort(expected->lines, expected->count, sizeof(char *), array_compare_text);
        qsort(found->lines, found->count, sizeof(char *), array_compare_text);
    }
    for (size_t i = 0; i < found->count; i++)
        cr_assert_str_eq(found->lines[i], expected->lines[i]);
    lines_free(expected);
    lines_free(found);
}

static void check_series(struct store *child, uint32_t shard, uint32_t shards)
{
    for (size_t i = 0; i < 4 * HOSTS; i++) {
        char key[256];
        size_t size = entries_key(tables[i % 4], hosts[i / 4], key);

        if (id_of(child, tables[i % 4], hosts[i / 4]) != BLOCK_ID_NONE)
            cr_assert_eq(key_shard(key_hash(key, size), shards), shard);
    }
}

/* The children together have the rows, the series and the counters of the parent. */
static void check_children(struct mem_disk *disk, uint32_t factor)
{
    struct lines expected[4] = {0}, found[4] = {0};
    struct store_stats whole, sum = {0};

    store_stats(parent.store, &whole);
    for (uint32_t shard = 0; shard < factor; shard++) {
        struct store *child = open_child(disk, shard);
        struct store_stats stats;

        for (size_t t = 0; t < 4; t++)
            query(child, tables[t], &found[t]);
        check_series(child, shard, factor);
        store_stats(child, &stats);
        cr_assert_eq(stats.sealed_index, whole.sealed_index);
        cr_assert_eq(stats.compactions, 0);
        sum.series += stats.series;
        sum.rows += stats.rows;
        sum.points += stats.points;
        store_close(child);
    }
    for (size_t t = 0; t < 4; t++) {
        query(parent.store, tables[t], &expected[t]);
        check_lines(&expected[t], &found[t]);
    }
    cr_assert_eq(sum.series, whole.series - whole.retired_series);
    cr_assert(sum.rows == whole.rows && sum.points == whole.points);
}

/* ---- Rows ---------------------------------------------------------------------------------- */

Test(split, children_partition_a_parent_with_any_history)
{
    static const uint32_t factors[] = {1, 2, 3, 8, 35};

    for (size_t i = 0; i < sizeof factors / sizeof *factors; i++) {
        struct mem_disk *disk;

        make_history(12);
        if (factors[i] == 35) /* Last, since admission refuses earlier rows from now on. */
            cut_off("other", DAY_NS + 3, 0);
        disk = mem_disk_clone(parent.disk);
        cr_assert_eq(split_on(disk, factors[i]), ERR_OK, "%s", err_detail());
        check_children(disk, factors[i]);
        mem_disk_free(disk);
    }
}

Test(split, an_empty_parent_has_empty_children)
{
    split(2);
    check_children(parent.disk, 2);
}

Test(split, long_series_keep_their_rows_and_their_size)
{
    enum { ROWS = 2500 };
    static struct entries_value values[ROWS];

    for (unsigned host = 0; host < 6; host++) {
        for (int64_t i = 0; i < ROWS; i++)
            values[i] = (struct entries_value){"cpu",     hosts[host],    i,    "i",
                                               FIELD_INT, below(1000000), NULL, 0};
        store_rig_write(&parent, &(struct entries_from){0}, values, ROWS);
    }
    seal();
    split(2);
    check_children(parent.disk, 2);
    cr_assert(usage_of_db.series == 6 && usage_of_db.series_most >= 3);
    cr_assert(usage_of_db.bytes_most >= usage_of_db.bytes / 2);
    cr_assert(usage_of_db.bytes > usage_of_db.parent_bytes &&
              usage_of_db.bytes < usage_of_db.parent_bytes + 512);
}

Test(split, the_inputs_of_a_pending_compaction_are_split_as_they_are)
{
    struct store_stats stats;

    for (unsigned i = 0; i < 2 * HOSTS; i++) {
        write_one("cpu", hosts[i % HOSTS], 1);
        if (i % HOSTS == HOSTS - 1)
            seal();
    }
    apply(entries_compact(0, parent.log_count, &(struct seal_compaction){2, {1, 2}}, 1));
    store_stats(parent.store, &stats);
    cr_assert_eq(stats.compactions, 1);
    split(3);
    check_children(parent.disk, 3);
}

/* The leader has erased the table's rows, but this replica has yet to build that compaction. */
Test(split, forgotten_series_and_tables_leave_no_holes)
{
    struct forget_command_writer writer = {0};
    struct store_stats stats;
    struct store *child;

    for (unsigned i = 0; i < 2 * HOSTS; i++)
        write_one(i % 2 == 0 ? "mem" : "cpu", hosts[i / 2], 1);
    seal();
    drop_table("mem");
    apply(entries_compact(0, parent.log_count, &(struct seal_compaction){1, {1}}, 1));
    for (uint32_t id = 0; id < 2 * HOSTS; id += 2)
        forget_command_add(&writer, id, id + 1);
    apply(forget_command_entry(&writer, 0, parent.log_count));
    write_one("mem", hosts[0], 2);
    cr_assert_eq(id_of(parent.store, "mem", hosts[0]), 2 * HOSTS);
    delete_rows(hosts[HOSTS - 1], 1);
    store_stats(parent.store, &stats);
    cr_assert(stats.series == HOSTS + 1 && stats.compactions == 1);
    for (uint32_t factor = 1; factor <= 3; factor += 2) {
        struct mem_disk *disk = mem_disk_clone(parent.disk);

        cr_assert_eq(split_on(disk, factor), ERR_OK, "%s", err_detail());
        check_children(disk, factor);
        child = open_child(disk, 0);
        cr_assert(factor > 1 || id_of(child, "mem", hosts[0]) == HOSTS);
        store_close(child);
        mem_disk_free(disk);
    }
}

Test(split, a_large_catalog_is_written_in_parts)
{
    enum { BLOCK = 10000, BLOCKS = 8, NAME_SIZE = 230 };
    static struct entries_value values[BLOCK];
    static char names[BLOCK][NAME_SIZE];
    struct store_stats stats;
    struct store *child;

    for (unsigned block = 0; block < BLOCKS; block++) {
        for (unsigned i = 0; i < BLOCK; i++) {
            (void)snprintf(names[i], NAME_SIZE, "%0*u", NAME_SIZE - 1, block * BLOCK + i);
            values[i] = (struct entries_value){"cpu", names[i], 1, "i", FIELD_INT, i, NULL, 0};
        }
        store_rig_write(&parent, &(struct entries_from){0}, values, BLOCK);
    }
    seal();
    split(1);
    child = open_child(parent.disk, 0);
    store_stats(child, &stats);
    cr_assert(stats.series == BLOCK * BLOCKS && stats.segment_rows == BLOCK * BLOCKS);
    cr_assert_eq(id_of(child, "cpu", names[BLOCK - 1]), BLOCK * BLOCKS - 1);
    store_close(child);
}

Test(split, a_child_takes_no_block_for_a_duplicate)
{
    struct entries_value value = {"cpu", "h1", 1, "i", FIELD_INT, 1, NULL, 0};
    struct buf *retry = entries_block(&(struct entries_from){0, PRODUCER, 1, 2}, &value, 1);
    struct store *child;
    bool duplicate = false;

    store_rig_write(&parent, &(struct entries_from){0, PRODUCER, 1, 1}, &value, 1);
    store_rig_write(&parent, &(struct entries_from){0, PRODUCER, 1, 2}, &value, 1);
    seal();
    split(2);
    child = open_child(parent.disk, 0);
    cr_assert_eq(store_admit(child, retry, 2, &duplicate), ERR_SEQUENCE);
    buf_unref(retry);
    store_close(child);
}

/* ---- Marks --------------------------------------------------------------------------------- */

static void delete_and_record(int64_t time_ns, bool finds_rows, uint64_t source)
{
    struct store_removal *job;
    struct bytes bytes = {0};
    struct buf *entry;

    tombstone_put(&(struct tombstone){{"\2db\3cpu", 7}, time_ns, time_ns, .index = 0}, &bytes);
    entry = seal_order_entry(0, parent.log_count,
                             &(struct seal_content){.tombstone = bytes_slice(&bytes),
                                                    .deletion = {true, 0, DAY_NS, {source, 5, 6}}});
    job = store_removal_prepare(parent.store, entry);
    apply(entry);
    cr_assert_eq(store_removal_run(job, &limits), ERR_OK, "%s", err_detail());
    apply(store_removal_entry(parent.store, store_removal_pending(parent.store),
                              finds_rows ? job : NULL));
    store_removal_free(job);
    bytes_fini(&bytes);
}

/* Return the rows that the complete record lists for a child. */
static uint64_t check_removals(const struct mark *mark, uint32_t shard, uint32_t shards)
{
    struct reader list = reader_on(mark->removals.data, mark->removals.size);
    struct removal_series series;
    struct removal removal;
    uint64_t rows = 0;

    cr_assert(removals_next(&list, &removal, NULL));
    if (removal.flags == 0) {
        for (; removal_next_series(&removal.series, &series); rows++)
            cr_assert_eq(key_shard(key_hash(series.key.data, series.key.size), shards), shard);
        cr_assert(rows > 0 && removal.rows.count == rows && removal.shard == shard);
        cr_assert(removals_next(&list, &removal, NULL));
    }
    cr_assert(removal.flags == REMOVAL_INCOMPLETE && removal.shard == shard);
    cr_assert_eq(mark->delete_count, 1 + (rows > 0));
    return rows;
}

Test(split, marks_removals_and_receipts_mean_the_same)
{
    enum { SHARDS = 8, DELETED = 5 };
    struct mark_request request = {
        .op = MARK_SET, .mark = mark_initial(hq), .knows_removals = true};
    uint64_t removed = 0, refused = 0;

    for (unsigned i = 0; i < HOSTS; i++)
        write_one("cpu", hosts[i], i < DELETED ? 1 : 2);
    request.mark.wants_deletes = true;
    request.mark.ranges[0].since = parent.log_count;
    request.mark.state = slice_from_text("state");
    request.mark.refused = (struct mark_gap){3, 1, 2, 0};
    apply(mark_request_entry(&request, DAY_NS));
    delete_and_record(1, true, 99);
    delete_and_record(2, false, 99);
    cut_off("db", 1, 0);
    split(SHARDS);
    check_children(parent.disk, SHARDS);
    for (uint32_t shard = 0; shard < SHARDS; shard++) {
        struct store *child = open_child(parent.disk, shard);
        const struct marks *marks = store_marks(child);
        const struct mark *mark = &marks_find(marks, &hq)->mark;

        cr_assert(mark->ranges[0].since == HOSTS && slice_is(mark->state, "state+"));
        cr_assert(receipts_have(&marks->receipts, &(struct seal_receipt){99, 5, 6}));
        cr_assert_eq(store_database_cutoff(child, hq.database).before_ns, 1);
        cr_assert_eq(marks_horizon(marks, hq.database),
                     marks_horizon(store_marks(parent.store), hq.database));
        removed += check_removals(mark, shard, SHARDS);
        refused += mark->refused.count;
        store_close(child);
    }
    cr_assert(removed == DELETED && refused == 3);
}

/* ---- Faults -------------------------------------------------------------------------------- */

struct comparison {
    struct mem_disk *a, *b;
    const char *dir;
};

static enum err compare_file(void *arg, const char *name)
{
    const struct comparison *comparison = arg;
    size_t a_size = 0, b_size = 0;
    char path[64];
    uint8_t *a, *b;

    (void)snprintf(path, sizeof path, "%s/%s", comparison->dir, name);
    a = mem_disk_get(comparison->a, path, &a_size);
    b = mem_disk_get(comparison->b, path, &b_size);
    cr_assert(a != NULL && b != NULL && a_size == b_size && memcmp(a, b, a_size) == 0, "%s", path);
    free(a);
    free(b);
    return ERR_OK;
}

static void compare_shard(struct mem_disk *a, struct mem_disk *b, const char *dir, uint32_t shard)
{
    struct comparison comparison = {a, b, dir};
    uint64_t sealed;

    (void)compare_file(&comparison, SHARD_FILES_MANIFEST);
    cr_assert_eq(
        shard_files_each(mem_disk_table(a), dir, shard, compare_file, &comparison, &sealed),
        ERR_OK);
}

/* The parent is unchanged, and a child that has a manifest has all its files. */
static void check_after_crash(struct mem_disk *good, struct mem_disk *disk, bool is_complete)
{
    compare_shard(parent.disk, disk, "data", 0);
    for (uint32_t shard = 0; shard < 2; shard++) {
        char dir[32], path[64];

        (void)snprintf(dir, sizeof dir, "new/shard-%u", shard);
        (void)snprintf(path, sizeof path, "%s/" SHARD_FILES_MANIFEST, dir);
        if (is_complete || mem_disk_exists(disk, path))
            compare_shard(good, disk, dir, shard);
    }
}

Test(split, a_power_cut_or_a_full_disk_at_any_call_loses_nothing)
{
    struct mem_disk *good;
    uint64_t calls;

    write_some();
    seal();
    delete_rows(hosts[1], 1);
    good = mem_disk_clone(parent.disk);
    calls = mem_disk_calls(good, MEM_DISK_ANY);
    cr_assert_eq(split_on(good, 2), ERR_OK, "%s", err_detail());
    calls = mem_disk_calls(good, MEM_DISK_ANY) - calls;
    check_children(good, 2);
    for (uint64_t nth = 1; nth <= calls + 1; nth++) {
        struct mem_disk *disk = mem_disk_clone(parent.disk);
        enum err err;

        mem_disk_fail(disk, MEM_DISK_ANY, nth, nth % 2 == 0 ? ERR_IO : ERR_DISK_FULL, true);
        err = split_on(disk, 2);
        cr_assert_eq(err == ERR_OK, nth > calls, "call %llu", (unsigned long long)nth);
        cr_assert_eq(mem_disk_open_files(disk), 0);
        mem_disk_crash(disk, nth % 3 == 0 && nth <= calls ? MEM_DISK_TORN : MEM_DISK_POWER,
                       chance + nth);
        check_after_crash(good, disk, err == ERR_OK);
        mem_disk_free(disk);
    }
    mem_disk_free(good);
}

Test(split, a_corrupt_segment_or_a_foreign_series_is_an_error)
{
    write_some();
    seal();
    cr_assert_eq(
        split_run(&(struct split_options){
            .disk = parent.options.disk, .parent = "data", .to = "new", .shards = 4, .factor = 2}),
        ERR_CORRUPT);
    cr_assert(strstr(err_detail(), "does not belong to shard 0 of 4") != NULL, "%s", err_detail());
    mem_disk_flip(parent.disk, "data/00000001.mrs", 80, 1);
    cr_assert_eq(split_on(parent.disk, 2), ERR_CORRUPT);
    cr_assert(strstr(err_detail(), "00000001.mrs") != NULL, "%s", err_detail());
}

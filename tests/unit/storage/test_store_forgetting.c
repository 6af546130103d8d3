/*
 * Forgetting changes no row, and all replicas forget alike, however far they lag and whenever they
 * fail.
 */
#include <criterion/criterion.h>

#include <stdio.h>
#include <stdlib.h>

#include "storage/block/forget_command.h"
#include "storage/catalog/catalog_run.h"
#include "storage/compaction/manifest.h"
#include "storage/store_compact.h"
#include "storage/store_damage.h"
#include "storage/store_forgetting.h"
#include "storage/store_history.h"
#include "storage/store_internal.h"
#include "storage/verify/shard_check.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"

#define DAY SEAL_WINDOW_DEFAULT_NS

static struct store_rig leader;
static struct store_rig control;  /* It gets the same requests, and never forgets. */
static struct store_rig follower; /* It applies the leader's log. */
static uint64_t drops;

static void set_up(void)
{
    struct store_rig *rigs[] = {&leader, &control, &follower};

    for (size_t i = 0; i < 3; i++) {
        store_rig_init(rigs[i]);
        cr_assert_eq(store_rig_open(rigs[i]), ERR_OK, "%s", err_detail());
    }
}

static void tear_down(void)
{
    store_rig_fini(&leader);
    store_rig_fini(&control);
    store_rig_fini(&follower);
}

TestSuite(store_forgetting, .init = set_up, .fini = tear_down);

/* ---- Requests -------------------------------------------------------------------------------- */

static void apply(struct store_rig *rig, struct buf *entry)
{
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(rig, entry, &outcome), ERR_OK, "%s", err_detail());
    cr_assert_neq(outcome, STORE_REFUSED, "%s", err_detail());
}

static void request(struct buf *entry)
{
    apply(&control, entries_copy(entry));
    apply(&leader, entry);
}

static void put(const char *table, const char *host, int64_t time_ns)
{
    struct entries_value value = {table, host, time_ns, "v", FIELD_INT, leader.log_count, NULL, 0};

    store_rig_write(&leader, &(struct entries_from){0}, &value, 1);
    store_rig_write(&control, &(struct entries_from){0}, &value, 1);
}

/* A row with a field that only this host has. */
static void put_own_field(const char *table, const char *host, int64_t time_ns)
{
    struct entries_value value = {table, host, time_ns, host, FIELD_STRING, 0, table, 0};

    store_rig_write(&leader, &(struct entries_from){0}, &value, 1);
    store_rig_write(&control, &(struct entries_from){0}, &value, 1);
}

static void erase_field(const char *host, const char *field)
{
    request(entries_delete_part(&(struct entries_part){
        .host = host, .field = field, .first_ns = INT64_MIN, .last_ns = INT64_MAX}));
}

static void erase(const char *table, const char *host)
{
    request(entries_delete(0, 0, table, host, INT64_MIN, INT64_MAX));
}

static void drop(const char *name)
{
    struct seal_database order = {slice_from_text(name), DAY, INT64_MIN, ++drops, SEAL_RETIRES};

    request(entries_drop(0, 0, &order, 1));
}

static void seal(void)
{
    cr_assert_eq(store_rig_seal(&leader), ERR_OK, "%s", err_detail());
}

/* Have the leader rewrite its segment at a place, without building the result. */
static void order_rewrite(uint32_t at)
{
    struct seal_compaction compaction = {1, {segment_info(leader.store->segments[at])->number}};

    apply(&leader, seal_order_entry(0, 0,
                                    &(struct seal_content){.compactions = &compaction,
                                                           .compaction_count = 1,
                                                           .upgrades = true,
                                                           .extended = true}));
}

/* Build what is pending, as a node does. */
static enum err compact(struct store_rig *rig)
{
    return store_forgetting_is_pending(rig->store) ? ERR_OK : store_rig_compact(rig);
}

static void rewrite_all(void)
{
    cr_assert_eq(compact(&leader), ERR_OK, "%s", err_detail());
    for (uint32_t at = 0; at < leader.store->segment_count; at++)
        order_rewrite(at);
    cr_assert_eq(compact(&leader), ERR_OK, "%s", err_detail());
}

static uint32_t id_of(const struct store_rig *rig, const char *table, const char *host)
{
    char key[256];
    size_t size = entries_key(table, host, key);

    return store_find_series(rig->store, key, size, key_hash(key, size));
}

static struct buf *command_for(uint32_t first, uint32_t end, uint64_t as_of)
{
    struct forget_command_writer writer = {0};

    forget_command_add(&writer, first, end);
    return forget_command_entry(&writer, 0, as_of);
}

/* ---- The follower ---------------------------------------------------------------------------- */

/* Apply the leader's entries up to an index. Seals that are not run stay behind, as failed ones. */
static enum err follow(uint64_t index, bool runs_seals)
{
    enum err err = ERR_OK;

    while (err == ERR_OK && store_applied_index(follower.store) < index) {
        uint64_t next = store_applied_index(follower.store) + 1;
        enum store_outcome outcome;
        struct seal_job *job;

        cr_assert_eq(store_apply(follower.store, next, leader.log[next - 1], &outcome, &job),
                     ERR_OK, "%s", err_detail());
        cr_assert_neq(outcome, STORE_REFUSED, "%s", err_detail());
        if (job != NULL) {
            err = runs_seals ? seal_run(job) : ERR_OK;
            store_seal_done(follower.store, job, !runs_seals || err != ERR_OK);
        }
    }
    return err;
}

static void report(void *arg, const struct damage *found)
{
    (void)arg;
    cr_assert(found->harmless, "%s: %s", found->path, found->what);
}

static void restart(struct store_rig *rig, enum mem_disk_crash how, uint64_t seed)
{
    struct damage_sink sink = {.report = report};
    struct shard_check found;

    mem_disk_crash(rig->disk, how, seed);
    store_rig_close(rig);
    cr_assert_eq(store_rig_open(rig), ERR_OK, "%s", err_detail());
    cr_assert_eq(shard_check_run(rig->options.disk, "data", 0, &sink, &found), ERR_OK);
}

static void expect_rows(struct store_rig *rig)
{
    struct contents want, have;

    cr_assert_eq(store_rig_read(&control, &want), ERR_OK, "%s", err_detail());
    cr_assert_eq(store_rig_read(rig, &have), ERR_OK, "%s", err_detail());
    cr_assert(contents_equal(&want, &have), "%zu values, not %zu", have.count, want.count);
    contents_fini(&want);
    contents_fini(&have);
}

/* The manifest has the hash of every file. */
static void expect_replicas_to_agree(void)
{
    struct bytes want = {0}, have = {0};
    uint64_t index;

    seal();
    cr_assert_eq(follow(leader.log_count, true), ERR_OK, "%s", err_detail());
    expect_rows(&follower);
    cr_assert_eq(compact(&leader), ERR_OK, "%s", err_detail());
    cr_assert_eq(compact(&follower), ERR_OK, "%s", err_detail());
    cr_assert_eq(store_manifest(leader.store, &want, &index), ERR_OK);
    cr_assert_eq(store_manifest(follower.store, &have, &index), ERR_OK);
    cr_assert_eq(have.size, want.size);
    cr_assert_arr_eq(have.data, want.data, want.size);
    cr_assert_eq(follower.store->retired.total, leader.store->retired.total);
    bytes_fini(&want);
    bytes_fini(&have);
    expect_rows(&leader);
    expect_rows(&follower);
}

/* ---- Cases ----------------------------------------------------------------------------------- */

Test(store_forgetting, a_key_that_returns_gets_a_new_id_and_its_database_a_free_number)
{
    put("old/cpu", "a", 1);
    put("cpu", "a", 1);
    seal();
    drop("old");
    cr_assert(store_rig_forget(&leader));
    cr_assert_eq(id_of(&leader, "old/cpu", "a"), BLOCK_ID_NONE);
    cr_assert_eq(catalog_tables(leader.store->catalog), 1);
    cr_assert_eq(store_database_find(leader.store, slice_from_text("old")), DATABASE_NONE);
    cr_assert(store_wants_seal(leader.store, false));
    put("new/cpu", "a", 2);
    put("old/cpu", "a", 3);
    cr_assert_eq(id_of(&leader, "old/cpu", "a"), 3);
    cr_assert_eq(store_database_find(leader.store, slice_from_text("new")), 0);
    expect_replicas_to_agree();
    cr_assert_not(store_wants_seal(leader.store, false));
    restart(&leader, MEM_DISK_POWER, 0);
    cr_assert_eq(id_of(&leader, "old/cpu", "a"), 3);
    cr_assert_eq(catalog_series(leader.store->catalog), 3);
}

Test(store_forgetting, an_empty_catalog_has_no_files_and_still_reuses_no_id)
{
    put("cpu", "a", 1);
    put("mem", "a", 1);
    seal();
    drop("db");
    cr_assert(store_rig_forget(&leader));
    seal();
    cr_assert_eq(leader.store->sealer.manifest.catalog.count, 0);
    cr_assert_not(mem_disk_exists(leader.disk, "data/00000002.mrc"));
    restart(&leader, MEM_DISK_POWER, 0);
    put("cpu", "a", 1);
    cr_assert_eq(id_of(&leader, "cpu", "a"), 2);
    cr_assert_eq(catalog_table(leader.store->catalog, 2), 2);
    expect_replicas_to_agree();
}

Test(store_forgetting, a_series_stays_until_its_hidden_rows_are_erased)
{
    put("cpu", "a", 1);
    put("cpu", "b", 1);
    put("mem", "a", 1);
    seal();
    erase("mem", NULL);
    store_rig_sweep(&leader);
    cr_assert_not(store_rig_forget(&leader));
    cr_assert_eq(store_forgetting_unerased(leader.store), 1);
    rewrite_all();
    cr_assert(store_rig_forget(&leader));
    cr_assert_eq(store_forgetting_backlog(leader.store), 0);
    expect_replicas_to_agree();
}

Test(store_forgetting, a_series_that_is_written_during_the_search_or_before_the_command_stays)
{
    struct forgetting_job *job;
    struct buf *entry;

    for (char host[] = "a"; host[0] <= 'c'; host[0]++)
        put("cpu", host, 1);
    drop("db");
    cr_assert_eq(store_forgetting_begin(leader.store, &job), ERR_OK);
    put("cpu", "a", 2);
    erase("cpu", "a"); /* The segment of this seal has no row of it either. */
    put("cpu", "a", 3);
    seal();
    erase("cpu", "a"); /* It is retired again, but now a segment names it. */
    cr_assert_eq(store_forgetting_run(job, UINT64_MAX), ERR_OK);
    store_forgetting_done(leader.store, job, false);
    store_rig_sweep(&leader);
    cr_assert_eq(store_forgetting_command(leader.store, &entry), ERR_OK);
    store_forgetting_cancel(leader.store); /* As if this block had been admitted earlier. */
    put("cpu", "b", 2);
    apply(&leader, entry);
    cr_assert_eq(id_of(&leader, "cpu", "a"), 0);
    cr_assert_eq(id_of(&leader, "cpu", "b"), 1);
    cr_assert_eq(id_of(&leader, "cpu", "c"), BLOCK_ID_NONE);
    expect_replicas_to_agree();
}

Test(store_forgetting, a_command_is_skipped_after_a_seal_and_spares_series_that_are_not_retired)
{
    put("cpu", "a", 1);
    put("old/cpu", "a", 1);
    drop("old");
    apply(&leader, command_for(0, 100, leader.log_count - 1));
    cr_assert(catalog_knows(leader.store->catalog, 1));
    apply(&leader, command_for(0, 100, leader.log_count));
    apply(&leader, command_for(0, 100, leader.log_count));
    cr_assert(catalog_knows(leader.store->catalog, 0));
    cr_assert_not(catalog_knows(leader.store->catalog, 1));
    expect_replicas_to_agree();
}

Test(store_forgetting, a_reader_of_an_earlier_state_still_sees_what_was_forgotten_since)
{
    struct query query = {
        .about = QUERY_ROWS, .database = "old", .table = "cpu", .to_ns = INT64_MAX};
    struct snapshot *snapshot;
    uint64_t index;

    put("old/cpu", "a", 1);
    seal();
    index = store_history_now(leader.store);
    store_history_touch(leader.store, index, 1);
    drop("old");
    cr_assert(store_rig_forget(&leader));
    put("new/cpu", "a", 1);
    seal();
    cr_assert_eq(store_history_acquire(leader.store, &query, index, &snapshot), ERR_OK);
    cr_assert_eq(snapshot->segment_count, 1);
    cr_assert_eq(catalog_view_table(snapshot->series, 0), 0);
    cr_assert_gt(catalog_view_table_key(snapshot->series, 0).size, 0);
    snapshot_free(snapshot);
    store_history_release(leader.store, index, 1);
}

/* The follower has not built the compaction that erased the rows. */
static uint64_t forget_ahead_of_the_follower(void)
{
    uint64_t index;

    put("cpu", "a", 1);
    put("cpu", "b", 1);
    put("mem", "a", 1);
    put("other/cpu", "a", 1);
    seal();
    erase("cpu", "a");
    erase("mem", NULL);
    erase("other/cpu", NULL);
    store_rig_sweep(&leader);
    rewrite_all();
    index = leader.log_count;
    cr_assert(store_rig_forget(&leader));
    put("third/cpu", "a", 2);
    put("mem", "a", 2);
    seal();
    cr_assert_eq(catalog_series(leader.store->catalog), 3);
    return index;
}

Test(store_forgetting,
     a_compaction_that_ends_before_the_seal_keeps_the_deletes_of_a_forgotten_database)
{
    uint64_t index = forget_ahead_of_the_follower();
    struct compact_job *job;

    cr_assert_eq(follow(index - 1, true), ERR_OK); /* Only the first database has a compaction. */
    cr_assert_eq(store_compact_begin(follower.store, &job), ERR_OK);
    cr_assert_eq(compact_run(job), ERR_OK, "%s", err_detail());
    cr_assert_eq(follow(index + 1, true), ERR_OK);
    store_compact_ready(follower.store, job);
    cr_assert_eq(compact_adopt(job), ERR_OK, "%s", err_detail());
    store_compact_done(follower.store, job, false);
    cr_assert_not(store_wants_compaction(follower.store));
    restart(&follower, MEM_DISK_POWER, 0);
    cr_assert_eq(tombstones_count(&follower.store->tombstones), 3);
    expect_replicas_to_agree();
}

Test(store_forgetting, a_power_cut_at_any_disk_call_changes_nothing)
{
    uint64_t index = forget_ahead_of_the_follower(), nth = 0;

    for (bool failed = true; failed;) {
        uint64_t calls;

        store_rig_fini(&follower);
        store_rig_init(&follower);
        cr_assert_eq(store_rig_open(&follower), ERR_OK);
        cr_assert_eq(follow(index, true), ERR_OK);
        calls = mem_disk_calls(follower.disk, MEM_DISK_ANY);
        mem_disk_fail(follower.disk, MEM_DISK_ANY, ++nth, ERR_IO, true);
        if (follow(index + 4, true) == ERR_OK)
            (void)compact(&follower);
        failed = mem_disk_calls(follower.disk, MEM_DISK_ANY) - calls >= nth;
        restart(&follower, nth % 2 == 0 ? MEM_DISK_POWER : MEM_DISK_TORN, nth);
        expect_replicas_to_agree();
    }
    cr_assert_gt(nth, 30);
}

Test(store_forgetting, a_run_with_holes_is_repaired_from_another_replica)
{
    struct store_file *files;
    struct catalog_run *run;
    char name[STORE_FILE_NAME_SIZE], path[64];
    uint32_t count;
    size_t size;
    uint8_t *bytes;

    (void)forget_ahead_of_the_follower();
    drop("third");
    cr_assert(store_rig_forget(&leader));
    put("third/cpu", "a", 3); /* Its key is in the run too, with an ID that is forgotten. */
    cr_assert_eq(follow(leader.log_count, true), ERR_OK);
    cr_assert_eq(store_files(follower.store, &files, &count), ERR_OK);
    cr_assert(files[0].kind == STORE_FILE_CATALOG && files[0].run.holes > 0);
    store_file_name(&files[0], name);
    (void)snprintf(path, sizeof path, "data/%s", name);
    mem_disk_flip(follower.disk, path, 130, 1);
    cr_assert_eq(store_verify_file(follower.options.disk, path, 0, &files[0]), ERR_CORRUPT);
    bytes = mem_disk_get(leader.disk, path, &size);
    mem_disk_put(follower.disk, "data/copy.tmp", bytes, size);
    cr_assert_eq(store_install(follower.store, &files[0], "data/copy.tmp"), ERR_OK);
    cr_assert_eq(catalog_file_open(follower.options.disk, "data", 0, &files[0].run, &run), ERR_OK);
    cr_assert_eq(store_take_run(follower.store, run), ERR_OK, "%s", err_detail());
    catalog_run_unref(run);
    free(bytes);
    free(files);
    expect_replicas_to_agree();
}

Test(store_forgetting, a_late_compaction_omits_the_fields_and_tables_of_forgotten_series)
{
    put_own_field("cpu", "a", 1);
    put("cpu", "b", 1);
    put_own_field("cpu", "c", 1);
    put_own_field("mem", "a", 1);
    seal();
    erase("cpu", "a");
    erase_field("c", "c");
    erase("mem", NULL);
    store_rig_sweep(&leader);
    rewrite_all();
    cr_assert(store_rig_forget(&leader));
    cr_assert_eq(catalog_series(leader.store->catalog), 1);
    expect_replicas_to_agree();
}

/* The follower builds both compactions after the forgetting, so already its first lacks host a. */
Test(store_forgetting, two_late_compactions_list_the_same_fields_as_on_the_leader)
{
    put_own_field("cpu", "a", 1);
    put_own_field("cpu", "c", 1);
    put("cpu", "c", 1);
    put("cpu", "b", 1);
    seal();
    rewrite_all();
    erase("cpu", "a");
    store_rig_sweep(&leader);
    rewrite_all();
    apply(&leader, command_for(0, 1, leader.log_count));
    cr_assert_eq(id_of(&leader, "cpu", "a"), BLOCK_ID_NONE);
    seal();
    cr_assert_eq(follow(leader.log_count, true), ERR_OK);
    restart(&follower, MEM_DISK_POWER, 0);
    cr_assert_eq(follower.store->compactions.count, 2);
    expect_replicas_to_agree();
}

/* The follower cannot tell any more that the delete of the field has spared host a. */
Test(store_forgetting, a_late_compaction_needs_no_forgotten_key_to_list_its_fields)
{
    put_own_field("cpu", "a", 1);
    put("cpu", "b", 1);
    seal();
    erase_field("b", "a");
    erase("cpu", "a");
    store_rig_sweep(&leader);
    rewrite_all();
    apply(&leader, command_for(0, 1, leader.log_count));
    cr_assert_eq(id_of(&leader, "cpu", "a"), BLOCK_ID_NONE);
    expect_replicas_to_agree();
}

/* ---- Steps ----------------------------------------------------------------------------------- */

enum { MANY = 3 * CATALOG_TALLY_STEP_SERIES };

/* Returns the index of a command that forgets MANY series. The follower has all before it. */
static uint64_t forget_many(void)
{
    static struct entries_value values[MANY];
    static char hosts[MANY][8];

    for (uint32_t i = 0; i < MANY; i++) {
        (void)snprintf(hosts[i], sizeof hosts[i], "%u", (unsigned)i);
        values[i] = (struct entries_value){"old/cpu", hosts[i], 1, "v", FIELD_INT, i, NULL, 0};
    }
    store_rig_write(&leader, &(struct entries_from){0}, values, MANY);
    put("cpu", "a", 1);
    seal();
    drop("old");
    cr_assert_eq(follow(leader.log_count - 1, true), ERR_OK);
    cr_assert_eq(follow(leader.log_count, false), ERR_OK);
    cr_assert(store_rig_forget(&leader));
    return leader.log_count;
}

static enum err prepare_one_step(uint64_t index)
{
    return store_forgetting_prepare(follower.store, leader.log[index - 1], &(uint64_t){1});
}

Test(store_forgetting, a_command_is_prepared_in_steps_that_change_nothing)
{
    uint64_t index = forget_many();
    uint32_t steps = 0;
    enum err err;

    while ((err = prepare_one_step(index)) == ERR_TIMEOUT) {
        cr_assert_leq(follower.store->forgetting.tally.count, ++steps * CATALOG_TALLY_STEP_SERIES);
        cr_assert_eq(catalog_series(follower.store->catalog), MANY + 1);
    }
    cr_assert_eq(err, ERR_OK, "%s", err_detail());
    cr_assert_eq(follower.store->forgetting.tally.count, MANY);
    cr_assert_eq(follow(index, true), ERR_OK);
    cr_assert_eq(catalog_series(follower.store->catalog), 1);
    cr_assert_eq(store_forgetting_backlog(follower.store), 0);
    expect_replicas_to_agree();
}

Test(store_forgetting, the_steps_begin_again_after_a_seal_has_moved_the_positions)
{
    struct seal_job *job;
    enum store_outcome outcome;
    uint64_t index = forget_many();

    put("other/cpu", "a", 1);
    drop("other");
    cr_assert(store_rig_forget(&leader));
    cr_assert_eq(follow(index + 1, true), ERR_OK);
    cr_assert_eq(store_apply(follower.store, index + 2, leader.log[index + 1], &outcome, &job),
                 ERR_OK);
    while (store_applied_index(follower.store) + 1 < leader.log_count)
        cr_assert_eq(follow(store_applied_index(follower.store) + 1, true), ERR_OK);
    while (prepare_one_step(leader.log_count) == ERR_TIMEOUT)
        continue;
    cr_assert_eq(follower.store->forgetting.tally.count, 1);
    cr_assert_eq(seal_run(job), ERR_OK, "%s", err_detail());
    store_seal_done(follower.store, job, false);
    cr_assert_eq(follow(leader.log_count, true), ERR_OK);
    cr_assert_eq(id_of(&follower, "other/cpu", "a"), BLOCK_ID_NONE);
    cr_assert_eq(id_of(&follower, "cpu", "a"), MANY);
    expect_replicas_to_agree();
}

Test(store_forgetting, a_command_waits_while_a_run_is_corrupt)
{
    uint64_t index = forget_many();
    const struct catalog_run *run = follower.store->sealer.runs[0];
    uint8_t *last = (uint8_t *)(uintptr_t)run->bytes + run->header.size - 1;

    *last ^= 1;
    cr_assert_eq(
        store_forgetting_prepare(follower.store, leader.log[index - 1], &(uint64_t){UINT64_MAX}),
        ERR_CORRUPT);
    cr_assert_eq(catalog_series(follower.store->catalog), MANY + 1);
    *last ^= 1;
    expect_replicas_to_agree();
}

/* ---- Any history ----------------------------------------------------------------------------- */

static void lead(uint64_t *random, uint32_t *forgotten)
{
    static const char *const databases[] = {"db", "a", "b", "c"};
    const char *database = databases[seed_below(random, 4)];
    char table[16], host[] = {(char)('a' + seed_below(random, 4)), '\0'};
    uint64_t choice = seed_below(random, 100);

    (void)snprintf(table, sizeof table, "%s/%s", database, seed_below(random, 2) ? "cpu" : "mem");
    if (choice < 27) {
        put(table, host, (int64_t)seed_below(random, 4) * (DAY / 2));
    } else if (choice < 40) {
        put_own_field(table, host, (int64_t)seed_below(random, 4) * (DAY / 2));
    } else if (choice < 45) {
        erase_field(choice < 43 ? host : NULL, seed_below(random, 2) ? host : "v");
    } else if (choice < 57) {
        erase(table, choice < 52 ? host : NULL);
    } else if (choice < 62) {
        drop(database);
    } else if (choice < 70) {
        seal();
    } else if (choice < 74 && leader.store->segment_count > 0) {
        order_rewrite((uint32_t)seed_below(random, leader.store->segment_count));
    } else if (choice < 78) {
        rewrite_all();
    } else if (choice < 98) {
        store_rig_sweep(&leader);
        *forgotten += store_rig_forget(&leader);
    } else {
        restart(&leader, MEM_DISK_POWER, 0);
    }
}

static void lag(uint64_t *random)
{
    uint64_t choice = seed_below(random, 100);
    uint64_t index = store_applied_index(follower.store) + seed_below(random, 16);

    if (choice < 30)
        cr_assert_eq(follow(index < leader.log_count ? index : leader.log_count, choice < 15),
                     ERR_OK, "%s", err_detail());
    else if (choice < 34)
        cr_assert_eq(compact(&follower), ERR_OK, "%s", err_detail());
    else if (choice < 36)
        restart(&follower, MEM_DISK_TORN, choice);
}

Test(store_forgetting, no_history_changes_a_row_or_makes_replicas_differ)
{
    enum { ROUNDS = 12, STEPS = 250 };
    uint64_t random = seed_of_run("store_forgetting");
    uint32_t forgotten = 0;

    for (uint32_t round = 0; round < (uint32_t)seed_rounds(ROUNDS); round++) {
        for (uint32_t step = 1; step <= STEPS; step++) {
            lead(&random, &forgotten);
            lag(&random);
            if (step % 10 == 0)
                expect_rows(&leader);
            if (step % 125 == 0)
                expect_replicas_to_agree();
        }
        tear_down();
        set_up();
    }
    cr_assert_gt(forgotten, 3 * (uint32_t)seed_rounds(ROUNDS));
}

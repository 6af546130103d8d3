/*
 * Admission beside forgetting. test_store.c has the other checks of a block.
 */
#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/store_forgetting.h"
#include "storage/store_internal.h"
#include "tests/support/admit.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"

enum { SERIES_MAX = 4000 };

static struct store_rig rig;
static uint64_t drops;

static void set_up(void)
{
    store_rig_init(&rig);
    cr_assert_eq(store_rig_open(&rig), ERR_OK, "%s", err_detail());
}

static void tear_down(void)
{
    store_rig_fini(&rig);
}

TestSuite(store_admit, .init = set_up, .fini = tear_down);

static void apply(struct buf *entry)
{
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(&rig, entry, &outcome), ERR_OK, "%s", err_detail());
}

/* A value of the series with this number, which is named by its ID if `is_known`. */
static struct entries_value value_of(const char *table, uint32_t number, bool is_known)
{
    static char hosts[SERIES_MAX][12];

    (void)snprintf(hosts[number], sizeof hosts[number], "%u", number);
    return (struct entries_value){
        table, hosts[number], 1, "v", FIELD_INT, 1, NULL, is_known ? number + 1 : 0};
}

static void add_series(const char *table)
{
    struct entries_value value = value_of(table, store_series(rig.store), false);

    store_rig_write(&rig, &(struct entries_from){0}, &value, 1);
}

static void drop_old(void)
{
    struct seal_database drop = {
        {"old", 3}, SEAL_WINDOW_DEFAULT_NS, INT64_MIN, ++drops, SEAL_RETIRES};

    apply(entries_drop(0, 0, &drop, 1));
}

static enum err try_admit(struct entries_value value)
{
    struct buf *entry = entries_block(&(struct entries_from){0}, &value, 1);
    bool duplicate;
    enum err err = store_admit(rig.store, entry, 1, &duplicate);

    if (err == ERR_OK)
        store_retract(rig.store);
    buf_unref(entry);
    return err;
}

static struct buf *find_command(void)
{
    struct forgetting_job *job;
    struct buf *command;

    cr_assert_eq(store_forgetting_begin(rig.store, &job), ERR_OK);
    cr_assert_eq(store_forgetting_run(job, UINT64_MAX), ERR_OK);
    store_forgetting_done(rig.store, job, false);
    cr_assert_eq(store_forgetting_command(rig.store, &command), ERR_OK);
    cr_assert_not_null(command);
    return command;
}

Test(store_admit, only_live_series_pass_a_command_in_flight_and_a_forgotten_id_never_does)
{
    struct buf *command;

    add_series("cpu");
    add_series("old/cpu");
    drop_old();
    cr_assert_eq(try_admit(value_of("old/cpu", 1, true)), ERR_OK);
    command = find_command();
    cr_assert_eq(try_admit(value_of("cpu", 0, true)), ERR_OK);
    cr_assert_eq(try_admit(value_of("old/cpu", 1, true)), ERR_BUSY);
    cr_assert_eq(try_admit(value_of("old/cpu", 2, false)), ERR_BUSY);
    apply(command);
    cr_assert_eq(try_admit(value_of("old/cpu", 1, true)), ERR_NOT_FOUND);
    cr_assert_eq(try_admit(value_of("old/cpu", 1, false)), ERR_OK);
}

static void expect_listed_as_the_catalog_says(uint64_t *seed)
{
    static struct entries_value values[SERIES_MAX];
    static uint32_t ids[SERIES_MAX];
    uint32_t count = 0, listed, at = 0, every = 1 + (uint32_t)seed_below(seed, 3);
    struct block_view view;
    struct buf *entry;

    for (uint32_t id = 0; id < store_series(rig.store); id++)
        if (seed_below(seed, every) == 0)
            values[count++] = value_of("cpu", id, true);
    entry = entries_block(&(struct entries_from){0}, values, count);
    view = block_view_again(entry->bytes + sizeof(struct entry_header),
                            entry->size - sizeof(struct entry_header));
    listed = store_forgotten_ids(rig.store, &view, ids);
    for (uint32_t i = 0; i < count; i++)
        if (!catalog_knows(rig.store->catalog, values[i].id - 1))
            cr_assert(at < listed && ids[at++] == values[i].id - 1);
    cr_assert_eq(at, listed);
    buf_unref(entry);
}

Test(store_admit, lists_exactly_the_forgotten_ids_of_a_block)
{
    uint64_t seed = seed_of_run("store_admit");

    for (unsigned round = 0; round < 8; round++) {
        for (unsigned i = 0; i < 200; i++) /* The first run has only series that end. */
            add_series(round == 0 || i < 20 || seed_below(&seed, 3) > 0 ? "old/cpu" : "cpu");
        expect_listed_as_the_catalog_says(&seed);
        drop_old();
        (void)store_rig_forget(&rig);
        expect_listed_as_the_catalog_says(&seed);
        cr_assert_eq(store_rig_seal(&rig), ERR_OK);
        expect_listed_as_the_catalog_says(&seed);
    }
    cr_assert(catalog_has_holes(rig.store->catalog));
}

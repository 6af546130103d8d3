#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/store_quota.h"
#include "tests/support/admit.h"
#include "tests/support/store_rig.h"

enum { SERIES_MAX = 200 };

static struct store_rig replica;
static unsigned next_id = 10000000;

static void set_up(void)
{
    store_rig_init(&replica);
    replica.options.series_max = SERIES_MAX;
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
    store_quota_set(replica.store, 50);
}

static void tear_down(void)
{
    store_rig_fini(&replica);
}

TestSuite(store_quota, .init = set_up, .fini = tear_down);

static enum err write_value(const struct entries_value *value)
{
    struct buf *entry = entries_block(&(struct entries_from){0}, value, 1);
    enum store_outcome outcome;
    bool duplicate;
    enum err err = store_admit(replica.store, entry, 1, &duplicate);

    if (err == ERR_OK)
        cr_assert_eq(store_rig_apply(&replica, entry, &outcome), ERR_OK);
    else
        buf_unref(entry);
    return err;
}

static enum err write_host(const char *host)
{
    struct entries_value value = {"cpu", host, 1, "usage", FIELD_INT, 1, NULL, 0};

    return write_value(&value);
}

static enum err write_id(unsigned id)
{
    char host[16];

    (void)snprintf(host, sizeof host, "%u", id);
    return write_host(host);
}

/* Returns how many new series with IDs are admitted. */
static unsigned fill(void)
{
    unsigned first = next_id;

    while (write_id(next_id) == ERR_OK) {
        next_id++;
        (void)store_quota_tick(replica.store);
    }
    return next_id - first;
}

static void drop_database(void)
{
    struct seal_database database = {
        {"db", 2}, SEAL_WINDOW_MIN_NS, INT64_MIN, next_id, SEAL_RETIRES};
    struct buf *entry = entries_drop(0, 0, &database, 1);
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(&replica, entry, &outcome), ERR_OK, "%s", err_detail());
}

Test(store_quota, only_new_series_of_the_full_group_are_rejected)
{
    cr_assert_eq(fill(), SERIES_MAX / 2);
    cr_assert_not_null(strstr(err_detail(), "series like \"db.cpu,host=10000100\""), "%s",
                       err_detail());
    cr_assert_neq(store_limit(replica.store).group, 0);
    cr_assert_eq(store_quota_tick(replica.store)->percent, 100);
    cr_assert_eq(write_host("kitchen"), ERR_OK);
    cr_assert_eq(write_id(next_id - 1), ERR_OK);
}

Test(store_quota, a_quota_that_is_set_later_keeps_what_exists)
{
    store_quota_set(replica.store, QUOTA_OFF);
    while (store_series(replica.store) < 150)
        cr_assert_eq(write_id(next_id++), ERR_OK);
    store_quota_set(replica.store, 50);
    cr_assert_eq(write_id(next_id), ERR_LIMIT);
    cr_assert_eq(write_id(next_id - 1), ERR_OK);
    cr_assert_eq(write_host("kitchen"), ERR_OK);
}

Test(store_quota, a_fleet_whose_series_keep_getting_rows_can_use_nearly_all_capacity)
{
    unsigned first = next_id;

    while (fill() > 0) {
        for (unsigned id = first; id < next_id; id++)
            cr_assert_eq(write_id(id), ERR_OK);
    }
    cr_assert_geq(next_id - first, SERIES_MAX * 95 / 100);
}

/* Write series that are each in a table of their own. Returns how many are admitted. */
static unsigned fill_tables(const char *database)
{
    for (unsigned count = 0;; count++, next_id++) {
        char table[32];
        struct entries_value value = {table, "a", 1, "usage", FIELD_INT, 1, NULL, 0};

        (void)snprintf(table, sizeof table, "%s/t%c%c", database, (char)('g' + next_id % 20),
                       (char)('g' + next_id / 20 % 20));
        if (write_value(&value) != ERR_OK)
            return count;
    }
}

Test(store_quota, a_database_can_use_the_whole_limit_and_still_leaves_space_for_others)
{
    cr_assert_eq(fill_tables("apps"), SERIES_MAX);
    cr_assert_eq(store_limit(replica.store).database, key_hash("apps", 4));
    cr_assert_eq(fill_tables("more"), 11);
    cr_assert_eq(fill_tables("apps"), 0);
    cr_assert_eq(fill_tables("plant"), 1);
    cr_assert_eq(store_limit(replica.store).database, 0, "the whole shard is full");
}

Test(store_quota, there_is_no_reserve_without_quotas)
{
    store_quota_set(replica.store, QUOTA_OFF);
    cr_assert_eq(fill_tables("apps"), SERIES_MAX);
    cr_assert_eq(fill_tables("plant"), 0);
}

Test(store_quota, a_drop_frees_the_quota_however_many_series_are_retired)
{
    for (unsigned round = 0; round < 6; round++) {
        cr_assert_eq(fill(), SERIES_MAX / 2);
        drop_database();
    }
}

Test(store_quota, a_fleet_stays_active_when_earlier_series_are_forgotten)
{
    struct seal_database drop = {{"apps", 4}, SEAL_WINDOW_MIN_NS, INT64_MIN, 1, SEAL_RETIRES};
    enum store_outcome outcome;
    unsigned first;

    cr_assert_eq(fill_tables("apps"), SERIES_MAX);
    cr_assert_eq(store_rig_apply(&replica, entries_drop(0, 0, &drop, 1), &outcome), ERR_OK);
    first = next_id;
    cr_assert_eq(fill(), SERIES_MAX / 2);
    for (unsigned id = first; id < next_id; id++)
        cr_assert_eq(write_id(id), ERR_OK);
    cr_assert(store_rig_forget(&replica));
    cr_assert_eq(store_rig_seal(&replica), ERR_OK);
    (void)store_quota_tick(replica.store);
    cr_assert_geq(fill(), SERIES_MAX / 3);
}

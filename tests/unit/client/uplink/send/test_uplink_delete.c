#include <criterion/criterion.h>

#include "client/uplink/send/uplink_delete.h"
#include "storage/block/row_set.h"
#include "storage/block/series_selector.h"
#include "storage/query/columns.h"
#include "tests/support/entries.h"

enum { INDEX = 9, REQUESTS_MAX = 16 };

static struct uplink_config config;
static struct uplink_shared shared;
static struct uplink_shard shard;
static struct target target;
static struct uplink_delete deletion;
static struct bytes encoded, list;

/* What the center has been sent, and how it responds. */
static struct {
    struct {
        uint8_t flags;
        int64_t time_ns;
        uint32_t spans;
    } requests[REQUESTS_MAX];
    uint32_t count;
    uint64_t kept, remaining; /* After a delete, and in a check. */
    enum err err;
} center;

static enum err remove_rows(struct target *to, const struct removal *removal, uint64_t *ret_kept)
{
    struct reader rest = removal->series;
    struct removal_series series;
    struct removal_span span;

    (void)to;
    cr_assert_lt(center.count, REQUESTS_MAX);
    center.requests[center.count].flags = removal->flags;
    center.requests[center.count].time_ns = removal->time_ns;
    while (removal_next_series(&rest, &series))
        while (removal_next_span(&series, &span))
            center.requests[center.count].spans++;
    center.count++;
    *ret_kept = (removal->flags & REMOVAL_CHECK) != 0 ? center.remaining : center.kept;
    return center.err;
}

static enum err wait_for(struct target *to, uint64_t page, uint64_t until_ns)
{
    (void)to;
    (void)page;
    (void)until_ns;
    return ERR_OK;
}

static void set_up(void)
{
    static const struct target_ops ops = {.wait = wait_for, .remove = remove_rows};

    target = (struct target){.ops = &ops, .state = {.is_site = true, .claimed = true}};
    shared.wants_deletes = true;
    shard.shared = &shared;
    shard.loaded = shard.owned = true;
    deletion = (struct uplink_delete){.config = &config, .target = &target};
}

static void tear_down(void)
{
    uplink_delete_fini(&deletion);
    bytes_fini(&encoded);
    bytes_fini(&list);
}

TestSuite(uplink_delete, .init = set_up, .fini = tear_down);

/* Of the tables cpu and mem. Its rows are from 10 to 20. */
static void begin_removal(uint8_t flags)
{
    struct slice names[] = {{"cpu", 3}, {"mem", 3}};
    struct removal removal = {.flags = flags,
                              .time_ns = 100,
                              .rows = {2, 10, 20, 0},
                              .tombstone = {{"\2db", 3}, INT64_MIN, INT64_MAX, .index = INDEX}};
    struct bytes tables = {0};

    series_selector_set_put(names, 2, &tables);
    removal.tombstone.tables = (struct slice){(const char *)tables.data, tables.size};
    removal_put(&removal, &encoded);
    bytes_fini(&tables);
}

static void add_series(uint64_t pass, const char *table, uint32_t count)
{
    static struct removal_span spans[2 * ROW_SET_RUNS_MAX];
    char key[256];

    for (uint32_t i = 0; i < count; i++)
        spans[i] = (struct removal_span){i, i, 1, 0, i};
    removal_put_series(pass, (struct slice){key, entries_key(table, "a", key)}, spans, count,
                       &encoded);
}

static void let_it_wait(void)
{
    bytes_put_string(&list, encoded.data, encoded.size);
    shard.reply.mark.removals = (struct slice){(const char *)list.data, list.size};
    shard.removals = reader_on(list.data, list.size);
}

static void forward_all(void)
{
    while (uplink_delete_is_due(&shard))
        cr_assert_eq(uplink_delete_step(&deletion, &shard), ERR_OK, "%s", err_detail());
    cr_assert_eq(shard.spans.deleted, INDEX);
}

static void forward_one(uint8_t flags)
{
    begin_removal(flags);
    add_series(1, "cpu", 1);
    let_it_wait();
    forward_all();
}

Test(uplink_delete, a_part_has_one_pass_of_a_sent_table_and_a_time_of_its_own)
{
    static const char *tables[] = {"cpu"};

    config = (struct uplink_config){.tables = tables, .table_count = 1};
    begin_removal(0);
    add_series(1, "cpu", ROW_SET_RUNS_MAX + 5);
    add_series(2, "mem", 7);
    add_series(3, "cpu", 2);
    let_it_wait();
    forward_all();
    cr_assert(center.count == 3 && center.requests[0].spans == ROW_SET_RUNS_MAX);
    cr_assert(center.requests[1].spans == 5 && center.requests[2].spans == 2);
    cr_assert(center.requests[0].time_ns == 100 && center.requests[2].time_ns == 102);
    cr_assert(shared.refused.count == 0 && deletion.count == 1);
}

Test(uplink_delete, rows_that_another_pass_has_removed_are_not_reported)
{
    center.kept = 1;
    forward_one(0);
    cr_assert(center.count == 2 && center.requests[1].flags == REMOVAL_CHECK);
    cr_assert_eq(shared.refused.count, 0);
}

Test(uplink_delete, rows_that_remain_are_reported_with_their_times)
{
    center.kept = center.remaining = 1;
    forward_one(0);
    cr_assert(shared.refused.count == 1 && shared.refused.first_ns == 10);
    cr_assert(strstr(shared.refusal, "repeat the delete at the center") != NULL);
}

Test(uplink_delete, an_incomplete_removal_is_forwarded_in_part_and_reported)
{
    forward_one(REMOVAL_INCOMPLETE);
    cr_assert(center.count == 1 && shared.refused.count == 1);
}

Test(uplink_delete, an_uplink_that_had_sent_nothing_deletes_nothing)
{
    shard.unsent_upto = INDEX;
    forward_one(0);
    cr_assert(center.count == 1 && center.requests[0].flags == REMOVAL_CHECK);
}

Test(uplink_delete, pruning_stays_at_the_site_by_default)
{
    forward_one(REMOVAL_PRUNING);
    cr_assert(center.count == 0 && shared.refused.count == 0);
}

Test(uplink_delete, a_bare_tombstone_is_only_reported)
{
    tombstone_put(&(struct tombstone){{"\2db\3cpu", 7}, 3, 4, .index = 0}, &encoded);
    tombstones_add(&list, INDEX, (struct slice){(const char *)encoded.data, encoded.size});
    shard.deletes = reader_on(list.data, list.size);
    forward_all();
    cr_assert(center.count == 0 && shared.refused.count == 1 && shared.refused.last_ns == 4);
}

Test(uplink_delete, rows_of_its_tables_and_times_wait_until_it_is_saved_as_done)
{
    struct columns columns = {0};
    struct target_page page = {{"cpu", 3}, &columns, 0, 1};
    uint32_t at;

    cr_assert_eq(columns_column(&columns, (struct slice){"time", 4}, COLUMN_TIME, FIELD_INT, &at),
                 ERR_OK);
    cr_assert_eq(columns_row(&columns), ERR_OK);
    forward_one(0);
    columns_set(&columns, at, 21);
    cr_assert_not(uplink_delete_holds(&shard, &page));
    columns_set(&columns, at, 20);
    cr_assert(uplink_delete_holds(&shard, &page));
    cr_assert_not(uplink_delete_holds(&shard, &(struct target_page){{"io", 2}, &columns, 0, 1}));
    shard.saved_deleted = INDEX;
    cr_assert_not(uplink_delete_holds(&shard, &page));
    columns_fini(&columns);
}

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "storage/snapshot/cutoffs.h"
#include "tests/support/seed.h"

static struct slice text(const char *string)
{
    return (struct slice){string, strlen(string)};
}

static void put(struct bytes *list, const char *name, int64_t cutoff_ns)
{
    struct cutoff cutoff = {text(name), cutoff_ns, 3, 4};

    cr_assert_eq(cutoffs_put(list, &cutoff), ERR_OK, "%s", err_detail());
}

Test(cutoffs, a_database_without_one_has_lost_nothing)
{
    struct bytes list = {0};
    struct cutoff cutoff = cutoffs_find(&list, text("db"));

    cr_assert_eq(cutoff.before_ns, INT64_MIN);
    cr_assert_eq(cutoff.drop, 0);
    cr_assert_eq(cutoff.erased_index, 0);
    cr_assert_eq(cutoffs_max(&list), INT64_MIN);
    cr_assert_eq(cutoffs_check(NULL, 0), ERR_OK);
    put(&list, "da", 1);
    put(&list, "dbc", 1);
    cr_assert_eq(cutoffs_find(&list, text("db")).before_ns, INT64_MIN);
    bytes_fini(&list);
}

Test(cutoffs, come_out_as_last_put_in_whatever_the_order)
{
    uint64_t chance = seed_of_run("cutoffs");
    int64_t expected[50];
    struct bytes list = {0}, other = {0};
    char name[8];

    for (unsigned i = 0; i < 50; i++)
        expected[i] = INT64_MIN;
    for (unsigned turn = 0; turn < 300; turn++) {
        unsigned at = (unsigned)seed_below(&chance, 50);

        expected[at] = (int64_t)seed_below(&chance, 1000) - 500;
        (void)snprintf(name, sizeof name, "%u", at);
        put(&list, name, expected[at]);
        cr_assert_eq(cutoffs_check(list.data, list.size), ERR_OK, "%s", err_detail());
    }
    for (unsigned i = 50; i-- > 0;) {
        (void)snprintf(name, sizeof name, "%u", i);
        cr_assert_eq(cutoffs_find(&list, text(name)).before_ns, expected[i]);
        if (expected[i] != INT64_MIN)
            put(&other, name, expected[i]);
    }
    cr_assert_eq(list.size, other.size); /* The same cutoffs are the same bytes. */
    cr_assert_arr_eq(list.data, other.data, list.size);
    bytes_fini(&list);
    bytes_fini(&other);
}

Test(cutoffs, bytes_that_are_no_list_are_noticed)
{
    struct bytes list = {0}, swapped = {0};

    put(&list, "a", 1);
    put(&list, "b", 2);
    cr_assert_eq(cutoffs_max(&list), 2);
    for (size_t cut = 1; cut < list.size; cut++)
        if (cut != list.size / 2)
            cr_assert_eq(cutoffs_check(list.data, cut), ERR_CORRUPT, "cut at %zu", cut);
    bytes_put(&swapped, list.data + list.size / 2, list.size / 2);
    bytes_put(&swapped, list.data, list.size / 2);
    cr_assert_eq(cutoffs_check(swapped.data, swapped.size), ERR_CORRUPT);
    list.data[0] = 0; /* An empty name. */
    cr_assert_eq(cutoffs_check(list.data, list.size), ERR_CORRUPT);
    bytes_fini(&list);
    bytes_fini(&swapped);
}

Test(cutoffs, are_bounded)
{
    struct bytes list = {0};
    struct cutoff cutoff = {.before_ns = 1};
    char name[16];
    size_t size;

    for (unsigned i = 0; i < CUTOFFS_MAX; i++) { /* As cutoffs_put() would, in less time. */
        (void)snprintf(name, sizeof name, "%06u", i);
        bytes_put_string(&list, name, 6);
        bytes_put_u64(&list, 1);
        bytes_put_u64(&list, 0);
        bytes_put_u64(&list, 0);
    }
    size = list.size;
    cutoff.database = text("one more");
    cr_assert_eq(cutoffs_put(&list, &cutoff), ERR_LIMIT);
    cutoff.database = text("000007");
    cr_assert_eq(cutoffs_put(&list, &cutoff), ERR_OK);
    cr_assert_eq(list.size, size);
    bytes_fini(&list);
}

Test(cutoffs, a_full_list_evicts_its_oldest_drops_and_still_knows_that_they_are_done)
{
    struct cutoff cutoff = {text("new"), INT64_MIN, 99999, 77};
    struct bytes list = {0};
    char name[8];

    for (unsigned i = 0; i < CUTOFFS_MAX; i++) {
        (void)snprintf(name, sizeof name, "%06u", i);
        bytes_put_string(&list, name, 6);
        bytes_put_u64(&list, i == 0 ? 5 : (uint64_t)INT64_MIN);
        bytes_put_u64(&list, 10 + i);
        bytes_put_u64(&list, 1);
    }
    cr_assert_eq(cutoffs_put(&list, &cutoff), ERR_OK);
    cr_assert_eq(cutoffs_check(list.data, list.size), ERR_OK);
    cr_assert_eq(cutoffs_find(&list, text("new")).drop, 99999);
    cr_assert_eq(cutoffs_find(&list, text("000000")).before_ns, 5, "it still has rows to hide");
    cr_assert_eq(cutoffs_find(&list, text("000001")).erased_index, 0);
    cr_assert_eq(cutoffs_find(&list, text("000001")).drop, 12);
    cr_assert_eq(cutoffs_find(&list, text("000003")).erased_index, 1);
    cutoff.database = text("newer");
    cr_assert_eq(cutoffs_put(&list, &cutoff), ERR_OK);
    cr_assert_eq(cutoffs_find(&list, text("000002")).drop, 13);
    bytes_fini(&list);
}

static void put_drops(struct bytes *list, unsigned first, unsigned count)
{
    for (unsigned i = first; i < first + count; i++) {
        char name[16];

        (void)snprintf(name, sizeof name, "db%u", i);
        cr_assert_eq(cutoffs_put(list, &(struct cutoff){text(name), INT64_MIN, i, i}), ERR_OK);
    }
}

Test(cutoffs, forgetting_keeps_all_that_is_known_of_held_databases_and_of_retention)
{
    struct slice held[] = {text("z"), text("db105"), text("a"), text("db105"), text("z")};
    struct bytes list = {0};
    size_t size;

    put(&list, "expiring", 7);
    put_drops(&list, 100, CUTOFFS_SLACK + 3);
    size = list.size;
    cr_assert_eq(cutoffs_forget(&list, held, 5), ERR_OK);
    cr_assert_eq(list.size, size, "one is held, and two would be added");

    put_drops(&list, 200, 1);
    cr_assert_eq(cutoffs_forget(&list, held, 5), ERR_OK);
    cr_assert_eq(cutoffs_check(list.data, list.size), ERR_OK);
    cr_assert_lt(list.size, size / 3);
    cr_assert_eq(cutoffs_find(&list, text("expiring")).before_ns, 7);
    cr_assert_eq(cutoffs_find(&list, text("db105")).erased_index, 105);
    cr_assert_eq(cutoffs_find(&list, text("a")).drop, 0);
    cr_assert_eq(cutoffs_find(&list, text("z")).drop, 0);
    cr_assert_eq(cutoffs_find(&list, text("db100")).drop, 200);
    cr_assert_eq(cutoffs_find(&list, text("db100")).erased_index, 200, "its rows stay hidden");
    cr_assert_eq(cutoffs_find(&list, text("a")).erased_index, 0, "its rows stay visible");

    put_drops(&list, 300, CUTOFFS_SLACK);
    cr_assert_eq(cutoffs_forget(&list, (struct slice[]){text("db100")}, 1), ERR_OK);
    cr_assert_eq(cutoffs_find(&list, text("db100")).drop, 200);
    cr_assert_eq(cutoffs_find(&list, text("db100")).erased_index, 200);
    cr_assert_eq(cutoffs_find(&list, text("a")).drop, 300 + CUTOFFS_SLACK - 1);
    bytes_fini(&list);
}

Test(cutoffs, a_held_database_that_a_full_list_evicts_keeps_its_rows)
{
    struct slice held = text("db100");
    struct bytes list = {0};

    put_drops(&list, 100, CUTOFFS_SLACK + 2);
    cr_assert_eq(cutoffs_forget(&list, &held, 1), ERR_OK);
    cr_assert_gt(cutoffs_find(&list, text("other")).erased_index, 100);
    for (uint32_t count = 2; count < CUTOFFS_MAX; count++) {
        char name[16];

        (void)snprintf(name, sizeof name, "z%06u", count);
        bytes_put_string(&list, name, strlen(name));
        bytes_put_u64(&list, 7); /* A cutoff, and no drop. */
        bytes_put_u64(&list, 0);
        bytes_put_u64(&list, 0);
    }
    put(&list, "one more", 7);
    cr_assert_eq(cutoffs_check(list.data, list.size), ERR_OK);
    cr_assert_eq(cutoffs_find(&list, held).drop, 100 + CUTOFFS_SLACK + 1);
    cr_assert_eq(cutoffs_find(&list, held).erased_index, 0);
    bytes_fini(&list);
}

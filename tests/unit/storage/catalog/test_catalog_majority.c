#include "storage/catalog/catalog_majority.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/support/admit.h"
#include "tests/support/store_rig.h"

static struct catalog *catalog;
static struct catalog_majority majority;

static void set_up(void)
{
    cr_assert_eq(catalog_new(&catalog), ERR_OK);
}

static void tear_down(void)
{
    catalog_free(catalog);
}

TestSuite(catalog_majority, .init = set_up, .fini = tear_down);

static void add(char table, uint32_t count, bool is_applied)
{
    for (uint32_t i = 0; i < count; i++) {
        char key[16];
        size_t size = (size_t)snprintf(key, sizeof key, "\1d\1%c\1n\5%05u", table,
                                       (unsigned)catalog_total(catalog));

        cr_assert_eq(catalog_add(catalog, (struct slice){key, size}, 4, key_hash(key, size)),
                     ERR_OK);
        if (is_applied)
            catalog_confirm(catalog);
    }
}

Test(catalog_majority, finds_the_other_applied_series_in_steps)
{
    add('a', 1, true);
    add('b', 100, true);
    add('a', 1, true);
    add('b', 5, false);
    cr_assert(catalog_majority_extend(&majority, catalog, 1, 60));
    cr_assert_eq(majority.end, 60);
    cr_assert_eq(majority.other_count, 1);
    cr_assert(catalog_majority_extend(&majority, catalog, 1, 60));
    cr_assert_eq(majority.end, 102);
    cr_assert_eq(majority.other_count, 2);
    cr_assert_eq(majority.others[0], 0);
    cr_assert_eq(majority.others[1], 101);

    cr_assert_not(catalog_majority_extend(&majority, catalog, 0, 60));
    cr_assert_not(catalog_majority_extend(&majority, catalog, CATALOG_NONE, 60));
    cr_assert_eq(majority.end, 102);
}

Test(catalog_majority, stops_when_there_are_too_many_others)
{
    add('a', 100, true);
    add('b', CATALOG_MAJORITY_OTHERS_MAX, true);
    cr_assert(catalog_majority_extend(&majority, catalog, 0, 1000));
    add('b', 1, true);
    cr_assert(catalog_majority_extend(&majority, catalog, 0, 1000));
    cr_assert_eq(majority.end, 100 + CATALOG_MAJORITY_OTHERS_MAX);
    cr_assert_eq(majority.other_count, CATALOG_MAJORITY_OTHERS_MAX);
}

/* The first rounds look each series up, and the later ones use the list. */
Test(catalog_majority, a_store_still_rejects_a_large_block_with_an_id_of_another_table)
{
    enum { SERIES = 1000, OTHER = 500, BLOCK = 300, FIRST = 400 };
    static struct entries_value values[SERIES];
    static char hosts[SERIES][8];
    struct store_rig rig;

    store_rig_init(&rig);
    cr_assert_eq(store_rig_open(&rig), ERR_OK);
    for (uint32_t i = 0; i < SERIES; i++) {
        (void)snprintf(hosts[i], sizeof hosts[i], "%u", (unsigned)i);
        values[i] =
            (struct entries_value){i == OTHER ? "u" : "t", hosts[i], 1, "v", FIELD_INT, .bits = i};
    }
    store_rig_write(&rig, &(struct entries_from){0}, values, SERIES);
    for (uint32_t i = 0; i < SERIES; i++) {
        values[i].table = "t";
        values[i].id = i + 1;
    }
    for (unsigned round = 0; round < 12; round++) {
        bool is_wrong = round % 2 == 0, duplicate;
        struct buf *entry =
            entries_block(&(struct entries_from){0}, values + (is_wrong ? FIRST : 0), BLOCK);

        cr_assert_eq(store_admit(rig.store, entry, 1, &duplicate), is_wrong ? ERR_INVALID : ERR_OK);
        cr_assert(!is_wrong || strstr(err_detail(), "series 500 belongs to another table"));
        store_forget_tentative(rig.store);
        buf_unref(entry);
    }
    store_rig_fini(&rig);
}

/*
 * What the leader checks of a mixed section: the databases of its series, and their tables' types.
 */
#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/block/block_builder.h"
#include "storage/block/block_mixed.h"
#include "storage/store_mixed.h"
#include "tests/support/admit.h"
#include "tests/support/store_rig.h"

static struct store_rig rig;
static char checked[256]; /* The tables that the callback was given. */
static enum err verdict;  /* What it returns. */

static void set_up(void)
{
    const struct entries_value values[] = {{"m0", "a", 1, "v", FIELD_INT, 1, NULL, 0},
                                           {"m1", "a", 1, "v", FIELD_INT, 1, NULL, 0},
                                           {"m1", "b", 1, "v", FIELD_INT, 1, NULL, 0},
                                           {"other/m2", "a", 1, "v", FIELD_INT, 1, NULL, 0}};

    store_rig_init(&rig);
    cr_assert_eq(store_rig_open(&rig), ERR_OK, "%s", err_detail());
    store_rig_write(&rig, &(struct entries_from){0}, values, 4);
}

static void tear_down(void)
{
    store_rig_fini(&rig);
}

TestSuite(store_mixed, .init = set_up, .fini = tear_down);

static enum err note_table(void *arg, struct slice table_key)
{
    size_t used = strlen(checked);

    (void)arg;
    (void)snprintf(checked + used, sizeof checked - used, "%.2s ",
                   table_key.data + table_key.size - 2);
    return verdict;
}

static enum err check(const struct entries_value *values, size_t count, uint64_t schema_version)
{
    struct buf *entry = entries_mixed_block(&(struct entries_from){0}, values, count);
    struct block_view view = block_view_again(entry->bytes + sizeof(struct entry_header),
                                              entry->size - sizeof(struct entry_header));
    struct block *block;
    enum err err;

    checked[0] = '\0';
    cr_assert_eq(block_load(&view, &block), ERR_OK, "%s", err_detail());
    err = store_mixed_check(rig.store, block, 0, schema_version, note_table, NULL);
    block_free(block);
    buf_unref(entry);
    return err;
}

Test(store_mixed, checks_a_table_again_only_for_other_fields_or_another_schema)
{
    struct entries_value values[] = {{"m0", "a", 2, "v", FIELD_INT, 1, NULL, 1},
                                     {"m1", "a", 2, "v", FIELD_INT, 1, NULL, 2},
                                     {"m1", "b", 2, "v", FIELD_INT, 1, NULL, 3}};

    verdict = ERR_TYPE_CONFLICT;
    cr_assert_eq(check(values, 3, 0), ERR_TYPE_CONFLICT);
    cr_assert_str_eq(checked, "m0 ");
    verdict = ERR_OK;
    cr_assert_eq(check(values, 3, 0), ERR_OK);
    cr_assert_str_eq(checked, "m0 m1 ");
    cr_assert_eq(check(values, 3, 0), ERR_OK);
    cr_assert_str_eq(checked, "");
    cr_assert_eq(check(values, 3, 1), ERR_OK);
    cr_assert_str_eq(checked, "m0 m1 ");
    values[0].type = FIELD_UINT;
    cr_assert_eq(check(values, 1, 1), ERR_OK);
    cr_assert_str_eq(checked, "m0 ");
    values[1].field = "w";
    cr_assert_eq(check(values + 1, 1, 1), ERR_OK);
    cr_assert_str_eq(checked, "m1 ");
}

Test(store_mixed, checks_the_tables_of_new_series_in_the_section)
{
    const struct entries_value values[] = {{"own", "a", 2, "v", FIELD_INT, 1, NULL, 0},
                                           {"m7", "a", 2, "v", FIELD_INT, 1, NULL, 0},
                                           {"m0", "a", 2, "v", FIELD_INT, 1, NULL, 1}};

    cr_assert_eq(check(values, 3, 0), ERR_OK);
    cr_assert_str_eq(checked, "m0 m7 ");
}

/* A client that may write to one database can guess the IDs of another. */
Test(store_mixed, a_series_of_another_database_is_rejected)
{
    const struct entries_value values[] = {{"m0", "a", 2, "v", FIELD_INT, 1, NULL, 1},
                                           {"m2", "a", 2, "v", FIELD_INT, 1, NULL, 4}};

    for (size_t first = 0; first < 2; first++) {
        struct buf *entry =
            entries_mixed_block(&(struct entries_from){0}, values + first, 2 - first);
        bool is_duplicate;

        cr_assert_eq(check(values + first, 2 - first, first), ERR_INVALID);
        cr_assert_null(strstr(checked, "m2"));
        cr_assert_eq(store_admit(rig.store, entry, 1, &is_duplicate), ERR_INVALID);
        cr_assert_not_null(strstr(err_detail(), "belongs to another database"), "%s", err_detail());
        buf_unref(entry);
    }
}

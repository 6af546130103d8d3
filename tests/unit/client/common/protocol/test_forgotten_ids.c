#include <criterion/criterion.h>
#include <stdlib.h>

#include "client/common/protocol/forgotten_ids.h"
#include "storage/block/block_reader.h"
#include "tests/support/entries.h"

Test(forgotten_ids, accepts_only_a_list_of_ascending_ids)
{
    static const uint32_t bad[][2] = {{2, 1}, {2, 2}, {2, BLOCK_ID_NONE}}, good[] = {0, 7};
    struct forgotten_ids list;

    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        cr_assert_eq(forgotten_ids_init(&list, bad[i], 2), ERR_INVALID);
    cr_assert_eq(forgotten_ids_init(&list, good, 0), ERR_INVALID);
    cr_assert_eq(forgotten_ids_init(&list, good, 2), ERR_OK);
    cr_assert_eq(forgotten_ids_find(&list, 0), 0);
    cr_assert_eq(forgotten_ids_find(&list, 7), 1);
    cr_assert_eq(forgotten_ids_find(&list, 3), 2);
    cr_assert_eq(forgotten_ids_find(&list, BLOCK_ID_NONE), 2);
    forgotten_ids_fini(&list);
}

/* Callers track rows by their places, so two places of one series must not be merged. */
Test(forgotten_ids, replaces_an_id_by_a_key_that_the_block_has_already)
{
    const struct entries_value values[] = {{"cpu", "old", 1, "f", FIELD_INT, 1, NULL, 1 + 7},
                                           {"cpu", "kept", 2, "f", FIELD_INT, 2, NULL, 1 + 8},
                                           {"cpu", "new", 3, "f", FIELD_INT, 3, NULL, 0}};
    struct buf *entry = entries_block(&(struct entries_from){0}, values, 3);
    struct forgotten_ids list;
    struct block_trimmed copy;
    struct block_view view;
    char key[256];

    cr_assert_eq(forgotten_ids_init(&list, &(uint32_t){7}, 1), ERR_OK);
    cr_assert_eq(forgotten_ids_replace(&list, entry, &copy), ERR_UNAVAILABLE);
    forgotten_ids_set_key(&list, 0, (struct slice){key, entries_key("cpu", "new", key)});
    cr_assert_eq(forgotten_ids_replace(&list, entry, &copy), ERR_OK);
    cr_assert_eq(block_view(copy.buf->bytes + sizeof(struct entry_header),
                            copy.buf->size - sizeof(struct entry_header), true, &view),
                 ERR_OK);
    cr_assert_eq(view.header.rows, 3);
    cr_assert_eq(view.header.known, 1);
    cr_assert_eq(block_view_id(&view, 0), 8);
    cr_assert_eq(copy.fresh_count, 2);
    cr_assert_eq(copy.fresh[0], 1, "the key of the ID follows the old block's keys");
    cr_assert_eq(copy.fresh[1], 0);
    free(copy.fresh);
    buf_unref(copy.buf);
    buf_unref(entry);
    forgotten_ids_fini(&list);
}

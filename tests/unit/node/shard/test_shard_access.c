/*
 * A block is held to its writer's databases, whatever was declared before it.
 */
#include <criterion/criterion.h>

#include "node/shard/shard_internal.h"
#include "storage/block/block_reader.h"
#include "tests/support/entries.h"

/* A row of "mine/t" and one of `table`, whose series has this id plus 1, or none. */
static enum err check(const char *table, uint32_t id)
{
    static uint8_t mine[] = "\4mine";
    static struct access_client client = {
        .name = "a", .roles = ACCESS_WRITER, .databases = {.data = mine, .size = 5}};
    static struct worker worker = {.access = {.clients = &client, .count = 1},
                                   .access_current = true};
    static const struct shard shard = {.worker = &worker};
    const struct entries_value values[] = {
        {.table = "mine/t", .host = "a", .field = "f", .type = FIELD_INT},
        {.table = table, .host = "b", .field = "f", .type = FIELD_INT, .id = id}};
    const struct write_request request = {.limited = true,
                                          .key = {.kind = ACCESS_CERTIFICATE, .name = "a"}};
    struct buf *entry = entries_block(&(struct entries_from){0}, values, 2);
    struct block_view view = block_view_again(entry->bytes + sizeof(struct entry_header),
                                              entry->size - sizeof(struct entry_header));
    struct block *block;
    enum err err;

    cr_assert_eq(block_load(&view, &block), ERR_OK);
    err = shard_check_access(&shard, &request, &view, block);
    block_free(block);
    buf_unref(entry);
    return err;
}

Test(shard_access, denies_a_series_of_another_database_by_key_and_by_id)
{
    cr_assert_eq(check("mine/u", 0), ERR_OK);
    cr_assert_eq(check("mine/u", 7), ERR_OK);
    cr_assert_eq(check("other/t", 0), ERR_DENIED);
    cr_assert_eq(check("other/t", 7), ERR_DENIED);
}

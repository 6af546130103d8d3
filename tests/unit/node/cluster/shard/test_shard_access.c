/* A block may have rows only for its writer's databases, whatever was declared before it. */
#include <criterion/criterion.h>

#include "client/common/protocol/message.h"
#include "node/cluster/shard/shard_internal.h"
#include "node/worker/allowance.h"
#include "storage/block/block_builder.h"
#include "storage/block/block_reader.h"
#include "tests/support/entries.h"

/* A row of "mine/t" and one of `table`, whose series has this id plus 1, or none. */
static enum err check(const char *table, uint32_t id)
{
    static const struct access_order set = {
        .op = ACCESS_SET, .name = {"a", 1}, .roles = ACCESS_WRITER, .databases = {"\4mine", 5}};
    static struct node node;
    static struct worker worker = {.node = &node, .access_current = true};
    const struct entries_value values[] = {
        {.table = "mine/t", .host = "a", .field = "f", .type = FIELD_INT},
        {.table = table, .host = "b", .field = "f", .type = FIELD_INT, .id = id}};
    struct buf *entry = entries_block(&(struct entries_from){0}, values, 2);
    struct write_request request = {
        .entry = entry, .limited = true, .key = {.kind = ACCESS_CERTIFICATE, .name = "a"}};
    struct block_view view = block_view_again(entry->bytes + sizeof(struct entry_header),
                                              entry->size - sizeof(struct entry_header));
    struct block *block;
    enum err err;

    cr_assert_eq(access_apply(&worker.access, &set), ERR_OK);
    cr_assert_eq(block_load(&view, &block), ERR_OK);
    err = shard_check_access(&worker, &request, &view, block);
    cr_assert_eq(shard_check_forwarded(&worker, &request), err, "the same if it is forwarded");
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

/* Forward a block with two keys, for which the leader returns these ids. */
static enum err forward(struct allowance *allowance, uint32_t first_id, uint32_t second_id)
{
    static struct node node = {.series = {10}};
    static const struct worker worker = {.node = &node};
    const struct entries_value values[] = {
        {.table = "d/t", .host = "a", .field = "f", .type = FIELD_INT},
        {.table = "d/t", .host = "b", .field = "f", .type = FIELD_INT}};
    uint32_t ids[] = {first_id, second_id};
    struct write_request request = {.entry = entries_block(&(struct entries_from){0}, values, 2),
                                    .allowance = allowance,
                                    .rows = 100000,
                                    .id_count = 2,
                                    .ids = ids};
    enum err err = shard_check_forwarded(&worker, &request);

    if (err == ERR_OK)
        shard_charge_forwarded(&worker, &request);
    else
        cr_assert(request.route.answer.reason == REASON_CLIENT_LIMIT &&
                  request.route.answer.retry_ms > 0);
    buf_unref(request.entry);
    return err;
}

Test(shard_access, a_forwarded_write_counts_against_the_rates_of_its_client)
{
    static struct allowance rows = {.limits[ACCESS_ROWS] = 1};
    static struct allowance series = {.limits[ACCESS_SERIES] = 2};

    cr_assert_eq(forward(&rows, 0, 1), ERR_OK);
    cr_assert_eq(forward(&rows, 0, 1), ERR_BUSY);
    for (unsigned i = 0; i < 5; i++)
        cr_assert_eq(forward(&series, 9, 10), ERR_OK, "only id 10 is new, and only once");
    cr_assert_eq(forward(&series, 11, 12), ERR_OK);
    cr_assert_eq(forward(&series, 13, 14), ERR_BUSY);
}

/*
 * Clients and their rights: the first byte says whether an order follows or a whole book. What is
 * read is written again, and is then the same.
 */
#include <string.h>

#include "client/common/protocol/access_list.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_listed(void *ctx, const struct access_info *client)
{
    (void)ctx;
    CHECK(access_is_name(client->name));
}

static void try_order(const uint8_t *data, size_t size)
{
    struct access_order order, back;
    struct access access = {0};
    struct bytes bytes = {0};
    enum err err;

    if (access_get_order(data, size, &order) != ERR_OK)
        return;
    access_put_order(&order, &bytes);
    CHECK(access_get_order(bytes.data, bytes.size, &back) == ERR_OK);
    CHECK(slice_equal(order.name, back.name) && slice_equal(order.tag, back.tag));
    err = access_apply(&access, &order);
    if (access_op_enrolls(order.op))
        CHECK((err == ERR_OK) == (access.count > 0));
    else
        CHECK((err == ERR_OK) == (order.op == ACCESS_SET || order.op == ACCESS_NOTE ||
                                  order.op == ACCESS_SET_REVOKED || access_op_reads(order.op)));
    access_fini(&access);
    bytes_fini(&bytes);
}

static void try_book(const uint8_t *data, size_t size)
{
    struct reader reader = reader_on(data, size);
    struct bytes bytes = {0}, again = {0};
    struct access access, back;
    struct access_list_tokens tokens;

    for (struct reader page = reader; access_list_get_tokens(&page, &tokens) == ERR_OK;)
        CHECK(tokens.count <= ACCESS_TOKENS_MAX);
    if (access_list_each(reader, check_listed, NULL) != ERR_OK)
        CHECK(err_detail()[0] != '\0');
    if (access_get(&reader, &access) != ERR_OK)
        return;
    access_put(&access, &bytes);
    reader = reader_on(bytes.data, bytes.size);
    CHECK(access_get(&reader, &back) == ERR_OK);
    access_put(&back, &again);
    CHECK(again.size == bytes.size && memcmp(again.data, bytes.data, bytes.size) == 0);
    access_fini(&access);
    access_fini(&back);
    bytes_fini(&bytes);
    bytes_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0 && data[0] == 0)
        try_order(data + 1, size - 1);
    else if (size > 0)
        try_book(data + 1, size - 1);
    return 0;
}

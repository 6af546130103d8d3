#include <criterion/criterion.h>

#include "client/common/protocol/access_list.h"
#include "tests/support/many_clients.h"

#define S(text) slice_from_text(text)

static struct access clients;
static struct bytes response, listed;
static char last[ACCESS_NAME_MAX + 1];
static unsigned count;

static void note(void *ctx, const struct access_info *client)
{
    (void)ctx;
    (void)snprintf(last, sizeof last, "%.*s", (int)client->name.size, client->name.data);
    bytes_put_text(&listed, last);
    bytes_put_text(&listed, ":");
    bytes_put(&listed, client->tag.data, client->tag.size);
    bytes_put_text(&listed, " ");
    count++;
}

/* Returns whether another page follows. */
static bool list(struct access_order request)
{
    struct reader reader;
    bool has_more;

    bytes_clear(&response);
    bytes_clear(&listed);
    access_list_put(&clients, &request, &response);
    reader = reader_on(response.data, response.size);
    has_more = request.op == ACCESS_PAGE && reader_bool(&reader);
    cr_assert_eq(access_list_each(reader, note, NULL), ERR_OK);
    return has_more;
}

Test(access_list, a_few_clients_keep_their_order_and_tags_but_show_no_token)
{
    struct access_order set = {ACCESS_SET, S("boat"), ACCESS_WRITER, .tag = S("site=b")};

    many_clients_add(&clients, 9, 2);
    cr_assert_eq(access_apply(&clients, &set), ERR_OK);
    cr_assert_not(list((struct access_order){.op = ACCESS_PAGE}));
    cr_assert(slice_is(bytes_text(&listed), "d9: d10: boat:site=b "));
    cr_assert_not(slice_contains(bytes_text(&response), "t10"));
    (void)list((struct access_order){.op = ACCESS_FIND, .batch = S("\4boat\2d1\2d9")});
    cr_assert(slice_is(bytes_text(&listed), "boat:site=b d9: "));
    cr_assert_eq(access_list_each(reader_on(response.data, response.size - 1), note, NULL),
                 ERR_INVALID);
    cr_assert_eq(access_list_each(reader_on(response.data, 20), note, NULL), ERR_INVALID);
}

Test(access_list, a_page_continues_after_a_client_that_was_dropped)
{
    unsigned pages = 1;

    many_clients_add(&clients, 0, 3 * ACCESS_PAGE_MAX);
    for (; list((struct access_order){.op = ACCESS_PAGE, .name = S(last)}); pages++) {
        struct access_order drop = {.op = ACCESS_DROP, .name = S(last)};

        cr_assert_eq(access_apply(&clients, &drop), ERR_OK);
    }
    cr_assert(pages == 3 && count == 3 * ACCESS_PAGE_MAX);
    cr_assert_str_eq(last, "d999");
}

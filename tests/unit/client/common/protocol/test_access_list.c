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
    cr_assert_eq(access_list_put(&clients, &request, SIZE_MAX, &response), ERR_OK);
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
    for (int op = ACCESS_LIST; op <= ACCESS_PAGE; op++) {
        cr_assert_not(list((struct access_order){.op = (uint8_t)op}));
        cr_assert(slice_is(bytes_text(&listed), "d9: d10: boat:site=b "));
        cr_assert_not(slice_contains(bytes_text(&response), "t10"));
    }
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

Test(access_list, an_older_program_gets_all_clients_or_an_error)
{
    const struct access_order request = {.op = ACCESS_LIST};

    many_clients_add(&clients, 0, 2000);
    (void)list(request);
    cr_assert_eq(count, 2000);
    cr_assert_eq(access_list_put(&clients, &request, response.size - 1, &listed), ERR_LIMIT);
}

static void note_roles(void *roles, const struct access_info *client)
{
    bytes_put_u8(roles, client->roles);
}

Test(access_list, an_older_program_is_told_that_an_editor_is_a_reader)
{
    const struct access_order sets[] = {
        {ACCESS_SET, S("ann"), ACCESS_EDITOR, .tag = S("")},
        {ACCESS_SET, S("boat"), ACCESS_WRITER, .tag = S("site=b")},
        {ACCESS_SET, S("cy"), ACCESS_EDITOR | ACCESS_WRITER, .tag = S("")}};
    const uint8_t told[] = {ACCESS_READER, ACCESS_WRITER, ACCESS_READER | ACCESS_WRITER};

    for (size_t i = 0; i < sizeof sets / sizeof *sets; i++)
        cr_assert_eq(access_apply(&clients, &sets[i]), ERR_OK);
    for (uint8_t op = ACCESS_LIST; op <= (uint8_t)ACCESS_PAGE; op++) {
        size_t skip = op == ACCESS_PAGE;

        (void)list((struct access_order){.op = op, .name = S("")});
        access_list_hide_editors(op, response.data, response.size);
        bytes_clear(&listed);
        cr_assert_eq(access_list_each(reader_on(response.data + skip, response.size - skip),
                                      note_roles, &listed),
                     ERR_OK);
        cr_assert(
            slice_equal(bytes_text(&listed), (struct slice){(const char *)told, sizeof told}));
    }
}

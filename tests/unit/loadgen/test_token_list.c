/*
 * A file of tokens is read in order, or rejected with the reason.
 */
#include "loadgen/token_list.h"

#include <criterion/criterion.h>
#include <string.h>

static enum err read_two(const char *text, struct token_list *ret_list)
{
    FILE *file = fmemopen((void *)(uintptr_t)text, strlen(text), "r");
    enum err err;

    cr_assert_not_null(file);
    err = token_list_read(file, 2, ret_list);
    (void)fclose(file);
    return err;
}

static void expect_rejected(const char *text, const char *reason)
{
    struct token_list list = {0};

    cr_assert_eq(read_two(text, &list), ERR_INVALID, "%s", text);
    cr_assert_not_null(strstr(err_detail(), reason), "%s", err_detail());
    cr_assert_null(strstr(err_detail(), "secret"));
    cr_assert_null(list.tokens);
}

Test(token_list, takes_both_line_endings_and_quoted_names)
{
    struct token_list list = {0};

    cr_assert_eq(read_two("name,token\r\na,one\r\n\n\"b,c\",two", &list), ERR_OK);
    cr_assert_str_eq(list.tokens[0], "one");
    cr_assert_str_eq(list.tokens[1], "two");
    token_list_fini(&list);
}

Test(token_list, names_the_fault_without_quoting_a_token)
{
    char text[2 * TOKEN_LIST_LINE_MAX];

    expect_rejected("\n", "first line");
    expect_rejected("a,secret\nb,secret\n", "first line");
    expect_rejected("name,token\na,secret\n", "1 of 2");
    expect_rejected("name,token\n\nsecret\n", "line 3");
    expect_rejected("name,token\na,\"secret\"\n", "line 2");
    (void)snprintf(text, sizeof text, "name,token\na,%0*d\n", TOKEN_LIST_TOKEN_MAX + 1, 0);
    expect_rejected(text, "line 2 must");
    (void)snprintf(text, sizeof text, "name,token\n%0*d,secret\n", TOKEN_LIST_LINE_MAX, 0);
    expect_rejected(text, "too long");
}

#include <criterion/criterion.h>
#include <unistd.h>

#include "client/cli/read/name_list.h"

static void expect_both(struct name_list *list)
{
    cr_assert_eq(list->count, 2);
    cr_assert_str_eq(list->entries[0].name, "m-1");
    cr_assert_eq(name_list_find(list, slice_from_text("007")), 1);
    name_list_fini(list);
}

Test(name_list, reads_lists_as_editors_and_spreadsheets_save_them)
{
    static const char *const texts[] = {
        "m-1\n007",
        "m-1\r007\r",
        "# Hall 2, \"north\r\n\r\n  m-1\t\r\n\"007\"\r\n",
        ";m-1;\n;;\n;007;\n",
        "Name\nm-1\nname\n007\n",
        "name,token\nm-1,a\n007,b\n",
        "sep=;\nMeters;;\n\n#;\" NAME \"\n1;m-1\n2;007;\n",
        "place;name\n2\" pipe, left;m-1\n\"a \"\"b\"\"\nc;d\";007\n",
        "place\tname\n\tm-1\nhall\t007\n",
    };

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct name_list list = {0};

        cr_assert_eq(name_list_parse(&list, slice_from_text(texts[i])), ERR_OK, "%zu: %s", i,
                     err_detail());
        expect_both(&list);
    }
}

Test(name_list, reads_utf16)
{
    static const char text[] = {'\xff', '\xfe', 'm', 0, '-', 0, '1', 0,
                                '\n',   0,      '0', 0, '0', 0, '7', 0};
    struct name_list list = {0};
    int ends[2];

    cr_assert_eq(pipe(ends), 0);
    cr_assert_eq(write(ends[1], text, sizeof text), (ssize_t)sizeof text);
    cr_assert_eq(close(ends[1]), 0);
    cr_assert_eq(name_list_read(&list, ends[0]), ERR_OK);
    expect_both(&list);
}

Test(name_list, names_the_line_that_is_wrong_or_ambiguous)
{
    static const char *const cases[][2] = {
        {"", "no names"},
        {"name\n\n", "no names"},
        {"a\r\n\r\nb\r\na\r\n", "line 4: a is also on line 1"},
        {"a\n8.6E+14\n", "line 2: \"8.6E+14\": a client name"},
        {"name,note\na,\"x\ny\"\n,z\n", "line 4: \"\": a client name"},
        {"a;b\n", "line 1: the row has several columns"},
        {"Device\na\n", "line 1: \"Device\" looks like a header"},
        {"name,Name\na,b\n", "line 1: several columns"},
        {"price,name\n1,5,a\n", "line 2: the row has more cells"},
        {"a\n\"b\nc\n", "line 2: a quote is not closed"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct name_list list = {0};

        cr_assert_eq(name_list_parse(&list, slice_from_text(cases[i][0])), ERR_INVALID, "%zu", i);
        cr_assert(text_starts_with(err_detail(), cases[i][1]), "%s", err_detail());
        name_list_fini(&list);
    }
}

#define HEAD  "mrt_c3E8a1F70b5D92e4"
#define TOKEN HEAD "Kp7xW2mZq1"

Test(name_list, reads_tokens_as_spreadsheets_save_them)
{
    static const char *const texts[] = {
        "name,token\nm-1," TOKEN "\n007,\n",
        "Meters;;\r\n\" Token\";place;NAME\r\n\" " TOKEN " \";hall;m-1\r\n;;\r\n;;007\r\n",
        "name\ttoken\nm-1\t" TOKEN "\nname\ttoken\n007\n",
    };

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct name_list list = {.reads_tokens = true};

        cr_assert_eq(name_list_parse(&list, slice_from_text(texts[i])), ERR_OK, "%s", err_detail());
        cr_assert(slice_is(name_list_token(&list, 0), TOKEN) &&
                  name_list_token(&list, 1).size == 0);
        expect_both(&list);
    }
}

Test(name_list, refuses_a_wrong_or_misplaced_token_without_quoting_it)
{
    static const char *const cases[][2] = {
        {"name,token\na," HEAD "\n", "line 2: a: the token was cut"},
        {"name,token\na," TOKEN "\nb," HEAD "Kp7xW2mZq2\n", "line 3: the token of b is like"},
        {"name,password\na," TOKEN "\n", "line 2: column 2 has a token"},
        {"name,token\n" TOKEN ",\n", "line 2: column 1 has a token"},
        {"name,token\n" TOKEN ",a\n", "line 2: column 1 has a token"},
        {"\"name,token\"\n\"a," TOKEN "\"\n", "line 1: \"name,token\""},
        {"name,token\na;" TOKEN "\n", "line 2: expected the columns"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct name_list list = {.reads_tokens = true};

        cr_assert_eq(name_list_parse(&list, slice_from_text(cases[i][0])), ERR_INVALID, "%zu", i);
        cr_assert(text_starts_with(err_detail(), cases[i][1]), "%s", err_detail());
        cr_assert_null(strstr(err_detail(), HEAD));
        name_list_fini(&list);
    }
}

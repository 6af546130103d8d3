#include "storage/catalog/pattern.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

/* 1 or 0; -1: an error. */
static int finds(const char *text, const char *value)
{
    struct pattern *pattern = NULL;
    bool fits = false;
    enum err err = pattern_new((struct slice){text, strlen(text)}, PATTERN_ANYWHERE, "a", &pattern);

    if (err == ERR_OK)
        err = pattern_test(pattern, (struct slice){value, strlen(value)}, &fits);
    pattern_free(pattern);
    return err == ERR_OK ? fits : -1;
}

Test(pattern, is_found_anywhere_by_characters)
{
    static const struct {
        const char *text, *value;
        int found;
    } cases[] = {
        {"b", "abc", 1},
        {"", "abc", 1},
        {"^b", "abc", 0},
        {"^.{3}$", "äöü", 1},
        {"[äö]", "ü", 0},
        {"(?i)Ä", "ä", 1},
        {"x", "\xffx", 1},
        {"a.b", "a\nb", 0},
        {"a$", "a\n", 0},
        {"^$", "", 1},
        {"^$", "a", 0},
        {"^(a|b\\.c)$", "b.c", 1},
        {"^(a|b\\.c)$", "bxc", 0},
        {"^(a|b.c)$", "bxc", 1},
        {"^(a|)$", "", 1},
        {"^(a|b)$", "ab", 0},
        {"^a|b$", "ax", 1},
        {"^(a)|(b)$", "xb", 1},
        {"^(a\\|b)$", "a", 0},
        {"^a\\$", "a$x", 1},
        {"^(\\d)$", "7", 1},
        {"^(a\\)$", "a", -1},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_expect_eq(finds(cases[i].text, cases[i].value), cases[i].found, "%s", cases[i].text);
}

Test(pattern, is_found_at_each_place_of_a_long_value)
{
    for (int at = 1; at < 300; at++) {
        char value[512];

        (void)snprintf(value, sizeof value, "%*s€€x%*s", at, "", at % 2 * 100, "");
        cr_assert_eq(finds("€{2}x", value), 1, "%d", at);
        cr_assert_eq(finds("[^€ ]\\s*$", value), 1, "%d", at);
        cr_assert_eq(finds("^€|^x|€{3}", value), 0, "%d", at);
    }
}

Test(pattern, takes_lists_up_to_its_limit)
{
    static char text[QUERY_PATTERN_MAX + 2] = "^(";
    size_t size = 2;

    for (int i = 0; size < QUERY_PATTERN_MAX - 20; i++)
        size += (size_t)snprintf(text + size, 20, "web\\-%d|", i);
    memcpy(text + size - 1, ")$", 3);
    cr_assert_eq(finds(text, "web-6000"), 1);
    cr_assert_eq(finds(text, "web-60000"), 0);
    memset(text, 'a', QUERY_PATTERN_MAX + 1);
    cr_assert_eq(finds(text, "a"), -1);
    cr_assert(strstr(err_detail(), "limit of 65536 bytes"));
}

Test(pattern, ends_at_a_limit_that_it_names)
{
    static char value[1 << 20];

    memset(value, 'a', 40);
    cr_assert_eq(finds("(a+)+[^a]", value), -1);
    cr_assert(strstr(err_detail(), "100000 steps"));
    /* Few steps from each place, but each reads to the end: 10^12 bytes in all. */
    memset(value, 'a', sizeof value - 1);
    cr_assert_eq(finds("(?=a*+$)(?=a*+$)a[^a]", value), -1);
    cr_assert(strstr(err_detail(), "250 ms"), "%s", err_detail());
}

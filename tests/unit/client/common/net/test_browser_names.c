#include <string.h>

#include <criterion/criterion.h>

#include "client/common/net/browser_names.h"

Test(browser_names, refuses_what_would_permit_too_much_or_is_mistyped)
{
    static const char *const cases[][2] = {
        {"0.0.0.0/0", "too wide"},          {"::/0", "too wide"},
        {"10.0.0.0/7", "too wide"},         {"*.example.com", "is not a network"},
        {".example", "is not a network"},   {"10.0.0", "is not a network"},
        {"10.0.0.300", "is not a network"}, {"10.0.0.0/33", "is not a network"},
        {"a;DNS:com", "is not a network"},  {"lan, edge.lan", "excludes its subdomain"}};
    struct browser_names names;

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_eq(browser_names_parse(cases[i][0], &names), ERR_INVALID, "%s", cases[i][0]);
        cr_assert_not_null(strstr(err_detail(), cases[i][1]), "%s", err_detail());
    }
}

Test(browser_names, has_a_limit)
{
    char text[2 * BROWSER_NAMES_MAX + 3] = "";
    struct browser_names names;

    for (size_t i = 0; i <= BROWSER_NAMES_MAX; i++) {
        cr_assert_eq(browser_names_parse(text, &names), ERR_OK);
        cr_assert_eq(names.domain_count, i);
        text[2 * i] = 'a';
        text[2 * i + 1] = ',';
    }
    cr_assert_eq(browser_names_parse(text, &names), ERR_INVALID);
}

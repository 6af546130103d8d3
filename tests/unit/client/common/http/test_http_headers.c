#include "client/common/http/http_headers.h"

#include <criterion/criterion.h>

Test(http_headers, a_name_matches_whole_and_in_any_case)
{
    struct slice head = slice_from_text("HTTP/1.1 200 OK\r\nAb: 1\r\na:\t2 3 \nEmpty:\r\nLast: 4");

    cr_assert(slice_is(http_headers_find(head, "A"), "2 3"));
    cr_assert(slice_is(http_headers_find(head, "last"), "4"));
    cr_assert(http_headers_has(head, "Empty") && !http_headers_has(head, "Emp"));
    cr_assert_eq(http_headers_find((struct slice){0}, "A").size, 0);
}

Test(http_headers, retry_after_is_a_number_or_a_date_on_the_clock_of_the_server)
{
    static const struct {
        const char *headers;
        uint32_t wait_s;
    } cases[] = {
        {"Retry-After: 30", 30},
        {"Retry-After: 99999999999999999999999", UINT32_MAX},
        {"Retry-After: Sat, 01 Jan 2000 00:00:20 GMT\r\nDate: Fri, 31 Dec 1999 23:59:50 GMT", 30},
        {"Retry-After: Fri, 31 Dec 1999 23:59:50 GMT\r\nDate: Sat, 01 Jan 2000 00:00:20 GMT", 0},
        {"Retry-After: Sat, 01 Jan 2000 00:00:20 GMT", 0},
        {"Retry-After: Fri, 31 Dec 1999", 0},
        {"Retry-After: soon", 0},
        {"", 0},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_expect_eq(http_headers_retry_after_s(slice_from_text(cases[i].headers)), cases[i].wait_s,
                     "%s", cases[i].headers);
}

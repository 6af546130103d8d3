#include <stdio.h>

#include <criterion/criterion.h>

#include "node/api/http/http_redirect.h"

#define BROWSER "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"

/* The value of Location, or "" if there is no redirect. Static. */
static const char *location(const char *method, const char *host, const char *accept)
{
    static char response[HTTP_REDIRECT_MAX];
    char request[2048], *value;

    (void)snprintf(request, sizeof request,
                   "%s /query?p=secret HTTP/1.1\r\nHOST: %s\r\nAccept: %s\r\n\r\n", method, host,
                   accept);
    if (http_redirect_format(slice_from_text(request), response) == 0)
        return "";
    value = strstr(response, "Location: ") + strlen("Location: ");
    value[strcspn(value, "\r")] = '\0';
    return value;
}

Test(http_redirect, sends_a_browser_to_the_same_port_without_its_query)
{
    cr_assert_str_eq(location("GET", "10.0.0.1:7401", BROWSER), "https://10.0.0.1:7401/");
    cr_assert_str_eq(location("GET", "[fd00::1]:7401", BROWSER), "https://[fd00::1]:7401/");
    cr_assert_str_eq(location("GET", "edge-1.lan", BROWSER), "https://edge-1.lan:80/");
}

Test(http_redirect, leaves_programs_their_error)
{
    cr_assert_str_empty(location("GET", "edge:7401", "*/*"));
    cr_assert_str_empty(location("GET", "edge:7401", "text/html, image/gif, image/jpeg, */*"));
    cr_assert_str_empty(location("POST", "edge:7401", BROWSER));
}

Test(http_redirect, repeats_only_a_host_and_a_port)
{
    static const char *const hosts[] = {"",     "a@b", "a/b",  "a\nSet-Cookie: b",
                                        "a b",  "a:",  "a:b",  ":1",
                                        "[::1", "[]",  "a\\b", "a:1:2"};
    char too_long[1000] = "";

    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        cr_assert_str_empty(location("GET", hosts[i], BROWSER), "%s", hosts[i]);
    memset(too_long, 'a', sizeof too_long - 1);
    cr_assert_str_empty(location("GET", too_long, BROWSER));
}

Test(http_redirect, does_not_use_a_header_that_is_cut_off)
{
    struct slice request =
        slice_from_text("GET / HTTP/1.1\r\nAccept: " BROWSER "\r\nHost: ab:1\r\n");
    char response[HTTP_REDIRECT_MAX];

    cr_assert_gt(http_redirect_format(request, response), 0);
    while (request.size-- > 0)
        cr_assert_eq(http_redirect_format(request, response), 0);
}

#include <criterion/criterion.h>

#include "node/rules/notify/notifier_http.h"

Test(notifier_http, reads_urls)
{
    static const char *const wrong[] = {
        "",           "host:9093",      "http://",     "http://a:0",
        "http://a:x", "http://a:70000", "http://[::1", "http://a/ b",
        "ftp://a/bc", "http://u:p@a",   "http://a?b",  "http://a:1x"};
    struct notifier_url url;

    cr_assert_eq(notifier_http_url(slice_from_text("https://[::1]:9093/am/"), &url), ERR_OK);
    cr_assert(url.tls && url.port == 9093 && strcmp(url.host, "::1") == 0);
    cr_assert(slice_equal(url.authority, slice_from_text("[::1]:9093")));
    cr_assert(slice_equal(url.path, slice_from_text("/am")));
    cr_assert_eq(notifier_http_url(slice_from_text("http://a"), &url), ERR_OK);
    cr_assert(!url.tls && url.port == 80 && url.path.size == 0);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        cr_expect_eq(notifier_http_url(slice_from_text(wrong[i]), &url), ERR_INVALID, "%s",
                     wrong[i]);
}

Test(notifier_http, credentials_must_be_complete)
{
    static const struct options_alertmanager cases[] = {
        {.user = "me"},
        {.password_file = "/dev/null"},
        {.user = "me", .password_file = "a", .token_file = "b"},
        {.token_file = "/dev/null"}};
    struct notifier_url url;
    struct bytes head = {0};

    cr_assert_eq(notifier_http_url(slice_from_text("http://a"), &url), ERR_OK);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_expect_eq(notifier_http_head(&cases[i], &url, 0, &head), ERR_INVALID, "%zu", i);
    bytes_fini(&head);
}

static uint32_t wait_s;

static enum err check(const char *text, bool is_complete)
{
    return notifier_http_check(slice_from_text(text), is_complete, &wait_s);
}

Test(notifier_http, only_rejected_alerts_are_not_retried)
{
    cr_expect_eq(check("HTTP/1.1 20", false), ERR_END);
    cr_expect_eq(check("HTTP/1.1 20", true), ERR_IO);
    cr_expect_eq(check("HTTP/1.1 401 \r\n\r\n", true), ERR_IO);
    cr_expect_eq(check("SSH-2.0-OpenSSH", false), ERR_IO);
    cr_expect_eq(check("HTTP/1.1 400 \r\n\r\nbad", true), ERR_INVALID);
    cr_expect_str_eq(err_detail(), "HTTP status 400: bad");
}

Test(notifier_http, a_page_is_not_an_acknowledgment)
{
    static const struct {
        const char *text;
        enum err so_far, at_the_end;
    } cases[] = {
        {"200 OK\r\ncontent-length: 0\r\n\r\n", ERR_OK, ERR_OK},
        {"204 \r\n\r\n", ERR_OK, ERR_OK},
        {"202 \r\n\r\n", ERR_END, ERR_OK},
        {"200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", ERR_OK, ERR_OK},
        {"200 OK\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}", ERR_OK, ERR_OK},
        {"200 OK\r\nContent-Length: 0\r\n", ERR_END, ERR_IO},
        {"200 OK\r\nContent-Length: 6\r\n\r\n<html>", ERR_IO, ERR_IO},
        {"200 OK\r\nContent-Length: 6\r\n\r\n", ERR_END, ERR_IO},
        {"100 Continue\r\n\r\n", ERR_END, ERR_IO},
        {"100 Continue\r\n\r\nHTTP/1.1 103 \r\nLink: </a>\r\n\r\nHTTP/1.1 204 \r\n\r\n", ERR_OK,
         ERR_OK},
        {"200 OK\r\nTransfer-Encoding: chunked\r\n\r\n00000006\r\n<html>\r\n", ERR_IO, ERR_IO},
        {"200 OK\r\nTransfer-Encoding: chunked\r\n\r\n00000000\r\n\r\n", ERR_OK, ERR_OK},
        {"200 OK\r\n\r\nOK", ERR_END, ERR_IO},
        {"200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", ERR_END, ERR_IO},
        {"200 OK\r\nTransfer-Encoding: chunked\r\n\r\n6\r\n<html>\r\n", ERR_IO, ERR_IO},
    };
    char text[200];

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        (void)snprintf(text, sizeof text, "HTTP/1.1 %s", cases[i].text);
        cr_expect_eq(check(text, false), cases[i].so_far, "%s", text);
        cr_expect_eq(check(text, true), cases[i].at_the_end, "%s", text);
    }
}

Test(notifier_http, a_failure_has_its_whole_reason)
{
    cr_expect_eq(check("HTTP/1.1 400 \r\n\r\n\"invalid annotations: invalid name "
                       "\\\"runbook url\\\"\"\x1b\n",
                       true),
                 ERR_INVALID);
    cr_expect_not_null(strstr(err_detail(), "runbook url\\\"\"?"), "%s", err_detail());
    cr_expect_eq(check("HTTP/1.1 302 \r\nLocation: https://sso/login?key=1\r\n\r\n", true), ERR_IO);
    cr_expect_str_eq(strstr(err_detail(), "https:"), "https://sso/login");
    cr_expect_eq(check("HTTP/1.1 429 \r\nRetry-After: 30\r\n\r\n", true), ERR_IO);
    cr_expect_eq(wait_s, 30);
    cr_expect_eq(check("HTTP/1.1 503 \r\nRetry-After: Fri, 31 Dec 1999\r\n\r\n", true), ERR_IO);
    cr_expect_eq(wait_s, 0);
}

Test(notifier_http, retry_after_may_be_a_date_on_the_clock_of_the_server)
{
    static const struct {
        const char *headers;
        uint32_t wait_s;
    } cases[] = {
        {"Sat, 01 Jan 2000 00:00:20 GMT\r\nDate: Fri, 31 Dec 1999 23:59:50 GMT", 30},
        {"Fri, 31 Dec 1999 23:59:50 GMT\r\nDate: Sat, 01 Jan 2000 00:00:20 GMT", 0},
        {"Sat, 01 Jan 2000 00:00:20 GMT", 0},
        {"soon", 0},
    };
    char text[200];

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        (void)snprintf(text, sizeof text, "HTTP/1.1 503 \r\nRetry-After: %s\r\n\r\n",
                       cases[i].headers);
        cr_expect_eq(check(text, true), ERR_IO, "%s", text);
        cr_expect_eq(wait_s, cases[i].wait_s, "%s", text);
    }
}

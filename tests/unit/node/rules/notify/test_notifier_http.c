#include <criterion/criterion.h>

#include "node/rules/notify/notifier_http.h"
#include "tests/support/http_response.h"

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
    struct notifier_request request = {.url = {0}};

    cr_assert_eq(notifier_http_url(slice_from_text("http://a"), &url), ERR_OK);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_expect_eq(notifier_http_prepare(&cases[i], &url, &request), ERR_INVALID, "%zu", i);
    notifier_http_wipe(&request);
}

static enum err check(const char *text)
{
    struct http_transfer_response response = http_response_of(slice_from_text(text));

    return notifier_http_check(&response);
}

Test(notifier_http, only_rejected_alerts_are_not_retried)
{
    cr_expect_eq(check("401 \r\n\r\n"), ERR_IO);
    cr_expect_eq(check("429 \r\n\r\n"), ERR_IO);
    cr_expect_eq(check("400 \r\n\r\nbad"), ERR_INVALID);
    cr_expect_str_eq(err_detail(), "HTTP status 400: bad");
}

Test(notifier_http, a_page_is_not_an_acknowledgment)
{
    cr_expect_eq(check("200 OK\r\ncontent-length: 0\r\n\r\n"), ERR_OK);
    cr_expect_eq(check("202 \r\n\r\n"), ERR_OK);
    cr_expect_eq(check("200 OK\r\nContent-Type: application/json\r\n\r\n{}"), ERR_OK);
    cr_expect_eq(check("200 OK\r\n\r\n<html>"), ERR_IO);
    cr_expect_eq(check("200 OK\r\n\r\nOK"), ERR_IO);
    cr_expect_eq(notifier_http_check(&(struct http_transfer_response){
                     .status = 200, .body = {"", 0}, .is_cut = true}),
                 ERR_IO);
}

Test(notifier_http, a_failure_has_its_whole_reason)
{
    cr_expect_eq(
        check("400 \r\n\r\n\"invalid annotations: invalid name \\\"runbook url\\\"\"\x1b\n"),
        ERR_INVALID);
    cr_expect_not_null(strstr(err_detail(), "runbook url\\\"\"?"), "%s", err_detail());
    cr_expect_eq(check("302 \r\nLocation: https://sso/login?key=1\r\n\r\n"), ERR_IO);
    cr_expect_str_eq(strstr(err_detail(), "https:"), "https://sso/login");
}

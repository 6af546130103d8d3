#include <criterion/criterion.h>

#include "node/ruler/notifier_http.h"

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

Test(notifier_http, only_rejected_alerts_are_not_retried)
{
    cr_expect_eq(notifier_http_judge(slice_from_text("HTTP/1.1 20")), ERR_END);
    cr_expect_eq(notifier_http_judge(slice_from_text("HTTP/1.0 202 ")), ERR_OK);
    cr_expect_eq(notifier_http_judge(slice_from_text("HTTP/1.1 401 ")), ERR_IO);
    cr_expect_eq(notifier_http_judge(slice_from_text("SSH-2.0-OpenSSH")), ERR_IO);
    cr_expect_eq(notifier_http_judge(slice_from_text("HTTP/1.1 400 \r\n\r\nbad")), ERR_INVALID);
    cr_expect_str_eq(err_detail(), "HTTP status 400: bad");
}

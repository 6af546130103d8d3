#include <criterion/criterion.h>

#include "client/common/net/proxy.h"

static struct proxy proxy;

static enum err parse(const char *url)
{
    return proxy_parse(slice_from_text(url), &proxy);
}

Test(proxy, a_url_has_a_host_a_port_and_perhaps_a_login)
{
    cr_assert_eq(parse("http://[fd00::1]:3128/"), ERR_OK);
    cr_assert_str_eq(proxy.host, "fd00::1");
    cr_assert_eq(proxy.port, 3128);
    cr_assert_str_eq(proxy.login, "");
    cr_assert_eq(parse("http://ann@out:1"), ERR_OK);
    cr_assert_str_eq(proxy.login, "ann:");
    cr_assert_not(proxy.has_password);
    cr_assert_eq(parse("http://AD%5Cann:p@s%2Fs@out:65535"), ERR_OK);
    cr_assert_str_eq(proxy.host, "out");
    cr_assert_str_eq(proxy.login, "AD\\ann:p@s/s");
    cr_assert(proxy.has_password);
}

Test(proxy, a_bad_url_is_refused_and_not_quoted)
{
    static const char *const bad[] = {"",
                                      "out:1",
                                      "http://",
                                      "http:///",
                                      "https://a:hunter@out:1",
                                      "http://a:hunter@out",
                                      "http://out:0",
                                      "http://out:65536",
                                      "http://out:1x",
                                      "http://:1",
                                      "http://::1:1",
                                      "http://[::1:1",
                                      "http://[]:1",
                                      "http://out:1/path",
                                      "http://a:hunter 2@out:1",
                                      "http://a:hunter%@out:1",
                                      "http://a:hunter%00@out:1",
                                      "http://a:hunter@"};

    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        cr_assert_eq(parse(bad[i]), ERR_INVALID, "%s", bad[i]);
        cr_assert_null(strstr(err_detail(), "hunter"));
    }
}

Test(proxy, a_request_names_the_server_and_nothing_can_be_added_to_it)
{
    struct bytes out = {0};

    cr_assert_eq(parse("http://ann:secret@out:1"), ERR_OK);
    cr_assert_eq(proxy_put_request(&proxy, "hq\r\nX: y", 1, &out), ERR_IO);
    cr_assert_eq(proxy_put_request(&proxy, "fd00::2", 443, &out), ERR_OK);
    cr_assert(
        slice_is(bytes_text(&out),
                 "CONNECT [fd00::2]:443 HTTP/1.1\r\nHost: [fd00::2]:443\r\n"
                 "User-Agent: millrace\r\nProxy-Authorization: Basic YW5uOnNlY3JldA==\r\n\r\n"));
    bytes_fini(&out);
}

Test(proxy, a_tunnel_opens_with_the_last_byte_of_a_success)
{
    static const char *const good[] = {
        "HTTP/1.1 200 Connection established\r\n\r\n", "HTTP/1.0 204\n\n",
        "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n"};

    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        struct proxy_reply reply = {0};

        for (const char *at = good[i]; *at != '\0'; at++)
            cr_assert_eq(proxy_take_reply(&reply, &proxy, 1, (struct slice){at, 1}),
                         at[1] != '\0' ? ERR_END : ERR_OK);
    }
}

Test(proxy, any_other_reply_says_what_to_do)
{
    static const char *const cases[][2] = {{"HTTP/1.1 403 Forbidden", "acl SSL_ports port 7400"},
                                           {"HTTP/1.1 407 ", "requires a user"},
                                           {"HTTP/1.1 503 ", "resolves the name"},
                                           {"HTTP/1.1 302 ", "status 302"},
                                           {"SSH-2.0-OpenSSH", "not respond with HTTP"},
                                           {"HTTP/1.1 000 ", "not respond with HTTP"},
                                           {"HTTP/1.1 200 OK\r\n\r\n<html>", "no Millrace node"}};
    struct proxy_reply reply;
    enum err err;

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        reply = (struct proxy_reply){0};
        cr_assert_eq(proxy_take_reply(&reply, &proxy, 7400, slice_from_text(cases[i][0])), ERR_IO);
        cr_assert(strstr(err_detail(), cases[i][1]) && strstr(err_detail(), PROXY_TEXT), "%s",
                  err_detail());
    }
    reply = (struct proxy_reply){0};
    do
        err = proxy_take_reply(&reply, &proxy, 1, slice_from_text("HTTP/1.1 100 Continue\r\n\r\n"));
    while (err == ERR_END);
    cr_assert_eq(reply.size, PROXY_REPLY_MAX + 1);
}

#include "client/common/uplink/uplink_document.h"

#include <criterion/criterion.h>
#include <stdio.h>

static enum err parse(const char *to, const char *token)
{
    struct yaml_config *yaml = yaml_config_new();
    struct uplink_document uplink;
    char text[512];
    enum err err;

    (void)snprintf(text, sizeof text,
                   "{database: d, center: c, ca: -----BEGIN CERTIFICATE-----, to: '%s', token: %s}",
                   to, token);
    err = uplink_document_parse(yaml, "uplinks/hq", slice_from_text(text), &uplink);
    if (err == ERR_OK) {
        cr_assert_str_eq(uplink.name, "hq");
        cr_assert_str_eq(uplink.secret, "secrets/uplink-hq");
        cr_assert_eq(uplink.keys.deletes, UPLINK_DELETES_EXCEPT_PRUNING);
    }
    yaml_config_free(yaml);
    return err;
}

Test(uplink_document, addresses_are_hosts_and_never_sockets_or_urls)
{
    const char *good[] = {"hq", "hq.example.com:7400", "[::1]:65535, 10.0.0.1,[::1]"};
    const char *bad[] = {"",       "/a.sock",       "a,/a.sock", "a,",   ",a",
                         "a:",     "a:0",           "a:65536",   "a:7x", "[::1",
                         "[::1]7", "http://u:pw@a", "a b",       ":7400"};

    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        cr_expect_eq(parse(good[i], "{secret: uplink-hq}"), ERR_OK, "%s", err_detail());
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        cr_expect_eq(parse(bad[i], "{secret: uplink-hq}"), ERR_INVALID, "%s", bad[i]);
        cr_expect_null(strstr(err_detail(), "pw"));
    }
}

Test(uplink_document, the_token_is_a_secret_of_uplinks_and_is_never_quoted)
{
    const char *bad[] = {"mrt_0123", "{secret: mrt_0123}", "{secret: uplink-a/../b}", "{}",
                         "[uplink-hq]"};

    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        cr_expect_eq(parse("hq", bad[i]), ERR_INVALID, "%s", bad[i]);
        cr_expect_null(strstr(err_detail(), "mrt_"));
    }
}

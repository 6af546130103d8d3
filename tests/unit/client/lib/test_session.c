/*
 * Addresses as people write them, and how names are looked up.
 */
#include <criterion/criterion.h>
#include <netdb.h>
#include <string.h>

#include "client/lib/session.h"

static enum err parse(const char *text, struct session_address *ret_address)
{
    return session_address_parse(text, strlen(text), 7400, ret_address);
}

Test(session, takes_hosts_with_and_without_ports)
{
    static const struct {
        const char *text, *host;
        uint16_t port;
    } good[] = {
        {"10.0.0.1", "10.0.0.1", 7400}, {"10.0.0.1:7410", "10.0.0.1", 7410},
        {"edge-1:1", "edge-1", 1},      {"[::1]:65535", "::1", 65535},
        {"[fe80::1]", "fe80::1", 7400}, {"::1", "::1", 7400},
        {"/run/a:1", "/run/a:1", 7400},
    };

    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        struct session_address address;

        cr_assert_eq(parse(good[i].text, &address), ERR_OK, "%s: %s", good[i].text, err_detail());
        cr_assert_str_eq(address.host, good[i].host);
        cr_assert_eq(address.port, good[i].port, "%s", good[i].text);
    }
}

Test(session, refuses_what_is_no_address)
{
    static const char *const bad[] = {"",        ":7400", "host:", "host:0", "host:65536",
                                      "host:7a", "[::1",  "[]:1",  "[::1]x"};
    char longer[SESSION_HOST_MAX + 1];
    struct session_address address;

    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        cr_assert_eq(parse(bad[i], &address), ERR_INVALID, "\"%s\" was taken", bad[i]);
    memset(longer, 'h', sizeof longer);
    cr_assert_eq(session_address_parse(longer, sizeof longer, 7400, &address), ERR_INVALID);
}

static int asked_flags = -1;

/* No name is known here. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *req,
                struct addrinfo **pai)
{
    (void)name;
    (void)service;
    (void)pai;
    asked_flags = req->ai_flags;
    return EAI_NONAME;
}

static void on_closed(void *ctx, struct session *session)
{
    (void)ctx;
    (void)session;
}

Test(session, asks_for_addresses_that_this_machine_can_use)
{
    static const struct session_events events = {.on_closed = on_closed};
    const struct session_address address = {.host = "edge-1", .port = 7400};
    struct session *session;
    uv_loop_t loop;

    cr_assert_eq(uv_loop_init(&loop), 0);
    session = session_new(&loop, &address, NULL, &events);
    session_open(session, uv_hrtime());
    cr_assert_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    cr_assert_eq(asked_flags, AI_ADDRCONFIG);
    session_free(session);
    cr_assert_eq(uv_loop_close(&loop), 0);
}

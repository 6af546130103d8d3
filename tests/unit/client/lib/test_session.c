/*
 * Addresses as people write them, and how names are looked up.
 */
#include <criterion/criterion.h>
#include <netdb.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/lib/session.h"
#include "client/millrace.h"
#include "storage/base/clk.h"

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
static atomic_bool is_silent;
static atomic_uint first_delay_us;

/* No name is known here. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *req,
                struct addrinfo **pai)
{
    (void)name;
    (void)service;
    (void)pai;
    asked_flags = req->ai_flags;
    (void)usleep(atomic_exchange(&first_delay_us, 0));
    while (is_silent)
        (void)usleep(1000);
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

Test(session, a_lookup_outlasts_silent_dns_servers_and_is_named_when_it_is_late)
{
    static const struct session_events events = {.on_closed = on_closed};
    const struct session_address address = {.host = "edge-1", .port = 7400};
    const uint64_t start_ns = uv_hrtime(), second_ns = NS_PER_S;
    struct session *session;
    uv_loop_t loop;

    is_silent = true;
    cr_assert_eq(uv_loop_init(&loop), 0);
    session = session_new(&loop, &address, NULL, &events);
    session_open(session, start_ns);
    session_tick(session, start_ns + 29 * second_ns);
    cr_assert_eq(session_failures(session), 0);
    cr_assert_gt(session_opening_ns(session), start_ns + 29 * second_ns);
    session_tick(session, start_ns + 31 * second_ns);
    cr_assert_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);

    session_open(session,
                 start_ns + 3600 * second_ns); /* A retry extends no wait, and hides no reason. */
    cr_assert_eq(session_opening_ns(session), 0);
    session_time_out(session, "connect-timeout");
    cr_assert_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    cr_assert_str_eq(session_why(session),
                     "edge-1:7400: cannot resolve the hostname: no response from DNS within 30 s");
    is_silent = false;
    session_free(session);
    cr_assert_eq(uv_loop_close(&loop), 0);
}

Test(session, a_lookup_does_not_count_against_connect_timeout)
{
    struct millrace *m;

    first_delay_us = 1000 * 1000;
    cr_assert_eq(millrace_connect("millrace://edge-1?connect-timeout=500ms", &m),
                 MILLRACE_UNAVAILABLE);
    cr_assert(strstr(millrace_last_error(NULL), gai_strerror(EAI_NONAME)), "%s",
              millrace_last_error(NULL));
}

Test(session, a_failure_to_connect_names_the_step_and_its_limit)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    socklen_t size = sizeof address;
    struct millrace *m;
    char url[64];

    cr_assert(bind(listener, (struct sockaddr *)&address, size) == 0 && listen(listener, 1) == 0 &&
              getsockname(listener, (struct sockaddr *)&address, &size) == 0);
    (void)snprintf(url, sizeof url, "millrace://127.0.0.1:%u?connect-timeout=1s",
                   ntohs(address.sin_port));
    cr_assert_eq(millrace_connect(url, &m), MILLRACE_UNAVAILABLE);
    cr_assert(strstr(millrace_last_error(NULL), "no response to HELLO within connect-timeout"),
              "%s", millrace_last_error(NULL));
    cr_assert_eq(close(listener), 0);
}

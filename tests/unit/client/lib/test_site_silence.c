/*
 * A client whose nodes are frozen, slow or cut off. Its clock moves only when the test moves it, so
 * a client that needs more time than it is given hangs, however busy the machine is.
 */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/lib/session.h"
#include "client/millrace.h"
#include "storage/base/clk.h"
#include "tests/support/fake_site.h"

enum { SHARDS = 4, SERIES = 20, STEP_MS = 50 };

static _Atomic uint64_t clock_ns = UINT64_C(1000000000000), readings;
static struct fake_site *site;
static struct millrace *client;
static uint32_t rows;

/* Replaces libuv's for the library. The loop's timers keep to the real clock. */
uint64_t uv_hrtime(void)
{
    readings++;
    return clock_ns;
}

static void tear_down(void)
{
    if (client != NULL)
        (void)millrace_close(client);
    fake_site_stop(site);
}

TestSuite(site_silence, .fini = tear_down, .timeout = 120);

static struct millrace_counts counts(void)
{
    struct millrace_counts result;

    millrace_counts(client, &result);
    return result;
}

static bool is_stored(void)
{
    return counts().rows_acknowledged == rows;
}

/* Move the clock in steps. The client gets some ticks for each, unless it is done. */
static void advance(uint32_t ms, bool (*is_done)(void))
{
    for (uint32_t at = 0; at <= ms; at += STEP_MS) {
        uint64_t until = readings + 4;

        while (readings < until && !is_done())
            (void)usleep(1000);
        if (at < ms)
            clock_ns += STEP_MS * NS_PER_MS;
    }
}

/* Retries need a few ms. This takes far too long to reach any timeout. */
static void creep_until(bool (*is_done)(void))
{
    while (!is_done()) {
        clock_ns += 100 * NS_PER_US;
        (void)usleep(2000);
    }
}

static void write_rows(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++, rows++) {
        char host[16];
        struct millrace_value value = millrace_int("n", rows);
        uint32_t series;

        (void)snprintf(host, sizeof host, "h%u", (unsigned)i);
        cr_assert_eq(
            millrace_series(client, "cpu", &(struct millrace_tag){"host", host}, 1, &series),
            MILLRACE_OK);
        cr_assert_eq(millrace_write(client, series, rows, &value, 1), MILLRACE_OK);
    }
}

static void set_leader(uint64_t server)
{
    for (uint32_t shard = 0; shard < SHARDS; shard++)
        fake_site_set_leader(site, shard, server);
}

static void open_client(const char *nodes)
{
    struct millrace_options options = {.nodes = nodes, .batch_rows = 1};

    cr_assert_eq(millrace_open(&options, &client), MILLRACE_OK, "%s", millrace_last_error(NULL));
}

/* The client is connected to both nodes, and knows that node 1 leads. */
static void start_connected(void)
{
    site = fake_site_start(2, SHARDS, NULL);
    set_leader(2);
    open_client(fake_site_nodes(site));
    for (uint64_t server = 2; server >= 1; server--) {
        set_leader(server);
        write_rows(SERIES);
        creep_until(is_stored);
        write_rows(SERIES); /* These take no time, so that the round trip is 0. */
        while (!is_stored())
            (void)usleep(1000);
    }
}

/* The client is given only the address of node 1. */
static void start_at_node_1(void)
{
    char first[32];

    site = fake_site_start(2, SHARDS, NULL);
    (void)snprintf(first, sizeof first, "%.*s", (int)strcspn(fake_site_nodes(site), ","),
                   fake_site_nodes(site));
    open_client(first);
    write_rows(SERIES);
    creep_until(is_stored);
}

Test(site_silence, all_shards_leave_a_frozen_leader_after_one_election_timeout)
{
    start_connected();
    fake_site_freeze(site, 1);
    set_leader(2);
    write_rows(1);
    advance(500, is_stored);
    while (!is_stored())
        (void)usleep(1000);
    clock_ns += 200 * NS_PER_MS; /* That is too short for a wait of each shard. */
    write_rows(SERIES);
    while (!is_stored())
        (void)usleep(1000);
    for (uint32_t row = 0; row < rows; row++)
        cr_assert_eq(fake_site_stored(site, row), 1);
}

Test(site_silence, a_leader_that_is_late_but_not_replaced_gets_no_batch_twice)
{
    struct millrace_counts before;
    uint64_t topologies;

    start_connected();
    before = counts();
    topologies = fake_site_counts(site).topologies;
    fake_site_freeze(site, 1);
    write_rows(SERIES);
    advance(2900, is_stored);
    cr_assert_eq(counts().retries, before.retries);
    cr_assert_eq(counts().reconnects, before.reconnects);
    while (fake_site_counts(site).topologies == topologies)
        (void)usleep(1000);
    cr_assert_leq(fake_site_counts(site).topologies - topologies, 30);
    fake_site_kill(site, 1);
    set_leader(2);
    advance(100, is_stored);
    creep_until(is_stored);
}

Test(site_silence, writes_go_on_when_the_only_known_node_is_cut_off)
{
    start_at_node_1();
    fake_site_isolate(site, 1);
    set_leader(2);
    write_rows(SERIES);
    advance(1000, is_stored);
    creep_until(is_stored);
    cr_assert_eq(counts().rows_failed, 0);
}

/* ---- Calls --------------------------------------------------------------------------------- */

static _Atomic int call_code = -1;

/* Nodes take turns, so one of two queries goes to each. */
static void *query_twice(void *arg)
{
    enum millrace_code code = MILLRACE_OK;

    for (int i = 0; i < 2 && code == MILLRACE_OK; i++) {
        struct millrace_result *result = NULL;

        code = millrace_query(client, &(struct millrace_query){.table = "cpu"}, &result);
        millrace_result_free(result);
    }
    call_code = (int)code;
    return arg;
}

static bool has_returned(void)
{
    return call_code >= 0;
}

static void expect_within(uint32_t ms, void *(*call)(void *arg))
{
    pthread_t thread;

    cr_assert_eq(pthread_create(&thread, NULL, call, NULL), 0);
    advance(ms, has_returned);
    creep_until(has_returned);
    cr_assert_eq(pthread_join(thread, NULL), 0);
    cr_assert_eq(call_code, MILLRACE_OK);
}

Test(site_silence, a_query_leaves_a_frozen_node_before_its_connection_times_out)
{
    start_connected();
    fake_site_freeze(site, 1);
    expect_within(2000, query_twice);
    cr_assert_eq(counts().reconnects, 0);
}

Test(site_silence, queries_go_on_when_the_only_known_node_is_cut_off)
{
    start_at_node_1();
    fake_site_isolate(site, 1);
    set_leader(2);
    expect_within(1000, query_twice);
}

static void *declare_field(void *arg)
{
    struct millrace_value value = millrace_int("n", rows);
    uint32_t series;

    cr_assert_eq(millrace_series(client, "disk", NULL, 0, &series), MILLRACE_OK);
    call_code = (int)millrace_write(client, series, 1, &value, 1);
    return arg;
}

Test(site_silence, a_call_that_is_rejected_again_goes_to_a_node_that_was_not_given)
{
    start_at_node_1();
    fake_site_isolate(site, 1);
    set_leader(2);
    expect_within(1000, declare_field);
    rows++;
    advance(1000, is_stored);
    creep_until(is_stored);
}

/* ---- A slow link --------------------------------------------------------------------------- */

static enum err accept_node(void *ctx, struct session *session,
                            const struct message_hello_ok *hello)
{
    (void)ctx, (void)session, (void)hello;
    return ERR_OK;
}

static void ignore_close(void *ctx, struct session *session)
{
    (void)ctx, (void)session;
}

Test(site_silence, a_round_trip_of_three_seconds_is_neither_a_timeout_nor_silence)
{
    static const struct session_events events = {.on_ready = accept_node,
                                                 .on_closed = ignore_close};
    const uint64_t trip_ns = 3100 * (uint64_t)NS_PER_MS;
    struct session_address address;
    struct session *session;
    const char *node;
    uv_loop_t loop;

    site = fake_site_start(1, 1, NULL);
    node = fake_site_nodes(site);
    cr_assert_eq(session_address_parse(node, strlen(node), 0, &address), ERR_OK);
    cr_assert_eq(uv_loop_init(&loop), 0);
    session = session_new(&loop, &address, NULL, &events);
    session_open(session, clock_ns);
    clock_ns += trip_ns;
    session_tick(session, clock_ns);
    (void)uv_run(&loop, UV_RUN_ONCE); /* TCP connects, and HELLO leaves. */
    clock_ns += 2 * trip_ns;          /* A proxy has yet to connect to the node. */
    session_tick(session, clock_ns);
    while (!session_is_ready(session) && !session_is_closed(session))
        (void)uv_run(&loop, UV_RUN_ONCE);
    cr_assert(session_is_ready(session), "%s", session_why(session));

    session_ping(session, clock_ns);
    cr_assert_eq(session_silence_ns(session, clock_ns + trip_ns), 0);
    cr_assert_gt(session_silence_ns(session, clock_ns + 2 * trip_ns + SESSION_PATIENCE_NS), 0);
    session_tick(session, clock_ns + 2 * trip_ns);
    cr_assert(session_is_ready(session), "%s", session_why(session));
    session_close(session, "the test has ended");
    cr_assert_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    session_free(session);
    cr_assert_eq(uv_loop_close(&loop), 0);
}

/*
 * Both ends of one encrypted connection in one loop: what conn.h promises holds with TLS too, and
 * who does without it goes on or is refused.
 */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "client/common/net/conn.h"
#include "client/common/net/tls_loop.h"
#include "storage/base/bytes.h"
#include "storage/base/metric.h"
#include "tests/support/certs.h"

struct end {
    struct conn conn;
    struct bytes got;
    uint8_t room[50000];
    size_t stop_at; /* Stop reading after so many bytes; 0: never. */
    size_t piece;   /* The most that one read takes; 0: all of `room`. */
    unsigned writes_done;
    enum err ended;           /* What end() was told; ERR_OK: it was not called. */
    enum err greeted;         /* What connected() was told. */
    bool connected, closed;   /* Whether connected() and closed() were called. */
    char why[ERR_DETAIL_MAX]; /* The detail of `ended` or `greeted`. */
};

static uv_loop_t loop;
static struct listener listener;
static struct end client, server;
static struct tls *node1, *node2;
static bool demand;
static enum tls_side side = TLS_FROM_NODE;

static struct end *end_of(struct conn *conn)
{
    return CONTAINER_OF(conn, struct end, conn);
}

static void room(struct conn *conn, uint8_t **ret_room, size_t *ret_size)
{
    *ret_room = end_of(conn)->room;
    *ret_size = end_of(conn)->piece > 0 ? end_of(conn)->piece : sizeof end_of(conn)->room;
}

static void read_bytes(struct conn *conn, const uint8_t *bytes, size_t size)
{
    struct end *of = end_of(conn);

    bytes_put(&of->got, bytes, size);
    if (of->stop_at > 0 && of->got.size >= of->stop_at)
        conn_read(conn, false);
}

static void end(struct conn *conn, enum err err)
{
    struct end *of = end_of(conn);

    of->ended = err;
    (void)snprintf(of->why, sizeof of->why, "%s", err_detail());
    if (err == ERR_VERSION)
        conn_try_write(conn, "no!", 3);
    conn_close(conn);
}

static void closed(struct conn *conn)
{
    cr_assert_eq(conn->queued_bytes, 0);
    end_of(conn)->closed = true;
}

static const struct conn_events events = {
    .room = room, .read = read_bytes, .end = end, .closed = closed};

static void connected(struct conn *conn, enum err err)
{
    struct end *of = end_of(conn);

    of->connected = true;
    of->greeted = err;
    if (err == ERR_OK)
        conn_read(conn, true);
    else
        (void)snprintf(of->why, sizeof of->why, "%s", err_detail());
}

static void connection_waits(struct listener *from)
{
    from->tls = node1;
    from->side = side;
    from->tls_demand = demand;
    conn_init(&server.conn, &loop, &events);
    cr_assert_eq(conn_accept(&server.conn, from), ERR_OK);
    conn_read(&server.conn, true);
    server.connected = true;
}

static void listener_closed(struct listener *of)
{
    (void)of;
}

static struct tls *open_tls(const char *name)
{
    char cert[16], key[16];
    struct tls_options options = {.files = {.ca = certs_path("ca.crt")}};
    struct tls *tls = NULL;

    (void)snprintf(cert, sizeof cert, "%s.crt", name);
    (void)snprintf(key, sizeof key, "%s.key", name);
    options.files.cert = certs_path(cert);
    options.files.key = certs_path(key);
    cr_assert_eq(tls_new(&options, &tls), ERR_OK, "%s", err_detail());
    return tls;
}

static void turn_until(const bool *condition)
{
    while (!*condition)
        (void)uv_run(&loop, UV_RUN_ONCE);
}

static void begin_to_connect_as(struct tls *tls)
{
    struct sockaddr_in address;

    cr_assert_eq(uv_ip4_addr("127.0.0.1", listener_port(&listener), &address), 0);
    conn_init(&client.conn, &loop, &events);
    cr_assert_eq(conn_encrypt(&client.conn, tls), ERR_OK);
    cr_assert_eq(conn_connect(&client.conn, (struct sockaddr *)&address, connected), ERR_OK);
}

static void connect_as(struct tls *tls)
{
    begin_to_connect_as(tls);
    turn_until(&client.connected);
    turn_until(&server.connected);
}

static void set_up(void)
{
    (void)signal(SIGPIPE, SIG_IGN); /* As every program does that uses conn.h. */
    (void)certs_open();
    certs_make("leaf n1 ca spiffe://a.example/site/s/node/1");
    certs_make("leaf n2 ca spiffe://a.example/site/s/node/2");
    node1 = open_tls("n1");
    node2 = open_tls("n2");
    cr_assert_eq(uv_loop_init(&loop), 0);
    cr_assert_eq(listener_open(&listener, &loop, "127.0.0.1", 0, false, connection_waits), ERR_OK);
}

static void tear_down(void)
{
    cr_assert(listener_close(&listener, listener_closed));
    conn_close(&client.conn);
    conn_close(&server.conn);
    cr_assert_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    cr_assert(client.closed);
    cr_assert(server.closed);
    cr_assert_eq(uv_loop_close(&loop), 0);
    bytes_fini(&client.got);
    bytes_fini(&server.got);
    tls_free(node1);
    tls_free(node2);
    certs_close();
}

TestSuite(conn_tls, .init = set_up, .fini = tear_down);

static void written(struct conn_write *write, enum err err)
{
    cr_assert_eq(err, ERR_OK, "%s", err_detail());
    end_of(CONTAINER_OF(write->request.handle, struct conn, tcp))->writes_done++;
}

Test(conn_tls, carries_all_parts_in_order_and_ends_cleanly)
{
    static uint8_t many[300001];
    static char head[] = "head";
    static struct conn_write writes[2];
    uv_buf_t parts[2] = {uv_buf_init(head, 4), uv_buf_init((char *)many, sizeof many)};
    const size_t size = 4 + sizeof many;

    for (size_t i = 0; i < sizeof many; i++)
        many[i] = (uint8_t)(i * 7 + (i >> 8));
    connect_as(node2);
    cr_assert_eq(client.greeted, ERR_OK, "%s", client.why);
    cr_assert_str_eq(conn_identity(&client.conn)->uri, "spiffe://a.example/site/s/node/1");
    for (unsigned i = 0; i < 2; i++)
        cr_assert_eq(conn_write(&client.conn, &writes[i], parts, 2, written), ERR_OK);
    cr_assert_eq(client.conn.queued_bytes, 2 * size, "done() comes in a later turn");
    cr_assert_eq(conn_finish(&client.conn), ERR_OK);
    turn_until(&server.closed);
    cr_assert_eq(server.ended, ERR_END, "%s", server.why);
    cr_assert_eq(conn_identity(&server.conn) == NULL, true, "freed with the connection");
    cr_assert_eq(server.got.size, 2 * size);
    for (unsigned i = 0; i < 2; i++) {
        cr_assert_arr_eq(server.got.data + i * size, "head", 4);
        cr_assert_arr_eq(server.got.data + i * size + 4, many, sizeof many);
    }
    cr_assert_eq(client.writes_done, 2);
}

Test(conn_tls, keeps_what_has_come_until_the_user_reads_on)
{
    static char text[100000];
    static struct conn_write write;
    uv_buf_t part = uv_buf_init(text, sizeof text);

    memset(text, 'x', sizeof text);
    server.stop_at = 1;
    connect_as(node2);
    cr_assert_eq(conn_write(&client.conn, &write, &part, 1, written), ERR_OK);
    while (server.got.size < sizeof text) {
        size_t before = server.got.size;

        for (unsigned i = 0; i < 5; i++)
            (void)uv_run(&loop, UV_RUN_NOWAIT);
        cr_assert_leq(server.got.size, before + sizeof server.room, "it stopped at once");
        if (!server.conn.reading)
            conn_read(&server.conn, true);
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    }
    cr_assert_arr_eq(server.got.data, text, sizeof text);
}

Test(conn_tls, writes_at_once_until_the_socket_is_full_and_sends_no_byte_twice)
{
    static char text[70001];
    static struct conn_write write;
    struct bytes sent = {0};
    uv_buf_t part;

    connect_as(node2);
    cr_assert_eq(conn_now_write(&client.conn, &(uv_buf_t){text, 1}, 1), 1);
    bytes_put(&sent, text, 1);
    do {
        memset(text, text[0] + 1, sizeof text);
        bytes_put(&sent, text, sizeof text);
        part = uv_buf_init(text, sizeof text);
    } while (conn_now_write(&client.conn, &part, 1) == sizeof text);
    cr_assert_eq(conn_write(&client.conn, &write, &part, 1, written), ERR_OK);
    cr_assert_eq(client.conn.queued_bytes, sizeof text);
    cr_assert_eq(conn_now_write(&client.conn, &part, 1), 0);
    cr_assert_eq(conn_finish(&client.conn), ERR_OK);
    turn_until(&server.closed);
    cr_assert_eq(server.ended, ERR_END, "%s", server.why);
    cr_assert(slice_equal(bytes_slice(&server.got), bytes_slice(&sent)));
    bytes_fini(&sent);
}

Test(conn_tls, input_that_waits_survives_the_reads_of_another_connection)
{
    static char text[60000];
    static struct conn_write writes[2];
    uv_buf_t part = uv_buf_init(text, sizeof text);

    server.stop_at = server.piece = 100;
    connect_as(node2);
    cr_assert_eq(conn_write(&client.conn, &writes[0], &part, 1, written), ERR_OK);
    while (server.got.size == 0)
        (void)uv_run(&loop, UV_RUN_ONCE);
    cr_assert_eq(conn_write(&server.conn, &writes[1], &part, 1, written), ERR_OK);
    while (client.got.size < sizeof text)
        (void)uv_run(&loop, UV_RUN_ONCE);
    server.stop_at = 0;
    conn_read(&server.conn, true);
    cr_assert_eq(conn_finish(&client.conn), ERR_OK);
    turn_until(&server.closed);
    cr_assert_eq(server.ended, ERR_END, "%s", server.why);
    cr_assert_eq(server.got.size, sizeof text);
}

/* Turn until the server has read the ClientHello. */
static void deliver_hello(void)
{
    begin_to_connect_as(node2);
    while (!conn_is_in_handshake(&server.conn))
        (void)uv_run(&loop, UV_RUN_ONCE);
}

Test(conn_tls, the_handshake_of_a_node_does_not_wait)
{
    deliver_hello();
    cr_assert_eq(tls_loop_handshakes(), 2);
}

Test(conn_tls, the_handshake_of_a_client_waits_for_its_turn)
{
    side = TLS_FROM_WEB;
    deliver_hello();
    cr_assert_eq(tls_loop_handshakes(), 1);
    for (uint64_t since_ms = uv_now(&loop); uv_now(&loop) == since_ms;)
        uv_update_time(&loop);
    cr_assert_gt(conn_delay_ms(&server.conn), 0);
    while (conn_identity(&server.conn) == NULL)
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    cr_assert_gt(conn_delay_ms(&server.conn), 0);
    cr_assert_eq(tls_loop_handshakes(), 0);
}

Test(conn_tls, the_handshake_of_a_device_waits_while_too_many_are_in_flight)
{
    side = TLS_FROM_WEB;
    tls_loop_limit_handshakes(1); /* That of this test's client. */
    deliver_hello();
    for (int turn = 0; turn < 3; turn++)
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    cr_assert_eq(tls_loop_handshakes(), 1);
    tls_loop_limit_handshakes(2);
    while (conn_identity(&server.conn) == NULL)
        (void)uv_run(&loop, UV_RUN_ONCE);
}

Test(conn_tls, a_client_that_has_left_gets_no_handshake)
{
    side = TLS_FROM_WEB;
    deliver_hello();
    conn_close(&client.conn);
    while (conn_now_side(&server.conn) == CONN_NOW_THERE)
        continue;
    turn_until(&server.closed);
    cr_assert_str_eq(server.why, "TLS: the client left before its handshake began");
}

Test(conn_tls, lets_plain_bytes_pass_unless_tls_is_demanded)
{
    connect_as(NULL);
    conn_try_write(&client.conn, "abc", 3);
    while (server.got.size < 3)
        (void)uv_run(&loop, UV_RUN_ONCE);
    cr_assert_arr_eq(server.got.data, "abc", 3);
    cr_assert_null(conn_identity(&server.conn));
    conn_try_write(&server.conn, "def", 3);
    while (client.got.size < 3)
        (void)uv_run(&loop, UV_RUN_ONCE);
    cr_assert_arr_eq(client.got.data, "def", 3);
}

Test(conn_tls, refuses_plain_bytes_and_can_say_so)
{
    demand = true;
    connect_as(NULL);
    conn_try_write(&client.conn, "abc", 3);
    turn_until(&server.closed);
    cr_assert_eq(server.ended, ERR_VERSION);
    cr_assert_eq(metric_sum(METRIC_TLS_REFUSED), 1);
    cr_assert_eq(server.got.size, 0);
    turn_until(&client.closed);
    cr_assert_eq(client.got.size, 3);
    cr_assert_arr_eq(client.got.data, "no!", 3);
}

Test(conn_tls, takes_a_cut_for_an_error)
{
    uv_os_fd_t fd;

    connect_as(node2);
    while (conn_identity(&server.conn) == NULL)
        (void)uv_run(&loop, UV_RUN_ONCE);
    cr_assert_eq(uv_fileno(&client.conn.handle, &fd), 0);
    cr_assert_eq(shutdown(fd, SHUT_WR), 0); /* Without a goodbye. */
    turn_until(&server.closed);
    cr_assert_eq(server.ended, ERR_IO);
    cr_assert_str_eq(server.why, "TLS: the connection was closed unexpectedly");
}

Test(conn_tls, knows_a_side_that_does_not_understand)
{
    tls_free(node1);
    node1 = NULL; /* The server takes the greeting for data. */
    begin_to_connect_as(node2);
    while (server.got.size == 0)
        (void)uv_run(&loop, UV_RUN_ONCE);
    conn_close(&server.conn);
    turn_until(&client.connected);
    cr_assert_eq(client.greeted, ERR_VERSION);
    cr_assert_str_eq(client.why, "TLS: closed without a response");
}

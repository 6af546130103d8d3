/*
 * Both ends of one connection in one loop: what is written arrives in order, and whoever closes is
 * told in order that all is over.
 */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/common/net/conn.h"
#include "storage/base/bytes.h"

struct end {
    struct conn conn;
    struct bytes got;
    uint8_t room[1000];
    unsigned writes_done, writes_canceled;
    enum err ended; /* What end() was told; ERR_OK: it was not called. */
    bool connected, closed;
};

static uv_loop_t loop;
static struct listener listener;
static struct end client, server;

static struct end *end_of(struct conn *conn)
{
    return CONTAINER_OF(conn, struct end, conn);
}

static void room(struct conn *conn, uint8_t **ret_room, size_t *ret_size)
{
    *ret_room = end_of(conn)->room;
    *ret_size = sizeof end_of(conn)->room;
}

static void read_bytes(struct conn *conn, const uint8_t *bytes, size_t size)
{
    bytes_put(&end_of(conn)->got, bytes, size);
}

static void end(struct conn *conn, enum err err)
{
    end_of(conn)->ended = err;
    conn_close(conn);
}

static void closed(struct conn *conn)
{
    cr_assert_eq(conn->queued_bytes, 0);
    cr_assert_not(end_of(conn)->closed);
    end_of(conn)->closed = true;
    bytes_fini(&end_of(conn)->got);
}

static const struct conn_events events = {.room = room,
                                          .read = read_bytes,
                                          .end = end,
                                          .closed = closed,
                                          .probe_after_s = 5,
                                          .silence_ms_max = 5000};

static void connected(struct conn *conn, enum err err)
{
    end_of(conn)->connected = err == ERR_OK;
}

static void connection_waits(struct listener *from)
{
    if (from->local)
        conn_init_local(&server.conn, &loop, &events);
    else
        conn_init(&server.conn, &loop, &events);
    cr_assert_eq(conn_accept(&server.conn, from), ERR_OK);
    server.connected = true;
}

static void listener_closed(struct listener *of)
{
    (void)of;
}

static void turn_until(const bool *condition)
{
    while (!*condition)
        (void)uv_run(&loop, UV_RUN_ONCE);
}

static void connect_to(uint16_t port)
{
    struct sockaddr_in address;

    cr_assert_eq(uv_ip4_addr("127.0.0.1", port, &address), 0);
    conn_init(&client.conn, &loop, &events);
    cr_assert_eq(conn_connect(&client.conn, (struct sockaddr *)&address, connected), ERR_OK);
}

static void connect_both(void)
{
    cr_assert_eq(uv_loop_init(&loop), 0);
    cr_assert_eq(listener_open(&listener, &loop, "127.0.0.1", 0, false, connection_waits), ERR_OK);
    connect_to(listener_port(&listener));
    turn_until(&client.connected);
    turn_until(&server.connected);
    cr_assert(listener_close(&listener, listener_closed));
}

static void close_both(void)
{
    conn_close(&client.conn);
    conn_close(&server.conn);
    conn_close(&server.conn); /* Twice does no harm. */
    cr_assert_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    cr_assert(client.closed);
    cr_assert(server.closed);
    cr_assert_eq(uv_loop_close(&loop), 0);
}

static void written(struct conn_write *write, enum err err)
{
    struct end *of = end_of(CONTAINER_OF(write->request.handle, struct conn, tcp));

    cr_assert(err == ERR_OK || err == ERR_CANCELED, "%s", err_detail());
    of->writes_done += err == ERR_OK;
    of->writes_canceled += err == ERR_CANCELED;
}

Test(conn, writes_all_parts_in_their_order)
{
    static uint8_t many[300000];
    static char head[] = "head";
    static struct conn_write writes[2];
    uv_buf_t parts[2] = {uv_buf_init(head, 4), uv_buf_init((char *)many, sizeof many)};

    for (size_t i = 0; i < sizeof many; i++)
        many[i] = (uint8_t)(i * 7 + (i >> 8));
    connect_both();
    conn_read(&server.conn, true);
    for (unsigned i = 0; i < 2; i++)
        cr_assert_eq(conn_write(&client.conn, &writes[i], parts, 2, written), ERR_OK);
    cr_assert_eq(client.conn.queued_bytes, 2 * (4 + sizeof many), "done() comes in a later turn");
    cr_assert_eq(conn_finish(&client.conn), ERR_OK);
    turn_until(&server.closed);
    cr_assert_eq(server.ended, ERR_END);
    cr_assert_eq(client.writes_done, 2);
    cr_assert_eq(client.conn.queued_bytes, 0);
    close_both();
}

static void fill_socket_with_writes_of(unsigned size)
{
    static char text[20000];
    static struct conn_write write;
    enum { HEAD = 13 };
    uv_buf_t parts[2], late = uv_buf_init(text, 1);
    size_t total = 0, taken;

    for (size_t i = 0; i < sizeof text; i++)
        text[i] = (char)(i % 127);
    connect_both();
    do {
        parts[0] = uv_buf_init(text, HEAD);
        parts[1] = uv_buf_init(text + HEAD, size - HEAD);
        taken = conn_now_write(&client.conn, parts, 2);
        cr_assert_eq(taken + parts[0].len + parts[1].len, size);
        total += size;
    } while (taken == size);
    cr_assert_gt(total, size);
    cr_assert_eq(conn_write(&client.conn, &write, parts, 2, written), ERR_OK);
    conn_read(&server.conn, true);
    while (server.got.size < total) {
        if (client.writes_done == 0)
            cr_assert_eq(conn_now_write(&client.conn, &late, 1), 0);
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    for (size_t at = 0; at < total; at += size)
        cr_assert_arr_eq(server.got.data + at, text, size);
    close_both();
}

Test(conn, writes_at_once_until_the_socket_is_full_and_never_overtakes)
{
    fill_socket_with_writes_of(7001);
}

Test(conn, writes_at_once_what_is_too_large_to_be_copied)
{
    fill_socket_with_writes_of(19001);
}

Test(conn, hands_out_what_comes_and_nothing_while_it_does_not_read)
{
    connect_both();
    conn_try_write(&client.conn, "abc", 3);
    for (unsigned i = 0; i < 10; i++)
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    cr_assert_eq(server.got.size, 0);
    conn_read(&server.conn, true);
    conn_read(&server.conn, true); /* Twice is as once. */
    while (server.got.size < 3)
        (void)uv_run(&loop, UV_RUN_ONCE);
    cr_assert_arr_eq(server.got.data, "abc", 3);
    close_both();
}

static void read_and_pause(struct conn *conn, const uint8_t *bytes, size_t size)
{
    read_bytes(conn, bytes, size);
    conn_read(conn, false);
}

Test(conn, a_pause_stops_polling_only_when_input_arrives)
{
    connect_both();
    conn_read(&server.conn, true);
    conn_read(&server.conn, false);
    (void)uv_run(&loop, UV_RUN_NOWAIT);
    cr_assert(uv_is_active(&server.conn.handle));
    conn_try_write(&client.conn, "abc", 3);
    while (uv_is_active(&server.conn.handle))
        (void)uv_run(&loop, UV_RUN_ONCE);
    cr_assert(server.got.size == 0 && server.ended == ERR_OK);
    conn_read(&server.conn, true);
    while (server.got.size < 3)
        (void)uv_run(&loop, UV_RUN_ONCE);
    close_both();
}

/* If both sides have shut down, libuv reports the end right after the last bytes. */
Test(conn, an_end_that_comes_with_the_last_bytes_waits_for_the_pause)
{
    static struct conn_events pausing;

    connect_both();
    pausing = events;
    pausing.read = read_and_pause;
    server.conn.events = &pausing;
    conn_try_write(&client.conn, "abc", 3);
    cr_assert(conn_finish(&server.conn) == ERR_OK && conn_finish(&client.conn) == ERR_OK);
    while (conn_now_side(&server.conn) != CONN_NOW_GONE)
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    conn_read(&server.conn, true);
    cr_assert_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    cr_assert(server.got.size == 3 && server.ended == ERR_OK);
    conn_read(&server.conn, true);
    turn_until(&server.closed);
    cr_assert_eq(server.ended, ERR_END);
    close_both();
}

Test(conn, cancels_what_is_not_written_when_it_closes)
{
    static struct conn_write writes[2];
    size_t size = (size_t)64 << 20; /* More than both sockets take. */
    uv_buf_t part = uv_buf_init(calloc(1, size), (unsigned)size);

    cr_assert_not_null(part.base);
    connect_both();
    cr_assert_eq(conn_write(&client.conn, &writes[0], &part, 1, written), ERR_OK);
    conn_close(&client.conn);
    cr_assert_eq(conn_write(&client.conn, &writes[1], &part, 1, written), ERR_CANCELED);
    turn_until(&client.closed);
    cr_assert_eq(client.writes_canceled, 1, "before closed(), and once");
    close_both();
    free(part.base);
}

Test(conn, speaks_over_a_unix_socket_at_a_path_of_any_length)
{
    char folder[300] = "/tmp/millrace-conn-XXXXXX", path[400];
    static char text[] = "over the file system";
    static struct conn_write write;
    uv_buf_t part = uv_buf_init(text, sizeof text);
    size_t size;

    cr_assert_not_null(mkdtemp(folder));
    size = strlen(folder);
    memset(folder + size, 'd', 200);
    folder[size] = '/';
    cr_assert_eq(mkdir(folder, 0700), 0);
    (void)snprintf(path, sizeof path, "%s/socket", folder);

    cr_assert_eq(uv_loop_init(&loop), 0);
    cr_assert_eq(listener_open_path(&listener, &loop, path, connection_waits), ERR_OK, "%s",
                 err_detail());
    conn_init_local(&client.conn, &loop, &events);
    cr_assert_eq(conn_connect_path(&client.conn, path, connected), ERR_OK, "%s", err_detail());
    turn_until(&client.connected);
    turn_until(&server.connected);
    cr_assert(listener_close(&listener, listener_closed));
    conn_read(&server.conn, true);
    cr_assert_eq(conn_write(&client.conn, &write, &part, 1, written), ERR_OK);
    while (server.got.size < sizeof text)
        (void)uv_run(&loop, UV_RUN_ONCE);
    cr_assert_arr_eq(server.got.data, text, sizeof text);
    close_both();
    (void)unlink(path);
    (void)rmdir(folder);
    folder[size] = '\0';
    (void)rmdir(folder);
}

Test(conn, tells_why_it_could_not_connect)
{
    cr_assert_eq(uv_loop_init(&loop), 0);
    client.connected = true;
    connect_to(1); /* Never open on loopback. */
    while (client.connected)
        (void)uv_run(&loop, UV_RUN_ONCE);
    cr_assert_not_null(strstr(err_detail(), "connect: connection refused"), "%s", err_detail());
    conn_close(&client.conn);
    cr_assert_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    cr_assert(client.closed);
    cr_assert_eq(uv_loop_close(&loop), 0);
}

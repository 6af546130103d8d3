/*
 * Listening sockets that outlive their listeners: found by their address, and none is left that
 * nobody accepts from.
 */
#include "client/common/net/listener_kept.h"

#include <criterion/criterion.h>
#include <netinet/in.h>
#include <unistd.h>

#include "client/common/net/listener.h"

static uv_loop_t loop;
static unsigned waiting, in_use;

static void ready(struct listener *listener)
{
    (void)listener;
    waiting++;
}

static void closed(struct listener *listener)
{
    (void)listener;
}

static void count(void *arg, int fd)
{
    (void)arg;
    cr_assert_geq(fd, 0);
    in_use++;
}

static unsigned count_in_use(void)
{
    in_use = 0;
    listener_kept_each(count, NULL);
    return in_use;
}

static void open_on(struct listener *listener, uint16_t port)
{
    cr_assert_eq(listener_open(listener, &loop, "127.0.0.1", port, true, ready), ERR_OK, "%s",
                 err_detail());
}

static int connect_to(uint16_t port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    if (connect(fd, (struct sockaddr *)&address, sizeof address) == 0)
        return fd;
    (void)close(fd);
    return -1;
}

static void turn(void)
{
    (void)uv_run(&loop, UV_RUN_DEFAULT);
}

Test(listener_kept, a_connection_waits_from_one_listener_to_the_next)
{
    struct listener first = {0}, second = {0};
    uint16_t port;
    int client;

    cr_assert_eq(uv_loop_init(&loop), 0);
    listener_kept_begin();
    open_on(&first, 0);
    open_on(&second, listener_port(&first));
    cr_assert_eq(count_in_use(), 2);
    port = listener_port(&first);
    cr_assert(listener_close(&first, closed));
    cr_assert(listener_close(&second, closed));
    turn();
    cr_assert_eq(count_in_use(), 0);
    client = connect_to(port);
    cr_assert_geq(client, 0);
    open_on(&first, port);
    open_on(&second, port);
    while (waiting == 0)
        (void)uv_run(&loop, UV_RUN_ONCE);
    (void)close(client);
    cr_assert(listener_close(&first, closed));
    cr_assert(listener_close(&second, closed));
    turn();
    listener_kept_end();
    cr_assert_lt(connect_to(port), 0, "nobody accepts there any more");
    cr_assert_eq(uv_loop_close(&loop), 0);
}

Test(listener_kept, takes_nothing_that_does_not_listen)
{
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    listener_kept_add(fd);
    cr_assert_lt(close(fd), 0, "it is closed already");
    cr_assert_eq(count_in_use(), 0);
}

Test(listener_kept, shares_a_port_with_sockets_that_were_left_to_it_and_with_no_others)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct listener listeners[3] = {0};
    int other = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    uint16_t port;

    cr_assert_eq(uv_loop_init(&loop), 0);
    cr_assert_eq(setsockopt(other, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on), 0);
    cr_assert_eq(bind(other, (struct sockaddr *)&address, sizeof address), 0);
    cr_assert_eq(listen(other, 1), 0);
    port = listener_kept_port(other);
    cr_assert_eq(listener_open(&listeners[0], &loop, "127.0.0.1", port, true, ready), ERR_IO);
    listener_kept_add(other);
    /* listen.host has changed to an address that overlaps the kept one. */
    cr_assert_eq(listener_open(&listeners[0], &loop, "::ffff:127.0.0.1", port, true, ready), ERR_OK,
                 "%s", err_detail());
    open_on(&listeners[1], port);
    open_on(&listeners[2], port); /* One worker more than before. */
    for (int i = 0; i < 3; i++)
        cr_assert(listener_close(&listeners[i], closed));
    turn();
    cr_assert_eq(uv_loop_close(&loop), 0);
}

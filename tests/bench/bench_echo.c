/*
 * The floor for messages: takes the same frames as a node on a port of 127.0.0.1, and answers at
 * once by ranges, without looking at a row. One thread; it runs until it is ended.
 *
 *     bench.echo PORT
 *     millrace-loadgen --protocol messages --target 127.0.0.1:PORT
 */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "client/wire/frame.h"
#include "storage/base/bytes.h"

enum { IN_MAX = 1 << 17, EVENTS_MAX = 256 };

struct client {
    int fd;
    struct bytes rest; /* The beginning of a frame. */
};

static void answer(int fd, uint16_t type, uint64_t first, uint32_t count)
{
    struct frame_header header = {.type = type, .request = first};
    size_t size = type == FRAME_ROW_OK ? sizeof count : 0;
    char out[sizeof header + sizeof count];

    frame_seal(&header, &count, size);
    memcpy(out, &header, sizeof header);
    memcpy(out + sizeof header, &count, sizeof count);
    (void)send(fd, out, sizeof header + size, MSG_NOSIGNAL); /* The next read finds an error. */
}

/* False: the connection has ended, or a frame does not fit. Rows have consecutive numbers. */
static bool take(struct client *client)
{
    static char in[IN_MAX];
    size_t size = client->rest.size, at = 0;
    ssize_t got = read(client->fd, in + size, IN_MAX - size);
    struct frame_header header;
    uint32_t count = 0;
    uint64_t first = 0;

    if (got <= 0)
        return false;
    if (size > 0)
        memcpy(in, client->rest.data, size);
    for (size += (size_t)got; size - at >= sizeof header; at += sizeof header + header.size) {
        memcpy(&header, in + at, sizeof header);
        if (size - at - sizeof header < header.size)
            break;
        if (header.type != FRAME_ROW)
            answer(client->fd, header.type == FRAME_HELLO ? FRAME_HELLO_OK : FRAME_USE_OK,
                   header.request, 0);
        else if (count++ == 0)
            first = header.request;
    }
    if (count > 0)
        answer(client->fd, FRAME_ROW_OK, first, count);
    bytes_clear(&client->rest);
    if (at < size)
        bytes_put(&client->rest, in + at, size - at);
    return !client->rest.failed;
}

static void must(bool good, const char *what)
{
    if (!good) {
        perror(what);
        exit(1);
    }
}

static void admit(int epoll, int listener)
{
    struct client *client = calloc(1, sizeof *client);
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};

    must(client != NULL, "calloc");
    client->fd = accept(listener, NULL, NULL);
    must(client->fd >= 0 && epoll_ctl(epoll, EPOLL_CTL_ADD, client->fd, &event) == 0, "accept");
}

int main(int argc, char **argv)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct epoll_event events[EVENTS_MAX] = {{.events = EPOLLIN}};
    int epoll = epoll_create1(0), listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    unsigned long port = argc == 2 ? strtoul(argv[1], NULL, 10) : 0;

    if (port == 0 || port > UINT16_MAX) {
        fputs("usage: bench.echo PORT\n", stderr);
        return 2;
    }
    address.sin_port = htons((uint16_t)port);
    (void)setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    (void)setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on); /* Clients inherit it. */
    must(bind(listener, (struct sockaddr *)&address, sizeof address) == 0, "bind");
    must(listen(listener, SOMAXCONN) == 0, "listen");
    must(epoll_ctl(epoll, EPOLL_CTL_ADD, listener, events) == 0, "epoll");
    for (;;) {
        int count = epoll_wait(epoll, events, EVENTS_MAX, -1);

        for (int i = 0; i < count; i++) {
            struct client *client = events[i].data.ptr;

            if (client == NULL) {
                admit(epoll, listener);
            } else if (!take(client)) {
                (void)close(client->fd);
                bytes_fini(&client->rest);
                free(client);
            }
        }
    }
}

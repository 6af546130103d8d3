#include "loadgen/channel.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

enum { TIMEOUT_S = 20 };

static int connect_to(const struct addrinfo *address)
{
    struct timeval timeout = {.tv_sec = TIMEOUT_S};
    int on = 1;
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return -1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    if (connect(fd, address->ai_addr, address->ai_addrlen) != 0) {
        (void)close(fd);
        return -1;
    }
    return fd;
}

static int open_socket(const char *host, uint16_t number)
{
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    char port[8];
    int fd = -1;

    (void)snprintf(port, sizeof port, "%u", number);
    if (getaddrinfo(host, port, &hints, &found) != 0)
        return -1;
    for (const struct addrinfo *at = found; at != NULL && fd < 0; at = at->ai_next)
        fd = connect_to(at);
    freeaddrinfo(found);
    return fd;
}

static enum err send_all(int fd, const void *bytes, size_t size)
{
    const char *at = bytes;

    while (size > 0) {
        ssize_t sent = send(fd, at, size, MSG_NOSIGNAL);

        if (sent < 0 && errno == EINTR)
            continue;
        if (sent <= 0)
            return err_set(ERR_IO, "send: %s", strerror(errno));
        at += sent;
        size -= (size_t)sent;
    }
    return ERR_OK;
}

static enum err receive(int fd, void *room, size_t size, size_t *ret_size)
{
    ssize_t got;

    do
        got = recv(fd, room, size, 0);
    while (got < 0 && errno == EINTR);
    if (got <= 0)
        return err_set(ERR_IO, "receive: %s", got == 0 ? "closed by the node" : strerror(errno));
    *ret_size = (size_t)got;
    return ERR_OK;
}

static enum err send_sealed(struct channel *channel)
{
    enum err err = send_all(channel->fd, channel->stream.out.data, channel->stream.out.size);

    bytes_clear(&channel->stream.out);
    return err;
}

static enum err receive_sealed(struct channel *channel)
{
    size_t size = 0;
    enum err err = receive(channel->fd, channel->sealed, sizeof channel->sealed, &size);

    if (err == ERR_OK)
        tls_stream_give(&channel->stream, channel->sealed, size);
    return err;
}

enum err channel_open(struct channel *channel, const char *host, uint16_t port, struct tls *tls)
{
    bool done = false;
    enum err err;

    channel->fd = open_socket(host, port);
    channel->open = channel->fd >= 0;
    if (!channel->open)
        return err_set(ERR_IO, "%s", strerror(errno));
    if (tls == NULL)
        return ERR_OK;
    tls_look(tls);
    err = tls_stream_open(&channel->stream, tls_take(tls), TLS_TO_NODE);
    while (err == ERR_OK && !done) {
        err = tls_stream_greet(&channel->stream, &done);
        if (err == ERR_OK)
            err = send_sealed(channel);
        if (err == ERR_OK && !done)
            err = receive_sealed(channel);
    }
    return err;
}

void channel_close(struct channel *channel)
{
    if (!channel->open)
        return;
    tls_stream_close(&channel->stream);
    (void)close(channel->fd);
    channel->open = false;
}

enum err channel_send(struct channel *channel, void *bytes, size_t size)
{
    const uv_buf_t part = {.base = bytes, .len = size};
    enum err err;

    if (channel->stream.session == NULL)
        return send_all(channel->fd, bytes, size);
    err = tls_stream_write(&channel->stream, &part, 1);
    return err == ERR_OK ? send_sealed(channel) : err;
}

enum err channel_receive(struct channel *channel, void *room, size_t size, size_t *ret_size)
{
    size_t got = 0;
    enum err err = ERR_OK;

    if (channel->stream.session == NULL)
        return receive(channel->fd, room, size, ret_size);
    while (err == ERR_OK && got == 0) {
        err = tls_stream_read(&channel->stream, room, size, &got);
        if (err == ERR_OK && got == 0)
            err = receive_sealed(channel);
    }
    if (err == ERR_OK)
        *ret_size = got;
    return err;
}

bool channel_has_ended(const struct channel *channel)
{
    struct pollfd ended = {.fd = channel->fd, .events = POLLRDHUP};

    return channel->open && poll(&ended, 1, 0) > 0;
}

bool channel_is_outdated(const struct channel *channel, struct tls *tls)
{
    struct tls_keys *keys;
    bool outdated;

    if (channel->stream.session == NULL)
        return false;
    tls_look(tls);
    keys = tls_take(tls);
    outdated = keys != channel->stream.keys;
    tls_keys_unref(keys);
    return outdated;
}

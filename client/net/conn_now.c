#include "client/net/conn_now.h"

#include <poll.h>
#include <string.h>
#include <sys/socket.h>

static void cut_off(uv_buf_t *part, size_t size)
{
    for (; size > 0; part++) {
        size_t piece = part->len < size ? part->len : size;

        part->base += piece;
        part->len -= piece;
        size -= piece;
    }
}

size_t conn_now_write(struct conn *conn, uv_buf_t *parts, unsigned count)
{
    char bytes[CONN_NOW_BYTES_MAX];
    size_t size = 0;
    ssize_t sent;
    uv_os_fd_t fd;

    THREAD_OWNED(&conn->owner);
    if (count == 0 || conn->closing || conn->tls != NULL || conn->queued_bytes > 0 ||
        uv_fileno(&conn->handle, &fd) != 0)
        return 0;
    for (unsigned i = 0; i < count; i++) {
        if (parts[i].len > sizeof bytes - size)
            return 0;
        memcpy(bytes + size, parts[i].base, parts[i].len);
        size += parts[i].len;
    }
    sent = send(fd, bytes, size, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent <= 0)
        return 0;
    cut_off(parts, (size_t)sent);
    return (size_t)sent;
}

enum conn_now_side conn_now_side(const struct conn *conn)
{
    struct pollfd look = {.events = POLLRDHUP};

    if (uv_fileno(&conn->handle, &look.fd) != 0)
        return CONN_NOW_GONE;
    if (poll(&look, 1, 0) <= 0)
        return CONN_NOW_THERE;
    return (look.revents & (POLLERR | POLLHUP)) != 0 ? CONN_NOW_GONE : CONN_NOW_SILENT;
}

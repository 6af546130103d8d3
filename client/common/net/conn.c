#include "client/common/net/conn.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "client/common/net/conn_tls.h"
#include "client/common/net/local_path.h"
#include "storage/base/check.h"

enum { PROBE_COUNT = 5 };

static enum err failed(const char *what, int status)
{
    return err_set(status == UV_ECANCELED ? ERR_CANCELED : ERR_IO, "%s: %s", what,
                   uv_strerror(status));
}

static struct conn *conn_of(void *handle)
{
    return ((uv_handle_t *)handle)->data;
}

/* ---- Opening ------------------------------------------------------------------------------- */

/* Frames and answers are written as a whole, so no byte should wait for more of them. */
/* Not every kernel has these options. Without them, libuv's probes have to do. */
static void set_patience(uv_os_fd_t fd, const struct conn_events *events)
{
    const int count = PROBE_COUNT;

    if (events->silence_ms_max > 0) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &events->silence_ms_max,
                         sizeof events->silence_ms_max);
        return;
    }
    /* libuv sends its probes a second apart, so a dropout of ten seconds would end a connection. */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &events->probe_after_s,
                     sizeof events->probe_after_s);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof count);
}

static enum err set_options(struct conn *conn)
{
    const struct conn_events *events = conn->events;
    uv_os_fd_t fd;
    int status;

    if (conn->local)
        return ERR_OK;
    status = uv_tcp_nodelay(&conn->tcp, 1);
    if (status == 0 && events->probe_after_s > 0)
        status = uv_tcp_keepalive(&conn->tcp, 1, events->probe_after_s);
    if (status == 0 && events->probe_after_s > 0 && (status = uv_fileno(&conn->handle, &fd)) == 0)
        set_patience(fd, events);
    return status == 0 ? ERR_OK : failed("socket options", status);
}

void conn_stop_probes(struct conn *conn)
{
    if (!conn->local)
        (void)uv_tcp_keepalive(&conn->tcp, 0, 0);
}

void conn_init(struct conn *conn, uv_loop_t *loop, const struct conn_events *events)
{
    *conn = (struct conn){.events = events};
    /* Cannot fail: it takes neither memory nor a descriptor. */
    CHECK(uv_tcp_init(loop, &conn->tcp) == 0);
    conn->handle.data = conn;
}

void conn_init_local(struct conn *conn, uv_loop_t *loop, const struct conn_events *events)
{
    *conn = (struct conn){.events = events, .local = true};
    CHECK(uv_pipe_init(loop, &conn->pipe, 0) == 0); /* As above. */
    conn->handle.data = conn;
}

static enum err encrypt(struct conn *conn, struct tls *tls, enum tls_side side, bool demand)
{
    if (tls == NULL || conn->local) /* Who may open a Unix socket, the file system decides. */
        return ERR_OK;
    conn->tls = conn_tls_new(conn, conn->stream.loop, tls, side, demand);
    return conn->tls != NULL ? ERR_OK : err_set(ERR_NO_MEMORY, "TLS");
}

enum err conn_encrypt(struct conn *conn, struct tls *tls)
{
    enum err err = encrypt(conn, tls, TLS_TO_NODE, true);

    if (conn->tls != NULL && conn->connected != NULL)
        conn_tls_greet(conn->tls);
    return err;
}

enum err conn_accept(struct conn *conn, struct listener *listener)
{
    int fd = listener_take(listener), status;
    enum err err;

    CHECK(conn->local == listener->local);
    if (fd < 0)
        return failed("accept", UV_EAGAIN);
    status = conn->local ? uv_pipe_open(&conn->pipe, fd) : uv_tcp_open(&conn->tcp, fd);
    if (status != 0)
        (void)close(fd);
    err = status == 0 ? set_options(conn) : failed("accept", status);
    return err == ERR_OK ? encrypt(conn, listener->tls, listener->side, listener->tls_demand) : err;
}

static void connect_cb(uv_connect_t *connect, int status)
{
    struct conn *conn = conn_of(connect->handle);
    enum err err;

    if (conn->closing)
        return;
    err = status == 0 ? set_options(conn) : failed("connect", status);
    if (err != ERR_OK || conn->tls == NULL) {
        conn->connected(conn, err);
        return;
    }
    conn_tls_greet(conn->tls);
    conn_read_again(conn);
}

enum err conn_connect(struct conn *conn, const struct sockaddr *address,
                      void (*connected)(struct conn *conn, enum err err))
{
    int status;

    conn->connected = connected;
    status = uv_tcp_connect(&conn->request.connect, &conn->tcp, address, connect_cb);
    return status == 0 ? ERR_OK : failed("connect", status);
}

enum err conn_connect_path(struct conn *conn, const char *path,
                           void (*connected)(struct conn *conn, enum err err))
{
    struct local_path local;
    enum err err;

    CHECK(conn->local);
    err = local_path_open(&local, path);
    if (err != ERR_OK)
        return err;
    conn->connected = connected;
    /* libuv connects before it returns, and only tells of it later. */
    uv_pipe_connect(&conn->request.connect, &conn->pipe, local.address.sun_path, connect_cb);
    local_path_close(&local);
    return ERR_OK;
}

bool conn_is_in_handshake(const struct conn *conn)
{
    return conn->tls != NULL && conn_tls_is_in_handshake(conn->tls);
}

uint64_t conn_delay_ms(const struct conn *conn)
{
    return conn->tls == NULL ? 0 : conn_tls_delay_ms(conn->tls);
}

const struct identity *conn_identity(const struct conn *conn)
{
    return conn->tls == NULL ? NULL : conn_tls_identity(conn->tls);
}

/* ---- Reading ------------------------------------------------------------------------------- */

bool conn_is_encrypted(const struct conn *conn)
{
    return conn->tls != NULL && !conn_tls_is_plain(conn->tls);
}

static void alloc_cb(uv_handle_t *handle, size_t suggested, uv_buf_t *ret_room)
{
    struct conn *conn = conn_of(handle);
    uint8_t *room = NULL;
    size_t size = 0;

    (void)suggested;
    if (!conn->polling) {
        *ret_room = uv_buf_init(NULL, 0);
        return;
    }
    if (conn_is_encrypted(conn)) {
        *ret_room = conn_tls_room(conn->tls);
        return;
    }
    conn->events->room(conn, &room, &size);
    /* With size 0 libuv reports UV_ENOBUFS next. */
    *ret_room = uv_buf_init((char *)room, (unsigned)size);
}

static void read_cb(uv_stream_t *handle, ssize_t size, const uv_buf_t *room)
{
    struct conn *conn = conn_of(handle);

    /* Nothing was read. libuv reports an end again when reading continues. */
    if (!conn->polling && (size == UV_ENOBUFS || size == UV_EOF)) {
        CHECK(uv_read_stop(handle) == 0);
        return;
    }
    if (conn_is_encrypted(conn)) {
        conn_tls_take(conn->tls, room->base, size);
        return;
    }
    if (conn->closing || size == 0) /* Size 0 means that there was nothing to read. */
        return;
    if (size > 0) {
        conn->events->read(conn, (const uint8_t *)room->base, (size_t)size);
        return;
    }
    conn_read(conn, false);
    if (size == UV_EOF)
        conn->events->end(conn, err_set(ERR_END, "closed by the other side"));
    else
        conn->events->end(conn, failed("read", (int)size));
}

/* Most pauses end before more input arrives, and to stop and restart polling costs two system
 * calls. So a pause leaves the socket in the loop, and read_cb() takes it out if input comes. */
void conn_read_again(struct conn *conn)
{
    bool was_polling = conn->polling;
    int status;

    if (conn->closing)
        return;
    conn->polling = conn->tls == NULL ? conn->reading : conn_tls_wants_bytes(conn->tls);
    if (was_polling || !conn->polling)
        return;
    status = uv_read_start(&conn->stream, alloc_cb, read_cb);
    CHECK(status == 0 || status == UV_EALREADY); /* Otherwise it is not an open stream. */
}

struct sockaddr_storage conn_remote(const struct conn *conn)
{
    struct sockaddr_storage address = {0};
    int size = sizeof address;

    CHECK(!conn->local);
    (void)uv_tcp_getpeername(&conn->tcp, (struct sockaddr *)&address, &size);
    return address;
}

void conn_read(struct conn *conn, bool on)
{
    THREAD_OWNED(&conn->owner);
    if (conn->closing || conn->reading == on)
        return;
    conn->reading = on;
    conn_read_again(conn);
}

/* ---- Writing ------------------------------------------------------------------------------- */

static void write_cb(uv_write_t *request, int status)
{
    struct conn_write *write = CONTAINER_OF(request, struct conn_write, request);
    struct conn *conn = conn_of(request->handle);

    CHECK(conn->queued_bytes >= write->size);
    conn->queued_bytes -= write->size;
    free(write->sealed);
    write->done(write, status == 0 ? ERR_OK : failed("write", status));
}

enum err conn_write(struct conn *conn, struct conn_write *write, const uv_buf_t *parts,
                    unsigned count, void (*done)(struct conn_write *write, enum err err))
{
    uv_buf_t sealed;
    int status;

    THREAD_OWNED(&conn->owner);
    write->done = done;
    write->size = 0;
    write->sealed = NULL;
    for (unsigned i = 0; i < count; i++)
        write->size += parts[i].len;
    if (!conn->closing && conn_is_encrypted(conn)) {
        enum err err = conn_tls_seal(conn->tls, parts, count, &sealed);

        if (err != ERR_OK)
            return err;
        write->sealed = sealed.base;
        parts = &sealed;
        count = 1;
    }
    status = conn->closing ? UV_ECANCELED
                           : uv_write(&write->request, &conn->stream, parts, count, write_cb);
    if (status != 0) {
        free(write->sealed);
        return failed("write", status);
    }
    conn->queued_bytes += write->size;
    return ERR_OK;
}

void conn_try_write(struct conn *conn, const char *text, size_t size)
{
    uv_buf_t part = uv_buf_init((char *)(uintptr_t)text, (unsigned)size);

    if (conn->closing)
        return;
    if (conn->tls == NULL || conn_tls_takes_plain(conn->tls))
        (void)uv_try_write(&conn->stream, &part, 1);
    else
        conn_tls_try_write(conn->tls, &part);
}

static void shutdown_cb(uv_shutdown_t *request, int status)
{
    struct conn *conn = conn_of(request->handle);

    if (status != 0 && !conn->closing)
        conn->events->end(conn, failed("finish", status));
}

enum err conn_finish(struct conn *conn)
{
    int status = UV_ECANCELED;

    if (!conn->closing && conn->tls != NULL)
        conn_tls_finish(conn->tls);
    if (!conn->closing)
        status = uv_shutdown(&conn->request.shutdown, &conn->stream, shutdown_cb);
    return status == 0 ? ERR_OK : failed("finish", status);
}

/* ---- Closing ------------------------------------------------------------------------------- */

static void close_cb(uv_handle_t *handle)
{
    struct conn *conn = conn_of(handle);

    CHECK(conn->queued_bytes == 0);
    conn_tls_free(conn->tls);
    conn->tls = NULL;
    conn->events->closed(conn);
}

void conn_close(struct conn *conn)
{
    THREAD_OWNED(&conn->owner);
    if (conn->closing)
        return;
    conn->closing = true;
    if (conn->tls != NULL)
        conn_tls_close(conn->tls);
    uv_close(&conn->handle, close_cb);
}

/* ---- Immediate writes ------------------------------------------------------------------------ */

enum { NOW_COPY_BYTES_MAX = 8192 };

static void cut_off(uv_buf_t *part, size_t size)
{
    for (; size > 0; part++) {
        size_t piece = part->len < size ? part->len : size;

        part->base += piece;
        part->len -= piece;
        size -= piece;
    }
}

/* For few bytes, a copy into one piece is cheaper than the kernel's handling of many. */
static ssize_t send_parts(int fd, uv_buf_t *parts, unsigned count)
{
    /* On Unix, libuv allows this cast. */
    struct msghdr message = {.msg_iov = (struct iovec *)parts, .msg_iovlen = count};
    char bytes[NOW_COPY_BYTES_MAX];
    size_t size = 0;

    for (unsigned i = 0; i < count; i++) {
        if (parts[i].len > sizeof bytes - size)
            return sendmsg(fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
        memcpy(bytes + size, parts[i].base, parts[i].len);
        size += parts[i].len;
    }
    return send(fd, bytes, size, MSG_NOSIGNAL | MSG_DONTWAIT);
}

size_t conn_now_write(struct conn *conn, uv_buf_t *parts, unsigned count)
{
    ssize_t sent;
    uv_os_fd_t fd;

    THREAD_OWNED(&conn->owner);
    if (count == 0 || conn->closing || conn->queued_bytes > 0 || uv_fileno(&conn->handle, &fd) != 0)
        return 0;
    sent = conn_is_encrypted(conn) ? (ssize_t)conn_tls_write_now(conn->tls, parts, count)
                                   : send_parts(fd, parts, count);
    if (sent <= 0)
        return 0;
    cut_off(parts, (size_t)sent);
    return (size_t)sent;
}

uint64_t conn_now_unconfirmed(const struct conn *conn)
{
    int in_kernel = 0;
    uv_os_fd_t fd;

    if (uv_fileno(&conn->handle, &fd) != 0 || ioctl(fd, TIOCOUTQ, &in_kernel) != 0)
        in_kernel = 0;
    return uv_stream_get_write_queue_size(&conn->stream) + (uint64_t)in_kernel;
}

bool conn_now_has_input(const struct conn *conn)
{
    int in_kernel = 0;
    uv_os_fd_t fd;

    return uv_fileno(&conn->handle, &fd) == 0 && ioctl(fd, FIONREAD, &in_kernel) == 0 &&
           in_kernel > 0;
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

uint32_t conn_now_quiet_ms(const struct conn *conn)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    uv_os_fd_t fd;

    if (uv_fileno(&conn->handle, &fd) != 0 ||
        getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
        return 0;
    return info.tcpi_last_data_recv;
}

#include "tests/sitesim/runtime/library/sockets.h"

#include <linux/sock_diag.h>
#include <linux/tcp.h>
#include <poll.h>
#include <stdarg.h>
#include <sys/ioctl.h>

#include "tests/sitesim/runtime/core/kernel.h"
#include "tests/sitesim/runtime/library/descriptors.h"
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/machine.h"
#include "tests/sitesim/runtime/library/readiness.h"
#include "tests/sitesim/runtime/library/self.h"

enum { TYPE_FLAGS = SOCK_NONBLOCK | SOCK_CLOEXEC };

static int real_option(int fd, int level, int name)
{
    int value = 0;

    (void)KERNEL(getsockopt, fd, level, name, &value, &(socklen_t){sizeof value});
    return value;
}

static struct tcp_options tcp_options_of(int fd)
{
    struct linger linger = {0};
    struct tcp_options options = {0};

    (void)KERNEL(getsockopt, fd, SOL_SOCKET, SO_LINGER, &linger, &(socklen_t){sizeof linger});
    options.aborts = linger.l_onoff && linger.l_linger == 0;
    options.user_timeout_ns = real_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT) * NS_PER_MS;
    if (real_option(fd, SOL_SOCKET, SO_KEEPALIVE)) {
        options.probe_idle_ns = real_option(fd, IPPROTO_TCP, TCP_KEEPIDLE) * NS_PER_S;
        options.probe_interval_ns = real_option(fd, IPPROTO_TCP, TCP_KEEPINTVL) * NS_PER_S;
        options.probes_max = real_option(fd, IPPROTO_TCP, TCP_KEEPCNT);
    }
    return options;
}

/* Copy a value to a buffer of the program, as far as it fits. The buffer may be NULL. */
static int give(const void *value, size_t size, void *buffer, socklen_t *buffer_size)
{
    if (buffer != NULL) {
        *buffer_size = (socklen_t)min_size(size, *buffer_size);
        memcpy(buffer, value, *buffer_size);
    }
    return 0;
}

/* ---- Listening ---- */

HOOK(int, socket, int family, int type, int protocol)
{
    if (family == AF_UNIX)
        return hook_status(descriptors_add_real(KERNEL(socket, family, type, protocol)));
    if (family != AF_INET)
        return hook_status(-EAFNOSUPPORT);
    return hook_status(
        descriptors_add(KERNEL(socket, family, type, protocol),
                        (type & ~TYPE_FLAGS) == SOCK_STREAM ? DESCRIPTOR_TCP : DESCRIPTOR_UDP));
}

static int bind_to(int fd, struct sockaddr_in address)
{
    struct descriptor *socket = descriptors_find(fd);
    int port;

    if (socket->port != 0 || socket->kind == DESCRIPTOR_CONNECTION)
        return -EINVAL;
    port = network_bind((struct port){.process = self_thread()->process,
                                      .host = socket->host,
                                      .type = real_option(fd, SOL_SOCKET, SO_TYPE),
                                      .is_shared = real_option(fd, SOL_SOCKET, SO_REUSEPORT),
                                      .is_reused = real_option(fd, SOL_SOCKET, SO_REUSEADDR),
                                      .address = address});
    if (port > 0) {
        socket->port = port;
        simulation->udp.queues[port] = (struct udp_queue){0};
        scheduler_notify(&socket->waiters);
    }
    return port;
}

int sockets_port_of(int fd)
{
    int port = descriptors_find(fd)->port;

    return port != 0 ? port : bind_to(fd, (struct sockaddr_in){.sin_family = AF_INET});
}

HOOK(int, bind, int fd, const struct sockaddr_in *address, socklen_t size)
{
    if (descriptors_find(fd) == NULL)
        return hook_status(KERNEL(bind, fd, address, size));
    return hook_status(min_i64(bind_to(fd, *address), 0));
}

HOOK(int, listen, int fd, int backlog)
{
    int port;

    if (descriptors_find(fd) == NULL)
        return hook_status(KERNEL(listen, fd, backlog));
    port = sockets_port_of(fd);
    if (port < 0)
        return hook_status(port);
    simulation->network.ports[port].backlog_max = (int)min_u32((uint32_t)backlog, SOMAXCONN) + 1;
    return 0;
}

static void become_connection(int fd, int end, struct tcp_options options)
{
    struct descriptor *socket = descriptors_find(fd);

    if (socket->port != 0)
        simulation->network.ports[socket->port] = (struct port){0};
    socket->kind = DESCRIPTOR_CONNECTION;
    socket->port = 0;
    socket->end = end;
    tcp_set_options(end, options);
    scheduler_notify(&socket->waiters);
}

HOOK(int, accept4, int fd, void *ret_peer, socklen_t *size, int flags)
{
    long result = readiness_is_ready(fd, POLLIN) ? 0 : readiness_await(fd, POLLIN, 0);
    const struct descriptor *listener = descriptors_find(fd);
    int end;

    if (result < 0)
        return hook_status(result);
    if (listener == NULL)
        return hook_status(descriptors_add_real(KERNEL(accept4, fd, ret_peer, size, flags)));
    if (simulation->network.ports[listener->port].backlog == 0)
        return hook_status(-EINVAL);
    result = descriptors_add(KERNEL(socket, AF_INET, SOCK_STREAM | flags, 0), DESCRIPTOR_TCP);
    if (result < 0)
        return hook_status(result);
    end = tcp_accept(listener->port);
    become_connection((int)result, end, tcp_options_of(fd));
    (void)give(&tcp_end(end ^ 1)->address, sizeof(struct sockaddr_in), ret_peer, size);
    return (int)result;
}

HOOK(int, accept, int fd, void *ret_peer, socklen_t *size)
{
    return hook_accept4(fd, ret_peer, size, 0);
}

/* ---- Connecting ---- */

static int connect_tcp(int fd, const struct sockaddr_in *to)
{
    const struct descriptor *socket = descriptors_find(fd);
    int end = tcp_connect(socket->host, simulation->network.ports[socket->port].address, to);
    int result;

    if (end < 0)
        return end;
    become_connection(fd, end, tcp_options_of(fd));
    result = readiness_await(fd, POLLOUT, 0);
    if (result < 0)
        return result == -EAGAIN ? -EINPROGRESS : result;
    return -tcp_take_error(end);
}

static int connect_udp(int fd, const struct sockaddr_in *to)
{
    int port = sockets_port_of(fd);
    struct port *bound = &simulation->network.ports[max_i64(port, 0)];

    if (port < 0 || network_route(bound->host, SOCK_DGRAM, to) == 0)
        return port < 0 ? port : -ENETUNREACH;
    bound->address = network_source(bound->host, bound->address, to);
    descriptors_find(fd)->peer = *to;
    return 0;
}

HOOK(int, connect, int fd, const struct sockaddr_in *to, socklen_t size)
{
    const struct descriptor *socket = descriptors_find(fd);

    if (socket == NULL) {
        scheduler_wake_kernel();
        return hook_status(KERNEL(connect, fd, to, size));
    }
    if (socket->kind == DESCRIPTOR_CONNECTION)
        return hook_status(tcp_end(socket->end)->is_connected ? -EISCONN : -EALREADY);
    return hook_status(socket->kind == DESCRIPTOR_UDP ? connect_udp(fd, to) : connect_tcp(fd, to));
}

/* This also ends an accept() for which another thread waits. */
static void stop_listening(int port)
{
    struct port *listener = &simulation->network.ports[port];

    tcp_close_backlog(port);
    listener->backlog = 0;
    listener->backlog_max = 0;
    scheduler_notify(&listener->waiters);
}

HOOK(int, shutdown, int fd, int how)
{
    const struct descriptor *socket = descriptors_find(fd);

    if (socket != NULL && socket->kind == DESCRIPTOR_CONNECTION)
        return hook_status(tcp_shutdown(socket->end, how));
    if (socket != NULL && simulation->network.ports[socket->port].backlog_max > 0) {
        if (how != SHUT_WR)
            stop_listening(socket->port);
        return 0;
    }
    scheduler_wake_kernel();
    return hook_status(KERNEL(shutdown, fd, how));
}

/* ---- Addresses and options ---- */

HOOK(int, getsockname, int fd, void *ret_address, socklen_t *size)
{
    const struct descriptor *socket = descriptors_find(fd);

    if (socket != NULL && socket->kind == DESCRIPTOR_CONNECTION)
        return give(&tcp_end(socket->end)->address, sizeof socket->peer, ret_address, size);
    if (socket != NULL && socket->port != 0)
        return give(&simulation->network.ports[socket->port].address, sizeof socket->peer,
                    ret_address, size);
    return hook_status(KERNEL(getsockname, fd, ret_address, size));
}

HOOK(int, getpeername, int fd, void *ret_address, socklen_t *size)
{
    const struct descriptor *socket = descriptors_find(fd);

    if (socket != NULL && socket->kind == DESCRIPTOR_CONNECTION &&
        tcp_end(socket->end)->is_connected && !tcp_end(socket->end)->is_aborted)
        return give(&tcp_end(socket->end ^ 1)->address, sizeof socket->peer, ret_address, size);
    if (socket != NULL && socket->peer.sin_port != 0)
        return give(&socket->peer, sizeof socket->peer, ret_address, size);
    return hook_status(KERNEL(getpeername, fd, ret_address, size));
}

HOOK(int, setsockopt, int fd, int level, int name, const void *value, socklen_t size)
{
    const struct descriptor *socket = descriptors_find(fd);
    long result = KERNEL(setsockopt, fd, level, name, value, size);

    if (socket != NULL && socket->kind == DESCRIPTOR_CONNECTION)
        tcp_set_options(socket->end, tcp_options_of(fd));
    if (socket != NULL && socket->port != 0)
        simulation->network.ports[socket->port].is_shared =
            real_option(fd, SOL_SOCKET, SO_REUSEPORT);
    return hook_status(result);
}

static struct tcp_info info_of(const struct tcp_end *end)
{
    int64_t closed_ns = end->window_closed_total_ns;

    if (end->window_closed_ns != 0)
        closed_ns += simulation->now_ns - end->window_closed_ns;
    return (struct tcp_info){.tcpi_retransmits = (uint8_t)max_i64(end->tries - 1, 0),
                             .tcpi_probes = (uint8_t)end->probes,
                             .tcpi_last_data_recv =
                                 (uint32_t)((simulation->now_ns - end->data_ns) / NS_PER_MS),
                             .tcpi_rtt = (uint32_t)(end->round_trip_ns / NS_PER_US),
                             .tcpi_total_retrans = end->lost_count,
                             .tcpi_bytes_acked = end->arrived,
                             .tcpi_data_segs_out = end->packet_count,
                             .tcpi_rwnd_limited = (uint64_t)(closed_ns / NS_PER_US)};
}

HOOK(int, getsockopt, int fd, int level, int name, void *ret_value, socklen_t *size)
{
    const struct descriptor *socket = descriptors_find(fd);
    const bool is_connection = socket != NULL && socket->kind == DESCRIPTOR_CONNECTION;

    if (is_connection && level == SOL_SOCKET && name == SO_ERROR)
        return give(&(int){tcp_take_error(socket->end)}, sizeof(int), ret_value, size);
    if (is_connection && level == IPPROTO_TCP && name == TCP_INFO) {
        struct tcp_info info = info_of(tcp_end(socket->end));

        return give(&info, sizeof info, ret_value, size);
    }
    if (socket != NULL && level == SOL_SOCKET && name == SO_MEMINFO) {
        uint32_t figures[SK_MEMINFO_VARS] = {[SK_MEMINFO_DROPS] =
                                                 simulation->udp.queues[socket->port].drops};

        return give(figures, sizeof figures, ret_value, size);
    }
    return hook_status(KERNEL(getsockopt, fd, level, name, ret_value, size));
}

HOOK(int, ioctl, int fd, unsigned long request, ...)
{
    const struct descriptor *connection = descriptors_find_kind(fd, DESCRIPTOR_CONNECTION);
    va_list arguments;
    void *value;

    va_start(arguments, request);
    value = va_arg(arguments, void *);
    va_end(arguments);
    if (request == SIOCGIFCONF)
        machine_list_interfaces(value);
    else if (connection != NULL && request == FIONREAD)
        *(int *)value = (int)tcp_readable(connection->end);
    else if (connection != NULL && request == TIOCOUTQ)
        *(int *)value = (int)(tcp_end(connection->end)->queued - tcp_end(connection->end)->arrived);
    else
        return hook_status(KERNEL(ioctl, fd, request, value));
    return 0;
}

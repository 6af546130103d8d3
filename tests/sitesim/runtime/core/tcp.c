#include "tests/sitesim/runtime/core/tcp.h"

#include <errno.h>
#include <poll.h>

#include "storage/base/check.h"
#include "tests/sitesim/runtime/core/simulation.h"
#include "tests/sitesim/runtime/core/tcp_internal.h"

struct tcp_end *tcp_end(int id)
{
    return &simulation->tcp.ends[id];
}

/* ---- Opening ---- */

static bool is_used(int connection)
{
    return tcp_end(2 * connection)->process != 0 || tcp_end(2 * connection + 1)->process != 0 ||
           simulation->tcp.connection_due_ns[connection] != NEVER;
}

static int add_connection(void)
{
    struct tcp *tcp = &simulation->tcp;

    for (int at = 0; at < tcp->connection_end; at++) {
        if (!is_used(at))
            return at;
    }
    if (tcp->connection_end == TCP_CONNECTIONS)
        simulation_fail("a simulation has at most %d TCP connections", TCP_CONNECTIONS);
    return tcp->connection_end++;
}

static void init_end(int id, int host, struct sockaddr_in address)
{
    *tcp_end(id) = (struct tcp_end){.host = host,
                                    .address = address,
                                    .created_ns = simulation->now_ns,
                                    .reset_ns = NEVER,
                                    .consumed = TCP_FIRST_BYTE};
}

int tcp_connect(int host, struct sockaddr_in bound, const struct sockaddr_in *to)
{
    int peer_host = network_route(host, SOCK_STREAM, to);
    int id;

    if (peer_host == 0)
        return -ENETUNREACH;
    id = 2 * add_connection();
    init_end(id, host, network_source(host, bound, to));
    init_end(id ^ 1, peer_host, *to);
    tcp_end(id)->process = scheduler_current()->process;
    tcp_end(id)->queued = TCP_FIRST_BYTE;
    tcp_schedule(id);
    return id;
}

int tcp_accept(int port)
{
    int oldest = 0;

    for (int id = 1; id < 2 * simulation->tcp.connection_end; id += 2) {
        if (tcp_end(id)->listener == port &&
            (oldest == 0 || tcp_end(id)->created_ns < tcp_end(oldest)->created_ns))
            oldest = id;
    }
    CHECK(oldest != 0);
    tcp_end(oldest)->listener = 0;
    simulation->network.ports[port].backlog--;
    return oldest;
}

void tcp_set_options(int id, struct tcp_options options)
{
    tcp_end(id)->options = options;
    tcp_schedule(id);
}

/* ---- Sending and receiving ---- */

static size_t send_space(const struct tcp_end *end)
{
    size_t unacknowledged = end->queued - max_u64(end->arrived, TCP_FIRST_BYTE);

    return TCP_BUFFER_BYTES - min_size(unacknowledged, TCP_BUFFER_BYTES);
}

size_t tcp_readable(int id)
{
    const struct tcp_end *peer = tcp_end(id ^ 1);
    size_t until = min_size(peer->arrived, peer->queued - peer->is_shut);

    return until > peer->consumed ? until - peer->consumed : 0;
}

int tcp_readiness(int id)
{
    struct tcp_end *end = tcp_end(id);
    int bits = 0;

    if (end->is_aborted)
        return POLLIN | POLLOUT | POLLHUP | POLLRDHUP | (end->error != 0 ? POLLERR : 0);
    if (tcp_readable(id) > 0)
        bits |= POLLIN;
    if (end->has_eof)
        bits |= POLLIN | POLLRDHUP | (end->is_shut ? POLLHUP : 0);
    if (end->is_connected && (end->is_shut || send_space(end) >= TCP_BUFFER_BYTES / 3))
        bits |= POLLOUT;
    end->wants_space = !(bits & POLLOUT);
    return bits;
}

int tcp_take_error(int id)
{
    int error = tcp_end(id)->error;

    tcp_end(id)->error = 0;
    return error;
}

long tcp_send(int id, const struct iovec *parts, size_t count)
{
    struct tcp_end *end = tcp_end(id);
    const size_t before = end->queued;

    if (end->is_aborted || end->is_shut)
        return end->error != 0 ? -tcp_take_error(id) : -EPIPE;
    if (!end->is_connected || send_space(end) == 0)
        return -EAGAIN;
    if (end->consumed == end->queued) /* Most connections then touch one page of their ring. */
        end->origin = end->queued;
    for (size_t i = 0; i < count; i++) {
        size_t size = min_size(parts[i].iov_len, send_space(end));

        simulation_record("sends", id, parts[i].iov_base, size);
        ring_bytes_put(&simulation->tcp.rings[id], end->queued - end->origin, parts[i].iov_base,
                       size);
        end->queued += size;
    }
    CHECK(end->queued - end->consumed <= RING_BYTES);
    tcp_schedule(id);
    return (long)(end->queued - before);
}

long tcp_receive(int id, const struct iovec *parts, size_t count, bool peeks)
{
    const struct tcp_end *end = tcp_end(id);
    struct tcp_end *peer = tcp_end(id ^ 1);
    const size_t readable = tcp_readable(id);
    size_t copied = 0;

    if (readable == 0 && end->has_eof)
        return 0;
    if (readable == 0)
        return end->is_aborted ? -tcp_take_error(id) : -EAGAIN;
    for (size_t i = 0; i < count; i++) {
        size_t size = min_size(parts[i].iov_len, readable - copied);

        ring_bytes_get(&simulation->tcp.rings[id ^ 1], peer->consumed + copied - peer->origin,
                       parts[i].iov_base, size);
        copied += size;
    }
    if (!peeks)
        peer->consumed += copied;
    if (peer->sent < peer->queued)
        tcp_schedule(id);
    return (long)copied;
}

/* ---- Closing ---- */

int tcp_shutdown(int id, int how)
{
    struct tcp_end *end = tcp_end(id);

    if (!end->is_connected || end->is_aborted)
        return -ENOTCONN;
    if (how != SHUT_WR)
        end->has_eof = true;
    if (how != SHUT_RD && !end->is_shut) {
        end->is_shut = true;
        end->queued++;
    }
    scheduler_notify(&end->waiters);
    tcp_schedule(id);
    return 0;
}

void tcp_close(int id)
{
    struct tcp_end *end = tcp_end(id);
    size_t unread = tcp_readable(id);

    if (end->is_aborted || simulation->hosts[end->host].is_off) {
        tcp_abort(id, 0);
    } else if (unread > 0 || end->options.aborts || !end->is_connected || end->listener != 0) {
        tcp_abort(id, 0);
        tcp_send_reset(id);
    } else {
        CHECK(tcp_shutdown(id, SHUT_WR) == 0);
    }
    tcp_end(id ^ 1)->consumed += unread;
    end->process = 0;
    end->listener = 0;
    tcp_schedule(id);
}

void tcp_close_all(int process)
{
    for (int id = 0; id < 2 * simulation->tcp.connection_end; id++) {
        if (tcp_end(id)->process == process)
            tcp_close(id);
    }
}

void tcp_close_backlog(int port)
{
    for (int id = 1; id < 2 * simulation->tcp.connection_end; id += 2) {
        if (tcp_end(id)->listener == port)
            tcp_close(id);
    }
}

/* What happens to a TCP connection as time passes: packets, losses, resets and probes. */
#include <errno.h>

#include "storage/base/check.h"
#include "tests/sitesim/runtime/core/simulation.h"
#include "tests/sitesim/runtime/core/tcp_internal.h"

/* Linux's defaults. */
#define SYN_RETRY_NS      (1 * NS_PER_S)
#define RETRY_MIN_NS      (200 * NS_PER_MS)
#define RETRY_MAX_NS      (120 * NS_PER_S)
#define SYN_TIMEOUT_NS    (127 * NS_PER_S)
#define ORPHAN_TIMEOUT_NS (100 * NS_PER_S)
#define TIMEOUT_NS        (924 * NS_PER_S)

enum {
    SEGMENT_BYTES = 1448,
    LARGE_SEGMENT_BYTES = 65536, /* On a link where the size makes no difference. */
    FAST_RETRANSMIT_PACKETS = 3, /* So many packets behind a lost one reveal it. */
    BACKOFF_MAX = 10,
};

void tcp_schedule(int id)
{
    simulation->tcp.connection_due_ns[id / 2] = simulation->now_ns;
    simulation->tcp.due_ns = simulation->now_ns;
}

static struct tcp_packet *packet_at(int id, size_t position)
{
    return &simulation->tcp.flights[id][position % TCP_FLIGHT_MAX];
}

static size_t flight_count(const struct tcp_end *end)
{
    return end->flight_tail - end->flight_head;
}

static void clear_flight(struct tcp_end *end)
{
    end->flight_head = 0;
    end->flight_tail = 0;
    end->sent = end->arrived;
}

/* ---- Resets ---- */

void tcp_abort(int id, int error)
{
    struct tcp_end *end = tcp_end(id);

    if (!end->is_aborted)
        end->error = error;
    end->is_aborted = true;
    scheduler_notify(&end->waiters);
}

void tcp_send_reset(int id)
{
    const struct tcp_end *end = tcp_end(id);
    struct tcp_end *peer = tcp_end(id ^ 1);
    int64_t arrival_ns = simulation->now_ns + network_draw_delay(end->host, peer->host);

    if (flight_count(end) > 0)
        arrival_ns = max_i64(arrival_ns, packet_at(id, end->flight_tail - 1)->arrival_ns);
    peer->reset_ns = min_i64(peer->reset_ns, arrival_ns);
}

static void receive_reset(int id)
{
    struct tcp_end *end = tcp_end(id);

    if (end->reset_ns > simulation->now_ns)
        return;
    end->reset_ns = NEVER;
    if (network_draw_fate(tcp_end(id ^ 1)->host, end->host, 0) == NETWORK_DELIVERED)
        tcp_abort(id, !end->is_connected ? ECONNREFUSED : end->has_eof ? EPIPE : ECONNRESET);
}

/* ---- Transmitting ---- */

/* The sequence number up to which the peer's buffer has space. */
static size_t window_end(const struct tcp_end *end)
{
    return end->consumed + TCP_BUFFER_BYTES;
}

static size_t segment_bytes(int from, int to)
{
    const struct link *link = &simulation->network.links[from][to];

    return link->bytes_per_s > 0 || link->loss_ppm > 0 ? SEGMENT_BYTES : LARGE_SEGMENT_BYTES;
}

static bool can_transmit(const struct tcp_end *end)
{
    bool probes_path = end->tries > 0 || end->arrived < TCP_FIRST_BYTE;

    return !end->is_aborted && end->sent < min_size(end->queued, window_end(end)) &&
           flight_count(end) < (probes_path ? 1 : TCP_FLIGHT_MAX);
}

static void transmit_packet(int id)
{
    struct tcp_end *end = tcp_end(id);
    const int to = tcp_end(id ^ 1)->host;
    size_t until =
        min_size(min_size(end->queued, window_end(end)),
                 end->sent == 0 ? TCP_FIRST_BYTE : end->sent + segment_bytes(end->host, to));
    int64_t arrival_ns, round_trip_ns;

    end->send_ns = network_transmit(end->host, to, until - end->sent);
    arrival_ns = end->send_ns + network_draw_delay(end->host, to);
    if (flight_count(end) > 0)
        arrival_ns = max_i64(arrival_ns, packet_at(id, end->flight_tail - 1)->arrival_ns);
    *packet_at(id, end->flight_tail++) = (struct tcp_packet){arrival_ns, until};
    end->sent = until;

    round_trip_ns =
        arrival_ns - simulation->now_ns + simulation->network.links[to][end->host].delay_ns;
    end->round_trip_ns += (round_trip_ns - end->round_trip_ns) / (end->packet_count > 0 ? 8 : 1);
    end->packet_count++;
}

static int64_t window_timeout_ns(const struct tcp_end *end)
{
    if (end->is_aborted || end->window_closed_ns == 0 || end->options.user_timeout_ns == 0)
        return NEVER;
    return end->window_closed_ns + end->options.user_timeout_ns;
}

static void transmit(int id)
{
    struct tcp_end *end = tcp_end(id);

    if (end->window_closed_ns != 0 && can_transmit(end)) {
        end->window_closed_total_ns += simulation->now_ns - end->window_closed_ns;
        end->window_closed_ns = 0;
    }
    while (can_transmit(end) && end->send_ns <= simulation->now_ns)
        transmit_packet(id);
    if (end->window_closed_ns == 0 && end->sent < end->queued && end->sent == window_end(end))
        end->window_closed_ns = simulation->now_ns;
    if (window_timeout_ns(end) <= simulation->now_ns)
        tcp_abort(id, ETIMEDOUT);
}

/* ---- Losing ---- */

static int64_t timeout_ns(const struct tcp_end *end)
{
    if (end->options.user_timeout_ns > 0)
        return end->options.user_timeout_ns;
    if (!end->is_connected)
        return SYN_TIMEOUT_NS;
    return end->process != 0 ? TIMEOUT_NS : ORPHAN_TIMEOUT_NS;
}

static int64_t backoff_ns(const struct tcp_end *end)
{
    int64_t first_ns = end->arrived == 0 ? SYN_RETRY_NS : RETRY_MIN_NS + end->round_trip_ns;

    return min_i64(first_ns << min_i64(end->tries, BACKOFF_MAX), RETRY_MAX_NS);
}

static void lose_packet(int id, enum network_fate fate)
{
    struct tcp_end *end = tcp_end(id);
    const int64_t now_ns = simulation->now_ns;
    bool is_revealed = fate == NETWORK_LOST && flight_count(end) > FAST_RETRANSMIT_PACKETS;

    clear_flight(end);
    end->lost_count++;
    if (is_revealed) {
        end->send_ns = max_i64(end->send_ns, now_ns + end->round_trip_ns / 2);
        return;
    }
    if (end->tries == 0)
        end->stuck_ns = now_ns;
    if (now_ns >= end->stuck_ns + timeout_ns(end))
        tcp_abort(id, ETIMEDOUT);
    end->send_ns = min_i64(now_ns + backoff_ns(end), end->stuck_ns + timeout_ns(end));
    end->tries++;
}

/* ---- Receiving ---- */

/* Give a new connection to a listener. Returns false if its backlog is full. */
static bool receive_syn(int id)
{
    struct tcp_end *end = tcp_end(id);
    int port = network_find_port(end->host, SOCK_STREAM, &end->address);
    struct port *listener = &simulation->network.ports[port];

    if (port == 0) {
        tcp_abort(id, 0);
        return true;
    }
    if (listener->backlog >= listener->backlog_max)
        return false;
    end->process = listener->process;
    end->listener = port;
    end->queued = TCP_FIRST_BYTE;
    listener->backlog++;
    scheduler_notify(&listener->waiters);
    return true;
}

static void hear_from_peer(struct tcp_end *end)
{
    end->heard_ns = simulation->now_ns;
    end->probes = 0;
}

/* The first packet in flight from `id` has reached the peer's host. */
static void deliver_packet(int id, size_t until)
{
    struct tcp_end *end = tcp_end(id), *peer = tcp_end(id ^ 1);
    bool has_fin = end->is_shut && until == end->queued;
    bool has_bytes = until - has_fin > max_u64(end->arrived, TCP_FIRST_BYTE);

    if (peer->is_aborted || (peer->process == 0 && has_bytes)) {
        tcp_abort(id ^ 1, 0);
        tcp_send_reset(id ^ 1);
        lose_packet(id, NETWORK_BLOCKED); /* If the reset is lost, a retry causes another. */
        return;
    }
    end->arrived = until;
    end->flight_head++;
    if (flight_count(end) == 0)
        clear_flight(end);
    end->tries = 0;
    peer->is_connected = true;
    peer->has_eof |= has_fin;
    if (has_bytes)
        peer->data_ns = simulation->now_ns;
    hear_from_peer(end);
    hear_from_peer(peer);
    scheduler_notify(&peer->waiters);
    if (end->wants_space)
        scheduler_notify(&end->waiters);
    end->wants_space = false;
}

static void deliver(int id)
{
    struct tcp_end *end = tcp_end(id);

    while (flight_count(end) > 0 &&
           packet_at(id, end->flight_head)->arrival_ns <= simulation->now_ns) {
        size_t until = packet_at(id, end->flight_head)->until;
        bool is_syn = id % 2 == 0 && end->arrived == 0;
        enum network_fate fate =
            network_draw_fate(end->host, tcp_end(id ^ 1)->host, until - end->arrived);

        if (fate == NETWORK_DELIVERED && is_syn && !tcp_end(id ^ 1)->is_aborted &&
            !receive_syn(id ^ 1))
            fate = NETWORK_BLOCKED;
        if (fate == NETWORK_DELIVERED)
            deliver_packet(id, until);
        else
            lose_packet(id, fate);
    }
}

/* ---- Keepalive ---- */

static int64_t probe_ns(const struct tcp_end *end)
{
    const struct tcp_options *options = &end->options;

    if (options->probe_idle_ns == 0 || end->process == 0 || !end->is_connected || end->is_aborted ||
        end->arrived < end->queued)
        return NEVER;
    return end->heard_ns + options->probe_idle_ns + end->probes * options->probe_interval_ns;
}

static bool has_probed_enough(const struct tcp_end *end)
{
    if (end->options.user_timeout_ns == 0)
        return end->probes >= end->options.probes_max;
    return end->probes > 0 && simulation->now_ns - end->heard_ns >= end->options.user_timeout_ns;
}

static void probe(int id)
{
    struct tcp_end *end = tcp_end(id);
    const struct tcp_end *peer = tcp_end(id ^ 1);

    while (probe_ns(end) <= simulation->now_ns) {
        if (has_probed_enough(end)) {
            tcp_abort(id, ETIMEDOUT);
        } else if (network_draw_fate(end->host, peer->host, 0) != NETWORK_DELIVERED) {
            end->probes++;
        } else {
            hear_from_peer(end);
            if (peer->is_aborted || peer->process == 0)
                tcp_send_reset(id ^ 1);
        }
    }
}

/* ---- Running ---- */

static int64_t next_event_ns(int id)
{
    const struct tcp_end *end = tcp_end(id);
    int64_t next_ns = min_i64(end->reset_ns, min_i64(probe_ns(end), window_timeout_ns(end)));

    if (flight_count(end) > 0)
        next_ns = min_i64(next_ns, packet_at(id, end->flight_head)->arrival_ns);
    return can_transmit(end) ? min_i64(next_ns, end->send_ns) : next_ns;
}

static int64_t run_connection(int connection)
{
    const int first = 2 * connection;

    for (int id = first; id <= first + 1; id++) {
        deliver(id);
        receive_reset(id ^ 1);
    }
    for (int id = first; id <= first + 1; id++) {
        probe(id);
        transmit(id);
    }
    return min_i64(next_event_ns(first), next_event_ns(first + 1));
}

int64_t tcp_run(void)
{
    struct tcp *tcp = &simulation->tcp;

    if (tcp->due_ns > simulation->now_ns)
        return tcp->due_ns;
    tcp->due_ns = NEVER;
    for (int at = 0; at < tcp->connection_end; at++) {
        while (tcp->connection_due_ns[at] <= simulation->now_ns)
            tcp->connection_due_ns[at] = run_connection(at);
        tcp->due_ns = min_i64(tcp->due_ns, tcp->connection_due_ns[at]);
    }
    return tcp->due_ns;
}

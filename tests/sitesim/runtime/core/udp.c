#include "tests/sitesim/runtime/core/udp.h"

#include <errno.h>

#include "tests/sitesim/runtime/core/simulation.h"

enum { PAYLOAD_MAX = 65507 };

/* In a ring, the payload follows this. */
struct datagram {
    int64_t arrival_ns;
    size_t size;
    struct sockaddr_in from;
};

static void enqueue(int port, const struct datagram *datagram, const struct msghdr *message)
{
    struct udp_queue *queue = &simulation->udp.queues[port];
    struct ring_bytes *ring = &simulation->udp.rings[port];

    if (queue->tail - queue->head + sizeof *datagram + datagram->size > RING_BYTES) {
        queue->drops++;
        return;
    }
    ring_bytes_put(ring, queue->tail, datagram, sizeof *datagram);
    queue->tail += sizeof *datagram;
    for (size_t i = 0; i < message->msg_iovlen; i++) {
        const struct iovec *part = &message->msg_iov[i];

        simulation_record("sends", port, part->iov_base, part->iov_len);
        ring_bytes_put(ring, queue->tail, part->iov_base, part->iov_len);
        queue->tail += part->iov_len;
    }
    scheduler_notify(&simulation->network.ports[port].waiters);
}

long udp_send(int port, const struct sockaddr_in *to, const struct msghdr *message)
{
    const struct port *sender = &simulation->network.ports[port];
    struct datagram datagram = {.from = network_source(sender->host, sender->address, to)};
    int host = network_route(sender->host, SOCK_DGRAM, to);
    int receiver = network_find_port(host, SOCK_DGRAM, to);

    for (size_t i = 0; i < message->msg_iovlen; i++)
        datagram.size += message->msg_iov[i].iov_len;
    if (datagram.size > PAYLOAD_MAX)
        return -EMSGSIZE;
    if (host == 0)
        return -ENETUNREACH;
    datagram.arrival_ns = network_transmit(sender->host, host, datagram.size);
    datagram.arrival_ns += network_draw_delay(sender->host, host);
    if (network_draw_fate(sender->host, host, datagram.size) == NETWORK_DELIVERED && receiver != 0)
        enqueue(receiver, &datagram, message);
    return (long)datagram.size;
}

static struct datagram first_of(int port)
{
    const struct udp_queue *queue = &simulation->udp.queues[port];
    struct datagram first = {.arrival_ns = NEVER};

    if (queue->head < queue->tail)
        ring_bytes_get(&simulation->udp.rings[port], queue->head, &first, sizeof first);
    return first;
}

int64_t udp_arrival_ns(int port)
{
    return first_of(port).arrival_ns;
}

long udp_receive(int port, struct msghdr *message, int flags)
{
    struct udp_queue *queue = &simulation->udp.queues[port];
    struct datagram datagram = first_of(port);
    size_t copied = 0;

    if (datagram.arrival_ns > simulation->now_ns)
        return -EAGAIN;
    for (size_t i = 0; i < message->msg_iovlen; i++) {
        size_t size = min_size(message->msg_iov[i].iov_len, datagram.size - copied);

        ring_bytes_get(&simulation->udp.rings[port], queue->head + sizeof datagram + copied,
                       message->msg_iov[i].iov_base, size);
        copied += size;
    }
    if (message->msg_name != NULL) {
        memcpy(message->msg_name, &datagram.from,
               min_size(message->msg_namelen, sizeof datagram.from));
        message->msg_namelen = sizeof datagram.from;
    }
    message->msg_controllen = 0;
    message->msg_flags = copied < datagram.size ? MSG_TRUNC : 0;
    if (!(flags & MSG_PEEK))
        queue->head += sizeof datagram + datagram.size;
    return (long)(flags & MSG_TRUNC ? datagram.size : copied);
}

#include "tests/sitesim/runtime/core/network.h"

#include <errno.h>

#include "storage/base/integers.h"
#include "tests/sitesim/runtime/core/simulation.h"

#define LOCAL_DELAY_NS (100 * NS_PER_US)
#define JITTER_NS      (200 * NS_PER_US)
#define HOSTS_NETWORK  0x0a000000U

enum { HEADER_BYTES = 52, EPHEMERAL_FIRST = 32768, EPHEMERAL_COUNT = 28000, MILLION = 1000000 };

void network_init(void)
{
    for (int from = 0; from < HOSTS; from++) {
        for (int to = 0; to < HOSTS; to++) {
            simulation->network.links[from][to] =
                (struct link){.delay_ns = LOCAL_DELAY_NS, .packets_left = -1};
        }
    }
}

/* ---- Addresses ---- */

static bool is_any(const struct sockaddr_in *address)
{
    return address->sin_addr.s_addr == htonl(INADDR_ANY);
}

/* As a destination, 0.0.0.0 means the loopback address. */
static bool is_loopback(const struct sockaddr_in *address)
{
    return is_any(address) || ntohl(address->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

static bool shares_loopback(int host)
{
    return simulation->hosts[host].shares_loopback != 0;
}

static uint8_t *loopback_owner(int type, const struct sockaddr_in *address)
{
    return &simulation->network.loopback_owners[type == SOCK_DGRAM][address->sin_port];
}

in_addr_t network_address_of(int host)
{
    return htonl(HOSTS_NETWORK + (uint32_t)host);
}

int network_route(int from, int type, const struct sockaddr_in *to)
{
    uint32_t host = ntohl(to->sin_addr.s_addr) - HOSTS_NETWORK;
    int owner = *loopback_owner(type, to);

    if (is_loopback(to))
        return shares_loopback(from) && owner != 0 ? owner : from;
    return host < HOSTS ? (int)host : 0;
}

static in_port_t assign_number(void)
{
    uint32_t offset = simulation->network.assigned_count++ % EPHEMERAL_COUNT;

    return htons((uint16_t)(EPHEMERAL_FIRST + offset));
}

struct sockaddr_in network_source(int host, struct sockaddr_in bound, const struct sockaddr_in *to)
{
    bound.sin_family = AF_INET;
    if (is_any(&bound))
        bound.sin_addr.s_addr = is_loopback(to) ? htonl(INADDR_LOOPBACK) : network_address_of(host);
    if (bound.sin_port == 0)
        bound.sin_port = assign_number();
    return bound;
}

/* ---- Ports ---- */

static bool covers(const struct port *port, int type, const struct sockaddr_in *address)
{
    return port->process != 0 && port->type == type &&
           port->address.sin_port == address->sin_port &&
           (is_any(&port->address) || is_any(address) ||
            port->address.sin_addr.s_addr == address->sin_addr.s_addr);
}

static bool is_taken(const struct port *wanted)
{
    for (int at = 1; at < simulation->network.port_end; at++) {
        const struct port *port = &simulation->network.ports[at];
        bool is_near = port->host == wanted->host ||
                       (shares_loopback(port->host) && shares_loopback(wanted->host));
        bool may_share = (port->is_shared && wanted->is_shared) ||
                         (port->is_reused && wanted->is_reused && port->backlog_max == 0);

        if (is_near && !may_share && covers(port, wanted->type, &wanted->address))
            return true;
    }
    return false;
}

int network_bind(struct port port)
{
    struct network *network = &simulation->network;
    bool needs_number = port.address.sin_port == 0;
    int at = 1;

    if (!is_loopback(&port.address) &&
        port.address.sin_addr.s_addr != network_address_of(port.host))
        return -EADDRNOTAVAIL;
    if (!needs_number && is_taken(&port))
        return -EADDRINUSE;
    while (needs_number) {
        port.address.sin_port = assign_number();
        needs_number = is_taken(&port);
    }
    while (network->ports[at].process != 0) {
        if (++at == PORTS)
            simulation_fail("a simulation has at most %d bound sockets", PORTS - 1);
    }
    network->ports[at] = port;
    if (at >= network->port_end)
        network->port_end = at + 1;
    if (shares_loopback(port.host))
        *loopback_owner(port.type, &port.address) = (uint8_t)port.host;
    return at;
}

void network_unbind_all(int process)
{
    for (int at = 1; at < simulation->network.port_end; at++) {
        if (simulation->network.ports[at].process == process)
            simulation->network.ports[at] = (struct port){0};
    }
}

int network_find_port(int host, int type, const struct sockaddr_in *to)
{
    int found = 0, count = 0;

    for (int at = 1; at < simulation->network.port_end; at++) {
        const struct port *port = &simulation->network.ports[at];
        bool receives = type == SOCK_DGRAM || port->backlog_max > 0;

        if (port->host == host && receives && covers(port, type, to) &&
            simulation_draw(++count) == 0)
            found = at;
    }
    return found;
}

/* ---- Links ---- */

int64_t network_transmit(int from, int to, size_t size)
{
    struct link *link = &simulation->network.links[from][to];

    if (link->bytes_per_s == 0)
        return simulation->now_ns;
    link->busy_until_ns = max_i64(link->busy_until_ns, simulation->now_ns) +
                          ((int64_t)size + HEADER_BYTES) * NS_PER_S / link->bytes_per_s;
    return link->busy_until_ns;
}

int64_t network_draw_delay(int from, int to)
{
    return simulation->network.links[from][to].delay_ns + simulation_draw(JITTER_NS);
}

enum network_fate network_draw_fate(int from, int to, size_t size)
{
    struct link *link = &simulation->network.links[from][to];

    if (simulation->hosts[from].is_off || simulation->hosts[to].is_off || link->packets_left == 0)
        return NETWORK_BLOCKED;
    if (link->packet_size_max > 0 && (int64_t)size + HEADER_BYTES > link->packet_size_max)
        return NETWORK_BLOCKED;
    if (link->packets_left > 0) /* A cable comes loose in both directions at once. */
        simulation->network.links[to][from].packets_left = --link->packets_left;
    if (link->loss_ppm > 0 && simulation_draw(MILLION) < link->loss_ppm)
        return NETWORK_LOST;
    return NETWORK_DELIVERED;
}

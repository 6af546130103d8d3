/*
 * network.h - hosts' addresses, the links between hosts, and bound ports.
 *
 * Host n has the IPv4 address 10.0.0.n and its own loopback network. The hosts that have the switch
 * `shares_loopback` have one loopback network together, as the nodes of a test on one machine do.
 * Their packets still cross the links between them. Only the holder of the token may call these
 * functions.
 */
#ifndef TESTS_SITESIM_RUNTIME_CORE_NETWORK_H
#define TESTS_SITESIM_RUNTIME_CORE_NETWORK_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tests/sitesim/runtime/core/scheduler.h"

enum { HOSTS = 64, DRIVER_HOST = HOSTS - 1, PORTS = 1024 };

#define SWITCH_MEMBER(name) int64_t name;

/* What a test can change about a link. control.py describes each switch. */
#define LINK_SWITCHES(X) X(delay_ns) X(bytes_per_s) X(loss_ppm) X(packet_size_max) X(packets_left)

/* One direction between two hosts. */
struct link {
    LINK_SWITCHES(SWITCH_MEMBER)
    int64_t busy_until_ns; /* When the packets that it has taken will have left. */
};

/* A socket that is bound, and is not a TCP connection. */
struct port {
    int process; /* 0 in an unused entry. */
    int host;
    int type;       /* SOCK_STREAM or SOCK_DGRAM. */
    bool is_shared; /* SO_REUSEPORT. */
    bool is_reused; /* SO_REUSEADDR. */
    struct sockaddr_in address;
    struct waiters waiters;
    int backlog_max; /* 0 unless it listens. */
    int backlog;     /* Connections that wait for accept(). */
};

struct network {
    struct link links[HOSTS][HOSTS]; /* By sender and receiver. */
    struct port ports[PORTS];
    int port_end;            /* No port from this index on was ever used. */
    uint32_t assigned_count; /* How many port numbers were assigned. */
    /* Which sharing host has last bound each number, for TCP and for UDP. */
    uint8_t loopback_owners[2][UINT16_MAX + 1];
};

enum network_fate { NETWORK_DELIVERED, NETWORK_LOST, NETWORK_BLOCKED };

/** Give all links the properties of a local network. */
void network_init(void);

/** Return the address of a host, in network byte order. */
in_addr_t network_address_of(int host);

/** Return the host that a socket of `from` reaches at an address, or 0 if there is no route. */
int network_route(int from, int type, const struct sockaddr_in *to);

/** Return the address that a packet from a socket of `host` has. Missing parts are chosen. */
struct sockaddr_in network_source(int host, struct sockaddr_in bound, const struct sockaddr_in *to);

/** Bind a port, and choose its number if that is 0. Returns its index, or a negative errno. */
int network_bind(struct port port);

/** Unbind all ports of a process. */
void network_unbind_all(int process);

/** Return a port of `host` that takes packets for this address, or 0. */
int network_find_port(int host, int type, const struct sockaddr_in *to);

/** Queue a packet with `size` bytes of payload on a link, and return when it has left. */
int64_t network_transmit(int from, int to, size_t size);

/** Draw the time that a packet takes after it has left. */
int64_t network_draw_delay(int from, int to);

/** Decide whether a packet with `size` bytes of payload arrives. */
enum network_fate network_draw_fate(int from, int to, size_t size);

#endif

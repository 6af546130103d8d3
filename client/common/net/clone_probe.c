#include "client/common/net/clone_probe.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <unistd.h>

#include "client/common/net/pinned_conn.h"

/* The package's 127.0.0.1 does not count, since member.yaml may override it. */
static bool is_excluded_by(const char *listen_host, const struct addrinfo *address)
{
    const struct sockaddr_in *v4 = (const void *)address->ai_addr;
    struct in_addr only;

    return inet_pton(AF_INET, listen_host, &only) == 1 && only.s_addr != htonl(INADDR_ANY) &&
           only.s_addr != htonl(INADDR_LOOPBACK) &&
           (address->ai_family != AF_INET || v4->sin_addr.s_addr != only.s_addr);
}

static bool is_of_this_machine(const struct addrinfo *address)
{
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool is_bound = fd >= 0 && bind(fd, address->ai_addr, address->ai_addrlen) == 0;

    if (fd >= 0)
        (void)close(fd);
    return is_bound;
}

static bool may_be_elsewhere(const char *listen_host, const char *host)
{
    struct addrinfo *list;
    bool is_here = false;

    if (getaddrinfo(host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &list) != 0)
        return false;
    for (const struct addrinfo *at = list; at != NULL && !is_here; at = at->ai_next)
        is_here = !is_excluded_by(listen_host, at) && is_of_this_machine(at);
    freeaddrinfo(list);
    return !is_here;
}

bool clone_probe_finds(const struct clone_probe *probe, const char *host, uint16_t port)
{
    struct invitation_address address = {.port = port};

    if (port == probe->native_port && !may_be_elsewhere(probe->listen_host, host))
        return false;
    (void)snprintf(address.host, sizeof address.host, "%s", host);
    return pinned_conn_finds_key(probe->key, &address, CLONE_PROBE_MS);
}

/*
 * local_addresses.h - the IP addresses of this machine, with their interfaces.
 *
 * getifaddrs() needs a netlink socket, which the node's systemd unit does not allow. So the IPv4
 * addresses come from an ioctl, and those of IPv6 from /proc.
 *
 * Thread   Any. No name server is consulted, and no packet is sent.
 */
#ifndef CLIENT_COMMON_NET_LOCAL_ADDRESSES_H
#define CLIENT_COMMON_NET_LOCAL_ADDRESSES_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/err.h"

enum {
    LOCAL_ADDRESSES_MAX = 256,
    LOCAL_ADDRESSES_HOST_SIZE = 46,      /* INET6_ADDRSTRLEN */
    LOCAL_ADDRESSES_INTERFACE_SIZE = 16, /* IF_NAMESIZE */
};

/* Other machines can reach an address only in place of one of the same kind. */
enum local_addresses_kind {
    LOCAL_ADDRESSES_NAME, /* The text is no IP address. */
    LOCAL_ADDRESSES_LOOPBACK,
    LOCAL_ADDRESSES_LINK_LOCAL,
    LOCAL_ADDRESSES_IPV4,
    LOCAL_ADDRESSES_IPV6,
};

struct local_address {
    char host[LOCAL_ADDRESSES_HOST_SIZE];
    char interface[LOCAL_ADDRESSES_INTERFACE_SIZE]; /* Without the label of an alias. */
    bool is_transient; /* A temporary or deprecated address of IPv6, or one that is not ready. */
};

struct local_addresses {
    uint32_t count;
    bool has_loopback_net;                          /* All of 127.0.0.0/8 counts as listed. */
    struct local_address list[LOCAL_ADDRESSES_MAX]; /* An interface's primary address is first. */
};

/** List the addresses at which a socket accepts connections if it is bound to `bound`, which may be
 * a wildcard. Any other address is the whole list, on the interface "-". On failure the list is
 * undefined. ERR_IO; ERR_LIMIT: there are too many. */
MUST_CHECK enum err local_addresses_list(const char *bound, struct local_addresses *ret_addresses);

/** The entry for an address in any notation, borrowed from the list; NULL: there is none. */
const struct local_address *local_addresses_find(const struct local_addresses *addresses,
                                                 const char *host);
enum local_addresses_kind local_addresses_kind(const char *host);

/** Whether the machine has this interface, with or without an address. */
bool local_addresses_has_interface(const char *name);
/** Get the address from which this machine would connect to an IP address. Returns false if there
 * is no route, or `to` is a name. */
bool local_addresses_source(const char *to, char ret_host[LOCAL_ADDRESSES_HOST_SIZE]);

#endif

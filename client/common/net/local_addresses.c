#include "client/common/net/local_addresses.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_addr.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <uv.h>

#include "storage/base/slice.h"
#include "storage/text/hex.h"

#define IPV6_FILE "/proc/net/if_inet6"

enum { DISCARD_PORT = 9 };

static_assert(LOCAL_ADDRESSES_HOST_SIZE == INET6_ADDRSTRLEN, "any address fits");
static_assert(LOCAL_ADDRESSES_INTERFACE_SIZE == IF_NAMESIZE, "any interface fits");

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* ---- Texts ----------------------------------------------------------------------------------- */

static bool parse(const char *host, union address *ret_address)
{
    union address v4 = {.v4 = {.sin_family = AF_INET, .sin_port = htons(DISCARD_PORT)}};
    union address v6 = {.v6 = {.sin6_family = AF_INET6, .sin6_port = htons(DISCARD_PORT)}};

    if (inet_pton(AF_INET, host, &v4.v4.sin_addr) == 1)
        *ret_address = v4;
    else if (inet_pton(AF_INET6, host, &v6.v6.sin6_addr) == 1)
        *ret_address = v6;
    else
        return false;
    return true;
}

static bool format(const struct sockaddr *address, char ret_host[LOCAL_ADDRESSES_HOST_SIZE])
{
    return uv_ip_name(address, ret_host, LOCAL_ADDRESSES_HOST_SIZE) == 0;
}

static bool normalize(const char *host, char ret_host[LOCAL_ADDRESSES_HOST_SIZE])
{
    union address address;

    return parse(host, &address) && format(&address.any, ret_host);
}

enum local_addresses_kind local_addresses_kind(const char *host)
{
    union address address;

    if (!parse(host, &address))
        return LOCAL_ADDRESSES_NAME;
    if (address.any.sa_family == AF_INET6)
        return IN6_IS_ADDR_LOOPBACK(&address.v6.sin6_addr)    ? LOCAL_ADDRESSES_LOOPBACK
               : IN6_IS_ADDR_LINKLOCAL(&address.v6.sin6_addr) ? LOCAL_ADDRESSES_LINK_LOCAL
                                                              : LOCAL_ADDRESSES_IPV6;
    return text_starts_with(host, "127.")       ? LOCAL_ADDRESSES_LOOPBACK
           : text_starts_with(host, "169.254.") ? LOCAL_ADDRESSES_LINK_LOCAL
                                                : LOCAL_ADDRESSES_IPV4;
}

const struct local_address *local_addresses_find(const struct local_addresses *addresses,
                                                 const char *host)
{
    char normal[LOCAL_ADDRESSES_HOST_SIZE];

    if (addresses->has_loopback_net && text_starts_with(host, "127.") &&
        local_addresses_kind(host) == LOCAL_ADDRESSES_LOOPBACK)
        host = "127.0.0.1";
    if (!normalize(host, normal))
        return NULL;
    for (uint32_t i = 0; i < addresses->count; i++) {
        if (strcmp(addresses->list[i].host, normal) == 0)
            return &addresses->list[i];
    }
    return NULL;
}

/* ---- Listing --------------------------------------------------------------------------------- */

/* An incomplete list would make an address seem to be gone, so it is an error. */
static enum err add(struct local_addresses *addresses, const struct sockaddr *address,
                    const char *interface, bool is_transient)
{
    struct local_address entry = {.is_transient = is_transient};

    if (addresses->count == LOCAL_ADDRESSES_MAX)
        return err_set(ERR_LIMIT, "the machine has over %d addresses", (int)LOCAL_ADDRESSES_MAX);
    (void)snprintf(entry.interface, sizeof entry.interface, "%.*s", (int)strcspn(interface, ":"),
                   interface);
    if (format(address, entry.host))
        addresses->list[addresses->count++] = entry;
    return ERR_OK;
}

static enum err add_ipv4(struct local_addresses *addresses)
{
    struct ifreq all[LOCAL_ADDRESSES_MAX + 1] = {0};
    struct ifconf request = {.ifc_len = sizeof all, .ifc_req = all};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    enum err err = fd >= 0 && ioctl(fd, SIOCGIFCONF, &request) == 0
                       ? ERR_OK
                       : err_set(ERR_IO, "cannot list the interfaces: %s", strerror(errno));

    for (size_t i = 0; err == ERR_OK && i < (size_t)request.ifc_len / sizeof *all; i++)
        err = add(addresses, &all[i].ifr_addr, all[i].ifr_name, false);
    if (fd >= 0)
        (void)close(fd);
    return err;
}

/* A line has the address, the interface's index, the prefix length, the scope and the flags, all in
 * hexadecimal, and then the interface's name. */
static enum err add_ipv6_line(struct local_addresses *addresses, const char *line)
{
    const unsigned long transient =
        IFA_F_TEMPORARY | IFA_F_DEPRECATED | IFA_F_TENTATIVE | IFA_F_DADFAILED;
    union address address = {.v6.sin6_family = AF_INET6};
    char digits[33], flags[9], interface[IF_NAMESIZE];

    if (sscanf(line, "%32s %*s %*s %*s %8s %15s", digits, flags, interface) != 3 ||
        strlen(digits) != sizeof digits - 1)
        return ERR_OK;
    for (size_t i = 0; i < sizeof address.v6.sin6_addr; i++)
        address.v6.sin6_addr.s6_addr[i] = (uint8_t)hex_byte(digits + 2 * i);
    return add(addresses, &address.any, interface, (strtoul(flags, NULL, 16) & transient) != 0);
}

static enum err add_ipv6(struct local_addresses *addresses)
{
    FILE *file = fopen(IPV6_FILE, "re");
    enum err err = ERR_OK;
    char line[128];

    if (file == NULL) /* A kernel without IPv6 lacks the file. */
        return errno == ENOENT ? ERR_OK : err_set(ERR_IO, IPV6_FILE ": %s", strerror(errno));
    while (err == ERR_OK && fgets(line, sizeof line, file) != NULL)
        err = add_ipv6_line(addresses, line);
    (void)fclose(file);
    return err;
}

enum err local_addresses_list(const char *bound, struct local_addresses *ret_addresses)
{
    char normal[LOCAL_ADDRESSES_HOST_SIZE] = "0.0.0.0";
    union address address;
    bool is_parsed = parse(bound, &address) && format(&address.any, normal);
    bool is_any_ipv6 = strcmp(normal, "::") == 0;
    enum err err;

    ret_addresses->count = 0;
    ret_addresses->has_loopback_net = is_any_ipv6 || strcmp(normal, "0.0.0.0") == 0;
    if (is_parsed && !ret_addresses->has_loopback_net)
        return add(ret_addresses, &address.any, "-", false);
    err = add_ipv4(ret_addresses);
    return err == ERR_OK && is_any_ipv6 ? add_ipv6(ret_addresses) : err;
}

/* ---- Interfaces and routes ------------------------------------------------------------------- */

bool local_addresses_has_interface(const char *name)
{
    return if_nametoindex(name) != 0;
}

/* Connecting a UDP socket only selects a route. */
bool local_addresses_source(const char *to, char ret_host[LOCAL_ADDRESSES_HOST_SIZE])
{
    union address remote, local = {0};
    socklen_t size = sizeof local;
    bool is_found;
    int fd;

    if (!parse(to, &remote))
        return false;
    fd = socket(remote.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    is_found = connect(fd, &remote.any, sizeof remote) == 0 &&
               getsockname(fd, &local.any, &size) == 0 && format(&local.any, ret_host);
    (void)close(fd);
    return is_found;
}

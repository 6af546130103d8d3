#include "client/common/net/local_names.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <uv.h>

static void put_name(const char *name, struct bytes *out)
{
    bytes_put_text(out, name);
    bytes_put_u8(out, ',');
}

/* getifaddrs() would find IPv6 addresses too, but needs a netlink socket, which the node's systemd
 * unit does not allow. */
static void put_addresses(struct bytes *out)
{
    struct ifreq interfaces[LOCAL_NAMES_ADDRESSES_MAX] = {0};
    struct ifconf list = {.ifc_len = sizeof interfaces, .ifc_req = interfaces};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    size_t count = fd >= 0 && ioctl(fd, SIOCGIFCONF, &list) == 0
                       ? (size_t)list.ifc_len / sizeof *interfaces
                       : 0;

    for (size_t i = 0; i < count; i++) {
        char name[INET6_ADDRSTRLEN];

        if (uv_ip_name(&interfaces[i].ifr_addr, name, sizeof name) == 0)
            put_name(name, out);
    }
    if (fd >= 0)
        (void)close(fd);
}

void local_names_put(struct bytes *out)
{
    char name[UV_MAXHOSTNAMESIZE];
    size_t size = sizeof name;

    put_name("localhost,127.0.0.1,::1", out);
    if (uv_os_gethostname(name, &size) == 0)
        put_name(name, out);
    put_addresses(out);
}

#include "client/common/net/local_names.h"

#include <uv.h>

static void put_name(const char *name, struct bytes *out)
{
    bytes_put_text(out, name);
    bytes_put_u8(out, ',');
}

/* A link-local address needs the name of an interface, which a certificate cannot hold. */
static bool is_useful(const uv_interface_address_t *interface)
{
    const struct sockaddr_in6 *address = &interface->address.address6;

    return !interface->is_internal &&
           (address->sin6_family != AF_INET6 || !IN6_IS_ADDR_LINKLOCAL(&address->sin6_addr));
}

void local_names_put(struct bytes *out)
{
    char name[UV_MAXHOSTNAMESIZE];
    size_t size = sizeof name;
    uv_interface_address_t *interfaces;
    int count, taken = 0;

    put_name("localhost,127.0.0.1,::1", out);
    if (uv_os_gethostname(name, &size) == 0)
        put_name(name, out);
    if (uv_interface_addresses(&interfaces, &count) != 0)
        return;
    for (int i = 0; i < count && taken < LOCAL_NAMES_ADDRESSES_MAX; i++) {
        if (is_useful(&interfaces[i]) &&
            uv_ip_name((const struct sockaddr *)&interfaces[i].address, name, sizeof name) == 0) {
            put_name(name, out);
            taken++;
        }
    }
    uv_free_interface_addresses(interfaces, count);
}

/*
 * The machine's addresses, compared with what the C library finds.
 */
#include "client/common/net/local_addresses.h"

#include <criterion/criterion.h>
#include <ifaddrs.h>
#include <uv.h>

static struct local_addresses machine;

Test(local_addresses, lists_what_getifaddrs_does)
{
    struct ifaddrs *all;
    uint32_t count = 0;

    cr_assert_eq(local_addresses_list("::", &machine), ERR_OK);
    cr_assert_eq(getifaddrs(&all), 0);
    for (const struct ifaddrs *at = all; at != NULL; at = at->ifa_next) {
        char host[LOCAL_ADDRESSES_HOST_SIZE];

        if (at->ifa_addr == NULL || uv_ip_name(at->ifa_addr, host, sizeof host) != 0)
            continue;
        cr_assert_not_null(local_addresses_find(&machine, host), "%s", host);
        count++;
    }
    freeifaddrs(all);
    cr_assert_eq(machine.count, count);
}

Test(local_addresses, a_wildcard_covers_all_of_loopback_in_its_family)
{
    cr_assert_eq(local_addresses_list("0.0.0.0", &machine), ERR_OK);
    cr_assert_str_eq(local_addresses_find(&machine, "127.9.9.9")->interface, "lo");
    cr_assert_null(local_addresses_find(&machine, "::1"));
    cr_assert_null(local_addresses_find(&machine, "127.example"));
    cr_assert(local_addresses_has_interface("lo"));
    cr_assert_not(local_addresses_has_interface("-"));
}

Test(local_addresses, a_bound_socket_has_one_address_in_any_notation)
{
    cr_assert_eq(local_addresses_list("fd00:0::7", &machine), ERR_OK);
    cr_assert_eq(machine.count, 1);
    cr_assert_not_null(local_addresses_find(&machine, "FD00:0:0::0007"));
    cr_assert_null(local_addresses_find(&machine, "127.0.0.1"));
}

Test(local_addresses, tells_kinds_apart)
{
    cr_assert_eq(local_addresses_kind("localhost"), LOCAL_ADDRESSES_NAME);
    cr_assert_eq(local_addresses_kind("127.0.0.2"), LOCAL_ADDRESSES_LOOPBACK);
    cr_assert_eq(local_addresses_kind("::1"), LOCAL_ADDRESSES_LOOPBACK);
    cr_assert_eq(local_addresses_kind("169.254.1.1"), LOCAL_ADDRESSES_LINK_LOCAL);
    cr_assert_eq(local_addresses_kind("fe80::1"), LOCAL_ADDRESSES_LINK_LOCAL);
    cr_assert_eq(local_addresses_kind("10.0.0.1"), LOCAL_ADDRESSES_IPV4);
    cr_assert_eq(local_addresses_kind("fd00::1"), LOCAL_ADDRESSES_IPV6);
}

Test(local_addresses, finds_the_source_toward_an_address_but_not_a_name)
{
    char host[LOCAL_ADDRESSES_HOST_SIZE];

    cr_assert(local_addresses_source("127.0.0.1", host));
    cr_assert_str_eq(host, "127.0.0.1");
    cr_assert_not(local_addresses_source("localhost", host));
}

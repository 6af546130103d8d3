#include "tests/sitesim/runtime/library/machine.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/self.h"

HOOK(int, sched_getaffinity, pid_t pid, size_t size, cpu_set_t *ret_cores)
{
    (void)pid;
    CPU_ZERO_S(size, ret_cores);
    for (size_t core = 0; core < SIMULATION_CORES; core++)
        CPU_SET_S(core, size, ret_cores);
    return 0;
}

HOOK(int, sched_getcpu, void)
{
    return 0;
}

HOOK(int, gethostname, char *ret_name, size_t size)
{
    (void)snprintf(ret_name, size, "host%d", self_thread()->host);
    return 0;
}

/* ---- Interfaces ---- */

enum { INTERFACE_COUNT = 2 };

/* An entry of getifaddrs() with all that it points to. */
struct interface {
    struct ifaddrs entry;
    char name[IF_NAMESIZE];
    struct sockaddr_in address, mask;
};

static void describe(struct interface all[INTERFACE_COUNT])
{
    const in_addr_t own = network_address_of(self_thread()->host);

    all[0] = (struct interface){.entry = {.ifa_next = &all[1].entry, .ifa_flags = IFF_LOOPBACK},
                                .name = "lo",
                                .address.sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                                .mask.sin_addr.s_addr = htonl(IN_CLASSA_NET)};
    all[1] = (struct interface){.name = "eth0",
                                .address.sin_addr.s_addr = own,
                                .mask.sin_addr.s_addr = htonl(IN_CLASSC_NET)};
    for (struct interface *one = all; one < all + INTERFACE_COUNT; one++) {
        one->address.sin_family = AF_INET;
        one->mask.sin_family = AF_INET;
        one->entry.ifa_flags |= IFF_UP | IFF_RUNNING;
        one->entry.ifa_name = one->name;
        one->entry.ifa_addr = (struct sockaddr *)&one->address;
        one->entry.ifa_netmask = (struct sockaddr *)&one->mask;
    }
}

/* libc's freeifaddrs() frees the first entry, so all entries are in one allocation. */
HOOK(int, getifaddrs, struct ifaddrs **ret_list)
{
    struct interface *all = calloc(INTERFACE_COUNT, sizeof *all);

    if (all == NULL)
        return -1;
    describe(all);
    *ret_list = &all[0].entry;
    return 0;
}

void machine_list_interfaces(struct ifconf *list)
{
    const size_t count = min_size(INTERFACE_COUNT, (size_t)list->ifc_len / sizeof(struct ifreq));
    struct interface all[INTERFACE_COUNT];

    describe(all);
    for (size_t i = 0; i < count; i++) {
        memcpy(list->ifc_req[i].ifr_name, all[i].name, sizeof all[i].name);
        memcpy(&list->ifc_req[i].ifr_addr, &all[i].address, sizeof all[i].address);
    }
    list->ifc_len = (int)(count * sizeof(struct ifreq));
}

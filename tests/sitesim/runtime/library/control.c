/* The functions through which control.py changes hosts and links. It checks their arguments. */
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/processes.h"
#include "tests/sitesim/runtime/library/self.h"

#define RETURN_IF_NAMED(member)     \
    if (strcmp(name, #member) == 0) \
        return &owner->member;

static int64_t *host_switch(struct host *owner, const char *name)
{
    HOST_SWITCHES(RETURN_IF_NAMED)
    simulation_fail("a host has no switch %s", name);
}

static int64_t *link_switch(struct link *owner, const char *name)
{
    LINK_SWITCHES(RETURN_IF_NAMED)
    simulation_fail("a link has no switch %s", name);
}

/* A switch of `host`, or with `peer` other than 0, of its link to that host. */
static int64_t *find_switch(const char *name, int host, int peer)
{
    (void)self_thread();
    if (peer == 0)
        return host_switch(&simulation->hosts[host], name);
    return link_switch(&simulation->network.links[host][peer], name);
}

HOOK(int64_t, sitesim_get, const char *name, int host, int peer)
{
    return *find_switch(name, host, peer);
}

HOOK(void, sitesim_set, const char *name, int host, int peer, int64_t value)
{
    *find_switch(name, host, peer) = value;
    simulation_record(name, value, NULL, 0);
    scheduler_wake_all(KEY_SWITCH, 0);
}

/* Move the calling thread to a host, and return its previous one. */
HOOK(int, sitesim_move_to, int host)
{
    struct thread *thread = self_thread();
    int previous = thread->host;

    thread->host = host;
    return previous;
}

HOOK(void, sitesim_power_off, int host)
{
    processes_power_off(host);
}

HOOK(int, sitesim_is_paused, int pid)
{
    return processes_is_paused(pid);
}

/*
 * sim_leaders_internal.h - the nodes of sim_leaders.c, as sim_leaders_trial.c sees them.
 */
#ifndef TESTS_SIM_SIM_LEADERS_INTERNAL_H
#define TESTS_SIM_SIM_LEADERS_INTERNAL_H

#include "node/cluster/membership/leader_health.h"
#include "tests/sim/sim_leaders.h"

struct sim_machine {
    struct members members;
    struct leader_health health;
    bool drained;
    uint64_t started_ms, tick_ms;
    uint64_t followed_ms[SIM_GROUPS_MAX]; /* When it last did not lead. */
    uint64_t tried_ms[SIM_GROUPS_MAX];    /* When it last tried to transfer. */
};

struct sim_leaders {
    bool is_large;     /* The map spreads the leaders. */
    bool lacks_broker; /* No node reaches it, so the meta group keeps moving. */
    struct sim_machine machines[SIM_NODES_MAX];
};

/** The site of the present run. */
struct sim_leaders *sim_leaders_site(void);
/** The node to which a leader would send a large scan; 0: none. */
uint64_t sim_leaders_scanner(const struct sim *sim, const struct sim_replica *leader);

#endif

/*
 * sim_leaders.h - leader placement (--leaders), decided by the product's leader_health.h and
 * leadership.h, with the adaptive election timeout of replication/raft/group_timeout.h.
 *
 * Every node lists the members in a different order. Sites of five nodes may spread their leaders.
 * Nodes are also drained at random. After the faults comes a trial with one lasting fault
 * (sim_leaders_trial.c), under which leadership has to come to rest on healthy nodes.
 *
 * Without --leaders, no call changes anything or draws a random number.
 */
#ifndef TESTS_SIM_SIM_LEADERS_H
#define TESTS_SIM_SIM_LEADERS_H

#include "tests/sim/sim.h"

/**
 * Enable the module. `rule` is NULL, or names a rule to leave out; false: there is no such rule.
 *
 * DECLINE   No group is transferred to a drained node.
 * GATHER    The shards of a small site follow the meta leader.
 * UNWELL    A leader that is slow, or reaches fewer nodes than another, hands over.
 * PROBATION A node that was silent or unwell gets no groups for a while.
 * INVITE    The shards do not follow a meta leader that lacks its MQTT broker.
 * STALL     A node's own stalls do not count toward its election timeout.
 */
bool sim_leaders_choose(const char *rule);
bool sim_leaders_are_on(void);

/** Before the nodes start. */
void sim_leaders_begin(struct sim *sim);
/** Every millisecond. */
void sim_leaders_turn(struct sim *sim);
/** Returns false if the mail is a report, which is then taken. */
bool sim_leaders_receive(struct sim *sim, const struct sim_mail *mail);
/** The faults are over. `step` runs one millisecond, with so many proposals in a thousand. */
void sim_leaders_trial(struct sim *sim, void (*step)(struct sim *sim, uint32_t load));

#endif

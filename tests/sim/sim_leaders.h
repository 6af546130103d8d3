/*
 * sim_leaders.h - leader placement (--leaders), decided by the product's
 * node/cluster/membership/leadership.h.
 *
 * In some runs, every node lists the members in a different order. In the others, all share one
 * unsorted list, and some run an older release until they are upgraded. That release spreads the
 * leaders, and may count in the order of the list. Each node learns of the site's new level at its
 * own time, or never. Nodes are also drained at random. After the faults comes a trial, possibly
 * with one link cut, or one node drained, killed or frozen. In it, leadership has to settle, and
 * one node has to lead all shards. The healthy nodes have to share their large scans.
 *
 * Without --leaders, no call changes anything or draws a random number.
 */
#ifndef TESTS_SIM_SIM_LEADERS_H
#define TESTS_SIM_SIM_LEADERS_H

#include "tests/sim/sim.h"

/**
 * Enable the module. `rule` is NULL, or names a rule to leave out; false: there is no such rule.
 *
 * SORT     Preferred leaders are counted by id.
 * GATE     While an older node is connected, they are counted as it does.
 * UNSEEN   A disconnected node may be an older one.
 * DECLINE  No group is transferred to a drained node.
 * LEARN    Once all nodes are upgraded, they prefer one leader even without the site's level.
 * GATHER   Without the preferred leader, the shards meet on the node with the next priority.
 * PRIORITY A healthy leader yields only to a node with a higher priority.
 */
bool sim_leaders_choose(const char *rule);

/** Before the nodes start. */
void sim_leaders_begin(struct sim *sim);
/** Every millisecond. */
void sim_leaders_turn(struct sim *sim);
/** The faults are over. `step` runs one millisecond, with so many proposals in a thousand. */
void sim_leaders_trial(struct sim *sim, void (*step)(struct sim *sim, uint32_t load));

#endif

/*
 * sim_copies.h - disks put back from copies, and sites that go on from one node (--copies).
 *
 * Every node has the product's witness. One story runs at a time, among all other faults:
 *
 *     HEARD    a copy is put back when all others have heard more: nothing is lost, nobody helps
 *     RACE     in the calm: only one has heard more, and the rest start together with the copy
 *     FORK     that one is down meanwhile, and the rest go on with the copy; then as GONE
 *     GONE     an operator lets the site go on from one node, which must lose nothing
 *
 * After FORK and GONE the others are ghosts until they have set their data aside: they run, and
 * what they do is not checked.
 */
#ifndef TESTS_SIM_SIM_COPIES_H
#define TESTS_SIM_SIM_COPIES_H

#include "tests/sim/sim.h"

/* Without --copies these do nothing, and all nodes trust each other. */

void sim_copies_begin(struct sim *sim);
void sim_copies_fini(struct sim *sim);
/** A node starts: before anything is opened, and after its log was replayed. */
void sim_copies_open(struct sim_node *node);
void sim_copies_live(struct sim_node *node);
/** One ms of all witnesses, and of the story. */
void sim_copies_turn(struct sim *sim);

bool sim_copies_trusts(const struct sim_node *node, uint64_t server);
/** Put the sender's testimony into a mail. Takes it over, and returns it. */
struct sim_mail *sim_copies_attach(struct sim *sim, struct sim_mail *mail);
/** A mail arrives. False: it has no Raft message that counts. */
bool sim_copies_admit(struct sim *sim, const struct sim_mail *mail);
/** A story runs, so no other node may lose its data. */
bool sim_copies_is_busy(const struct sim *sim);

#endif

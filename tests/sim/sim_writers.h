/*
 * sim_writers.h - programs that write through the product's library (--writers), while their
 * requests are delayed past their timeouts, and while the site loses its state.
 *
 *     sim_writers.c          what the programs write, and what happens to the site
 *     sim_writers_client.c   the library's names, rows, batches and senders, on simulated sessions
 *     sim_writers_port.c     connections, relays, and a leader's handling of a write
 *     sim_writers_ledger.c   what each program was told, compared with the rows of the stores
 *
 * When a write is reported as failed, another program may correct or delete its row. Once that is
 * acknowledged, the failed value must not return. Now and then, all disks are emptied or rolled
 * back, and one program writes new series before the others reconnect. No row may be stored in
 * another series, and all programs have to continue by themselves.
 *
 * Without --writers, no call changes anything or draws a random number.
 */
#ifndef TESTS_SIM_SIM_WRITERS_H
#define TESTS_SIM_SIM_WRITERS_H

#include "tests/sim/sim.h"

/**
 * Enable the module. `rule` is NULL, or names a rule to leave out; false: there is no such rule.
 *
 * EMPTY     A batch that has timed out is sent as an empty block, and never with its rows again.
 * DEADLINE  A leader admits no block after its deadline.
 * IDS       The library drops its series IDs with their connection or epoch.
 */
bool sim_writers_choose(struct sim_options *options, const char *rule);

/** Before the nodes start. */
void sim_writers_begin(struct sim *sim);
/** Every millisecond. */
void sim_writers_turn(struct sim *sim);
/** After the calm: check the ledger, and that every program has continued. */
void sim_writers_check_end(struct sim *sim);
/** After the nodes have ended. */
void sim_writers_fini(struct sim *sim);

/** A command to seal, which deletes only the rows of `tombstone`, if any. The caller owns it. */
struct buf *sim_writers_seal_entry(const struct sim_replica *replica, struct slice tombstone);
/** The replica has applied an entry, so the requests that wait for it get their responses. */
void sim_writers_applied(struct sim_replica *replica, uint64_t index, enum store_outcome outcome);
/** A quorum has confirmed a leader, or failed to. False: the token is not of this module. */
bool sim_writers_read_done(struct sim_replica *replica, uint64_t token, bool is_confirmed);
/** The replica no longer leads. */
void sim_writers_step_down(struct sim_replica *replica);
/** The node's process has ended. */
void sim_writers_stopped(struct sim_node *node);

#endif

/*
 * sim_files.h - descriptors that run out (--files), for the product's store and log.
 *
 * Calls that take a descriptor fail by chance, some in a row. Segments must never have more
 * files open than a small process may. The cache of segments is so small that nearly every read
 * opens a file. The node tries again as the product does: no error may be final, and no segment may
 * count as damaged.
 *
 * Without --files no call changes anything, nor takes a random number. There is one run at a time
 * in a process.
 */
#ifndef TESTS_SIM_SIM_FILES_H
#define TESTS_SIM_SIM_FILES_H

#include "tests/sim/sim.h"

/**
 * Switch it on for all runs. False: there is no such rule.
 *
 * rule   to leave out, or NULL. CODE: a lack of descriptors is no error of the disk. WAIT: the log
 *        waits for one. CACHE: segments that are not read give theirs back.
 */
bool sim_files_choose(const char *rule);

/** The node's disk, as its stores and as its log see it. Borrowed until its next start. */
const struct disk *sim_files_store_disk(struct sim_node *node);
const struct disk *sim_files_log_disk(struct sim_node *node);

/** Whether a store's work has failed for want of a descriptor, and is to be tried again. */
bool sim_files_again(struct sim_replica *replica, enum err err);

#endif

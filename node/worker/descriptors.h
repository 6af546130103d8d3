/*
 * descriptors.h - how a node shares out the files that it may have open, and what it does without.
 *
 *     | reserve: log, links, admin port, seals, threads | segments | connections of clients |
 *
 * SHARES    Segments get a quarter of what the reserve leaves, or more if limits.connections leaves
 *           more. So neither old data nor idle clients can take what the log needs.
 * LACK      The machine may run out all the same. Then idle segments are closed. If that does not
 *           help, the log waits, and so does a start, for half a minute. Everything else fails with
 *           ERR_NO_FILES and is tried again later: no thread of the pool is held up.
 * Thread    Any, after descriptors_init().
 */
#ifndef NODE_WORKER_DESCRIPTORS_H
#define NODE_WORKER_DESCRIPTORS_H

#include <stdatomic.h>

#include "node/settings/options.h"
#include "storage/disk/patient_disk.h"

enum descriptors_phase { DESCRIPTORS_STARTING, DESCRIPTORS_RUNNING, DESCRIPTORS_STOPPING };

struct descriptors {
    uint32_t connections_cut; /* Connections of limits.connections that get no descriptor. */
    struct patient_disk disk, log_disk;
    _Atomic enum descriptors_phase phase; /* Set by the thread that starts and stops the node. */
    _Atomic uint64_t lacked_ms;           /* When a call last lacked one (clk_coarse_ms()), or 0. */
};

/** Raise the soft limit to the hard one, share it out, and make both disks over `below`. */
void descriptors_init(struct descriptors *descriptors, const struct options *options,
                      const struct disk *below);

/** Whether a file could not be opened for want of a descriptor during the last seconds. */
bool descriptors_lack(const struct descriptors *descriptors);

#endif

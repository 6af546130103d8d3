/*
 * disk_state.h - how this node's disk is, for all workers. node/shard/shard_disk.h keeps it.
 *
 * Zeroed, it says that all is well.
 */
#ifndef NODE_WORKER_DISK_STATE_H
#define NODE_WORKER_DISK_STATE_H

#include <stdatomic.h>

#include "replication/raft/fitness.h"

struct disk_state {
    struct fitness fitness; /* Worker 0's; zeroed until its first use. */

    /* The last struct fitness_verdict. Worker 0 writes it, any thread reads it. */
    atomic_bool full, site_full, shy;
    _Atomic uint32_t speed, delay_us;
};

#endif

/*
 * leader_watch.h - notices during a run that another node has begun to lead all shards.
 *
 * A node names the leader only in its handshake, and a connection to a frozen leader shows nothing
 * at all. So a thread requests the topology from the nodes in turn, and updates roster.leader.
 *
 * Thread   The main one starts and stops it.
 */
#ifndef LOADGEN_LEADER_WATCH_H
#define LOADGEN_LEADER_WATCH_H

#include <stdatomic.h>
#include <stdbool.h>

#include "storage/base/thread.h"

struct run;

struct leader_watch {
    struct run *run; /* Borrowed; NULL: no thread runs. */
    struct thread thread;
    atomic_bool is_stopping;
};

/** Start watching if the run's devices follow the leader. Without a thread, they learn of a new one
 * only when they reconnect. */
void leader_watch_start(struct leader_watch *watch, struct run *run);
void leader_watch_stop(struct leader_watch *watch);

#endif

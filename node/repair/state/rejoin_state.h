/*
 * rejoin_state.h - what is known of groups that rejoin: rejoin.c and rejoin_heard.c answer from it,
 * the thread in node/repair/rejoin_thread.c works on it.
 */
#ifndef NODE_REPAIR_STATE_REJOIN_STATE_H
#define NODE_REPAIR_STATE_REJOIN_STATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "node/repair/state/rejoin.h"
#include "node/worker/node.h"

struct rejoin_group {
    enum rejoin_state began; /* How the group began with this start of the node; set before the
                                workers run, and the same until the next start. */
    _Atomic uint64_t leader; /* The server that leads it, while it is not started; 0: unknown. */
    /* Under the lock: */
    uint64_t behind; /* The group's last entry, when rejoin_behind() was called; 0: it was not. */
    bool done;       /* rejoin_done() was called, and the list does not say so yet. */
    char what[ERR_DETAIL_MAX]; /* What is done or waited for, for status. */
};

/** Whether this node is new (rejoin_heard.c). */
struct rejoin_first {
    atomic_bool holds; /* It is not known yet whether the node is new, so no group starts. */
    bool joins; /* The directory is blank, and cluster.join or a site id forbids founding a site. */
    /* It joins and has found no site yet, so it must not count toward another node's founding. */
    atomic_bool abstains;
    bool has_state;           /* The meta group has a saved state, as after a restore. */
    _Atomic uint64_t unheard; /* Nodes never heard of: a bit for each entry of cluster.nodes. */
    uint64_t start;           /* The random number of this start; not 0. */
    uint64_t begin_ms;        /* When the question came up. */
    /* Under the lock: */
    /* By entry of cluster.nodes: the start with which that node first began, as this one did. */
    uint64_t with[OPTIONS_NODES_MAX];
    char what[ERR_DETAIL_MAX]; /* What is waited for, for status. */
};

struct rejoin {
    struct node *node;
    struct rejoin_first first;
    struct rejoin_group *groups; /* Owned: node->groups. */
    bool started;                /* The log was replayed: `began` of each group is set. */

    pthread_mutex_t lock;    /* Guards what follows, and what says so above. */
    pthread_cond_t wake;     /* Wakes the rejoin thread: `told` or `stopping` was set. */
    struct rejoin_list list; /* As it is on the disk, or is to be. */
    bool told;               /* A worker has reported something about a group. */
    bool stopping;
};

/** The log was replayed: from now on each group is what the list says. Before the workers run. */
void rejoin_begin(struct rejoin *rejoin);

/** Put all groups into that state. Under the lock, if other threads run. */
void rejoin_set_all(struct rejoin *rejoin, enum rejoin_state state);
/** Write the list. Under the lock, if other threads run. ERR_IO, ERR_DISK_FULL. */
MUST_CHECK enum err rejoin_save(const struct rejoin *rejoin);
/** What a group that is ready starts with; borrows from the entry. */
struct group_install rejoin_install_of(const struct rejoin_entry *entry);

/** Note what is done or waited for, for status. */
void rejoin_say(struct rejoin *rejoin, uint32_t group, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
bool rejoin_is_stopping(struct rejoin *rejoin);
/** Wait until the node stops, something is told, or the time is over. */
void rejoin_sleep(struct rejoin *rejoin, uint64_t ms);

/** The index of a node in cluster.nodes; -1: it is not listed. */
int rejoin_heard_index(const struct rejoin *rejoin, uint64_t server);
/** Read which nodes were never heard of. ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err rejoin_heard_open(struct rejoin *rejoin);
/** This node is new: write down that it has heard of nobody, then its groups may start. `with`: as
 * in rejoin_first. ERR_IO, ERR_DISK_FULL. */
MUST_CHECK enum err rejoin_heard_begin(struct rejoin *rejoin,
                                       const uint64_t with[OPTIONS_NODES_MAX]);

#endif

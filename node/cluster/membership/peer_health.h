/*
 * peer_health.h - what this node knows about the health of one member, which may be itself.
 *
 * node/cluster/health fills the records of peers from the frames that they send, and sends this
 * node's own record to them. A zeroed record describes a disconnected member that has reported no
 * problem.
 *
 * Disk delays and clock offsets are not here. They are samples in the estimators that compare them
 * (disk_health.h and site_clock.h), which index them by slot.
 *
 * Thread   Any thread may read the atomic fields. Each group of fields names its writer. Every
 *          field is valid on its own, so a reader may see parts of two consecutive reports.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_PEER_HEALTH_H
#define NODE_CLUSTER_MEMBERSHIP_PEER_HEALTH_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { NODE_GROUPS_MAX = 1025, NODE_WORKERS_MAX = 64 };

enum {
    PEER_HEALTH_VALID_MS = 2000, /* How long a peer's report on its replicas counts. */
    /* The seal request of a node that only declines to lead. No release makes a node with a seal
     * request the leader, and this one causes at most one early seal. */
    PEER_HEALTH_DECLINES = 1,
};

/** Bits that say how fit a member is to lead. leader_health.h defines the terms. */
enum peer_rating {
    PEER_UNWELL = 1,       /* Only in this node's own record. */
    PEER_BETTER = 2,       /* It is better than this node, and may take over from it. */
    PEER_ON_PROBATION = 4, /* It is on probation, or worse than this node. */
    PEER_GATHERS = 8,      /* At most one member has this. */
    PEER_SLOW = 16,        /* With PEER_UNWELL: the reason is its round trips. */
};

/** The last restart history that one worker sent to a peer
 * (node/cluster/health/history_exchange.h). */
struct peer_history_sent {
    /* restart_history_revision() at that time; 0 if the current link has carried none. */
    uint64_t revision;
    uint64_t durable; /* The worker's durable log position at that time. */
    uint64_t at_ms;
    uint64_t full_ms; /* When the last full report was sent. */
};

struct peer_health {
    /* ---- Written by worker 0, every tick ---- */

    _Atomic uint32_t level;  /* The feature level that the member supports; 0: not connected. */
    _Atomic uint32_t rating; /* Bits of enum peer_rating. */

    /* ---- Written by the worker that receives FRAME_MEMORY ---- */

    /* They outlast a disconnection, since the peer has to catch up later. 0: not reported. */
    _Atomic uint64_t memory_limit, memory_available;
    _Atomic uint32_t workers, connections, devices_max;

    /* ---- Written by the worker that receives FRAME_DAMAGED; if own, by the group's worker ---- */

    _Atomic uint64_t reported_ms;         /* When the two arrays were received; 0: never, or own. */
    atomic_bool corrupt[NODE_GROUPS_MAX]; /* By group: the replica has corrupt files. */
    /* By group: the log index up to which the member needs a seal to delete a corrupt file of its
     * log; 0: none. */
    _Atomic uint64_t seal_request[NODE_GROUPS_MAX];

    /* ---- Written by the worker that receives FRAME_VERIFY_OK ---- */

    /* By group: the last round of this node's (move.h) in which the replica was intact. */
    _Atomic uint64_t verified_round[NODE_GROUPS_MAX];

    /* ---- Written by the worker that receives FRAME_PROBE_OK ---- */

    _Atomic uint64_t probed_ms;   /* When the member last responded to a probe; 0: never. */
    _Atomic uint64_t address;     /* The site_edit_address() that its own configuration gives it. */
    _Atomic uint64_t map_version; /* Of the site map that it has applied. Managed sites only. */

    /* ---- By worker, which alone reads and writes its element ---- */

    struct peer_history_sent history_sent[NODE_WORKERS_MAX];
};

/** Whether a peer's last report on its replicas still counts. */
static inline bool peer_health_is_current(const struct peer_health *peer, uint64_t now_ms)
{
    uint64_t reported_ms = atomic_load(&peer->reported_ms);

    return reported_ms != 0 && now_ms < reported_ms + PEER_HEALTH_VALID_MS;
}

/** Whether a peer has recently reported corrupt files in its replica of a group. */
static inline bool peer_health_is_corrupt(const struct peer_health *peer, uint32_t group,
                                          uint64_t now_ms)
{
    return peer_health_is_current(peer, now_ms) && atomic_load(&peer->corrupt[group]);
}

/** The seal that a peer has recently requested for a group; 0: none. */
static inline uint64_t peer_health_seal_request(const struct peer_health *peer, uint32_t group,
                                                uint64_t now_ms)
{
    return peer_health_is_current(peer, now_ms) ? atomic_load(&peer->seal_request[group]) : 0;
}

#endif

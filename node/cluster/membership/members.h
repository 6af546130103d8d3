/*
 * members.h - the nodes of the site as this node knows them: the newest site map that it has seen,
 * and one health record for each node.
 *
 * At startup the map is derived from cluster.nodes, and has version 0. From feature level 6 on it
 * is replaced by each newer map, whether the meta group applies it here or a peer sends it.
 *
 * IDS      A member is identified by its id: in frames, in files and in every decision that two
 *          nodes must agree on.
 * SLOTS    A member's slot is its index in `list`, and stays the same while it is a member. Slots
 *          are local: another node may have the same member in another slot. A slot is freed when
 *          its member is retired, and its health record is cleared when it is used again. A table
 *          elsewhere that is indexed by slot must remember the id, or clear its row when that
 *          changes.
 * SELF     This node always has a slot, even while the map does not list it.
 * ADDRESS  An address in cluster.nodes overrides that of the map, on this node only. In a
 *          managed site, this node's own host follows the machine.
 * Owner    Embedded in struct node. It holds no pointers, and needs no cleanup.
 * Thread   Any. The map is under the lock. peer_health.h names the writer of each health field.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_MEMBERS_H
#define NODE_CLUSTER_MEMBERSHIP_MEMBERS_H

#include <pthread.h>

#include "client/common/protocol/fixed_settings.h"
#include "client/common/protocol/site_map.h"
#include "node/cluster/membership/peer_health.h"
#include "node/settings/options.h"

/* One more than a site can have, for this node while it is not in the map. */
enum { MEMBERS_MAX = SITE_NODES_MAX + 1 };

struct member {
    _Atomic uint64_t id; /* 0: the slot is free. */
    struct peer_health health;
};

struct members {
    _Atomic uint32_t count;   /* Slots in use, this node's included. They need not be adjacent. */
    uint32_t self;            /* This node's slot. */
    _Atomic uint64_t version; /* The version of the map. */
    atomic_bool arbiter;      /* A map has listed this node as an arbiter. It never ceases to be. */
    struct member list[MEMBERS_MAX];

    uint32_t configured_count;
    struct options_node
        configured[OPTIONS_NODES_MAX]; /* cluster.nodes; hosts are under the lock. */

    pthread_mutex_t lock;
    struct site_map map;
};

/** Loop over the slots in use, with the id that each had when the loop reached it. */
#define MEMBERS_EACH(slot, id, members)        \
    for (uint64_t id = 1; (id) != 0; (id) = 0) \
        for (uint32_t slot = 0; ((id) = members_next(members, &(slot))) != 0; (slot)++)

/** Advance `slot` to the first one in use, and return its id; 0: there is none. */
uint64_t members_next(const struct members *members, uint32_t *slot);

/** Fill a zeroed table from validated settings. */
void members_init(struct members *members, const struct options *options);

/** Adopt a map if it is newer and belongs to the same site, or if this node has none yet. The
 * caller has checked its number of groups. Returns whether it was adopted. */
bool members_set_map(struct members *members, const struct site_map *map);

/** The version of the map. 0: the site has no map yet, or this node has not seen it. */
static inline uint64_t members_version(const struct members *members)
{
    return atomic_load(&members->version);
}

/** Borrow the map until members_unlock(). Meanwhile, do not block or take the lock again. */
const struct site_map *members_lock(const struct members *members);
void members_unlock(const struct members *members);
/** Copy the map. */
void members_map(const struct members *members, struct site_map *ret_map);

/** A member, with the address at which this node reaches it. Returns false if no member has this
 * id. */
bool members_node(const struct members *members, uint64_t id, struct site_node *ret_node);

/** Whether the map lists a member as an arbiter. */
static inline bool members_is_arbiter(const struct members *members, uint64_t id)
{
    struct site_node node;

    return members_node(members, id, &node) && node.arbiter;
}

/** Replace the host that cluster.nodes gives this node. */
void members_set_own_host(struct members *members, const char *host);

/** The slot of a member; -1 if no member has this id. */
int members_slot(const struct members *members, uint64_t id);
/** The health record of a member; NULL if no member has this id. */
const struct peer_health *members_health(const struct members *members, uint64_t id);
/** How many members have a lower id. Unlike a slot, this is the same on every node. */
uint32_t members_rank(const struct members *members, uint64_t id);

/** The immutable cluster settings of a node with these members and options. */
struct fixed_settings members_fixed_settings(const struct members *members,
                                             const struct options *options);

/** This node's own health record. */
static inline struct peer_health *members_own_health(struct members *members)
{
    return &members->list[members->self].health;
}

#endif

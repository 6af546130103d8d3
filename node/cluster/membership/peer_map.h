/*
 * peer_map.h - decides whether to adopt a peer's site map, and what to do if it lists this node.
 *
 * The meta group numbers the maps, but a peer may run on a stale data directory, or have been cut
 * off by a recovery, and count versions of its own. A higher version is therefore not enough: the
 * peer's map must also account for every node in ours, and revive no node that was retired and no
 * key that was dropped.
 *
 * Thread   Any. The functions are pure.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_PEER_MAP_H
#define NODE_CLUSTER_MEMBERSHIP_PEER_MAP_H

#include "client/common/protocol/site_map.h"

/** The state of the node that receives the map. */
struct peer_map_own {
    uint64_t server;
    uint64_t site;              /* Its site's id, also if it has lost the map; 0: it has none. */
    const struct site_map *map; /* Borrowed. With version 0 it is derived from cluster.nodes. */
    bool has_data;              /* It has started its groups, or has a log. */
    bool founding;              /* It has just founded its site (node/worker/founding.h). */
};

enum peer_map_verdict {
    PEER_MAP_TAKE,
    PEER_MAP_STALE,    /* It is not newer. */
    PEER_MAP_DIVERGED, /* It is newer, but does not descend from ours. */
    PEER_MAP_RETIRED,  /* It has retired this node, which is final whatever its version. */
};

/** Compare a peer's map with this node's. ERR_INVALID: the map is of another site, or has another
 * number of shards, so the connection must be refused. */
MUST_CHECK enum err peer_map_compare(const struct peer_map_own *own, const struct site_map *theirs,
                                     enum peer_map_verdict *ret_verdict);

/**
 * Handle a peer `from` that this node does not know, but whose map lists this node as a member.
 *
 * Errors  ERR_INVALID: this node runs alone in place of that member, and has to stop, since the
 *         site never gets what it acknowledges. The message says what to do.
 */
MUST_CHECK enum err peer_map_check_claim(const struct peer_map_own *own, uint64_t from,
                                         uint64_t their_site, uint64_t their_version);

#endif

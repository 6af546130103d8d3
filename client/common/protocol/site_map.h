/*
 * site_map.h - the nodes of a site, and where the replicas of each Raft group belong.
 *
 * The meta group decides the map, from feature level 6 on. It states intent: only a group's own log
 * says who votes, so a stale map costs a retry or a needless move, and never a row.
 *
 * SETS     A set of nodes is a bit mask over `nodes`. Retiring a node renumbers them, so a set is
 *          valid only for the map that it was taken from. Anything else refers to nodes by id.
 * VERSION  Each change increments it. Version 0 is a map that a node has derived from its settings;
 *          such a map is never stored or sent.
 * KEYS     In a managed site, a peer is trusted for its key in the map. A key that leaves the map
 *          is remembered, so that it can never return, and its holder can be told.
 * BYTES    See "Site map" in docs/internals/formats.md.
 * Memory   A map holds no pointers, and is copied by assignment. It takes about 30 KiB.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_SITE_MAP_H
#define CLIENT_COMMON_PROTOCOL_SITE_MAP_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/bytes.h"
#include "storage/base/err.h"

enum {
    SITE_MAP_FORMAT = 1,
    SITE_MAP_FORMAT_KEYS = 2, /* It is written only for a map with keys. */
    SITE_NODE_KEY_SIZE = 32,
    SITE_NODES_MAX = 32,
    SITE_GROUPS_MAX = 1025, /* The meta group, which is number 0, and one for each shard. */
    SITE_REPLICAS_MAX = 9,
    SITE_RETIRED_MAX = 256, /* Beyond that, the id that was retired first is forgotten. */
    SITE_HOST_MAX = 64,     /* Bytes with the NUL. */
    SITE_ZONE_MAX = 32,     /* Bytes with the NUL. */
    SITE_MAP_SIZE_MAX = 32 * 1024,

    SITE_DEFAULT_REPLICAS = 3,
    SITE_DEFAULT_DEAD_AFTER_MS = 30 * 60 * 1000,
    SITE_DEFAULT_MOVE_RATE = 32 * 1024 * 1024,
};

struct site_node {
    uint64_t id;
    char host[SITE_HOST_MAX]; /* An IP address, or a name to resolve. */
    uint16_t native_port, http_port, peer_port;
    char zone[SITE_ZONE_MAX]; /* May be empty. */
    bool arbiter;             /* It votes and keeps the log, but stores no shard. */
    bool dead;                /* The meta leader has not heard from it for `dead_after_ms`. */
    bool leaving;             /* It is retired once it has no replica left. */
    /* The hash of its public key (client/common/net/key_pair.h). Zeros: it has none, since the site
     * is not managed, or the node was revoked. */
    uint8_t key[SITE_NODE_KEY_SIZE];
};

struct site_group {
    /* The nodes that should vote. In the meta group, all other nodes should be learners. */
    uint32_t target;
    /* The last committed configuration that a leader has reported, and its log index. */
    uint32_t voters, learners;
    uint8_t leader; /* The preferred leader, as an index into `nodes`. A data node of `target`. */
    uint64_t index;
};

struct site_settings {
    uint32_t replicas;      /* The replication factor. Odd. */
    bool balance;           /* Whether replicas and leaders move to even out nodes and zones. */
    uint64_t dead_after_ms; /* 0: no node is ever declared dead. */
    uint64_t move_rate;     /* Bytes per second at which a node receives a replica; 0: no limit. */
};

struct site_map {
    uint64_t site; /* A random number, not 0, that tells sites of the same name apart. */
    uint64_t version;
    struct site_settings settings;
    uint32_t node_count, retired_count, former_key_count, group_count;
    struct site_node nodes[SITE_NODES_MAX]; /* In the order in which they were added. */
    uint64_t retired[SITE_RETIRED_MAX];     /* Ids that may not be used again, oldest first. */
    uint64_t former_keys[SITE_RETIRED_MAX]; /* The first 8 bytes of each, oldest first. */
    struct site_group groups[SITE_GROUPS_MAX];
};

/** The set of one node. */
static inline uint32_t site_bit(uint32_t at)
{
    return UINT32_C(1) << at;
}

/** Return the ID of the first node of a set, or 0 if the set is empty. */
static inline uint64_t site_map_first_id(const struct site_map *map, uint32_t set)
{
    return set == 0 ? 0 : map->nodes[__builtin_ctz(set)].id;
}

static inline uint32_t site_count(uint32_t set)
{
    return (uint32_t)__builtin_popcount(set);
}

/** Loop over the indexes of the nodes in a set. */
#define SITE_EACH(at, set)                                                    \
    for (uint32_t at##_rest = (set), at = 0;                                  \
         at##_rest != 0 && ((at) = (uint32_t)__builtin_ctz(at##_rest), true); \
         at##_rest &= at##_rest - 1)

/** The nodes of a map, by kind. */
struct site_sets {
    uint32_t all, arbiters, dead, leaving;
};
struct site_sets site_map_sets(const struct site_map *map);

/** The node with this id, borrowed from the map; NULL if there is none. */
const struct site_node *site_map_node(const struct site_map *map, uint64_t id);
/** The set of the node with this id; empty if there is none. */
uint32_t site_map_bit(const struct site_map *map, uint64_t id);
bool site_map_is_retired(const struct site_map *map, uint64_t id);

bool site_map_node_has_key(const struct site_node *node);
/** Whether any node has a key, which means that the site is managed. */
bool site_map_has_keys(const struct site_map *map);
/** Whether a key was dropped from the map. */
bool site_map_had_key(const struct site_map *map, const uint8_t key[SITE_NODE_KEY_SIZE]);
/** Drop the key of the node at `at`, if it has one. */
void site_map_drop_key(struct site_map *map, uint32_t at);

/** The nodes that should have a replica of a group, as voters or as learners. */
uint32_t site_map_holders(const struct site_map *map, uint32_t group);
/** Whether the reported configuration of a group is the one that the map calls for. */
bool site_map_group_is_settled(const struct site_map *map, uint32_t group);

/** Take the node at `at` out of the map and all its sets, and remember its id and key. Each
 * group's target must have another data node. */
void site_map_retire(struct site_map *map, uint32_t at);

/** Check settings that come from a user, a peer or a disk. ERR_INVALID says which one is wrong. */
MUST_CHECK enum err site_map_check_settings(const struct site_settings *settings);

void site_map_encode(const struct site_map *map, struct bytes *out);
/** Decode untrusted bytes. On failure `ret_map` is undefined. ERR_CORRUPT, ERR_VERSION. */
MUST_CHECK enum err site_map_decode(const void *bytes, size_t size, struct site_map *ret_map);
/** Read a string into `size` bytes, with a NUL. A string that is too long or contains a NUL makes
 * the reader bad. */
void site_map_get_text(struct reader *reader, char *ret_text, size_t size);

#endif

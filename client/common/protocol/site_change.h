/*
 * site_change.h - an operator's request to change the site map (FRAME_CHANGE), and its response.
 *
 * The decoders check only the form. node/cluster/membership/site_edit.h decides whether a change is
 * possible. Sending a request twice has the same effect as sending it once.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_SITE_CHANGE_H
#define CLIENT_COMMON_PROTOCOL_SITE_CHANGE_H

#include "client/common/protocol/site_map.h"

/* These numbers are part of the protocol. */
enum site_verb { SITE_ADD = 1, SITE_REMOVE = 2, SITE_SET = 3 };

enum site_flag {
    SITE_DRY_RUN = 1,      /* Work out the moves, but change nothing. */
    SITE_FEWER_COPIES = 2, /* SITE_REMOVE may leave shards with fewer replicas. */
    SITE_ARBITER = 4,      /* SITE_ADD adds an arbiter. */
    /* Which optional members of the request are given. The others keep their values. */
    SITE_HAS_ZONE = 8,
    SITE_HAS_REPLICAS = 16,
    SITE_HAS_BALANCE = 32,
    SITE_HAS_DEAD_AFTER = 64,
    SITE_HAS_MOVE_RATE = 128,
    SITE_ALL_FLAGS = 255,
};

struct site_change {
    enum site_verb verb;
    uint32_t flags;
    /* SITE_ADD: id, host, ports and zone. A port of 0 keeps its value, or gets the default.
     * The key is never sent: only the site's services set one, to add or to replace a node. */
    struct site_node node;
    /* SITE_REMOVE */
    uint32_t id_count;
    uint64_t ids[SITE_NODES_MAX];
    /* SITE_SET */
    struct site_settings settings;
};

enum { SITE_MOVES_LISTED = 256, SITE_WARNING_MAX = 256 };

struct site_move {
    uint32_t shard;
    uint64_t from;  /* The node that gives up its replica; 0: the shard gains one. */
    uint64_t to;    /* The node that receives one; 0: the shard loses one. */
    uint64_t bytes; /* The bytes to copy. */
};

/** What a change leads to, provided that no node fails meanwhile. */
struct site_outcome {
    bool changed; /* The map was changed, or would be without SITE_DRY_RUN. */
    /* The version of the map with the change or, in a dry run, of the present map. */
    uint64_t version;
    uint32_t move_count;
    uint64_t move_bytes;
    struct site_move moves[SITE_MOVES_LISTED]; /* The first ones, if there are more. */
    char warning[SITE_WARNING_MAX];            /* May be empty. */
};

/** How many elements of `moves` are set. */
static inline uint32_t site_change_listed(const struct site_outcome *outcome)
{
    return outcome->move_count < SITE_MOVES_LISTED ? outcome->move_count : SITE_MOVES_LISTED;
}

void site_change_put(const struct site_change *change, struct bytes *out);
/** ERR_INVALID. */
MUST_CHECK enum err site_change_get(const void *bytes, size_t size, struct site_change *ret_change);

void site_change_put_outcome(const struct site_outcome *outcome, struct bytes *out);
/** On failure `ret_outcome` is undefined. ERR_INVALID. */
MUST_CHECK enum err site_change_get_outcome(const void *bytes, size_t size,
                                            struct site_outcome *ret_outcome);

/** A site stores only as much as its fullest node. If that has as many shards with `nodes` data
 * nodes as with one fewer, write a warning and return true. */
bool site_change_adds_no_capacity(uint32_t nodes, uint32_t shards, uint32_t replicas,
                                  char ret_warning[static SITE_WARNING_MAX]);

#endif

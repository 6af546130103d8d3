/*
 * site_recovery.h - the command that recovers or restores a site with a map, and how it is chosen.
 *
 * A recovery command names the groups that begin anew, and holds the map with which the site
 * continues. In that map such a group has one voter, its *keeper*, or none if no replica has
 * survived. A node chooses the command from the *surveys* in which all nodes list their replicas,
 * and `millrace restore` chooses one from backups. The command is sent and stored with the restart
 * history (replication/restart/README.md), and recovery_follow.c executes it.
 *
 * VERSION  The map's version is a multiple of SITE_RECOVERY_STEP, far above any that the lost nodes
 *          can have reached. The meta group accepts it in place of the next version.
 * ORPHANS  All shards without a replica have the same node as their target. Only that node may
 *          restore them, so no two nodes begin the same recovery generation.
 * AWAITED  A restore knows no addresses. A site with its own CA takes them from cluster.nodes. In a
 *          managed site, a node stays *awaited*, without a host or a key, until its machine joins
 *          with the directory that was restored for it. It is the only voter of its shards, so they
 *          have no leader until then, and no other node can take them for empty.
 * BYTES    See "Restart history" in docs/internals/shard-files.md.
 * Memory   A command holds no pointers. It takes about 55 KiB.
 * Thread   Any. The functions are pure.
 */
#ifndef CLIENT_COMMON_PROTOCOL_SITE_RECOVERY_H
#define CLIENT_COMMON_PROTOCOL_SITE_RECOVERY_H

#include "client/common/protocol/site_map.h"

enum { SITE_RECOVERY_STEP = 1000 * 1000 * 1000 };

/** The last entry of a replica's log. */
struct site_log_end {
    uint64_t term, index;
};

/** Whether `a` is more up to date than `b`, as Raft compares logs. */
static inline bool site_recovery_is_ahead(struct site_log_end a, struct site_log_end b)
{
    return a.term != b.term ? a.term > b.term : a.index > b.index;
}

struct site_recovery {
    struct site_map map; /* A node without a host has the address that cluster.nodes gives it. */
    bool restored;       /* The keepers' replicas come from a backup. */
    uint32_t stale; /* The nodes that give up every replica of which they are not the keeper. */
    struct site_recovery_group {
        bool anew;
        /* The keeper's last entry when it was chosen. After a restore, that of the backups. */
        struct site_log_end end;
    } groups[SITE_GROUPS_MAX];
};

/** The keeper of a group; 0: it has none, or does not begin anew. */
uint64_t site_recovery_keeper(const struct site_recovery *command, uint32_t group);

/** The node that may restore a shard without a replica; 0: the group has a replica. */
uint64_t site_recovery_restorer(const struct site_map *map, uint32_t group);

/** Whether the machine of a restored node has yet to join. */
static inline bool site_recovery_awaits(const struct site_node *node)
{
    return node->host[0] == '\0';
}
/** The set of those nodes. */
uint32_t site_recovery_awaited(const struct site_map *map);
/** Whether only such a node has the group. */
bool site_recovery_awaits_group(const struct site_map *map, uint32_t group);
/** The first such group; 0: there is none. */
uint32_t site_recovery_first_awaited(const struct site_map *map);

/** What a machine says of its restored directory when it joins. */
struct site_recovery_share {
    uint64_t node; /* 0: it has no such directory. */
    /* It is equal on all machines that were restored from the same site with the same options. */
    uint64_t digest;
    uint64_t backups; /* A hash of where their groups end; 0: they lacked some shards. */
    struct site_log_end metadata; /* The newest that its backups had. */
};
/** Describe the directory of `node` after a restore. `cluster` is the hash of the new name. */
struct site_recovery_share site_recovery_share_of(const struct site_recovery *command,
                                                  uint64_t cluster, uint64_t node);

/* ---- Choosing a command -------------------------------------------------------------------- */

/** Begin a survey. A survey without any bytes means that the node cannot list its replicas yet. */
void site_recovery_begin_survey(struct bytes *survey);
/** Append a running replica to a survey. `leads` says that it is the leader, and in contact with a
 * quorum. */
void site_recovery_put_replica(uint32_t group, bool leads, struct site_log_end end,
                               struct bytes *survey);

/** What is known of the nodes of a map. */
struct site_survivors {
    uint32_t lost;                        /* The nodes to retire. */
    uint32_t stale;                       /* Their replicas count only where there is no other. */
    uint32_t empty;                       /* They have no log, and need no survey. */
    struct slice surveys[SITE_NODES_MAX]; /* Borrowed, and not trusted. By index in the map. */
};

/**
 * Continue each group that has neither a leader nor a quorum from its most up-to-date replica. With
 * `force`, a quorum does not count.
 *
 * Errors  ERR_INVALID: no data node is left, or no replica of the meta group;
 *         ERR_UNAVAILABLE: a survey is missing or, without `force`, shows a leader that
 *         has no quorum; ERR_CORRUPT: one is malformed
 */
MUST_CHECK enum err site_recovery_choose(const struct site_map *map,
                                         const struct site_survivors *survivors, bool force,
                                         struct site_recovery *ret_command);

/** Initialize a command in which no group begins anew. */
void site_recovery_init(struct site_recovery *command, const struct site_map *map);
/** Let a group begin anew on `keeper`, which is a node of the command's map. */
void site_recovery_keep(struct site_recovery *command, uint32_t group, uint64_t keeper);

/** Build the command that restores the site of `map` onto 1 to SITE_NODES_MAX nodes, whose `ids`
 * are ascending. `arbiter` is 0 or, if there are several nodes, one of them. The first data node
 * gets the meta group, and the shards are assigned round-robin. A node keeps the zone that its id
 * had. */
void site_recovery_found(const struct site_map *map, const uint64_t *ids, uint32_t count,
                         uint64_t arbiter, struct site_recovery *ret_command);

/** Replace each shard of a map by `factor` consecutive ones on the same nodes. They must fit. */
void site_recovery_split_map(struct site_map *map, uint32_t factor);
/** The same for a command, in which each new shard then has the keeper of the old one. */
void site_recovery_split(struct site_recovery *command, uint32_t factor);

/* ---- The bytes ----------------------------------------------------------------------------- */

void site_recovery_encode(const struct site_recovery *command, struct bytes *out);
/** Decode untrusted bytes. On failure the result is undefined. ERR_CORRUPT, ERR_VERSION. */
MUST_CHECK enum err site_recovery_decode(const void *bytes, size_t size,
                                         struct site_recovery *ret_command);

#endif

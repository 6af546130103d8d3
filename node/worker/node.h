/*
 * node.h - the state that all workers of a node share. node/lifecycle.h starts and stops the node.
 *
 * Thread   Everything is set before the workers start and is read-only afterward, except for the
 *          atomics, the board, and the members that name their worker.
 */
#ifndef NODE_WORKER_NODE_H
#define NODE_WORKER_NODE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <uv.h>

#include "node/cluster/membership/leader_health.h"
#include "node/cluster/membership/members.h"
#include "node/cluster/membership/reports.h"
#include "node/cluster/membership/site_time.h"
#include "node/settings/options.h"
#include "node/worker/allowance.h"
#include "node/worker/descriptors.h"
#include "node/worker/founding.h"
#include "node/worker/old_level.h"
#include "node/worker/throughput.h"
#include "replication/log/log_writer.h"
#include "replication/raft/disk_health.h"
#include "replication/raft/group.h"
#include "storage/base/bytes.h"
#include "storage/base/integers.h"
#include "storage/disk/file.h"
#include "storage/store.h"

struct address_watch;
struct authority;
struct clock_watch;
struct compactor;
struct worker;
struct link_book;
struct live_state;
struct meta;
struct mqtt_rules;
struct recovery;
struct rejoin;
struct rejoin_thread;
struct saved_map;
struct scrub;
struct scrub_list;
struct site_reports;
struct settings_keeper;
struct tls;
struct restart_history;

/** What the owner of a group tells everybody, every 100 ms: one row of the board. */
struct board_group {
    struct group_state group;
    struct store_stats store; /* Zero in group 0, which has no store. */
    uint64_t drops_done;      /* That of struct shard. */
    enum err compact_err;     /* Why the pending compaction last failed, or ERR_OK. */
    uint64_t at_ms;           /* When this row was written (worker_now_ms()). */
};

/** The state of this node's disk (node/cluster/health/disk_watch.h). Zeroed, it reports no
 * problem. */
struct disk_state {
    struct disk_health fitness; /* Worker 0's; zeroed until its first use. Places are slots. */
    uint64_t ids[MEMBERS_MAX];  /* Worker 0's, by slot: the member that `fitness` knows there. */

    /* The last struct disk_health_verdict. Worker 0 writes it, and any thread reads it. */
    atomic_bool full;
    atomic_bool group_full[NODE_GROUPS_MAX]; /* By group: disk_health_group_is_full(). */
    atomic_bool site_full;                   /* That holds for some group. */
    _Atomic uint32_t speed, delay_us;
};

struct node {
    /* This node's own. For a setting that the site can store, use worker_options(). */
    struct options options;
    const struct disk *disk;
    struct descriptors descriptors;
    int lock_fd;      /* Keeps other processes away from the data directory. */
    uint64_t server;  /* The id of this node. */
    uint64_t cluster; /* Hash of the cluster's name. */
    uint64_t site_id; /* From the data directory at the start; 0: it had seen no site map. */
    struct members members;
    uint32_t shards;
    uint32_t groups; /* One for each shard, and the meta group, which is number 0. */
    uint32_t epoch;  /* Number of this start; each start has a higher one. */
    uint32_t worker_count;
    struct worker *workers; /* Owned. */

    /* ---- Start and stop ---- */

    uint64_t start_ns;    /* When the node started (clk_now_ns()). */
    uint64_t log_read_ns; /* When the log was replayed. */
    struct {
        uint64_t records, bytes;
    } replayed;                 /* How much of the log was replayed at the start. */
    atomic_bool draining;       /* An administrator wants the node to lead nothing. */
    atomic_bool drain_persists; /* That may be on the disk (node/api/ports/native_drain.h). */
    bool saves_drain;           /* A job is changing that file. Worker 0's. */
    /* Workers that started with a dropped database, and do not know yet if it is made again. */
    atomic_uint workers_unsure;
    atomic_bool stopping; /* No new work is taken. */
    atomic_bool closing;  /* Queries that still run are canceled. */
    atomic_bool again;    /* When the node has stopped, it starts in the same process. */
    atomic_bool barred;   /* It stops for good, as a duplicate or retired node (worker_peers.h). */
    atomic_uint workers_started; /* Workers that have started their groups and opened ports. */
    atomic_uint workers_through; /* Workers that stop, and have nothing left to answer. */
    atomic_uint workers_idle;    /* Workers that have stopped, and wait for the others. */

    /* ---- Parts ---- */

    struct log *log;
    struct log_writer *writer;
    struct compactor *compactor;
    struct query_pool *query_pool;
    struct link_book *book; /* What the links of all workers share. */
    struct clock_watch *clock;
    struct meta *meta;                   /* The state of the meta group. For worker 0. */
    struct scrub *scrub;                 /* Reads files for damage. */
    struct scrub_list *scrub_list;       /* The damaged files. Owned by the scrub. */
    struct rejoin *rejoin;               /* Groups that have lost their log or state. */
    struct rejoin_thread *rejoin_thread; /* Gets the state of those groups from other nodes. */
    struct restart_history *witness;     /* Whom to trust (trust.h). */
    struct recovery *recovery;           /* Saves what the witness hears. */
    struct site_map *recovered_map;      /* That of the last recovery; NULL: there is none. */
    struct saved_map *saved_map;
    struct site_reports *reporting;
    struct mqtt_rules *mqtt_rules;
    struct settings_keeper *settings_keeper; /* Applies the stored documents. */
    struct live_state *live;                 /* The result: node/worker/live_settings.h. */
    struct tls *tls;                         /* Our certificate; NULL: the ports do without TLS. */
    struct authority *authority;     /* The keys of a managed site; NULL: it is not managed. */
    struct address_watch *addresses; /* NULL: the site is not managed. */

    /* ---- What workers tell everybody ---- */

    /* The level of the site, as this node has saved it (node/cluster/meta/meta_level.c). */
    _Atomic uint32_t level;
    struct old_level old_level;
    struct founding founding;
    struct site_time time;
    /* The most shards that any node has or is to get; 0: all of them. Worker 0 writes it. */
    _Atomic uint32_t replicas_max;
    uint64_t limits_version; /* The map that it and the site's memory limit go by. Worker 0's. */
    struct reports reports;
    _Atomic uint64_t applied_map_version; /* That of the map in the meta group's state. */
    uint64_t witness_map_version;         /* That of the map that the witness knows. Worker 0's. */
    /* By group: the reported leader, if this node has no vote or no replica in it; otherwise 0. */
    _Atomic uint64_t remote_leaders[NODE_GROUPS_MAX];
    /* By group: this node has no replica that could serve a query. Its worker writes it. */
    atomic_bool absent[NODE_GROUPS_MAX];
    _Atomic uint64_t *leaders; /* Owned, by group: the server that leads it; 0: unknown. */
    atomic_bool *takes_writes; /* Owned, by group: this node leads it, and has applied its log. */
    /* Bytes of rows that are not answered. Limited by limits.inflight_bytes. */
    _Atomic uint64_t inflight_bytes;
    struct throughput_backlog backlog;
    /* Number of native and HTTP connections. Limited by limits.connections. */
    atomic_uint connections;
    struct allowance *allowances; /* Owned, by the slot of a client. */
    /* By shard: how many series it has, here or as reported. Ids from there on are new ones. */
    _Atomic uint32_t series[NODE_GROUPS_MAX];
    /* By shard: clients of this node have paid for the series below, in forwarded writes. */
    _Atomic uint32_t series_charged[NODE_GROUPS_MAX];
    struct disk_state disk_state;
    struct leader_health leader_health; /* Worker 0's. */
    bool has_brokers; /* It subscribes, and is connected to every MQTT broker. Worker 0's. */
    atomic_bool seals_fail[NODE_GROUPS_MAX]; /* By group: its last seal here has failed. */
    struct {
        uint64_t at_ms;
        bool had_problems;    /* Then the peers must be told when the problems are over. */
    } last_report;            /* The last FRAME_DAMAGED that was sent. Worker 0's. */
    uint64_t reported_weight; /* Of the connections, at the last FRAME_MEMORY. Worker 0's. */
    uv_mutex_t board_lock;
    struct board_group *board; /* Owned, by group. Under board_lock. */
};

/** The node hands leadership over, and takes none: it is drained, or it stops. Any thread. */
static inline bool node_leaves(const struct node *node)
{
    return atomic_load_explicit(&node->draining, memory_order_relaxed) ||
           atomic_load_explicit(&node->stopping, memory_order_relaxed) ||
           atomic_load_explicit(&node->old_level.is_refused, memory_order_relaxed);
}

/** The level that the whole site speaks: what came with a higher one is not to be written or sent
 * (client/common/protocol/level.h). It never falls. Any thread. */
static inline uint32_t node_level(const struct node *node)
{
    return atomic_load_explicit(&node->level, memory_order_relaxed);
}

/** Whether this node has a running replica of a group, with its state. Any thread. */
static inline bool node_hosts(const struct node *node, uint32_t group)
{
    return !atomic_load_explicit(&node->absent[group], memory_order_relaxed);
}

/** The node to which requests for a group's leader go, which may be this one; 0: none is known. Any
 * thread. */
static inline uint64_t node_leader(const struct node *node, uint32_t group)
{
    uint64_t own = atomic_load_explicit(&node->leaders[group], memory_order_relaxed);
    uint64_t remote = atomic_load_explicit(&node->remote_leaders[group], memory_order_relaxed);

    return remote == 0 || own == node->server ? own : remote;
}

/** Into how many parts the budgets of shards are divided. It is the same on all nodes, so that
 * every follower can hold what a leader admits. Any thread. */
static inline uint32_t node_shares(const struct node *node)
{
    uint32_t most = atomic_load_explicit(&node->replicas_max, memory_order_relaxed);

    return most == 0 ? node->shards : most;
}

/** How many connections of clients the node takes. */
static inline uint32_t node_connections_max(const struct node *node)
{
    return node->options.limits.connections - node->descriptors.connections_cut;
}

/* Raft groups are numbered from 0, which is the meta group. Shards are numbered from 0 as well, so
 * the two numberings differ. Only these functions convert between them. */
enum { META_GROUP = 0 };

static inline uint32_t group_of_shard(uint32_t shard)
{
    return shard + 1;
}

/** `group` must not be META_GROUP. */
static inline uint32_t shard_of_group(uint32_t group)
{
    return group - 1;
}

/** Whether this node keeps only the log of a group, if it is a member. Any thread. */
static inline bool node_is_arbiter_of(const struct node *node, uint32_t group)
{
    return group != META_GROUP && atomic_load(&node->members.arbiter);
}

enum {
    NODE_SHARDS_PER_OWNER = 4,
    NODE_WORKERS_DEDICATED = 8, /* From this many workers on, owners take no clients. */
};

/** The number of workers that own groups, which are the first ones. The groups of one worker share
 * their writes to the log and to each peer, so more workers do not spread them further. */
static inline uint32_t node_owners(const struct node *node)
{
    uint32_t wanted = node->shards > 0 ? (node->shards - 1) / NODE_SHARDS_PER_OWNER + 1 : 1;

    return min_u32(wanted, node->worker_count);
}

/** Whether a worker listens on the ports for clients. Owners are the busiest threads, so they leave
 * that to the others if those are at least as many. */
static inline bool node_takes_clients(const struct node *node, uint32_t worker)
{
    uint32_t owners = node_owners(node);

    return worker >= owners || node->worker_count < max_u32(NODE_WORKERS_DEDICATED, 2 * owners);
}

/** The worker that owns a group. */
static inline uint32_t node_owner(const struct node *node, uint32_t group)
{
    return group % node_owners(node);
}

#endif

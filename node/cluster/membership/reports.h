/*
 * reports.h - what the nodes of a site with a map tell each other about their disks and the groups
 * that they lead. Routing, status and the planner read it.
 *
 * Each node reports every second, and when a group that it leads changes. Its own report is stored
 * here like that of a peer. Of two reports on a group, the one with the higher term counts.
 *
 * Owner    Embedded in struct node, and valid when zeroed. It holds no pointers.
 * Thread   Any. Everything that is not atomic is under the lock.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_REPORTS_H
#define NODE_CLUSTER_MEMBERSHIP_REPORTS_H

#include <pthread.h>
#include <stdatomic.h>

#include "node/cluster/membership/planner.h"

enum { REPORTS_VALID_MS = 3000 }; /* A node that has not reported for this long is down. */

/** What a node reports about its own replicas. It is used only for the status. */
struct replicas_report {
    bool intact;         /* All that vote have caught up, and have no corrupt file. */
    uint32_t copy_group; /* The shard's group that the node is copying; 0: none. */
    uint64_t copied_bytes, copy_bytes;
};

struct node_report {
    uint64_t id;    /* 0: there is no report. */
    uint64_t at_ms; /* When it was received (worker_now_ms()). */
    uint64_t disk_total_bytes, disk_free_bytes;
    struct replicas_report replicas;
};

struct group_report {
    uint64_t leader; /* The node that reports. 0: there is no report. */
    uint64_t term;
    uint64_t at_ms; /* When it was received (worker_now_ms()). */
    /* The version of the leader's map. The two sets are sets of that map. */
    uint64_t map_version;
    /* The leader's newest configuration, and its log index. 0: it is not committed yet. */
    uint64_t index;
    uint32_t voters, learners;
    uint64_t bytes;   /* The size of the leader's replica on disk. */
    uint32_t series;  /* How many the shard has, without forgotten ones. */
    uint32_t next_id; /* The ID of its next new series, from level 10 on. 0: that is `series`. */
    uint64_t drop;    /* The shard has applied the drops of databases up to this number. */
    uint64_t cutoffs; /* A digest of the shard's cutoffs. 0 in this node's own report. */
};

struct reports {
    pthread_mutex_t lock;
    struct node_report nodes[SITE_NODES_MAX + 1]; /* In no order. The oldest is replaced. */
    struct group_report groups[SITE_GROUPS_MAX];
    atomic_bool corrupt[SITE_GROUPS_MAX]; /* As in struct planner_facts. Worker 0 writes it. */
};

/** Whether a report that was received at `at_ms` still counts. */
static inline bool reports_is_valid(uint64_t at_ms, uint64_t now_ms)
{
    return at_ms != 0 && now_ms < at_ms + REPORTS_VALID_MS;
}

void reports_put_node(struct reports *reports, const struct node_report *report);
/** Store a report, unless a valid one has a higher term. Returns whether it was stored. */
bool reports_put_group(struct reports *reports, uint32_t group, const struct group_report *report);

/** The last report of a node, or on a group. It is zeroed if there was none. */
struct node_report reports_node(const struct reports *reports, uint64_t id);
struct group_report reports_group(const struct reports *reports, uint32_t group);

/** What the reports tell the planner about the nodes and groups of a map. */
void reports_facts(const struct reports *reports, const struct site_map *map, uint64_t now_ms,
                   struct planner_facts *ret_facts);

/** Copy the newer configurations that were reported for this version into a map. Returns whether
 * there were any. `ret_confirmed`: each group's leader has reported one lately, newer or not. */
bool reports_update_map(const struct reports *reports, struct site_map *map, uint64_t now_ms,
                        bool *ret_confirmed);

/** The meta leader's times, by the clock of the reports. */
struct reports_times {
    uint64_t now_ms;
    uint64_t led_ms;   /* When it became the leader. */
    uint64_t added_ms; /* When it last applied a map with a new node. */
};
/** Make the meta leader's own changes to a map: the reported configurations, nodes that have died
 * or returned, the planner's steps, and retirements. Returns whether there were any. */
bool reports_advance_map(const struct reports *reports, struct site_map *map,
                         struct reports_times times);

#endif

/*
 * status_limits.h - warns of the limits and counters that a site approaches as it grows or ages.
 *
 * A counter is reported from half of its range on, which leaves as much time as it took to get
 * there. A capacity can be used on purpose, so it is reported from nine tenths on.
 * docs/reference/limits.md lists both.
 *
 * Thread   Worker 0, except where it says otherwise.
 */
#ifndef NODE_API_STATUS_STATUS_LIMITS_H
#define NODE_API_STATUS_STATUS_LIMITS_H

#include "client/common/monitoring/problem.h"

struct node;
struct status_facts;

/** What one shard has used. */
struct status_limits_shard {
    uint32_t shard;
    uint64_t next_id, series, series_max, tables, segments;
    uint64_t index, term;
    bool has_wide_table; /* It blocks compactions: WIDE in storage/compaction/merge.h. */
};

/** What the meta group has used. */
struct status_limits_site {
    uint64_t databases, fields, clients, index;
};

/** The connections of one node. */
struct status_limits_node {
    uint64_t server;
    uint32_t connections, devices_max;
    uint64_t free_elsewhere; /* How many more the other nodes admit; UINT64_MAX: not known. */
};

/** Add a finding for each limit that is near. Any thread. */
void status_limits_add_shard(json_t *list, const struct status_limits_shard *used);
void status_limits_add_site(json_t *list, const struct status_limits_site *used);
void status_limits_add_node(json_t *list, const struct status_limits_node *used);

/** Do that for this node and the groups that it leads, so that the site has each finding once. */
void status_limits_add(struct node *node, const struct status_facts *facts, json_t *list);

#endif

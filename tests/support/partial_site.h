/*
 * partial_site.h - gives the struct node of a unit test a site map in which not every node has
 * every group.
 */
#ifndef TESTS_SUPPORT_PARTIAL_SITE_H
#define TESTS_SUPPORT_PARTIAL_SITE_H

#include <stdio.h>

#include "node/worker/node.h"
#include "storage/base/check.h"

/* Node n has index n - 1, so it is bit n - 1 of a set. */
static struct site_map partial_map;

/** Make `partial_map` the node's next map, and mark the shards of which it has no replica. */
static inline void partial_site_apply(struct node *node)
{
    uint32_t own = site_map_bit(&partial_map, node->server);

    partial_map.version++;
    CHECK(members_set_map(&node->members, &partial_map));
    for (uint32_t g = group_of_shard(0); g < partial_map.group_count; g++)
        atomic_store(&node->absent[g], (partial_map.groups[g].voters & own) == 0);
}

/** A site of the nodes 1 to `count`, in which `voters` vote in every group. */
static inline void partial_site(struct node *node, uint32_t count, uint32_t voters)
{
    partial_map =
        (struct site_map){.site = 1, .node_count = count, .group_count = node->shards + 1};
    for (uint32_t at = 0; at < count; at++) {
        partial_map.nodes[at] = (struct site_node){.id = at + 1, .native_port = 7400};
        (void)snprintf(partial_map.nodes[at].host, SITE_HOST_MAX, "node%u", at + 1);
    }
    for (uint32_t g = 0; g < partial_map.group_count; g++)
        partial_map.groups[g] = (struct site_group){.target = voters, .voters = voters};
    if (members_slot(&node->members, node->server) < 0)
        node->members.list[0].id = node->server;
    node->members.self = (uint32_t)members_slot(&node->members, node->server);
    partial_site_apply(node);
}

#endif

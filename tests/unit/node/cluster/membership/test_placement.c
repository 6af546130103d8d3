/* Where the replicas and the leaders of groups belong. */
#include <criterion/criterion.h>
#include <string.h>

#include "node/cluster/membership/placement.h"

enum { NODES = 5, ORDERS = 120, NOW_MS = 5000 };

static const uint64_t ids[NODES] = {2, 3, 10, 400, 65535};
static struct members members;

/* Configure the member in slot 0, with the permutation of `ids` that has this number. */
static void configure(uint32_t order)
{
    struct options options = {.cluster.node_count = NODES};

    for (uint32_t i = 0; i < NODES; order /= ++i) {
        uint32_t other = order % (i + 1);

        options.cluster.nodes[i].id = options.cluster.nodes[other].id;
        options.cluster.nodes[other].id = ids[i];
    }
    options.node.id = options.cluster.nodes[0].id;
    memset(&members, 0, sizeof members);
    members_init(&members, &options);
}

Test(placement, every_member_has_a_replica_in_the_configured_order)
{
    struct placement placement;

    configure(0);
    placement = placement_of(&members, 3);
    cr_assert_eq(placement.count, NODES);
    for (uint32_t slot = 0; slot < NODES; slot++)
        cr_assert_eq(placement.replicas[slot], members.list[slot].id);
    cr_assert_eq(placement.replicas[0], 65535);
}

Test(placement, leaders_are_spread_only_over_more_data_nodes_than_a_shard_has_replicas)
{
    struct site_map *map = &members.map;

    configure(ORDERS - 1);
    cr_assert(placement_has_one_leader(&members), "without a map, every node has every shard");
    members.version = map->version = 1;
    map->settings.replicas = 3;
    map->groups[2] = (struct site_group){.target = 7, .leader = 2};
    map->nodes[4].arbiter = true;
    cr_assert_not(placement_has_one_leader(&members));
    cr_assert_eq(placement_preferred_leader(&members, 2), ids[2]);
    for (int is_dead = 0; is_dead <= 1; is_dead++) {
        map->nodes[3].dead = is_dead;
        map->nodes[3].leaving = !is_dead;
        cr_assert(placement_has_one_leader(&members));
    }
}

Test(placement, a_group_is_corrupt_everywhere_only_while_every_replica_is)
{
    configure(0);
    for (uint32_t slot = 0; slot < NODES; slot++) {
        cr_assert_not(placement_is_corrupt_everywhere(&members, 1, NOW_MS));
        members.list[slot].health.corrupt[1] = true;
        members.list[slot].health.reported_ms = slot == members.self ? 0 : NOW_MS;
    }
    cr_assert(placement_is_corrupt_everywhere(&members, 1, NOW_MS));
    cr_assert_not(placement_is_corrupt_everywhere(&members, 2, NOW_MS));
    cr_assert_not(placement_is_corrupt_everywhere(&members, 1, NOW_MS + PEER_HEALTH_VALID_MS));
    members_own_health(&members)->corrupt[1] = false;
    cr_assert_not(placement_is_corrupt_everywhere(&members, 1, NOW_MS));
}

/* Placement, checked for every order of the member list and every combination of peers. */
#include <criterion/criterion.h>
#include <string.h>

#include "client/common/protocol/level.h"
#include "node/cluster/membership/placement.h"

enum { SPREAD = LEVEL_ONE_LEADER - 1 };
enum { OLD = LEVEL_LEADERS_BY_ID - 1, NODES = 5, ORDERS = 120, GROUPS = 2 * NODES, NOW_MS = 5000 };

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

/* Each argument has a bit for each slot. */
static void connect_peers(uint32_t connected, uint32_t old)
{
    for (uint32_t slot = 0; slot < NODES; slot++) {
        uint32_t level = (old >> slot & 1) != 0 ? OLD : SPREAD;

        members.list[slot].health.level = (connected >> slot & 1) != 0 ? level : 0;
    }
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

Test(placement, preferred_leaders_rotate_by_id_in_every_order_of_the_list)
{
    unsigned wrong = 0;

    for (uint32_t order = 0; order < ORDERS; order++) {
        configure(order);
        for (uint32_t group = 0; group < GROUPS; group++) {
            connect_peers(1, 0);
            wrong += placement_preferred_leader(&members, group, SPREAD) != ids[group % NODES];
            connect_peers(UINT32_MAX, 0);
            wrong += placement_preferred_leader(&members, group, OLD) != ids[group % NODES];
        }
    }
    cr_assert_eq(wrong, 0);
}

Test(placement, never_contradicts_an_older_member_whichever_peers_are_connected)
{
    unsigned wrong = 0;

    for (uint32_t order = 0; order < ORDERS; order++) {
        configure(order);
        for (uint32_t old = 2; old < 1u << NODES; old += 2) {
            for (uint32_t connected = 1; connected < 1u << NODES; connected += 2) {
                connect_peers(connected, old);
                for (uint32_t group = 0; group < NODES; group++) {
                    uint64_t preferred = placement_preferred_leader(&members, group, OLD);
                    bool may_abstain = (connected & old) == 0;

                    wrong +=
                        preferred != members.list[group].id && (preferred != 0 || !may_abstain);
                }
            }
        }
    }
    cr_assert_eq(wrong, 0);
}

Test(placement, a_sorted_list_keeps_its_preferences_while_peers_are_disconnected)
{
    configure(ORDERS - 1);
    members_own_health(&members)->level = SPREAD;
    for (uint32_t group = 0; group < NODES; group++) {
        cr_assert_eq(members.list[group].id, ids[group]);
        cr_assert_eq(placement_preferred_leader(&members, group, OLD), ids[group]);
    }
}

Test(placement, all_shards_prefer_one_leader_in_every_order_of_the_list)
{
    unsigned wrong = 0;

    for (uint32_t order = 0; order < ORDERS; order++) {
        configure(order);
        for (uint32_t group = 0; group < GROUPS; group++)
            wrong += placement_preferred_leader(&members, group, LEVEL) != ids[group > 0];
    }
    cr_assert_eq(wrong, 0);
}

Test(placement, before_the_level_rises_one_leader_needs_all_peers_to_be_known_and_new)
{
    configure(ORDERS - 1);
    for (uint32_t slot = 0; slot < NODES; slot++)
        members.list[slot].health.level = LEVEL;
    cr_assert(placement_has_one_leader(&members, SPREAD));
    cr_assert_eq(placement_preferred_leader(&members, 3, SPREAD), ids[1]);
    members.list[4].health.level = 0;
    cr_assert_not(placement_has_one_leader(&members, SPREAD));
    cr_assert_eq(placement_preferred_leader(&members, 3, SPREAD), 0);
    cr_assert_eq(placement_preferred_leader(&members, 1 + NODES, SPREAD), ids[1], "both agree");
    members.list[2].health.level = SPREAD;
    cr_assert_not(placement_has_one_leader(&members, SPREAD));
    cr_assert_eq(placement_preferred_leader(&members, 3, SPREAD), ids[3]);
}

Test(placement, leaders_are_spread_only_over_more_data_nodes_than_a_shard_has_replicas)
{
    struct site_map *map = &members.map;

    configure(ORDERS - 1);
    members.version = map->version = 1;
    map->settings.replicas = 3;
    map->groups[1] = (struct site_group){.target = 7, .leader = 1};
    map->groups[2] = (struct site_group){.target = 7, .leader = 2};
    map->groups[3] = (struct site_group){.target = 13, .leader = 0};
    map->nodes[4].arbiter = true;
    cr_assert_not(placement_has_one_leader(&members, LEVEL));
    cr_assert_eq(placement_preferred_leader(&members, 2, LEVEL), ids[2]);
    for (int is_dead = 0; is_dead <= 1; is_dead++) {
        map->nodes[3].dead = is_dead;
        map->nodes[3].leaving = !is_dead;
        cr_assert(placement_has_one_leader(&members, LEVEL));
        cr_assert_eq(placement_preferred_leader(&members, 2, LEVEL), ids[1]);
        cr_assert_eq(placement_preferred_leader(&members, 3, LEVEL), ids[0], "not in the target");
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

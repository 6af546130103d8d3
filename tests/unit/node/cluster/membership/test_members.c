/* The table of members, as newer maps replace the one that the settings gave. */
#include <criterion/criterion.h>

#include "node/cluster/membership/placement.h"

static struct members members;
static struct site_map map;

static void configure(void)
{
    const struct options options = {
        .node.id = 2,
        .cluster = {.shards = 1, .node_count = 3, .nodes = {{1, "one"}, {2, "two"}, {3, "three"}}}};

    members_init(&members, &options);
    members_map(&members, &map);
    map.site = 77;
}

static void publish(void)
{
    map.version++;
    cr_assert(members_set_map(&members, &map));
}

TestSuite(members, .init = configure);

Test(members, takes_only_a_newer_map_of_the_same_site)
{
    cr_assert_not(members_set_map(&members, &map));
    publish();
    cr_assert_not(members_set_map(&members, &map));
    map.version++;
    map.site++;
    cr_assert_not(members_set_map(&members, &map));
    cr_assert_eq(members_version(&members), 1);
}

Test(members, a_member_keeps_its_slot_and_a_freed_slot_is_cleared_for_the_next)
{
    uint64_t sum = 0;

    members.list[0].health.memory_limit = 4096;
    site_map_retire(&map, 0);
    publish();
    cr_assert_eq(members.count, 2);
    cr_assert_eq(members_slot(&members, 1), -1);
    cr_assert_eq(members_slot(&members, 0), -1);
    cr_assert_eq(members_slot(&members, 3), 2);
    MEMBERS_EACH (slot, id, &members)
        sum += id;
    cr_assert_eq(sum, 5);
    map.nodes[map.node_count++] = (struct site_node){.id = 9};
    publish();
    cr_assert_eq(members_slot(&members, 9), 0);
    cr_assert_eq(members_health(&members, 9)->memory_limit, 0);
}

Test(members, this_node_keeps_its_slot_beside_a_full_site_that_lacks_it)
{
    for (map.node_count = 0; map.node_count < SITE_NODES_MAX; map.node_count++)
        map.nodes[map.node_count].id = 100 + map.node_count;
    publish();
    cr_assert_eq(members.count, MEMBERS_MAX);
    cr_assert_eq(members_slot(&members, 2), 1);
}

Test(members, a_configured_address_overrides_that_of_the_map)
{
    struct site_node node;

    map.nodes[0] = (struct site_node){.id = 1, .host = "elsewhere", .zone = "a"};
    map.nodes[map.node_count++] = (struct site_node){.id = 4, .host = "four"};
    publish();
    cr_assert(members_node(&members, 1, &node));
    cr_assert_str_eq(node.host, "one");
    cr_assert_str_eq(node.zone, "a");
    cr_assert(members_node(&members, 4, &node));
    cr_assert_str_eq(node.host, "four");
    cr_assert_not(members_node(&members, 5, &node));
}

Test(members, placement_follows_the_map_and_leaves_out_an_arbiter)
{
    struct placement placement;

    map.nodes[2].arbiter = true;
    map.groups[1] = (struct site_group){.target = 3, .voters = 5, .learners = 2, .leader = 1};
    publish();
    placement = placement_of(&members, 1);
    cr_assert(placement.count == 1 && placement_has(&placement, 1));
    placement = placement_with(&members, 1, PLACEMENT_VOTERS | PLACEMENT_ARBITERS);
    cr_assert(placement.count == 2 && placement_has(&placement, 3));
    placement = placement_with(&members, 1, PLACEMENT_LEARNERS);
    cr_assert(placement.count == 1 && placement_has(&placement, 2));
    cr_assert_eq(placement_of(&members, 0).count, 3);
    cr_assert_eq(placement_preferred_leader(&members, 1), 2);
}

/* An operator's changes: what is refused, what is predicted, and that each can be repeated. */
#include "tests/unit/node/cluster/membership/site_rig.h"

#define GIB (UINT64_C(1) << 30)

#define EXPECT_REFUSED(call, code, text)                                    \
    do {                                                                    \
        static struct site_map before;                                      \
        memcpy(&before, &map, sizeof map);                                  \
        cr_assert_eq(call, code, "%s", err_detail());                       \
        cr_assert_not_null(strstr(err_detail(), text), "%s", err_detail()); \
        cr_assert_arr_eq(&map, &before, sizeof map);                        \
    } while (0)

static enum err add_at(uint64_t id, const char *host, uint16_t peer_port)
{
    struct site_change change = {.verb = SITE_ADD, .node = {.id = id, .peer_port = peer_port}};

    (void)snprintf(change.node.host, SITE_HOST_MAX, "%s", host);
    return apply(change);
}

Test(site_edit, predicts_the_moves_that_the_planner_then_makes)
{
    found(3, 12);
    for (uint32_t g = 1; g < map.group_count; g++)
        facts.group_bytes[g] = GIB;
    cr_assert_eq(add(4, "", 0), ERR_OK);
    cr_assert(outcome.changed);
    cr_assert_eq(outcome.move_count, 9);
    cr_assert_eq(outcome.move_bytes, 9 * GIB);
    cr_assert_eq(outcome.moves[8].to, 4);
    cr_assert_eq(replicas_of(4), 0, "the change itself moves nothing");
    cr_assert_eq(settle(), 9);
}

Test(site_edit, a_repeated_change_changes_nothing)
{
    found(3, 4);
    for (int turn = 0; turn < 2; turn++) {
        cr_assert_eq(add(4, "b", 0), ERR_OK);
        cr_assert_eq(outcome.changed, turn == 0);
    }
    cr_assert_eq(add_at(4, "10.0.0.4", 0), ERR_OK);
    cr_assert_not(outcome.changed, "a zone that is not given is kept");
    for (int turn = 0; turn < 3; turn++) {
        cr_assert_eq(remove_node(2, 0), ERR_OK);
        cr_assert_eq(outcome.changed, turn == 0);
        if (turn == 1)
            (void)settle();
    }
    cr_assert(site_map_is_retired(&map, 2));
    cr_assert_eq(set_replicas(3), ERR_OK);
    cr_assert_not(outcome.changed);
}

Test(site_edit, adding_a_node_cancels_its_removal_until_it_is_retired)
{
    found(3, 4);
    cr_assert_eq(remove_node(3, SITE_FEWER_COPIES), ERR_OK);
    cr_assert_not_null(strstr(outcome.warning, "writes stop"));
    cr_assert_eq(add(3, "", 0), ERR_OK);
    cr_assert_eq(settle(), 0);
    cr_assert_eq(remove_node(3, SITE_FEWER_COPIES), ERR_OK);
    (void)settle();
    EXPECT_REFUSED(add(3, "", 0), ERR_INVALID, "never reused");
}

Test(site_edit, removes_a_node_that_has_failed_while_another_was_leaving)
{
    struct planner_move move;

    found(3, 1);
    cr_assert_eq(remove_node(3, SITE_FEWER_COPIES), ERR_OK);
    while (planner_step(&map, &facts, &move))
        cr_assert_eq(move.from, site_map_bit(&map, 3));
    facts.down = site_map_bit(&map, 1);
    cr_assert_eq(remove_node(1, SITE_FEWER_COPIES), ERR_OK, "%s", err_detail());
    (void)settle();
    cr_assert_eq(map.node_count, 1);
}

Test(site_edit, refuses_to_lose_copies_unless_told_to)
{
    found(3, 4);
    EXPECT_REFUSED(remove_node(3, 0), ERR_LIMIT, "2 copies instead of 3");
    EXPECT_REFUSED(remove_node(7, 0), ERR_NOT_FOUND, "no node 7");
    found(1, 4);
    EXPECT_REFUSED(remove_node(1, SITE_FEWER_COPIES), ERR_LIMIT, "last data node");
    cr_assert_eq(add(2, "", 0), ERR_OK);
    cr_assert_eq(remove_node(2, 0), ERR_OK, "a node that has no copy yet takes none away");
}

Test(site_edit, refuses_a_removal_that_could_not_finish)
{
    found(3, 4);
    cr_assert_eq(add(4, "", 0), ERR_OK);
    (void)settle();
    for (uint32_t at = 0; at < 4; at++) {
        facts.group_bytes[at + 1] = 10 * GIB;
        facts.disks[at].total_bytes = 100 * GIB;
        facts.disks[at].free_bytes = at == 0 ? 25 * GIB : 70 * GIB;
    }
    EXPECT_REFUSED(remove_node(4, 0), ERR_LIMIT, "no node has room");
    facts = (struct planner_facts){.down = site_bit(0)};
    EXPECT_REFUSED(remove_node(4, 0), ERR_LIMIT, "too few nodes are up");
    cr_assert_eq(remove_node(1, 0), ERR_OK, "the node that is down can be removed");
    found(3, 4);
    facts.down = site_bit(1) | site_bit(2);
    EXPECT_REFUSED(remove_node(3, SITE_FEWER_COPIES), ERR_LIMIT, "no quorum");
}

Test(site_edit, removes_a_node_although_another_one_is_dead)
{
    found(3, 4);
    for (uint32_t id = 4; id <= 5; id++)
        cr_assert_eq(add(id, "", 0), ERR_OK);
    map.nodes[0].dead = true;
    (void)settle();
    cr_assert_eq(remove_node(5, 0), ERR_OK, "%s", err_detail());
}

Test(site_edit, refuses_impossible_settings)
{
    found(3, 4);
    EXPECT_REFUSED(set_replicas(5), ERR_LIMIT, "add nodes first");
    EXPECT_REFUSED(set_replicas(2), ERR_INVALID, "1, 3, 5, 7 or 9");
    EXPECT_REFUSED(apply((struct site_change){.verb = SITE_SET,
                                              .flags = SITE_HAS_DEAD_AFTER,
                                              .settings.dead_after_ms = 10}),
                   ERR_INVALID, "at least 5s");
    cr_assert_eq(set_replicas(1), ERR_OK);
    cr_assert_eq(outcome.move_count, 8);
    cr_assert_not_null(strstr(outcome.warning, "is lost"));
}

Test(site_edit, refuses_bad_nodes)
{
    found(3, 4);
    EXPECT_REFUSED(add_at(0, "a", 0), ERR_INVALID, "from 1 to 65535");
    EXPECT_REFUSED(add_at(4, "", 0), ERR_INVALID, "IP address");
    EXPECT_REFUSED(add_at(4, "a b", 0), ERR_INVALID, "IP address");
    EXPECT_REFUSED(add_at(4, "edge:7402", 0), ERR_INVALID, "without a port");
    EXPECT_REFUSED(add_at(4, "edge", 7400), ERR_INVALID, "same port twice");
    EXPECT_REFUSED(add_at(4, "10.0.0.2", 0), ERR_INVALID, "node 2 already has");
    EXPECT_REFUSED(add(4, "<b>", 0), ERR_INVALID, "a zone may");
    cr_assert_eq(add_at(4, "fe80::1%eth0", 0), ERR_OK);
    for (uint32_t id = 5; id <= SITE_NODES_MAX; id++)
        cr_assert_eq(add(id, "", 0), ERR_OK);
    EXPECT_REFUSED(add(33, "", 0), ERR_LIMIT, "at most 32");
    found(1, 4);
    (void)snprintf(map.nodes[0].host, SITE_HOST_MAX, "127.0.0.1");
    EXPECT_REFUSED(add(2, "", 0), ERR_INVALID, "cluster add 1 HOST");
    cr_assert_eq(add(1, "", 0), ERR_OK, "a single node may leave loopback while it runs");
}

Test(site_edit, admits_one_arbiter_beside_two_data_nodes)
{
    found(1, 4);
    EXPECT_REFUSED(add(3, "", SITE_ARBITER), ERR_LIMIT, "exactly two data nodes");
    cr_assert_eq(add(2, "", 0), ERR_OK);
    EXPECT_REFUSED(add(2, "", SITE_ARBITER), ERR_INVALID, "cannot become an arbiter");
    cr_assert_eq(add(3, "", SITE_ARBITER), ERR_OK);
    cr_assert_str_empty(outcome.warning);
    EXPECT_REFUSED(add(4, "", SITE_ARBITER), ERR_LIMIT, "already has an arbiter");
    (void)settle();
    EXPECT_REFUSED(remove_node(3, 0), ERR_LIMIT, "without the arbiter");
}

Test(site_edit, refuses_a_change_that_needs_nodes_which_are_down_and_names_them)
{
    found(3, 4);
    facts.down = site_bit(2);
    EXPECT_REFUSED(remove_node(2, SITE_FEWER_COPIES), ERR_LIMIT, "node 3 does not respond");
    cr_assert_eq(remove_node(3, SITE_FEWER_COPIES), ERR_OK, "%s", err_detail());

    found(5, 4);
    facts.down = site_bit(4);
    EXPECT_REFUSED(remove_node(2, SITE_FEWER_COPIES), ERR_LIMIT, "node 5 does not respond");
    facts.down = site_bit(2) | site_bit(3) | site_bit(4);
    EXPECT_REFUSED(set_replicas(3), ERR_LIMIT, "nodes 3, 4, 5 do not respond");
    facts.down = site_bit(3) | site_bit(4);
    cr_assert_eq(set_replicas(3), ERR_OK, "the nodes that are down need not stay");
}

Test(site_edit, a_running_member_gets_only_the_address_that_it_gives_itself)
{
    struct site_node moved;

    found(3, 4);
    EXPECT_REFUSED(add_at(2, "10.0.0.9", 0), ERR_INVALID, "node 2 is running at 10.0.0.2");
    EXPECT_REFUSED(add_at(2, "10.0.0.2", 9), ERR_INVALID, "unused ID");
    moved = map.nodes[1];
    (void)snprintf(moved.host, sizeof moved.host, "edge-2");
    facts.addresses[1] = site_edit_address(&moved);
    cr_assert_eq(add_at(2, "edge-2", 0), ERR_OK);
    facts.down = site_bit(2);
    cr_assert_eq(add_at(3, "10.0.0.9", 0), ERR_OK);
}

/* ---- Managed sites ------------------------------------------------------------------------- */

static void found_managed(uint32_t count)
{
    found(count, 4);
    for (uint32_t at = 0; at < count; at++)
        map.nodes[at].key[0] = (uint8_t)(at + 1);
}

static enum err add_with_key(uint64_t id, uint8_t key)
{
    struct site_change change = {.verb = SITE_ADD, .node = {.id = id, .key = {key}}};

    (void)snprintf(change.node.host, SITE_HOST_MAX, "10.0.1.%u", (unsigned)id);
    return apply(change);
}

Test(site_edit, a_managed_site_takes_only_keys_that_it_never_had)
{
    found_managed(3);
    EXPECT_REFUSED(add_with_key(4, 0), ERR_INVALID, "cluster invite");
    EXPECT_REFUSED(add_with_key(4, 2), ERR_INVALID, "is or was that of a member");
    EXPECT_REFUSED(add_with_key(3, 9), ERR_INVALID, "cannot be replaced");
    facts.down = site_bit(2);
    for (int turn = 0; turn < 2; turn++) {
        cr_assert_eq(add_with_key(3, 9), ERR_OK);
        cr_assert_eq(outcome.changed, turn == 0);
    }
    EXPECT_REFUSED(add_with_key(4, 3), ERR_INVALID, "is or was that of a member");
    cr_assert_eq(add_with_key(3, 0), ERR_OK);
    cr_assert_eq(map.nodes[2].key[0], 9, "a change of address keeps the key");
}

Test(site_edit, a_revoked_node_leaves_unless_the_others_lack_a_quorum)
{
    found_managed(3);
    EXPECT_REFUSED(site_edit_revoke(&map, 0, 7), ERR_NOT_FOUND, "no node 7");
    EXPECT_REFUSED(site_edit_revoke(&map, site_bit(0), 3), ERR_LIMIT, "recover --lost 3");
    cr_assert_eq(site_edit_revoke(&map, site_bit(2), 3), ERR_OK);
    facts.down = site_bit(2);
    EXPECT_REFUSED(add_with_key(3, 0), ERR_INVALID, "has no key for node 3");
    EXPECT_REFUSED(add_with_key(3, 3), ERR_INVALID, "is or was that of a member");
    (void)settle();
    cr_assert(site_map_is_retired(&map, 3));
}

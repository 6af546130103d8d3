/* Requests to change the site map, and their responses. */
#include <criterion/criterion.h>

#include "client/common/protocol/site_change.h"

static struct site_change round_trip(struct site_change change)
{
    struct site_change back;
    struct bytes bytes = {0};

    site_change_put(&change, &bytes);
    for (size_t cut = 0; cut < bytes.size; cut++)
        cr_assert_eq(site_change_get(bytes.data, cut, &back), ERR_INVALID);
    cr_assert_eq(site_change_get(bytes.data, bytes.size, &back), ERR_OK);
    cr_assert(back.verb == change.verb && back.flags == change.flags);
    bytes_fini(&bytes);
    return back;
}

Test(site_change, gives_back_each_verb)
{
    struct site_change back = round_trip((struct site_change){
        .verb = SITE_ADD, .flags = SITE_HAS_ZONE, .node = {4, "edge-4", 1, 2, 3, "north"}});

    cr_assert(back.node.id == 4 && back.node.native_port == 1 && back.node.peer_port == 3);
    cr_assert_str_eq(back.node.host, "edge-4");
    cr_assert_str_eq(back.node.zone, "north");
    back = round_trip((struct site_change){.verb = SITE_REMOVE, .id_count = 2, .ids = {2, 5}});
    cr_assert(back.id_count == 2 && back.ids[1] == 5);
    back = round_trip((struct site_change){.verb = SITE_SET, .settings = {5, true, 7, 8}});
    cr_assert(back.settings.replicas == 5 && back.settings.balance);
    cr_assert(back.settings.dead_after_ms == 7 && back.settings.move_rate == 8);
}

Test(site_change, rejects_unknown_verbs_and_flags_and_an_empty_list)
{
    struct site_change back;

    cr_assert_eq(site_change_get("\2\0\0\0\0\1abcdefgh", 14, &back), ERR_OK);
    cr_assert_eq(site_change_get("\2\0\1\0\0\1abcdefgh", 14, &back), ERR_INVALID);
    cr_assert_eq(site_change_get("\2\0\0\0\0\0", 6, &back), ERR_INVALID);
    cr_assert_eq(site_change_get("\4\0\0\0\0", 5, &back), ERR_INVALID);
}

Test(site_change, an_outcome_counts_more_moves_than_it_lists)
{
    static struct site_outcome back,
        outcome = {.changed = true, .version = 9, .move_count = 1000, .warning = "careful"};
    struct bytes bytes = {0};

    outcome.moves[SITE_MOVES_LISTED - 1] = (struct site_move){7, 1, 4, 4096};
    site_change_put_outcome(&outcome, &bytes);
    cr_assert_eq(site_change_get_outcome(bytes.data, bytes.size - 1, &back), ERR_INVALID);
    cr_assert_eq(site_change_get_outcome(bytes.data, bytes.size, &back), ERR_OK);
    cr_assert(back.changed && back.version == 9 && back.move_count == 1000);
    cr_assert_eq(back.moves[SITE_MOVES_LISTED - 1].bytes, 4096);
    cr_assert_str_eq(back.warning, "careful");
    bytes_fini(&bytes);
}

Test(site_change, only_a_node_that_relieves_the_fullest_adds_capacity)
{
    char warning[SITE_WARNING_MAX];

    for (uint32_t nodes = 1; nodes <= SITE_NODES_MAX; nodes++) {
        cr_assert_eq(site_change_adds_no_capacity(nodes, 4, 3, warning),
                     nodes > 4 && nodes != 6 && nodes != 12, "%u nodes", nodes);
        cr_assert_not(site_change_adds_no_capacity(nodes, nodes, 3, warning), "%u nodes", nodes);
    }
    cr_assert(site_change_adds_no_capacity(9, 4, 3, warning));
    cr_assert_str_eq(warning,
                     "9 nodes would store no more than 8, because the fullest keeps 2 of the 4 "
                     "shards; for more space, grow to 12 nodes, use larger disks, or get "
                     "more shards with millrace restore --split");
}

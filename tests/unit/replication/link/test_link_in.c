/*
 * Who is admitted, and who gets the site map, when nodes join, move and are retired.
 */
#include "replication/link/link.h"
#include "replication/raft/group_message.h"
#include "tests/support/link_rig.h"

enum { ONE = 1 << 1, TWO = 1 << 2, SITE = 500 };

static void start_with(struct node *node, struct map map)
{
    node->map = map;
    start_node(node, 1 << 24);
}

static void set_map(struct node *node, struct map map)
{
    node->map = map;
    update_peers(node);
}

Test(link_in, a_joining_node_gets_the_map_before_it_is_added_and_links_only_after)
{
    struct site site;
    struct node *member = &site.nodes[0], *joiner = &site.nodes[1];

    site_open(&site, 2);
    start_with(member, (struct map){SITE, 1, ONE, 0});
    start_node(joiner, 1 << 24);
    while (joiner->maps_taken == 0)
        turn(&site);
    run_for(&site, 200);
    cr_assert_eq(joiner->maps_taken, 1);
    cr_assert_eq(member->up + joiner->up + member->claimed_by, 0);
    set_map(member, (struct map){SITE, 2, ONE | TWO, 0});
    wait_until_up(&site);
    cr_assert_eq(joiner->map.version, 2);
    cr_assert_eq(member->maps_taken, 0);
    site_close(&site);
}

Test(link_in, a_node_that_was_away_admits_an_unknown_peer_with_a_newer_map)
{
    struct site site;

    site_open(&site, 2);
    start_with(&site.nodes[0], (struct map){SITE, 1, ONE, 0});
    start_with(&site.nodes[1], (struct map){SITE, 7, ONE | TWO, 0});
    wait_until_up(&site);
    cr_assert_eq(site.nodes[0].map.version, 7);
    cr_assert_eq(site.nodes[0].claimed_by, 2);
    site_close(&site);
}

Test(link_in, a_retired_node_is_disconnected_and_told_and_its_map_is_not_taken)
{
    struct site site;
    struct node *member = &site.nodes[0], *retired = &site.nodes[1];

    site_open(&site, 2);
    start_with(member, (struct map){SITE, 1, ONE | TWO, 0});
    start_with(retired, member->map);
    wait_until_up(&site);
    links_message(member->links, 2, 5, group_message_new(GROUP_APPEND, 3, 0), false);
    retired->map.version = 99;
    set_map(member, (struct map){SITE, 2, ONE, TWO});
    cr_assert_eq(member->down, 2, "one for each direction");
    cr_assert_not(links_is_up(member->links, 2));
    while (retired->maps_taken == 0)
        turn(&site);
    cr_assert_eq(retired->map.retired, TWO);
    cr_assert_eq(member->maps_taken, 0);
    site_close(&site);
}

Test(link_in, nodes_of_two_sites_exchange_no_map)
{
    struct site site;
    struct link_difference difference;

    site_open(&site, 2);
    start_with(&site.nodes[0], (struct map){SITE, 1, ONE | TWO, 0});
    start_with(&site.nodes[1], (struct map){SITE + 1, 2, ONE | TWO, 0});
    while (!link_book_differs(site.nodes[1].book, 1, &difference) ||
           !link_book_differs(site.nodes[0].book, 2, &difference))
        turn(&site);
    cr_assert_not_null(strstr(difference.text, "two sites"), "%s", difference.text);
    cr_assert_eq(site.nodes[0].maps_taken + site.nodes[0].up + site.nodes[1].up, 0);
    site_close(&site);
}

Test(link_in, a_peer_is_followed_to_its_new_address)
{
    struct site site;
    struct node *first = &site.nodes[0], *second = &site.nodes[1];

    site_open(&site, 2);
    start_node(first, 1 << 24);
    start_node(second, 1 << 24);
    wait_until_up(&site);
    update_peers(first);
    cr_assert(links_is_up(first->links, 2), "the same address again changes nothing");
    stop_node(second);
    while (links_is_up(first->links, 2))
        turn(&site);
    second->port = port_hold();
    start_node(second, 1 << 24);
    update_peers(first);
    wait_until_up(&site);
    site_close(&site);
}

Test(link_in, with_tls_a_map_is_exchanged_only_with_a_matching_certificate)
{
    static const uint64_t certificates[] = {0, 3, 2};
    struct site site;
    struct node *first = &site.nodes[0], *second = &site.nodes[1];

    (void)certs_open();
    site_open(&site, 2);
    first->tls = open_tls(1);
    start_with(first, (struct map){SITE, 1, ONE, 0});
    for (size_t i = 0; i < sizeof certificates / sizeof *certificates; i++) {
        cr_assert_eq(first->maps_taken + first->claimed_by, 0, "after step %zu", i);
        second->tls = certificates[i] == 0 ? NULL : open_tls(certificates[i]);
        start_with(second, (struct map){SITE, 2, ONE | TWO, 0});
        if (certificates[i] == 2)
            break;
        run_for(&site, 300);
        stop_node(second);
        tls_free(second->tls);
    }
    wait_until_up(&site);
    site_close(&site);
    close_tls(&site);
}

Test(link_in, a_map_from_a_listener_with_the_certificate_of_another_node_is_not_taken)
{
    struct site site;

    (void)certs_open();
    site_open(&site, 2);
    site.nodes[0].tls = open_tls(3);
    site.nodes[1].tls = open_tls(2);
    start_with(&site.nodes[0], (struct map){SITE, 1, ONE, 0});
    start_node(&site.nodes[1], 1 << 24);
    run_for(&site, 500);
    cr_assert_eq(site.nodes[1].maps_taken, 0);
    site_close(&site);
    close_tls(&site);
}

Test(link_in, a_map_that_was_not_requested_is_refused)
{
    struct site site;
    struct bytes bytes = {0}, map = {0};

    site_open(&site, 2);
    start_with(&site.nodes[0], (struct map){SITE, 1, ONE, 0});
    bytes_put(&map, &(struct map){SITE, 2, ONE | TWO, 0}, sizeof(struct map));
    put_frame(&bytes, FRAME_MAP, &map);
    cr_assert_gt(send_and_wait_for_close(&site, bytes.data, bytes.size), 24);

    /* Nor does one count that is sent without waiting for the request. */
    bytes_clear(&bytes);
    (void)snprintf(agent, sizeof agent, "test map=2" LEVEL_SAID);
    put_hello(&bytes, ROLE_PEER, CLUSTER, 2);
    put_frame(&bytes, FRAME_MAP, &map);
    put_hello(&bytes, ROLE_PEER, CLUSTER, 2);
    (void)send_and_wait_for_close(&site, bytes.data, bytes.size);
    cr_assert_eq(site.nodes[0].maps_taken, 0);
    bytes_fini(&bytes);
    bytes_fini(&map);
    site_close(&site);
}

/*
 * Which maps of peers are taken, and when a node that runs alone has to stop.
 */
#include "node/cluster/membership/peer_map.h"

#include <criterion/criterion.h>

enum { SITE = 500, REFUSED = -1 };

static struct site_map ours, theirs;
static struct peer_map_own own;

/* Each digit is an id. */
static void fill(struct site_map *map, uint64_t version, const char *nodes, const char *retired)
{
    *map = (struct site_map){.site = version == 0 ? 0 : SITE, .version = version, .group_count = 5};
    for (; *nodes != '\0'; nodes++)
        map->nodes[map->node_count++].id = (uint64_t)(*nodes - '0');
    for (; *retired != '\0'; retired++)
        map->retired[map->retired_count++] = (uint64_t)(*retired - '0');
}

static void have(uint64_t version, const char *nodes, const char *retired)
{
    fill(&ours, version, nodes, retired);
    own = (struct peer_map_own){.server = 1, .site = ours.site, .map = &ours, .has_data = true};
}

static int compare_theirs(void)
{
    enum peer_map_verdict verdict;

    return peer_map_compare(&own, &theirs, &verdict) == ERR_OK ? (int)verdict : REFUSED;
}

static int compare(uint64_t version, const char *nodes, const char *retired)
{
    fill(&theirs, version, nodes, retired);
    return compare_theirs();
}

Test(peer_map, is_taken_if_it_is_newer_and_accounts_for_every_node)
{
    have(5, "123", "9");
    cr_assert_eq(compare(6, "124", "93"), PEER_MAP_TAKE);
    cr_assert_eq(compare(5, "124", "93"), PEER_MAP_STALE);
    cr_assert_eq(compare(99, "12", "9"), PEER_MAP_DIVERGED, "it has never heard of node 3");
    cr_assert_eq(compare(99, "1239", ""), PEER_MAP_DIVERGED, "it revives node 9");
}

Test(peer_map, is_not_taken_if_it_revives_a_revoked_key)
{
    have(5, "123", "");
    ours.nodes[2].key[0] = 3;
    theirs = ours;
    theirs.version = 99;
    cr_assert_eq(compare_theirs(), PEER_MAP_TAKE);
    site_map_drop_key(&ours, 2);
    cr_assert_eq(compare_theirs(), PEER_MAP_DIVERGED);
    site_map_drop_key(&theirs, 2);
    cr_assert_eq(compare_theirs(), PEER_MAP_TAKE);
}

Test(peer_map, need_not_account_for_nodes_once_it_forgets_retired_ones)
{
    have(5, "123", "9");
    fill(&theirs, 900, "14", "");
    while (theirs.retired_count < SITE_RETIRED_MAX) {
        cr_assert_eq(compare_theirs(), PEER_MAP_DIVERGED);
        theirs.retired[theirs.retired_count] = 100 + theirs.retired_count;
        theirs.retired_count++;
    }
    cr_assert_eq(compare_theirs(), PEER_MAP_TAKE);
}

Test(peer_map, retires_this_node_whatever_its_version)
{
    have(5, "123", "");
    cr_assert_eq(compare(6, "23", "1"), PEER_MAP_RETIRED);
    cr_assert_eq(compare(4, "23", "1"), PEER_MAP_RETIRED);
}

Test(peer_map, of_another_site_or_number_of_shards_is_refused)
{
    have(5, "123", "");
    fill(&theirs, 6, "23", "1");
    theirs.group_count++;
    cr_assert_eq(compare_theirs(), REFUSED);
    theirs.group_count--;
    theirs.site++;
    cr_assert_eq(compare_theirs(), REFUSED);
    have(0, "123", "");
    own.site = SITE; /* It has lost its map, but not the site's id. */
    cr_assert_eq(compare_theirs(), REFUSED);
}

Test(peer_map, is_the_first_of_a_node_with_data_only_if_it_has_the_same_founders)
{
    have(0, "123", "");
    cr_assert_eq(compare(9, "145", "23"), PEER_MAP_TAKE);
    cr_assert_eq(compare(9, "145", ""), REFUSED);
    own.has_data = false;
    cr_assert_eq(compare(9, "45", ""), PEER_MAP_TAKE);
    have(0, "1", "");
    cr_assert_eq(compare(9, "12", ""), REFUSED);
    own.site = SITE;
    cr_assert_eq(compare(9, "12", ""), PEER_MAP_TAKE);
}

Test(peer_map, a_node_that_runs_alone_in_place_of_a_member_has_to_stop)
{
    have(3, "1", "9");
    cr_assert_eq(peer_map_check_claim(&own, 2, SITE, 4), ERR_OK, "it was away");
    cr_assert_eq(peer_map_check_claim(&own, 2, SITE, 3), ERR_INVALID, "it went on by itself");
    cr_assert_eq(peer_map_check_claim(&own, 9, SITE, 2), ERR_OK, "the caller was retired");
    cr_assert_eq(peer_map_check_claim(&own, 2, SITE + 1, 4), ERR_OK, "it is an established site");
    own.founding = true;
    cr_assert_eq(peer_map_check_claim(&own, 2, SITE + 1, 4), ERR_INVALID, "it was wiped");
    have(0, "1", "");
    cr_assert_eq(peer_map_check_claim(&own, 2, SITE, 4), ERR_INVALID, "it is older than the map");
    own.has_data = false;
    cr_assert_eq(peer_map_check_claim(&own, 2, SITE, 4), ERR_OK, "it joins");
    have(3, "123", "");
    cr_assert_eq(peer_map_check_claim(&own, 4, SITE, 2), ERR_OK, "it is not alone");
}

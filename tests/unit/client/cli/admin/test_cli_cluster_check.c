/*
 * When a node may go down, judged by what the nodes of a site say.
 */
#include "client/cli/admin/cli_cluster.h"

#include <criterion/criterion.h>
#include <string.h>

/* A node of this release with one shard. */
#define NODE(number, more) \
    "{\"server\": " #number ", \"nodes\": [1, 2, 3], \"shards\": [{\"leader\": 2}]" more "}"
#define GOOD ", \"caught_up\": true"

static void expect(const char *nodes, bool ok, const char *reason)
{
    char text[2000];
    json_t *site, *result;
    const char *first;

    (void)snprintf(text, sizeof text, "{\"nodes\": [%s], \"unreachable\": []}", nodes);
    site = json_loads(text, 0, NULL);
    cr_assert_not_null(site, "%s", text);
    result = cli_cluster_check_site(site);
    cr_assert_eq(json_is_true(json_object_get(result, "ok")), ok, "%s", text);
    first = json_string_value(json_array_get(json_object_get(result, "reasons"), 0));
    cr_assert(reason == NULL ? first == NULL : first != NULL && strstr(first, reason) != NULL, "%s",
              first);
    json_decref(result);
    json_decref(site);
}

Test(cli_cluster_check, needs_a_majority_of_whole_replicas_without_any_one_node)
{
    expect(NODE(1, GOOD) "," NODE(2, GOOD) "," NODE(3, GOOD), true, NULL);
    expect(NODE(1, GOOD) "," NODE(2, GOOD), false, "2 of 3 nodes; 3 are needed");
    expect(NODE(1, GOOD) "," NODE(2, GOOD) "," NODE(3, ", \"caught_up\": false"), false, "2 of 3");
    expect(NODE(1, GOOD) "," NODE(2, GOOD) "," NODE(3, GOOD ", \"damaged\": [{\"shard\": 0}]"),
           false, "2 of 3");
    expect("{\"server\": 1, \"nodes\": [1], \"shards\": [{\"leader\": 1}], \"caught_up\": true}",
           false, "1 of 1");
    expect("{\"server\": 1, \"nodes\": [1], \"shards\": [{\"leader\": 0}], \"caught_up\": true}",
           false, "no leader");
}

/* A node of a site of five, whose only shard is on nodes 1 to 3. */
#define MEMBER(number, meta_voters, shard, meta)                                                   \
    "{\"server\": " #number ", \"meta_leader\": 1, \"meta_caught_up\": " #meta                     \
    ", \"caught_up\": false, \"shards\": [{\"leader\": 2, \"caught_up\": " #shard "}], \"site\": " \
    "{\"version\": " #number ", \"meta\": {\"voters\": [" meta_voters "]}, \"shards\": "           \
    "[{\"voters\": [1, 2, 3]}]}}"
#define WHOLE(number) MEMBER(number, "1, 2, 3", true, true)

Test(cli_cluster_check, judges_each_group_by_its_own_voters_in_the_newest_map)
{
    expect(WHOLE(1) "," WHOLE(2) "," WHOLE(3), true, NULL);
    expect(WHOLE(1) "," WHOLE(2) "," WHOLE(4) "," WHOLE(5), false, "shard 0 is whole on 2 of 3");
    expect(WHOLE(1) "," WHOLE(2) "," MEMBER(3, "1, 2, 3", false, true), false, "shard 0 is whole");
    expect(WHOLE(1) "," WHOLE(2) "," MEMBER(3, "1, 2, 3", true, false), false, "the meta group");
    expect(WHOLE(1) "," WHOLE(2) "," MEMBER(3, "1, 2, 5", true, true), false, "the meta group");
}

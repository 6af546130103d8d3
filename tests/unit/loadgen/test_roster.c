/* Which nodes a run writes to while members change, and their CPU time. */
#include "loadgen/roster.h"

#include <criterion/criterion.h>
#include <jansson.h>

static struct roster roster;

/* `members` has a letter for each id from 1: active, leaving, new without a replica, or removed. */
static void update(int server, double cpu_s, int version, const char *members)
{
    json_t *nodes = json_array(), *listed = json_array(), *status;

    for (int id = 1; members[id - 1] != '\0'; id++) {
        char kind = members[id - 1];

        if (kind == 'r')
            continue;
        json_array_append_new(nodes, json_pack("{s:i, s:s}", "server", id, "host", "edge"));
        json_array_append_new(listed, json_pack("{s:i, s:s, s:i}", "id", id, "state",
                                                kind == 'l' ? "leaving" : "active", "replicas",
                                                kind != 'n'));
    }
    status = json_pack("{s:i, s:f, s:o, s:{s:i, s:o}}", "server", server, "cpu_s", cpu_s, "nodes",
                       nodes, "site", "version", version, "nodes", listed);
    roster_update(&roster, status);
    json_decref(status);
}

Test(roster, writers_move_from_leaving_nodes_to_those_that_have_joined)
{
    update(1, 0, 1, "aa");
    cr_assert_not(roster_should_leave(&roster, 1));
    update(1, 0, 2, "aln");
    cr_assert(roster_should_leave(&roster, 1));
    cr_assert_eq(roster_pick(&roster, 1), 0);
    update(3, 0, 4, "rra");
    update(1, 0, 3, "ala"); /* It is stale. */
    cr_assert_eq(roster_pick(&roster, 0), 2);
    update(3, 0, 5, "rrl");
    cr_assert_not(roster_should_leave(&roster, 2), "there is nowhere to go");
}

Test(roster, cpu_time_survives_restarts_and_removals)
{
    update(1, 100, 1, "aa");
    update(2, 200, 1, "aa");
    cr_assert_eq(roster.cpu_s, 0);
    update(1, 103, 1, "aa");
    update(2, 2, 1, "aa");
    update(3, 4, 2, "raa");
    cr_assert_eq(roster.cpu_s, 3 + 2 + 4);
}

Test(roster, ignores_nodes_beyond_its_limit)
{
    char members[ROSTER_NODES_MAX + 2] = "";

    for (int i = 0; i <= ROSTER_NODES_MAX; i++)
        members[i] = 'a';
    update(ROSTER_NODES_MAX + 1, 1, 1, members);
    cr_assert_eq(roster.count, ROSTER_NODES_MAX);
    cr_assert_eq(roster_find(&roster, ROSTER_NODES_MAX + 1), -1);
}

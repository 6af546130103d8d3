/* When a site is settled, what it waits for, and its members, moves and gauges. */
#include <string.h>

#include "tests/unit/node/api/status/site_view_fake.h"

static void expect_wait(const char *reason)
{
    status_site_assess(&view);
    cr_assert_eq(view.is_settled, reason[0] == '\0', "%s", view.waits_for);
    cr_assert(view.is_settled ? view.waits_for[0] == '\0' : strstr(view.waits_for, reason) != NULL,
              "%s", view.waits_for);
}

static void expect_lacks_space(bool wanted)
{
    status_site_assess(&view);
    cr_assert_eq(view.lacks_space, wanted);
}

static bool has_metric(const struct site_view *of, const char *line)
{
    struct bytes text = {0};
    bool found;

    status_site_assess(&view);
    status_site_metrics(of, &text);
    found = memmem(text.data, text.size, line, strlen(line)) != NULL;
    bytes_fini(&text);
    return found;
}

/* A fourth node is a learner of the meta group, and has no shard yet. */
static void add_empty_node(void)
{
    view.map.nodes[view.map.node_count++] = (struct site_node){.id = 4, .host = "edge"};
    place(0, 7, 0);
}

Test(status_site, is_settled_only_while_all_leaders_confirm_this_map)
{
    make_view(4);
    expect_wait("");
    view.groups[0].map_version++;
    expect_wait("newest site map");
    view.groups[0] = (struct group_report){0};
    expect_wait("this node cannot reach it");
    make_view(4);
    view.groups[2].index = 0;
    expect_wait("shard 1 is changing");
    make_view(4);
    view.groups[2].voters &= view.groups[2].voters - 1;
    expect_wait("shard 1 is changing");
    view.groups[2] = (struct group_report){0};
    expect_wait("shard 1 has no leader");
}

Test(status_site, a_node_that_is_down_matters_only_if_something_waits_for_it)
{
    make_view(3);
    view.facts.down = 2;
    expect_wait("");
    add_empty_node();
    expect_wait("balancing is paused while node 2 is down");
    view.facts.down = 0;
    expect_wait("about to move");
    view.map.settings.balance = false;
    expect_wait("");
    view.facts.down = 8;
    expect_wait("node 4 is down");
}

Test(status_site, says_why_the_replicas_of_a_dead_node_stay)
{
    make_view(3);
    view.facts.down = 4;
    view.map.nodes[2].dead = true;
    expect_wait("no node is free");
    add_empty_node();
    place(0, 11, 0);
    expect_lacks_space(false);
    view.facts.disks[3].total_bytes = 1000;
    expect_wait("no node has room for a replica of shard 0");
    view.facts.disks[3].total_bytes = UINT64_C(252) << 30;
    view.facts.disks[3].free_bytes = UINT64_C(7) << 30;
    expect_wait("node 4 has 7168 MiB free and needs 8193 MiB");
    expect_lacks_space(true);
    view.facts.disks[3].free_bytes = UINT64_C(8193) << 20;
    expect_lacks_space(false);
}

Test(status_site, waits_until_a_leaving_node_is_retired)
{
    make_view(3);
    add_empty_node();
    view.map.nodes[3].leaving = true;
    expect_wait("node 4 is leaving the site");
}

Test(status_site, lists_a_move_with_the_progress_of_its_receiver)
{
    json_t *site;

    make_view(3);
    add_empty_node();
    view.map.groups[1].target = 13;
    view.map.groups[3].target = 14;
    view.nodes[3] =
        (struct replicas_report){.copy_group = 3, .copied_bytes = 50, .copy_bytes = 900};
    expect_wait("node 4 is joining shard 0");
    site = status_site_json(&view);
    expect_json(json_object_get(site, "moves"),
                "[{\"shard\":0, \"from\":2, \"to\":4, \"bytes\":1000, \"copied_bytes\":0},"
                " {\"shard\":2, \"from\":1, \"to\":4, \"bytes\":900, \"copied_bytes\":50}]");
    expect_json(json_array_get(json_object_get(site, "shards"), 0),
                "{\"shard\":0, \"target\":[1,3,4], \"voters\":[1,2,3], \"learners\":[],"
                " \"leader\":1, \"preferred_leader\":1, \"bytes\":1000}");
    expect_json(json_object_get(site, "site_id"), "\"0000000000000abc\"");
    json_decref(site);
    cr_assert(has_metric(&view, "\nmillrace_site_moving_shards 2\n"));
    cr_assert(has_metric(&view, "\nmillrace_site_copied_bytes 50\n"));
    cr_assert(has_metric(&view, "\nmillrace_site_settled 0\n"));
}

Test(status_site, a_node_that_is_cut_off_exports_no_samples)
{
    make_view(4);
    view.facts.down = 8;
    cr_assert(has_metric(&view, "\nmillrace_site_under_replicated_shards 3\n"));
    cr_assert(has_metric(&view, "\nmillrace_site_nodes{state=\"down\"} 1\n"));
    cr_assert(has_metric(&view, "\nmillrace_site_nodes{state=\"active\"} 3\n"));
    view.groups[0] = (struct group_report){0};
    cr_assert_not(has_metric(&view, "\nmillrace_site"));
    cr_assert_not(has_metric(NULL, "\nmillrace_site"));
    cr_assert(has_metric(NULL, "# TYPE millrace_site_settled gauge"));
}

Test(status_site, a_view_leaves_out_expired_reports_but_never_this_node)
{
    static struct members members;
    static struct reports reports;
    static struct options options = {.node.id = 2, .cluster = {.shards = 4, .node_count = 1}};
    struct site_view *taken;

    options.cluster.nodes[0].id = 2;
    members_init(&members, &options);
    cr_assert_null(status_site_view(&members, &reports, 1));
    make_view(3);
    cr_assert(members_set_map(&members, &view.map));
    reports_put_node(&reports, &(struct node_report){.id = 1, .at_ms = 9, .replicas.intact = true});
    cr_assert(reports_put_group(&reports, 0, &(struct group_report){.leader = 1, .at_ms = 9}));
    taken = status_site_view(&members, &reports, 10);
    cr_assert(taken->facts.down == 4 && taken->groups[0].leader == 1 && taken->nodes[0].intact);
    free(taken);
    taken = status_site_view(&members, &reports, 10 + REPORTS_VALID_MS);
    cr_assert(taken->facts.down == 5 && taken->groups[0].leader == 0 && !taken->nodes[0].intact);
    free(taken);
}

/*
 * Which settings differ, and what it takes to change each.
 */
#include "node/settings/change.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

static char said[1000];

static void note(void *arg, const char *path, enum change change)
{
    static const char *const names[] = {"reload", "restart", "never"};

    (void)arg;
    (void)snprintf(said + strlen(said), sizeof said - strlen(said), "%s %s;", path, names[change]);
}

static struct options parse(const char *text)
{
    struct options options;

    cr_assert_eq(options_parse(&options, "file", text, strlen(text)), ERR_OK, "%s", err_detail());
    return options;
}

#define NODE  "node: {id: 1, data_dir: /d}\n"
#define NODES "[{id: 1, host: a}, {id: 2, host: b}, {id: 3, host: c}]"

Test(change, names_each_setting_that_differs_and_how_it_is_taken_over)
{
    struct options from = parse(NODE "workers: 2\ncluster: {id: s, nodes: " NODES "}\n");
    struct options to = parse(
        NODE "workers: 2\ncluster: {id: t, shards: 2, nodes: [{id: 1, host: a}, {id: 2, host: x}, "
             "{id: 3, host: c}]}\nlog_level: debug\nlimits: {idle: 30s}\n");

    cr_assert_eq(change_each(&from, &from, note, NULL), 0);
    cr_assert_str_eq(said, "");
    cr_assert_eq(change_each(&from, &to, note, NULL), 6, "%s", said);
    cr_assert_str_eq(said, "cluster.id never;cluster.shards never;storage.seal_bytes restart;"
                           "limits.idle restart;log_level reload;cluster.nodes restart;");
}

Test(change, prints_what_it_takes_and_returns_the_most)
{
    struct options from = parse(NODE "cluster: {id: s, nodes: " NODES "}\n");
    struct options louder = parse(NODE "cluster: {id: s, nodes: " NODES "}\nlog_level: debug\n");
    struct options alone = parse(NODE "cluster: {id: s, nodes: [{id: 1, host: a}]}\n");
    char text[1000] = "";
    FILE *out = fmemopen(text, sizeof text, "w");

    cr_assert_eq(change_print(&from, &from, out), CHANGE_RELOAD);
    cr_assert_eq(change_print(&from, &louder, out), CHANGE_RELOAD);
    cr_assert_eq(change_print(&from, &alone, out), CHANGE_NEVER);
    (void)fclose(out);
    cr_assert_str_eq(text, "reload   log_level: info -> debug\nnever    cluster.nodes\n");
}

Test(change, with_a_site_map_only_a_new_address_needs_a_restart)
{
    struct options from = parse(NODE "cluster: {id: s, nodes: " NODES "}\n");
    struct options to =
        parse(NODE "cluster: {id: s, join: true, nodes: [{id: 4, host: d}, {id: 1, host: a}]}\n");

    to.cluster.has_map = true;
    cr_assert_eq(change_each(&from, &to, note, NULL), 2);
    to.cluster.nodes[1].peer_port++;
    cr_assert_eq(change_each(&from, &to, note, NULL), 2);
    cr_assert_str_eq(said, "cluster.join reload;cluster.nodes reload;"
                           "cluster.join reload;cluster.nodes restart;");
}

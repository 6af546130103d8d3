/*
 * cli_cluster_check.c - `millrace cluster check`: whether one node of the site may go down now.
 *
 * It may if every shard has a leader, and keeps a quorum of intact replicas without any one node.
 * With a site map, each group is judged by its own voters; without one, every node has every shard.
 */
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#include "client/cli/admin/cli_cluster.h"
#include "client/lib/client.h"

/* A replica with everything may lack so many entries, since more come all the time. */
enum { LAG_MAX = 64, REASON_MAX = 160 };

static void give_reason(json_t *reasons, const char *format, ...) PRINTF_LIKE(2, 3);

static void give_reason(json_t *reasons, const char *format, ...)
{
    char text[REASON_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    json_array_append_new(reasons, json_string(text));
}

/* ---- Replicas ------------------------------------------------------------------------------ */

static bool is_damaged(const json_t *node, size_t shard)
{
    const json_t *file;
    size_t at;

    json_array_foreach(json_object_get(node, "damaged"), at, file)
    {
        if (cli_json_integer(file, "shard") == (int64_t)shard)
            return true;
    }
    return false;
}

/* Whether the node could serve the shard if others went. */
static bool is_good(const json_t *node, size_t shard)
{
    return !is_damaged(node, shard) && cli_json_flag(node, "caught_up");
}

static void check_shard(const json_t *nodes, size_t shard, json_t *reasons)
{
    size_t members = json_array_size(json_object_get(json_array_get(nodes, 0), "nodes"));
    size_t good = 0, at;
    bool led = false;
    const json_t *node;

    json_array_foreach(nodes, at, node)
    {
        good += is_good(node, shard);
        if (cli_json_integer(json_array_get(json_object_get(node, "shards"), shard), "leader") != 0)
            led = true;
    }
    if (!led)
        give_reason(reasons, "shard %zu has no leader", shard);
    if (good < members / 2 + 2)
        give_reason(reasons, "shard %zu is whole on %zu of %zu nodes; %zu are needed", shard, good,
                    members, members / 2 + 2);
}

/* ---- Groups of a site map ------------------------------------------------------------------ */

static const json_t *newest_map(const json_t *nodes)
{
    const json_t *node, *newest = NULL;
    size_t at;

    json_array_foreach(nodes, at, node)
    {
        const json_t *site = json_object_get(node, "site");

        if (cli_json_integer(site, "version") > cli_json_integer(newest, "version"))
            newest = site;
    }
    return newest;
}

/* A node that copies one shard still counts for its others. `shard` is -1 for the meta group. */
static bool is_intact(const json_t *node, int64_t shard)
{
    if (shard < 0)
        return cli_json_flag(node, "meta_caught_up");
    return !is_damaged(node, (size_t)shard) &&
           cli_json_flag(json_array_get(json_object_get(node, "shards"), (size_t)shard),
                         "caught_up");
}

static void check_group(const json_t *nodes, const json_t *group, int64_t shard, json_t *reasons)
{
    const json_t *voters = json_object_get(group, "voters"), *voter;
    size_t at, good = 0, needed = json_array_size(voters) / 2 + 2;
    char name[32] = "the meta group";
    bool led = false;

    if (shard >= 0)
        snprintf(name, sizeof name, "shard %" PRId64, shard);
    json_array_foreach(voters, at, voter)
    {
        const json_t *node = cli_json_find(nodes, "server", json_integer_value(voter));
        const json_t *row = json_array_get(json_object_get(node, "shards"), (size_t)shard);

        good += is_intact(node, shard);
        led |= shard < 0 ? cli_json_integer(node, "meta_leader") != 0
                         : cli_json_integer(row, "leader") != 0;
    }
    if (!led)
        give_reason(reasons, "%s has no leader", name);
    if (good < needed)
        give_reason(reasons, "%s is whole on %zu of %zu nodes; %zu are needed", name, good,
                    json_array_size(voters), needed);
}

static void check_map(const json_t *nodes, const json_t *map, json_t *reasons)
{
    const json_t *group;
    size_t at;

    json_array_foreach(json_object_get(map, "shards"), at, group)
        check_group(nodes, group, (int64_t)at, reasons);
    if (json_array_size(reasons) == 0)
        check_group(nodes, json_object_get(map, "meta"), -1, reasons);
}

/* ---- The site ------------------------------------------------------------------------------ */

static json_t *describe(const json_t *node)
{
    const json_t *shard;
    int leads = 0;
    size_t at;

    json_array_foreach(json_object_get(node, "shards"), at, shard) leads +=
        cli_json_integer(shard, "leader") == cli_json_integer(node, "server");
    return json_pack("{s:I, s:s, s:s, s:s, s:I, s:i, s:i, s:O?}", "server",
                     (json_int_t)cli_json_integer(node, "server"), "name",
                     cli_json_shown(node, "name"), "state", cli_json_shown(node, "state"),
                     "version", cli_json_shown(node, "version"), "level",
                     (json_int_t)cli_json_integer(node, "level"), "leads", leads, "damaged",
                     (int)json_array_size(json_object_get(node, "damaged")), "caught_up",
                     json_object_get(node, "caught_up"));
}

json_t *cli_cluster_check_site(const json_t *site)
{
    const json_t *nodes = json_object_get(site, "nodes"), *item, *map = newest_map(nodes);
    json_t *reasons = json_array(), *described = json_array();
    size_t shards = json_array_size(json_object_get(json_array_get(nodes, 0), "shards"));
    size_t at;

    json_array_foreach(nodes, at, item) json_array_append_new(described, describe(item));
    json_array_foreach(json_object_get(site, "unreachable"), at, item)
        json_array_append_new(described, json_pack("{s:I, s:s}", "server", json_integer_value(item),
                                                   "state", "unreachable"));
    if (map != NULL)
        check_map(nodes, map, reasons);
    for (size_t shard = 0; map == NULL && shard < shards; shard++)
        check_shard(nodes, shard, reasons);
    return json_pack("{s:b, s:o, s:o}", "ok", shards > 0 && json_array_size(reasons) == 0,
                     "reasons", reasons, "nodes", described);
}

static void print(const json_t *result)
{
    const json_t *item;
    size_t at;

    printf("%-5s %-16s %-11s %-9s %5s %5s %7s\n", "node", "name", "state", "version", "level",
           "leads", "damaged");
    json_array_foreach(json_object_get(result, "nodes"), at, item)
        printf("%-5" PRId64 " %-16s %-11s %-9s %5" PRId64 " %5" PRId64 " %7" PRId64 "\n",
               cli_json_integer(item, "server"), cli_json_shown(item, "name"),
               cli_json_shown(item, "state"), cli_json_shown(item, "version"),
               cli_json_integer(item, "level"), cli_json_integer(item, "leads"),
               cli_json_integer(item, "damaged"));
    json_array_foreach(json_object_get(result, "reasons"), at, item)
        printf("%s\n", json_string_value(item));
    puts(json_is_true(json_object_get(result, "ok")) ? "any one node may go down now"
                                                     : "no node may go down now");
}

int cli_cluster_check(struct millrace *m, bool json)
{
    json_t *site = NULL, *result;
    enum millrace_code got = client_status(m, true, &site);
    bool ok;

    if (got != MILLRACE_OK)
        return cli_failed("cluster", m, got);
    result = cli_cluster_check_site(site);
    ok = json_is_true(json_object_get(result, "ok"));
    if (json) {
        json_dumpf(result, stdout, JSON_INDENT(2));
        putchar('\n');
    } else {
        print(result);
    }
    cli_cluster_nodes_warn_of_capacity("cluster", newest_map(json_object_get(site, "nodes")), 1);
    json_decref(result);
    json_decref(site);
    return ok ? CLI_OK : CLI_FAILED;
}

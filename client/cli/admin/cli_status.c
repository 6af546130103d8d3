/* cli_status.c - `millrace status`: what the nodes of a site report about themselves, as two
 * tables. */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/admin/cli_admin.h"
#include "client/cli/admin/cli_json.h"
#include "client/cli/common/cli.h"
#include "client/cli/common/cli_size.h"
#include "client/cli/common/cli_time.h"
#include "client/cli/output/cli_table.h"
#include "client/common/protocol/gateway_report.h"
#include "client/common/protocol/level.h"

static const char usage[] =
    "millrace status [options]              show the nodes, shards and leaders of a site\n"
    "\n" CLI_SITE_HELP
    "  --json                  print the full status of all nodes as one JSON object\n"
    "\n"
    "The written column shows write amplification: the bytes written to files since the node\n"
    "started, per byte of log entries received. It shows - while there is so little data that\n"
    "headers dominate. A line below the table gives the bytes that each node writes per day,\n"
    "once it has run for a minute. millrace cluster nodes shows zones, placement and moves.\n"
    "\n"
    "The exit code is 1 if a node is unreachable or cannot use a stored setting or the site's CA,\n"
    "if a shard has no leader, or lacks replicas because no node has space for them, if a rule\n"
    "fails, if a webhook fails or has lost notifications, if a gateway has stopped or cannot get\n"
    "a lease, if the rows of a bus are not stored, or if a scrape job or an OPC UA server has a\n"
    "problem.\n"
    "\n"
    "Examples\n"
    "  millrace status\n"
    "  millrace status --node 10.0.0.1:7400 --json | jq '.nodes[].server'\n"
    "\n" CLI_EXIT_HELP;

#define RED    "\033[31m"
#define YELLOW "\033[33m"

enum { TEXT_SIZE = 32, WRITTEN_POINTS_MIN = 100000 };

/* ---- Nodes --------------------------------------------------------------------------------- */

static void note_corrupt(struct cli_table *table, const json_t *files)
{
    const json_t *file;
    size_t at;

    json_array_foreach(files, at, file)
    {
        cli_table_note(table, "      damaged: ");
        if (cli_json_integer(file, "shard") >= 0) /* A file without a shard belongs to the log. */
            cli_table_note(table, "shard-%" PRId64 "/", cli_json_integer(file, "shard"));
        cli_table_note(table, "%s, since %.0f s: %s; %s\n", cli_json_shown(file, "file"),
                       json_number_value(json_object_get(file, "since_s")),
                       cli_json_shown(file, "damage"), cli_json_shown(file, "state"));
    }
}

static void note_rejoining(struct cli_table *table, const json_t *groups)
{
    const json_t *group;
    size_t at;

    json_array_foreach(groups, at, group)
    {
        const char *what = cli_json_shown(group, "what");
        char done[TEXT_SIZE], total[TEXT_SIZE];

        cli_size_format((uint64_t)cli_json_integer(group, "bytes_done"), done);
        cli_size_format((uint64_t)cli_json_integer(group, "bytes_total"), total);
        cli_table_note(table, "      rejoins: group %" PRId64 " %s%s%s",
                       cli_json_integer(group, "group"), cli_json_shown(group, "state"),
                       what[0] != '\0' ? ": " : "", what);
        if (cli_json_integer(group, "bytes_total") > 0)
            cli_table_note(table, " (%s of %s)", done, total);
        cli_table_note(table, "\n");
    }
}

static void note_names(struct cli_table *table, const json_t *node)
{
    double used = json_number_value(json_object_get(node, "names_bytes"));
    double limit = json_number_value(json_object_get(node, "names_limit_bytes"));

    if (json_is_true(json_object_get(node, "names_low")) && limit > 0)
        cli_table_note(table,
                       "      names: %.0f%% of their budget is used, beyond which new tables and "
                       "fields are refused; drop unused tables or raise memory.limit\n",
                       100 * used / limit);
}

static void note_quotas(struct cli_table *table, const json_t *quotas)
{
    const json_t *quota;
    size_t at;

    json_array_foreach(quotas, at, quota)
    {
        const char *kind = cli_json_shown(quota, "kind"), *group = cli_json_string(quota, "group");

        cli_table_note(table,
                       "      quota: %s%s use %" PRId64
                       "%% of their quota, beyond which new ones are "
                       "rejected; keep IDs out of them, or raise quotas.%s_percent\n",
                       group[0] != '\0' ? "" : "similar ", group[0] != '\0' ? group : kind,
                       cli_json_integer(quota, "percent"), kind);
    }
}

static void note_disk(struct cli_table *table, const json_t *disk)
{
    const char *speed = cli_json_shown(disk, "speed");

    if (strcmp(speed, "slow") == 0 || strcmp(speed, "hangs") == 0)
        cli_table_note(
            table, "      disk: %s, a write takes %" PRId64 " ms; others lead until it is well\n",
            speed, cli_json_integer(disk, "delay_us") / 1000);
    if (json_is_true(json_object_get(disk, "site_full")))
        cli_table_note(
            table, "      disk: no majority has space; free some, drop a database, or shorten a "
                   "retention\n");
    if (cli_json_integer(disk, "seals_failing") > 0)
        cli_table_note(table,
                       "      disk: seals of %" PRId64 " shards fail; the node's log says why\n",
                       cli_json_integer(disk, "seals_failing"));
}

static void note_write_budget(struct cli_table *table, const json_t *budget)
{
    char left[TEXT_SIZE];

    if (cli_json_integer(budget, "bytes_per_day") == 0)
        return;
    cli_size_format((uint64_t)cli_json_integer(budget, "left_bytes"), left);
    if (json_is_true(json_object_get(budget, "paced")))
        cli_table_note(table,
                       "      write budget: used up; small commits share one write every %" PRId64
                       " ms\n",
                       cli_json_integer(budget, "interval_ms"));
    else
        cli_table_note(table, "      write budget: %s left before commits are paced\n", left);
}

static void note_clock(struct cli_table *table, const json_t *clock)
{
    int64_t skew_s = cli_json_integer(clock, "skew_ms") / 1000;
    int64_t late_min = cli_json_integer(clock, "retention_late_s") / 60;

    if (strcmp(cli_json_shown(clock, "site_time"), "unknown") == 0)
        cli_table_note(table,
                       "      clock: the time is not known; lines without one are refused\n");
    else if (skew_s != 0)
        cli_table_note(table, "      clock: %+" PRId64 " s off the site's time%s\n", skew_s,
                       json_is_true(json_object_get(clock, "trusted")) ? "" : ", and not used");
    if (json_is_true(json_object_get(clock, "retention_waits")))
        cli_table_note(table, "      clock: retention waits until most clocks agree\n");
    else if (late_min > 10)
        cli_table_note(table,
                       "      clock: retention is %" PRId64
                       " min late; if the clock is right: millrace cluster confirm-clock\n",
                       late_min);
}

static void note_tls(struct cli_table *table, const json_t *node)
{
    const json_t *problem;
    size_t at;

    json_array_foreach(json_object_get(json_object_get(node, "tls"), "problems"), at, problem)
    {
        if (strstr(cli_json_shown(node, "ready_detail"), cli_json_shown(problem, "detail")) == NULL)
            cli_table_note(table, "      TLS: %s\n", cli_json_shown(problem, "detail"));
        if (at == 0)
            cli_table_note(table, "      TLS: %s\n", cli_json_shown(problem, "action"));
    }
}

static void note_dropped(struct cli_table *table, const json_t *node)
{
    const json_t *reader;
    size_t at;

    json_array_foreach(json_object_get(node, "dropped_unread"), at, reader)
    {
        cli_table_note(
            table, "      %s%s%s lost about %" PRId64 " unread rows when %s was dropped\n",
            cli_json_shown(reader, "kind"), cli_json_shown(reader, "name")[0] != '\0' ? " " : "",
            cli_json_shown(reader, "name"), cli_json_integer(reader, "rows"),
            cli_json_shown(reader, "database"));
    }
}

/* Only the meta leader lists any. */
static void note_rollups(struct cli_table *table, const json_t *node)
{
    const json_t *query;
    size_t at;

    json_array_foreach(json_object_get(node, "continuous_queries"), at, query)
    {
        if (cli_json_shown(query, "error")[0] != '\0')
            cli_table_note(table, "      continuous query %s on %s fails: %s\n",
                           cli_json_shown(query, "name"), cli_json_shown(query, "database"),
                           cli_json_shown(query, "error"));
        if (cli_json_shown(query, "notice")[0] != '\0')
            cli_table_note(table, "      continuous query %s on %s: %s\n",
                           cli_json_shown(query, "name"), cli_json_shown(query, "database"),
                           cli_json_shown(query, "notice"));
        if (cli_json_integer(query, "rejected_rows") > 0)
            cli_table_note(
                table, "      continuous query %s on %s: %" PRId64 " rows rejected: %s\n",
                cli_json_shown(query, "name"), cli_json_shown(query, "database"),
                cli_json_integer(query, "rejected_rows"), cli_json_shown(query, "rejection"));
    }
}

/* The problems that `node` reports of the node `server`, as far as they are of the given kind. */
static void note_tasks(struct cli_table *table, const json_t *node, int64_t server,
                       const char *kind)
{
    const json_t *problem;
    size_t at;

    json_array_foreach(json_object_get(node, "task_problems"), at, problem)
    {
        char what[TEXT_SIZE];

        if (cli_json_integer(problem, "server") != server ||
            (kind != NULL && strcmp(kind, cli_json_shown(problem, "kind")) != 0))
            continue;
        (void)snprintf(what, sizeof what, "%s", cli_json_shown(problem, "kind"));
        for (char *gap = what; (gap = strchr(gap, '_')) != NULL;)
            *gap = ' ';
        if (strcmp(what, "rule file") == 0)
            cli_table_note(table, "      rules were not loaded: %s\n",
                           cli_json_shown(problem, "error"));
        else if (strcmp(what, "size limit") == 0)
            cli_table_note(table, "      database %s: %s\n", cli_json_shown(problem, "database"),
                           cli_json_shown(problem, "error"));
        else if (text_starts_with(what, "webhook"))
            cli_table_note(table, "      webhook %s, %" PRId64 " %s: %s\n",
                           cli_json_shown(problem, "name"), cli_json_integer(problem, "count"),
                           strcmp(what, "webhook") == 0 ? "waiting" : "lost",
                           cli_json_shown(problem, "error"));
        else
            cli_table_note(table, "      %s%s%s: %s\n", what,
                           cli_json_shown(problem, "name")[0] != '\0' ? " " : "",
                           cli_json_shown(problem, "name"), cli_json_shown(problem, "error"));
    }
}

static void note_rules(struct cli_table *table, const json_t *node)
{
    const json_t *rules = json_object_get(node, "rules"), *receiver;
    size_t at;

    if (json_string_length(json_object_get(rules, "error")) == 0)
        note_tasks(table, node, cli_json_integer(node, "server"), "rule");
    else
        cli_table_note(table, "      %" PRId64 " rules fail: %s\n",
                       cli_json_integer(rules, "failing"), cli_json_shown(rules, "error"));
    note_tasks(table, node, cli_json_integer(node, "server"), "rule_warning");
    note_tasks(table, node, cli_json_integer(node, "server"), "slow_rule_group");
    note_tasks(table, node, cli_json_integer(node, "server"), "rule_file");
    note_tasks(table, node, cli_json_integer(node, "server"), "webhook");
    note_tasks(table, node, cli_json_integer(node, "server"), "webhook_lost");
    /* Older nodes report only the first error. */
    if (json_object_get(node, "task_problems") == NULL &&
        json_string_length(json_object_get(rules, "reload_error")) > 0)
        cli_table_note(table, "      the rule files were not loaded: %s\n",
                       cli_json_shown(rules, "reload_error"));
    json_array_foreach(json_object_get(rules, "alertmanagers"), at, receiver)
    {
        if (cli_json_shown(receiver, "error")[0] != '\0')
            cli_table_note(table, "      alerts do not reach %s: %s\n",
                           cli_json_shown(receiver, "url"), cli_json_shown(receiver, "error"));
    }
}

static void note_gateways(struct cli_table *table, const json_t *node)
{
    static const char *const kinds[] = {"monitoring", "gateway", "scrape", "opcua"};

    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        note_tasks(table, node, cli_json_integer(node, "server"), kinds[i]);
}

/* These share one line, since many sites never have NTP. */
static void note_settings(struct cli_table *table, const json_t *nodes)
{
    const json_t *differences = cli_json_longest(nodes, "settings_differ"), *difference;
    size_t at;

    json_array_foreach(differences, at, difference)
    {
        cli_table_note(table, "      settings: %s\n", cli_json_shown(difference, "detail"));
    }
}

static void note_documents(struct cli_table *table, const json_t *node)
{
    const json_t *documents = json_object_get(node, "documents"), *each;
    size_t at;

    json_array_foreach(json_object_get(documents, "errors"), at, each)
    {
        cli_table_note(table, "      stored %s not applied: %s\n", cli_json_shown(each, "document"),
                       cli_json_shown(each, "error"));
    }
    json_array_foreach(json_object_get(documents, "ignored"), at, each)
    {
        if (json_is_string(each))
            cli_table_note(table, "      ignores its own %s: the site stores another\n",
                           json_string_value(each));
    }
}

static void note_unsynchronized(struct cli_table *table, const json_t *nodes)
{
    const json_t *node;
    size_t at, count = 0;

    json_array_foreach(nodes, at, node)
    {
        if (json_is_false(json_object_get(json_object_get(node, "clock"), "synchronized")))
            cli_table_note(table, "%s%" PRId64,
                           count++ ? ", " : "      clock: not synchronized on node ",
                           cli_json_integer(node, "server"));
    }
    if (count > 0)
        cli_table_note(table, "\n");
}

/* In the decimal units in which the endurance of flash is rated. */
static void note_written(struct cli_table *table, const json_t *nodes)
{
    const json_t *node;
    size_t at, count = 0;

    json_array_foreach(nodes, at, node)
    {
        int64_t bytes = cli_json_integer(json_object_get(node, "disk"), "written_bytes_per_day");

        if (bytes > 0)
            cli_table_note(table, "%s%.2f GB on node %" PRId64,
                           count++ ? ", " : "      written per day: ", (double)bytes / 1e9,
                           cli_json_integer(node, "server"));
    }
    if (count > 0)
        cli_table_note(table, "\n");
}

static void note_history(struct cli_table *table, const json_t *history)
{
    const json_t *note;
    size_t at;

    json_array_foreach(json_object_get(history, "notes"), at, note)
    {
        if (json_is_string(note))
            cli_table_note(table, "      %s\n", json_string_value(note));
    }
}

static void note_member(struct cli_table *table, const json_t *node)
{
    const json_t *member = cli_json_find(json_object_get(json_object_get(node, "site"), "nodes"),
                                         "id", cli_json_integer(node, "server"));

    if (cli_json_flag(member, "arbiter"))
        cli_table_note(table, "      arbiter: it votes, but stores no shard\n");
    if (strcmp(cli_json_string(member, "state"), "leaving") == 0)
        cli_table_note(table, "      leaving: it exits when its replicas have moved\n");
}

static void put_node(struct cli_table *table, const json_t *node, bool ready)
{
    const json_t *other, *shard;
    char address[128] = "-", uptime[TEXT_SIZE], memory[TEXT_SIZE], written[TEXT_SIZE] = "-";
    size_t i;
    int leads = 0;

    json_array_foreach(json_object_get(node, "nodes"), i, other)
    {
        if (cli_json_integer(other, "server") == cli_json_integer(node, "server"))
            snprintf(address, sizeof address, "%s:%d", cli_json_shown(other, "host"),
                     (int)cli_json_integer(other, "native_port"));
    }
    json_array_foreach(json_object_get(node, "shards"), i, shard)
    {
        if (cli_json_integer(shard, "leader") == cli_json_integer(node, "server"))
            leads++;
    }
    cli_time_format_duration(json_number_value(json_object_get(node, "uptime_s")), uptime);
    cli_size_format((uint64_t)cli_json_integer(node, "memory_bytes"), memory);
    if (cli_json_integer(node, "points_total") >= WRITTEN_POINTS_MIN)
        snprintf(written, sizeof written, "%.2fx",
                 json_real_value(json_object_get(node, "write_amplification")));
    cli_table_row(table);
    cli_json_cell(table, node, "server");
    cli_table_cell(table, "%s", address);
    cli_table_cell(table, "%s", ready ? "up" : "busy");
    if (!ready)
        cli_table_colour(table, YELLOW);
    cli_table_cell(table, "%s", uptime);
    cli_table_cell(table, "%s", memory);
    cli_table_cell(table, "%d", leads);
    cli_table_cell(table, "%s", cli_json_shown(node, "version"));
    cli_json_cell(table, node, "points_total");
    cli_json_cell(table, node, "points_per_s");
    cli_table_cell(table, "%s", written);
}

static bool print_nodes(struct cli_table *table, const json_t *nodes, const json_t *unreachable)
{
    static const struct cli_table_column columns[] = {
        {"node", -5, 0},
        {"native port", -21, 0},
        {"state", -6, 0},
        {"uptime", -9, 0},
        {"memory", 10, 0},
        {"leads", 8, 0},
        {"version", 10, 0},
        {"points", 14, CLI_TABLE_SECOND},
        {"points/s", 12, CLI_TABLE_SECOND},
        {"written", 9, CLI_TABLE_SECOND},
    };
    const json_t *node;
    size_t at;

    cli_table_init(table, columns, sizeof columns / sizeof *columns);
    json_array_foreach(nodes, at, node)
    {
        bool ready = !json_is_false(json_object_get(node, "ready"));

        put_node(table, node, ready);
        if (!ready)
            cli_table_note(table, "      not ready: %s\n", cli_json_shown(node, "ready_detail"));
        note_member(table, node);
        note_tls(table, node);
        note_rollups(table, node);
        note_dropped(table, node);
        note_rules(table, node);
        note_gateways(table, node);
        note_tasks(table, node, cli_json_integer(node, "server"), "otlp");
        note_tasks(table, node, cli_json_integer(node, "server"), "size_limit");
        note_documents(table, node);
        note_disk(table, json_object_get(node, "disk"));
        note_write_budget(table, json_object_get(node, "write_budget"));
        if (json_is_true(json_object_get(node, "lacks_descriptors")))
            cli_table_note(
                table,
                "      files: none can be opened, work waits; raise LimitNOFILE or fs.file-max\n");
        note_clock(table, json_object_get(node, "clock"));
        if (json_is_true(json_object_get(node, "memory_short")))
            cli_table_note(table,
                           "      memory: near memory.limit; writes and large queries wait\n");
        note_names(table, node);
        note_quotas(table, json_object_get(node, "quotas"));
        if (ready && json_string_length(json_object_get(node, "refuses")) > 0)
            cli_table_note(table, "      refuses a node: %s\n", cli_json_shown(node, "refuses"));
        note_corrupt(table, json_object_get(node, "damaged"));
        note_rejoining(table, json_object_get(node, "rejoining"));
        note_history(table, json_object_get(node, "history"));
    }
    json_array_foreach(unreachable, at, node)
    {
        cli_table_row(table);
        cli_table_cell(table, "%" PRId64, (int64_t)json_integer_value(node));
        cli_table_cell(table, "-");
        cli_table_cell(table, "down");
        cli_table_colour(table, RED);
        /* The other nodes may still reach it. */
        note_tasks(table, json_array_get(nodes, 0), json_integer_value(node), NULL);
    }
    note_written(table, nodes);
    note_unsynchronized(table, nodes);
    note_settings(table, nodes);
    return cli_table_print(table);
}

/* ---- Shards -------------------------------------------------------------------------------- */

/* Find the shard as its leader reports it. Returns NULL if no node leads it. A leader that was cut
 * off may not know yet that it was replaced, so the one with the highest term counts. */
static const json_t *find_led(const json_t *nodes, int64_t number)
{
    const json_t *found = NULL;
    size_t at, i;
    const json_t *node, *shard;

    json_array_foreach(nodes, at, node)
    {
        const json_t *shards = json_object_get(node, "shards");

        json_array_foreach(shards, i, shard)
        {
            if (cli_json_integer(shard, "shard") == number &&
                cli_json_integer(shard, "leader") == cli_json_integer(node, "server") &&
                (!found || cli_json_integer(shard, "term") > cli_json_integer(found, "term")))
                found = shard;
        }
    }
    return found;
}

/* Format the replicas with the number of entries that each is behind: "1 2 (-17) 3 (away)". */
static void format_replicas(const json_t *shard, char *out, size_t capacity)
{
    const json_t *replicas = json_object_get(shard, "replicas"), *replica;
    size_t at, used = 0;

    *out = '\0';
    json_array_foreach(replicas, at, replica)
    {
        char lag[32] = "";
        int size;

        if (json_is_false(json_object_get(replica, "online")))
            snprintf(lag, sizeof lag, " (away)");
        else if (cli_json_flag(replica, "learner"))
            snprintf(lag, sizeof lag, " (learner)");
        else if (cli_json_integer(replica, "lag") > 0)
            snprintf(lag, sizeof lag, " (-%" PRId64 ")", cli_json_integer(replica, "lag"));
        size = snprintf(out + used, capacity - used, "%s%" PRId64 "%s", at ? " " : "",
                        cli_json_integer(replica, "server"), lag);
        if (size < 0 || (size_t)size >= capacity - used)
            return;
        used += (size_t)size;
    }
}

static bool print_shards(struct cli_table *table, const json_t *nodes)
{
    static const struct cli_table_column columns[] = {
        {"shard", -5, 0},
        {"leader", 6, 0},
        {"term", 6, 0},
        {"committed", 12, 0},
        {"series", 12, CLI_TABLE_SECOND},
        {"points", 14, CLI_TABLE_SECOND},
        {"in memory", 12, CLI_TABLE_SECOND},
        {"segments", 9, CLI_TABLE_SECOND},
        {"on disk", 12, CLI_TABLE_SECOND},
        {"replicas", 0, CLI_TABLE_APART},
    };
    const json_t *shards = json_object_get(json_array_get(nodes, 0), "shards"), *shard;
    size_t at;

    putchar('\n');
    cli_table_init(table, columns, sizeof columns / sizeof *columns);
    json_array_foreach(shards, at, shard)
    {
        const json_t *led = find_led(nodes, cli_json_integer(shard, "shard"));
        char head[TEXT_SIZE], disk[TEXT_SIZE], replicas[160];

        cli_table_row(table);
        cli_json_cell(table, shard, "shard");
        if (!led) {
            cli_table_cell(table, "none");
            cli_table_colour(table, RED);
            continue;
        }
        cli_size_format((uint64_t)cli_json_integer(led, "head_bytes"), head);
        cli_size_format((uint64_t)cli_json_integer(led, "segment_bytes"), disk);
        format_replicas(led, replicas, sizeof replicas);
        cli_json_cell(table, led, "leader");
        cli_json_cell(table, led, "term");
        cli_json_cell(table, led, "commit");
        cli_json_cell(table, led, "series");
        cli_json_cell(table, led, "points");
        cli_table_cell(table, "%s", head);
        cli_json_cell(table, led, "segments");
        cli_table_cell(table, "%s", disk);
        cli_table_cell(table, "%s", replicas);
    }
    return cli_table_print(table);
}

/* Only changes of placement are shown, since the tables already show missing nodes and leaders. */
static void print_moves(const json_t *nodes)
{
    const json_t *site = json_object_get(json_array_get(nodes, 0), "site");
    size_t moves = json_array_size(json_object_get(site, "moves"));
    char text[512];

    if (moves == 0)
        return;
    snprintf(text, sizeof text, "\n%zu move%s in flight: %s\n", moves, moves == 1 ? "" : "s",
             cli_json_string(site, "waits_for"));
    cli_table_print_lines(text);
}

/* Count the shards that lack replicas because no node has the disk space for them. */
static int64_t count_short_of_space(const json_t *site)
{
    return cli_json_flag(site, "lacks_space") ? cli_json_integer(site, "under_replicated") : 0;
}

static void print_space(const json_t *nodes)
{
    const json_t *site = json_object_get(json_array_get(nodes, 0), "site");
    int64_t count = count_short_of_space(site);
    char text[512];

    if (count == 0)
        return;
    snprintf(text, sizeof text, "\nwarning: %" PRId64 " %s too few replicas, since %s\n", count,
             count == 1 ? "shard has" : "shards have", cli_json_string(site, "waits_for"));
    cli_table_print_lines(text);
}

/* Whether a node uses all that the site stores for it: settings, its CA, and those of clients. */
static bool uses_documents(const json_t *node)
{
    const json_t *problems = json_object_get(json_object_get(node, "tls"), "problems");

    for (size_t at = 0; at < json_array_size(problems); at++)
        if (strcmp(cli_json_string(json_array_get(problems, at), "reason"), "managed") == 0)
            return false;
    return json_array_size(json_object_get(json_object_get(node, "documents"), "errors")) == 0;
}

/* An alarm that reaches nobody cannot report that itself, and the samples that a gateway
 * does not collect are lost. */
static bool tasks_work(const json_t *node)
{
    const json_t *problems = json_object_get(node, "task_problems");

    for (size_t at = 0; at < json_array_size(problems); at++) {
        const char *kind = cli_json_string(json_array_get(problems, at), "kind");

        if (text_starts_with(kind, "webhook") || strcmp(kind, "rule") == 0 ||
            strcmp(kind, "monitoring") == 0 || gateway_report_is_kind(slice_from_text(kind)))
            return false;
    }
    return true;
}

static bool is_healthy(const json_t *nodes, const json_t *unreachable)
{
    const json_t *shards = json_object_get(json_array_get(nodes, 0), "shards"), *shard;
    bool healthy = json_array_size(unreachable) == 0 &&
                   count_short_of_space(json_object_get(json_array_get(nodes, 0), "site")) == 0;
    size_t at;

    json_array_foreach(shards, at, shard)
    {
        if (!find_led(nodes, cli_json_integer(shard, "shard")))
            healthy = false;
    }
    for (at = 0; at < json_array_size(nodes); at++)
        healthy &=
            uses_documents(json_array_get(nodes, at)) && tasks_work(json_array_get(nodes, at));
    return healthy;
}

/* Until an upgrade is finalized, all nodes may support a higher feature level than the site
 * uses. */
static void print_title(const json_t *nodes, size_t away)
{
    char title[512];
    int64_t level = INT64_MAX, supported = INT64_MAX;
    const json_t *first = json_array_get(nodes, 0), *node;
    size_t at;

    json_array_foreach(nodes, at, node)
    {
        int64_t its_level = cli_json_integer(node, "level"),
                its_supported = cli_json_integer(node, "speaks");

        level = its_level < level ? its_level : level;
        supported = its_supported < supported ? its_supported : supported;
    }
    /* A node of the first release reports neither. */
    snprintf(title, sizeof title, "cluster %s, %zu nodes, level %" PRId64 "%s\n\n",
             cli_json_shown(first,
                            json_object_get(first, "site_name") != NULL ? "site_name" : "cluster"),
             json_array_size(nodes) + away, level > LEVEL_FIRST ? level : LEVEL_FIRST,
             away == 0 && supported > level ? " (to end the upgrade: millrace cluster finalize)"
                                            : "");
    cli_table_print_lines(title);
}

static int print_site(const char *text, bool as_json)
{
    json_t *site = json_loads(text, 0, NULL);
    const json_t *nodes = json_object_get(site, "nodes");
    const json_t *unreachable = json_object_get(site, "unreachable");
    struct cli_table table;
    int code;

    if (!site)
        return cli_error("status", CLI_FAILED, "the response is not valid JSON");
    code = is_healthy(nodes, unreachable) ? CLI_OK : CLI_FAILED;
    if (as_json) {
        puts(text);
    } else {
        print_title(nodes, json_array_size(unreachable));
        if (!print_nodes(&table, nodes, unreachable) || !print_shards(&table, nodes))
            code = cli_error("status", CLI_FAILED, "out of memory for the tables");
        print_moves(nodes);
        print_space(nodes);
    }
    json_decref(site);
    return code;
}

int cli_status(int argc, char **argv)
{
    struct millrace_options connect = {.timeout_ms = 5000};
    bool json = false;
    const struct cli_option options[] = {
        CLI_SITE_OPTIONS(&connect,
                         "the status covers the whole site; millrace db list shows the databases"),
        {"json", .flag = &json},
        {0},
    };
    enum millrace_code result;
    struct millrace *m;
    char *text;
    int code = cli_option_parse("status", usage, options, &argc, &argv);

    if (code != CLI_OK)
        return code;
    if (argc > 0)
        return cli_usage("status", "unexpected argument \"%s\"", argv[0]);
    code = cli_open("status", &connect, &m);
    if (code != CLI_OK)
        return code;
    result = millrace_status(m, 1, &text);
    if (result != MILLRACE_OK) {
        code = cli_failed("status", m, result);
    } else {
        code = print_site(text, json);
        free(text);
    }
    millrace_close(m);
    return code;
}

/* cli_status.c - `millrace status`: the nodes, shards and problems of a site, as tables. */
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/admin/cli_admin.h"
#include "client/cli/admin/cli_json.h"
#include "client/cli/admin/cli_problems.h"
#include "client/cli/common/cli.h"
#include "client/cli/common/cli_size.h"
#include "client/cli/common/cli_time.h"
#include "client/cli/output/cli_table.h"
#include "storage/text/plural.h"

static const char usage[] =
    "millrace status [options]              show the nodes, shards and problems of a site\n"
    "\n" CLI_SITE_HELP
    "  --json                  print the full status of all nodes as one JSON object\n"
    "\n"
    "The written column shows write amplification: the bytes written to files since the node\n"
    "started, per byte of log entries received. It shows - while there is so little data that\n"
    "headers dominate. A line below the table gives the bytes that each node writes per day,\n"
    "once it has run for a minute. millrace cluster nodes shows zones, placement and moves.\n"
    "\n"
    "The site's problems come last; a healthy site has none. The exit code is 1 if one of them is\n"
    "critical, such as a node that is down, a source that has stopped or a loss of values, and\n"
    "has not been acknowledged with millrace acknowledge.\n"
    "\n"
    "Examples\n"
    "  millrace status\n"
    "  millrace status --node 10.0.0.1:7400 --json | jq '.problems[].subject'\n"
    "\n" CLI_EXIT_HELP;

enum { TEXT_SIZE = 32, WRITTEN_POINTS_MIN = 100000 };

/* ---- Nodes --------------------------------------------------------------------------------- */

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

static void note_skew(struct cli_table *table, const json_t *clock)
{
    int64_t skew_s = cli_json_integer(clock, "skew_ms") / 1000;

    if (skew_s != 0 && cli_json_flag(clock, "trusted"))
        cli_table_note(table, "      clock: %+" PRId64 " s off the site's time\n", skew_s);
}

/* These share one line, since many sites never have NTP. */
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
    bool is_drained = json_is_true(json_object_get(node, "drain_persists"));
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
    cli_table_cell(table, "%s", !ready ? "busy" : is_drained ? "drained" : "up");
    if (!ready)
        cli_table_colour(table, CLI_TABLE_YELLOW);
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
        note_member(table, node);
        note_write_budget(table, json_object_get(node, "write_budget"));
        note_skew(table, json_object_get(node, "clock"));
    }
    json_array_foreach(unreachable, at, node)
    {
        cli_table_row(table);
        cli_table_cell(table, "%" PRId64, (int64_t)json_integer_value(node));
        cli_table_cell(table, "-");
        cli_table_cell(table, "%s",
                       cli_problems_is_cut_off(nodes, json_integer_value(node)) ? "cut" : "down");
        cli_table_colour(table, CLI_TABLE_RED);
    }
    note_written(table, nodes);
    note_unsynchronized(table, nodes);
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
            cli_table_colour(table, CLI_TABLE_RED);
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
    snprintf(text, sizeof text, "\n%s in flight: %s\n", plural(moves, "move").text,
             cli_json_string(site, "waits_for"));
    cli_table_print_lines(text);
}

/* Every node knows the scheduled backups of all. */
static void print_backups(const json_t *nodes)
{
    const json_t *backups = json_object_get(json_array_get(nodes, 0), "backups");
    const json_t *records = json_object_get(backups, "nodes");
    char text[512] = "\nlast good backup:";

    for (size_t at = 0; at < json_array_size(records); at++) {
        const json_t *record = json_array_get(records, at);
        const json_t *age_s = json_object_get(record, "age_s");
        size_t used = strlen(text);
        char age[32] = "none";

        if (json_is_integer(age_s))
            snprintf(age, sizeof age, "%.1f h ago", json_number_value(age_s) / 3600);
        snprintf(text + used, sizeof text - used, " %s on node %" PRId64 "%s", age,
                 cli_json_integer(record, "server"),
                 at + 1 < json_array_size(records) ? "," : "\n");
    }
    if (json_array_size(records) > 0)
        cli_table_print_lines(text);
}

/* Until an upgrade is finalized, all nodes may support a higher feature level than the site
 * uses. */
static void print_title(const json_t *nodes, size_t away)
{
    char title[512];
    int64_t level = INT64_MAX, supported = INT64_MAX;
    const json_t *first = json_array_get(nodes, 0), *node;
    bool all_are_ready = away == 0;
    size_t at;

    json_array_foreach(nodes, at, node)
    {
        int64_t its_level = cli_json_integer(node, "level"),
                its_supported = cli_json_integer(node, "speaks");

        level = its_level < level ? its_level : level;
        supported = its_supported < supported ? its_supported : supported;
        all_are_ready &= cli_json_flag(node, "ready");
    }
    snprintf(title, sizeof title, "cluster %s, %s, level %" PRId64 "%s\n\n",
             cli_json_shown(first,
                            json_object_get(first, "site_name") != NULL ? "site_name" : "cluster"),
             plural(json_array_size(nodes) + away, "node").text, level,
             all_are_ready && supported > level ? " (to end the upgrade: millrace cluster finalize)"
                                                : "");
    cli_table_print_lines(title);
}

static bool print_tables(const json_t *site)
{
    const json_t *nodes = json_object_get(site, "nodes");
    const json_t *unreachable = json_object_get(site, "unreachable");
    struct cli_table table;

    print_title(nodes, json_array_size(unreachable));
    if (!print_nodes(&table, nodes, unreachable) || !print_shards(&table, nodes))
        return false;
    print_moves(nodes);
    print_backups(nodes);
    return cli_problems_print(json_object_get(site, "problems"));
}

static int print_site(const char *text, bool as_json)
{
    json_t *site = json_loads(text, 0, NULL), *problems;
    int code = CLI_OK;

    if (!site)
        return cli_error("status", CLI_FAILED, "the response is not valid JSON");
    problems = cli_problems_of(site);
    if (json_object_set_new(site, "problems", problems) != 0 ||
        !(as_json ? json_dumpf(site, stdout, JSON_REAL_PRECISION(6)) == 0 && putchar('\n') != EOF
                  : print_tables(site)))
        code = cli_error("status", CLI_FAILED, "cannot print the status: %s", strerror(errno));
    for (size_t at = 0; code == CLI_OK && at < json_array_size(problems); at++)
        code = problem_fails(json_array_get(problems, at)) ? CLI_FAILED : CLI_OK;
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

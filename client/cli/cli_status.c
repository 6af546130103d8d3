/*
 * cli_status.c - `millrace status`: what the nodes of a site say of themselves, as two tables.
 */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/cli_size.h"

static const char usage[] =
    "millrace status [options]              nodes, shards and leaders of a site\n"
    "\n" CLI_CONNECT_HELP "  --json                  all that the nodes tell, as one JSON object\n"
    "\n"
    "written: bytes that the node has written to files since its start for each\n"
    "byte of entries that came; - while these are so few that headers outweigh them.\n"
    "\n"
    "Exit code 1: a node cannot be reached, or a shard has no leader.\n"
    "\n"
    "Examples\n"
    "  millrace status\n"
    "  millrace status --node 10.0.0.1:7400 --json | jq '.nodes[].server'\n"
    "\n" CLI_EXIT_HELP;

enum { TEXT_SIZE = 32, WRITTEN_POINTS_MIN = 100000 };

static int64_t integer(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

static const char *string(const json_t *object, const char *key)
{
    const char *value = json_string_value(json_object_get(object, key));

    return value ? value : "-";
}

/* Format a duration in its two largest units: "5d 3h", "12m 5s". */
static void format_uptime(double seconds, char out[TEXT_SIZE])
{
    uint64_t whole = seconds > 0 && seconds < 1e12 ? (uint64_t)seconds : 0;

    if (whole >= 86400)
        snprintf(out, TEXT_SIZE, "%" PRIu64 "d %" PRIu64 "h", whole / 86400, whole / 3600 % 24);
    else if (whole >= 3600)
        snprintf(out, TEXT_SIZE, "%" PRIu64 "h %" PRIu64 "m", whole / 3600, whole / 60 % 60);
    else
        snprintf(out, TEXT_SIZE, "%" PRIu64 "m %" PRIu64 "s", whole / 60, whole % 60);
}

/* ---- Nodes --------------------------------------------------------------------------------- */

static void print_damaged(const json_t *damaged)
{
    const json_t *file;
    size_t at;

    json_array_foreach(damaged, at, file)
    {
        fputs("      damaged: ", stdout);
        if (integer(file, "shard") >= 0) /* A file without a shard belongs to the log. */
            printf("shard-%" PRId64 "/", integer(file, "shard"));
        printf("%s, since %.0f s: %s; %s\n", string(file, "file"),
               json_number_value(json_object_get(file, "since_s")), string(file, "damage"),
               string(file, "state"));
    }
}

static void print_rejoining(const json_t *groups)
{
    const json_t *group;
    size_t at;

    json_array_foreach(groups, at, group)
    {
        const char *what = string(group, "what");

        printf("      rejoins: group %" PRId64 " %s%s%s\n", integer(group, "group"),
               string(group, "state"), what[0] != '\0' ? ": " : "", what);
    }
}

static void print_disk(const json_t *disk)
{
    const char *speed = string(disk, "speed");

    if (strcmp(speed, "slow") == 0 || strcmp(speed, "hangs") == 0)
        printf("      disk: %s, a write takes %" PRId64 " ms; others lead until it is well\n",
               speed, integer(disk, "delay_us") / 1000);
    if (json_is_true(json_object_get(disk, "site_full")))
        puts("      disk: no majority has space; free some, drop a database, or shorten a "
             "retention");
    if (integer(disk, "seals_failing") > 0)
        printf("      disk: seals of %" PRId64 " shards fail; the node's log says why\n",
               integer(disk, "seals_failing"));
}

static void print_clock(const json_t *clock)
{
    int64_t skew_s = integer(clock, "skew_ms") / 1000;
    int64_t late_min = integer(clock, "retention_late_s") / 60;

    if (strcmp(string(clock, "site_time"), "unknown") == 0)
        puts("      clock: the time is not known; lines without one are refused");
    else if (skew_s != 0)
        printf("      clock: %+" PRId64 " s off the site's time%s\n", skew_s,
               json_is_true(json_object_get(clock, "trusted")) ? "" : ", and not used");
    if (json_is_true(json_object_get(clock, "retention_waits")))
        puts("      clock: retention waits until most clocks agree");
    else if (late_min > 10)
        printf("      clock: retention is %" PRId64
               " min late; if the clock is right: millrace cluster confirm-clock\n",
               late_min);
}

/* In one line, since many sites never have NTP. */
static void print_unsynchronized(const json_t *nodes)
{
    const json_t *node;
    size_t at, count = 0;

    json_array_foreach(nodes, at, node)
    {
        if (json_is_false(json_object_get(json_object_get(node, "clock"), "synchronized")))
            printf("%s%" PRId64, count++ ? ", " : "      clock: not synchronized on node ",
                   integer(node, "server"));
    }
    if (count > 0)
        putchar('\n');
}

static void print_history(const json_t *history)
{
    const json_t *note;
    size_t at;

    json_array_foreach(json_object_get(history, "notes"), at, note)
    {
        if (json_is_string(note))
            printf("      %s\n", json_string_value(note));
    }
}

static void print_nodes(const json_t *nodes, const json_t *unreachable, bool colours)
{
    size_t at;
    const json_t *node;

    printf("%-5s %-21s %-6s %-9s %10s %8s %10s %14s %12s %9s\n", "node", "native port", "state",
           "uptime", "memory", "leads", "version", "points", "points/s", "written");
    json_array_foreach(nodes, at, node)
    {
        const json_t *others = json_object_get(node, "nodes"), *other;
        const json_t *shards = json_object_get(node, "shards"), *shard;
        bool ready = !json_is_false(json_object_get(node, "ready"));
        char address[128] = "-", uptime[TEXT_SIZE], memory[TEXT_SIZE], written[TEXT_SIZE] = "-";
        size_t i;
        int leads = 0;

        json_array_foreach(others, i, other)
        {
            if (integer(other, "server") == integer(node, "server"))
                snprintf(address, sizeof address, "%s:%d", string(other, "host"),
                         (int)integer(other, "native_port"));
        }
        json_array_foreach(shards, i, shard)
        {
            if (integer(shard, "leader") == integer(node, "server"))
                leads++;
        }
        format_uptime(json_number_value(json_object_get(node, "uptime_s")), uptime);
        cli_size_format((uint64_t)integer(node, "memory_bytes"), memory);
        if (integer(node, "points_total") >= WRITTEN_POINTS_MIN)
            snprintf(written, sizeof written, "%.2fx",
                     json_real_value(json_object_get(node, "write_amplification")));
        printf("%-5" PRId64 " %-21s %s%-6s%s %-9s %10s %8d %10s %14" PRId64 " %12" PRId64 " %9s\n",
               integer(node, "server"), address, colours && !ready ? "\033[33m" : "",
               ready ? "up" : "busy", colours && !ready ? "\033[0m" : "", uptime, memory, leads,
               string(node, "version"), integer(node, "points_total"),
               integer(node, "points_per_s"), written);
        if (!ready)
            printf("      not ready: %s\n", string(node, "ready_detail"));
        print_disk(json_object_get(node, "disk"));
        if (json_is_true(json_object_get(node, "lacks_descriptors")))
            puts("      files: none can be opened, work waits; raise LimitNOFILE or fs.file-max");
        print_clock(json_object_get(node, "clock"));
        if (json_is_true(json_object_get(node, "memory_short")))
            puts("      memory: near memory.limit; writes and large queries wait");
        if (ready && json_string_length(json_object_get(node, "refuses")) > 0)
            printf("      refuses a node: %s\n", string(node, "refuses"));
        print_damaged(json_object_get(node, "damaged"));
        print_rejoining(json_object_get(node, "rejoining"));
        print_history(json_object_get(node, "history"));
    }
    json_array_foreach(unreachable, at, node)
        printf("%-5" PRId64 " %-21s %sdown%s\n", (int64_t)json_integer_value(node), "-",
               colours ? "\033[31m" : "", colours ? "\033[0m" : "");
}

/* ---- Shards -------------------------------------------------------------------------------- */

/* Find the shard as its leader reports it. NULL: no node leads it. A leader that was cut off may
 * not know yet that it was replaced, so the one with the highest term counts. */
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
            if (integer(shard, "shard") == number &&
                integer(shard, "leader") == integer(node, "server") &&
                (!found || integer(shard, "term") > integer(found, "term")))
                found = shard;
        }
    }
    return found;
}

/* Format the replicas with the number of entries that each is behind: "1 2 (-17) 3 (away)". */
static void format_replicas(const json_t *shard, char *out, size_t room)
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
        else if (integer(replica, "lag") > 0)
            snprintf(lag, sizeof lag, " (-%" PRId64 ")", integer(replica, "lag"));
        size = snprintf(out + used, room - used, "%s%" PRId64 "%s", at ? " " : "",
                        integer(replica, "server"), lag);
        if (size < 0 || (size_t)size >= room - used)
            return;
        used += (size_t)size;
    }
}

static void print_shards(const json_t *nodes, bool colours)
{
    const json_t *shards = json_object_get(json_array_get(nodes, 0), "shards"), *shard;
    size_t at;

    printf("\n%-5s %6s %6s %12s %12s %14s %12s %9s %12s  %s\n", "shard", "leader", "term",
           "committed", "series", "points", "in memory", "segments", "on disk", "replicas");
    json_array_foreach(shards, at, shard)
    {
        const json_t *led = find_led(nodes, integer(shard, "shard"));
        char head[TEXT_SIZE], disk[TEXT_SIZE], replicas[160];

        if (!led) {
            printf("%-5" PRId64 " %s%6s%s\n", integer(shard, "shard"), colours ? "\033[31m" : "",
                   "none", colours ? "\033[0m" : "");
            continue;
        }
        cli_size_format((uint64_t)integer(led, "head_bytes"), head);
        cli_size_format((uint64_t)integer(led, "segment_bytes"), disk);
        format_replicas(led, replicas, sizeof replicas);
        printf("%-5" PRId64 " %6" PRId64 " %6" PRId64 " %12" PRId64 " %12" PRId64 " %14" PRId64
               " %12s %9" PRId64 " %12s  %s\n",
               integer(led, "shard"), integer(led, "leader"), integer(led, "term"),
               integer(led, "commit"), integer(led, "series"), integer(led, "points"), head,
               integer(led, "segments"), disk, replicas);
    }
}

static bool is_healthy(const json_t *nodes, const json_t *unreachable)
{
    const json_t *shards = json_object_get(json_array_get(nodes, 0), "shards"), *shard;
    bool healthy = json_array_size(unreachable) == 0;
    size_t at;

    json_array_foreach(shards, at, shard)
    {
        if (!find_led(nodes, integer(shard, "shard")))
            healthy = false;
    }
    return healthy;
}

/* The nodes may all speak more than the site does, until the upgrade is ended. */
static void print_level(const json_t *nodes, bool all_there)
{
    int64_t level = INT64_MAX, speaks = INT64_MAX;
    const json_t *node;
    size_t at;

    json_array_foreach(nodes, at, node)
    {
        int64_t its_level = integer(node, "level"), its_speaks = integer(node, "speaks");

        level = its_level < level ? its_level : level;
        speaks = its_speaks < speaks ? its_speaks : speaks;
    }
    /* A node of the first release says neither. */
    printf(", level %" PRId64 "%s", level > 1 ? level : 1,
           all_there && speaks > level ? " (to end the upgrade: millrace cluster finalize)" : "");
}

static int print_site(const char *text, bool as_json)
{
    json_t *site = json_loads(text, 0, NULL);
    const json_t *nodes = json_object_get(site, "nodes");
    const json_t *unreachable = json_object_get(site, "unreachable");
    bool colours = cli_colours(stdout);
    int code;

    if (!site)
        return cli_error("status", CLI_FAILED, "the answer is no JSON");
    code = is_healthy(nodes, unreachable) ? CLI_OK : CLI_FAILED;
    if (as_json) {
        puts(text);
    } else {
        printf("cluster %s, %zu nodes", string(json_array_get(nodes, 0), "cluster"),
               json_array_size(nodes) + json_array_size(unreachable));
        print_level(nodes, json_array_size(unreachable) == 0);
        fputs("\n\n", stdout);
        print_nodes(nodes, unreachable, colours);
        print_unsynchronized(nodes);
        print_shards(nodes, colours);
    }
    json_decref(site);
    return code;
}

int cli_status(int argc, char **argv)
{
    static const struct option options[] = {CLI_CONNECT_OPTIONS,
                                            {"json", no_argument, NULL, 'j'},
                                            {"help", no_argument, NULL, 'h'},
                                            {0}};
    struct millrace_options connect = {.timeout_ms = 5000};
    bool json = false;
    enum millrace_code result;
    struct millrace *m;
    char *text;
    int code, option;

    while ((option = getopt_long(argc, argv, "h", options, NULL)) != -1) {
        switch (option) {
        case 'N':
            connect.nodes = optarg;
            break;
        case 'D':
            connect.database = optarg;
            break;
        case 'j':
            json = true;
            break;
        case 'h':
            fputs(usage, stdout);
            return CLI_OK;
        default:
            return CLI_USAGE;
        }
    }
    if (optind < argc)
        return cli_usage("status", "what is \"%s\"?", argv[optind]);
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

/*
 * cli_scrub.c - `millrace scrub`: have every node verify its files now, and wait for it.
 */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/admin/cli_admin.h"
#include "client/cli/admin/cli_json.h"
#include "client/cli/common/cli.h"
#include "client/cli/common/cli_progress.h"
#include "client/cli/common/cli_size.h"
#include "client/lib/client.h"
#include "storage/text/plural.h"

static const char usage[] =
    "millrace scrub [options]               verify and repair the files of all nodes now\n"
    "\n" CLI_SITE_HELP "  --no-wait               start the scrub and return immediately\n"
    "\n"
    "Every node reads its segments, catalogs and manifests from disk and verifies their checksums\n"
    "and hashes. A corrupt file is repaired from another node, and other nodes serve its data\n"
    "meanwhile. The command returns when all nodes have finished and no corrupt file remains.\n"
    "\n"
    "The exit code is 1 if a file is still corrupt after 30 s, or if a node is unreachable. With\n"
    "--no-wait, such a node is only named, and the exit code is 1 if no node has started.\n"
    "\n"
    "Examples\n"
    "  millrace scrub\n"
    "  millrace scrub --node 10.0.0.1:7400 --no-wait\n"
    "\n" CLI_EXIT_HELP;

enum { POLL_MS = 100, MEND_POLLS_MAX = 300, TEXT_SIZE = 32 };

/* Find what the site says of a node. NULL: the node cannot be reached. */
static const json_t *node_of(const json_t *site, int64_t server)
{
    const json_t *nodes = json_object_get(site, "nodes"), *node;
    size_t at;

    json_array_foreach(nodes, at, node)
    {
        if (cli_json_integer(node, "server") == server)
            return node;
    }
    return NULL;
}

struct progress {
    bool complete; /* All nodes that can be reached have verified their files. */
    size_t damaged, away;
    uint64_t files, bytes; /* What the nodes have read in this pass. */
};

static struct progress look(const json_t *begun, const json_t *site)
{
    struct progress progress = {.complete = true};
    const json_t *ask;
    size_t at;

    json_array_foreach(begun, at, ask)
    {
        const json_t *node = node_of(site, cli_json_integer(ask, "server"));
        const json_t *scrub = json_object_get(node, "scrub");

        if (!node || cli_json_integer(ask, "complete_at") == 0) {
            progress.away++;
            continue;
        }
        if (cli_json_integer(scrub, "passes") < cli_json_integer(ask, "complete_at"))
            progress.complete = false;
        if (json_is_true(json_object_get(scrub, "running")) ||
            cli_json_integer(scrub, "passes") >= cli_json_integer(ask, "complete_at")) {
            progress.files += (uint64_t)cli_json_integer(scrub, "files");
            progress.bytes += (uint64_t)cli_json_integer(scrub, "bytes");
        }
        progress.damaged += json_array_size(json_object_get(node, "damaged"));
    }
    return progress;
}

static void print_node(int64_t server, bool has_started, const json_t *node)
{
    const json_t *scrub = json_object_get(node, "scrub");
    const json_t *damaged = json_object_get(node, "damaged"), *file;
    char bytes[TEXT_SIZE];
    size_t at;

    if (!node) {
        printf("node %-5" PRId64 " cannot be reached\n", server);
        return;
    }
    if (!has_started) {
        printf("node %-5" PRId64 " did not start a scrub; run the command on that node\n", server);
        return;
    }
    cli_size_format((uint64_t)cli_json_integer(scrub, "bytes"), bytes);
    printf("node %-5" PRId64 " %12s %10s; since its start %s damaged, %" PRId64 " mended\n", server,
           plural((uint64_t)cli_json_integer(scrub, "files"), "file").text, bytes,
           plural_either((uint64_t)cli_json_integer(scrub, "found"), "was", "were").text,
           cli_json_integer(scrub, "mended"));
    json_array_foreach(damaged, at, file)
    {
        fputs("  damaged: ", stdout);
        if (cli_json_integer(file, "shard") >= 0) /* A file without a shard belongs to the log. */
            printf("shard-%" PRId64 "/", cli_json_integer(file, "shard"));
        printf("%s: %s; %s\n", json_string_value(json_object_get(file, "file")),
               json_string_value(json_object_get(file, "damage")),
               json_string_value(json_object_get(file, "state")));
    }
}

static int print_all(const json_t *begun, const json_t *site)
{
    struct progress progress = look(begun, site);
    const json_t *ask;
    size_t at;

    json_array_foreach(begun, at, ask)
        print_node(cli_json_integer(ask, "server"), cli_json_integer(ask, "complete_at") != 0,
                   node_of(site, cli_json_integer(ask, "server")));
    return progress.damaged + progress.away > 0 ? CLI_FAILED : CLI_OK;
}

/* Wait until all nodes have verified their files, and then for a while until all damage is
 * mended. */
static int wait_for(struct millrace *m, const json_t *begun)
{
    unsigned polls = 0;

    for (;;) {
        json_t *site = NULL;
        enum millrace_code got = client_status(m, true, &site);
        struct progress progress;
        int code;

        if (got != MILLRACE_OK)
            return cli_failed("scrub", m, got);
        progress = look(begun, site);
        cli_progress_show(progress.bytes, progress.files);
        if (progress.complete && (progress.damaged == 0 || ++polls > MEND_POLLS_MAX)) {
            cli_progress_clear();
            code = print_all(begun, site);
            json_decref(site);
            return code;
        }
        json_decref(site);
        cli_sleep_ms(POLL_MS);
    }
}

static void warn_of_missing(const json_t *begun)
{
    const json_t *node;
    size_t at;

    json_array_foreach(begun, at, node)
    {
        if (cli_json_integer(node, "complete_at") == 0)
            fprintf(stderr,
                    "millrace scrub: node %" PRId64 " did not start a scrub; see millrace status\n",
                    cli_json_integer(node, "server"));
    }
}

static int run(const struct millrace_options *connect, bool wait)
{
    enum millrace_code got;
    struct millrace *m;
    char *text = NULL;
    int code = cli_open("scrub", connect, &m);

    if (code != CLI_OK)
        return code;
    cli_progress_start("scrub", "files", 0);
    got = millrace_scrub(m, &text);
    if (got != MILLRACE_OK) {
        code = cli_failed("scrub", m, got);
    } else {
        json_t *begun = json_loads(text, 0, NULL);

        if (wait)
            code = wait_for(m, begun);
        else
            warn_of_missing(begun);
        json_decref(begun);
    }
    cli_progress_stop();
    millrace_free(text);
    millrace_close(m);
    return code;
}

int cli_scrub(int argc, char **argv)
{
    struct millrace_options connect = {.timeout_ms = 5000};
    bool no_wait = false;
    const struct cli_option options[] = {
        CLI_SITE_OPTIONS(&connect, "a scrub verifies the files of all databases"),
        {"no-wait", .flag = &no_wait},
        {0},
    };
    int code = cli_option_parse("scrub", usage, options, &argc, &argv);

    if (code != CLI_OK)
        return code;
    if (argc > 0)
        return cli_usage("scrub", "unexpected argument \"%s\"", argv[0]);
    return run(&connect, !no_wait);
}

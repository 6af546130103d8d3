/*
 * millraced: the node. Reads its options, runs a node until a signal, and stops it safely.
 *
 * Signals   SIGTERM, SIGINT: safe stop (leadership handed over first). SIGHUP: read the settings
 *           again. SIGUSR1: stop and start in the same process (sent by a recovery).
 *           SIGPIPE: ignored.
 * Exit      0 stopped; 1 could not start; 2 wrong options; 70 broken invariant; 74 the log's disk
 *           failed
 */
#include <getopt.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/net/admission.h"
#include "client/common/net/service.h"
#include "client/common/payload/payload_rules.h"
#include "node/api/ports/keys.h"
#include "node/lifecycle.h"
#include "node/rules/schedule/ruler.h"
#include "node/settings/change.h"
#include "node/settings/exposure.h"
#include "node/settings/options.h"
#include "node/site/settings/site_settings_check.h"
#include "node/worker/memory.h"
#include "node/worker/memory_watch.h"
#include "node/worker/worker.h"
#include "node/write/mqtt/mqtt_login.h"
#include "storage/base/cpu.h"
#include "storage/base/huge.h"
#include "storage/base/log_line.h"
#include "storage/base/turnstile.h"
#include "storage/catalog/pattern.h"
#include "storage/segment/segment_cache.h"

enum { EXIT_USAGE = 2, EXIT_RESTART = 3, EXIT_NEVER = 4, SETS_MAX = 64 };

/* Read by jemalloc. A thread of its own returns unused memory to the system, even while the program
 * allocates nothing. Only huge_alloc() gets huge pages, whatever the kernel's setting. */
extern const char *malloc_conf;
const char *malloc_conf = "background_thread:true,max_background_threads:1,thp:never";

static void (*suspend_huge_pages)(void) HUGE_AT_START = huge_suspend;

static const char usage[] =
    "millraced " MILLRACE_VERSION_TEXT ": run one node of a Millrace site\n"
    "\n"
    "  millraced --config FILE             run a node with the configuration in FILE\n"
    "  millraced --dev DIR                 run a single node on loopback, with its data in DIR\n"
    "  millraced --explain-change OLD NEW  compare two configuration files, and print what each\n"
    "                                      changed setting requires: reload, restart, or never\n"
    "\n"
    "  --set SECTION.KEY=VALUE   override a setting (repeatable)\n"
    "  --rejoin                  fetch all data from the other nodes after a disk or log loss\n"
    "  --skip-documents          ignore the site's stored settings and rule files, except for\n"
    "                            access.required and tls.mode; for undoing a harmful one\n"
    "  --check                   validate the configuration and its rule files, and exit\n"
    "  --print-config            print the node's own settings, with units, ranges and defaults\n"
    "  --version, --help\n"
    "\n"
    "Precedence: stored > command line > environment (MILLRACE_SECTION_KEY) > file > default.\n"
    "SIGTERM shuts the node down gracefully, after transferring leadership to other nodes.\n"
    "SIGHUP reloads the configuration: log_level, mqtt.rules, rules.* and the rule files take\n"
    "effect, and other changes are only logged.\n"
    "\n"
    "Examples\n"
    "  millraced --dev /tmp/millrace\n"
    "  millraced --config /etc/millrace/millraced.yaml --check\n"
    "  millraced --config node.yaml --set workers=2 --set listen.http_port=8086\n"
    "\n"
    "Exit codes: 0 clean shutdown, 1 startup failed, 2 invalid options, 70 assertion failed,\n"
    "74 log disk failed\n"
    "With --explain-change: 0 a reload (SIGHUP) is enough, 3 a restart is required,\n"
    "4 the change is not possible with this data directory\n";

struct arguments {
    const char *config;
    const char *dev;
    const char *old; /* Explain the change from this file to `config`. */
    const char *sets[SETS_MAX];
    size_t set_count;
    bool rejoin;
    bool skip_documents;
    bool check;
    bool print;
};

static int wrong(const char *what, const char *which)
{
    fprintf(stderr, "millraced: %s%s; millraced --help lists the options\n", what, which);
    return EXIT_USAGE;
}

/* Parse the command line. -1: go on; otherwise the exit code. */
static int parse(int argc, char **argv, struct arguments *arguments)
{
    static const struct option options[] = {
        {"config", required_argument, NULL, 'c'},
        {"dev", required_argument, NULL, 'd'},
        {"set", required_argument, NULL, 's'},
        {"check", no_argument, NULL, 'k'},
        {"explain-change", required_argument, NULL, 'e'},
        {"print-config", no_argument, NULL, 'p'},
        {"version", no_argument, NULL, 'v'},
        {"help", no_argument, NULL, 'h'},
        {"rejoin", no_argument, NULL, 'r'},
        {"skip-documents", no_argument, NULL, 'S'},
        {NULL, 0, NULL, 0},
    };
    bool given[UCHAR_MAX + 1] = {0};
    int option;

    while ((option = getopt_long(argc, argv, "c:h", options, NULL)) != -1) {
        if (given[option] && option != 's')
            return wrong("only --set may be repeated", "");
        given[option] = true;
        switch (option) {
        case 'c':
            arguments->config = optarg;
            break;
        case 'd':
            arguments->dev = optarg;
            break;
        case 's':
            if (arguments->set_count == SETS_MAX)
                return wrong("too many --set options", "");
            arguments->sets[arguments->set_count++] = optarg;
            break;
        case 'r':
            arguments->rejoin = true;
            break;
        case 'S':
            arguments->skip_documents = true;
            break;
        case 'e':
            arguments->old = optarg;
            break;
        case 'k':
            arguments->check = true;
            break;
        case 'p':
            arguments->print = true;
            break;
        case 'v':
            puts("millraced " MILLRACE_VERSION_TEXT);
            return 0;
        case 'h':
            fputs(usage, stdout);
            return 0;
        default:
            return EXIT_USAGE; /* getopt has printed what is wrong. */
        }
    }
    if (arguments->old != NULL && arguments->config == NULL && optind < argc)
        arguments->config = argv[optind++];
    if (optind < argc)
        return wrong("unexpected argument: ", argv[optind]);
    if (given['e'] + given['k'] + given['p'] > 1)
        return wrong("--check, --print-config and --explain-change exclude each other", "");
    if ((arguments->config == NULL) == (arguments->dev == NULL))
        return wrong("specify either --config FILE or --dev DIR", "");
    return -1;
}

static enum err check_mqtt_rules(const struct options *options)
{
    struct payload_rules *rules = NULL;
    enum err err =
        payload_rules_read("mqtt.rules", slice_from_text(options->mqtt.rules), "", &rules);

    payload_rules_warn(rules, "mqtt.rules");
    payload_rules_free(rules);
    return err;
}

/* ---- Running ------------------------------------------------------------------------------- */

static bool is_alive(void *arg, uint64_t ms)
{
    return node_is_alive(arg, ms);
}

static enum err load(const struct arguments *arguments, struct options *ret_options)
{
    return options_load(ret_options, arguments->config, arguments->dev, arguments->sets,
                        arguments->set_count);
}

static void reload(struct service *service, struct node *node, const struct arguments *arguments)
{
    static struct options options;

    service_reloads(service);
    if (load(arguments, &options) == ERR_OK)
        node_reload(node, &options);
    else
        log_error("reload failed; configuration unchanged: %s", err_detail());
    service_runs(service, is_alive, node);
}

/* Serve signals until the node has to stop. True: it has to start again. */
static bool wait_for_end(struct service *service, struct node *node,
                         const struct arguments *arguments)
{
    for (;;) {
        int got = service_wait(service);

        if (got == SIGHUP) {
            reload(service, node, arguments);
        } else if (got != SIGUSR1) {
            log_info("node is shutting down on signal: %s", strsignal(got));
            return false;
        } else if (atomic_load(&node->again)) {
            log_info("node is shutting down for a restart");
            return true;
        }
    }
}

/* Run the node until it stops. *ret_again: it has to start again. */
static int run_once(struct service *service, struct options *options,
                    const struct arguments *arguments, bool rejoin, bool *ret_again)
{
    static struct node *node; /* Static, since a failed start leaves it until the process ends. */
    enum err err;
    int code;

    node = NULL;
    err = node_start(options, rejoin, &node);
    if (err != ERR_OK) {
        log_error("millraced " MILLRACE_VERSION_TEXT " failed to start: %s: %s", err_name(err),
                  err_detail());
        return node != NULL && atomic_load(&node->barred) ? EXIT_USAGE : EXIT_FAILURE;
    }
    log_info(
        "millraced " MILLRACE_VERSION_TEXT " started: node %llu of \"%s\", %u shards, %u workers, "
        "native %s:%u, http %u, peers %u, admin %u, %s instructions",
        (unsigned long long)node->server, options->cluster.id, node->shards, node->worker_count,
        options->listen.host, options->listen.native_port, options->listen.http_port,
        options->listen.peer_port, options->listen.admin_port, cpu_level_name(cpu_level()));
    if (options->listen.exposure == OPTIONS_LOOPBACK)
        log_info("only this machine can connect, since the node's settings require no "
                 "authentication; see listen.host");
    service_runs(service, is_alive, node);
    *ret_again = wait_for_end(service, node, arguments);
    if (*ret_again)
        service_starts(service);
    else
        service_stops(service);
    /* systemd does not start it again after this code: a duplicate must not wait for its chance. */
    code = atomic_load(&node->barred) ? EXIT_USAGE : EXIT_SUCCESS;
    *options = node->options; /* A restart in this process keeps what was reloaded. */
    node_stop(node);
    log_info("stopped");
    return code;
}

static int run(struct service *service, struct options *options, const struct arguments *arguments)
{
    bool rejoin = arguments->rejoin;
    bool again;
    int code;

    turnstile_open(options->pool_threads);
    memory_open(budget_divided(options));
    admission_set_memory(budget_connections_max(options));
    segment_cache_limit(SEGMENT_CACHE_DIRECTORIES, memory_budget(BUDGET_SEGMENTS));
    log_info("memory.limit is %llu MiB", (unsigned long long)(options->memory.limit >> 20));
    /* One thread more than the turnstile lets in, for when a long job steps aside. */
    if (worker_pool_start(options->pool_threads + 1) != ERR_OK ||
        memory_watch_start(options->memory.limit) != ERR_OK) {
        log_error("%s", err_detail());
        return EXIT_FAILURE;
    }
    do {
        again = false;
        code = run_once(service, options, arguments, rejoin, &again);
        rejoin = false;
    } while (again);
    memory_watch_stop();
    return code;
}

static int explain(const struct arguments *arguments, const struct options *to)
{
    static const int codes[] = {[CHANGE_RELOAD] = EXIT_SUCCESS,
                                [CHANGE_RESTART] = EXIT_RESTART,
                                [CHANGE_NEVER] = EXIT_NEVER};
    static struct options from;
    struct arguments old = *arguments;

    old.config = arguments->old;
    if (load(&old, &from) != ERR_OK) {
        fprintf(stderr, "millraced: %s\n", err_detail());
        return EXIT_USAGE;
    }
    return codes[site_settings_check_change(&from, to, stdout)];
}

int main(int argc, char **argv)
{
    static struct options options;
    struct arguments arguments = {0};
    struct service *service;
    int code = parse(argc, argv, &arguments);
    enum err err;

    if (code >= 0)
        return code;
    err = load(&arguments, &options);
    if (err != ERR_OK) {
        fprintf(stderr, "millraced: %s\n", err_detail());
        return EXIT_USAGE;
    }
    if (arguments.old != NULL)
        return explain(&arguments, &options);
    if (arguments.print)
        return options_print(&options, stdout) == ERR_OK ? EXIT_SUCCESS : EXIT_FAILURE;
    pattern_set_memory(options.memory.limit);
    if (exposure_check(&options) != ERR_OK ||
        (arguments.check &&
         (keys_check(&options) != ERR_OK || mqtt_login_check(&options) != ERR_OK ||
          check_mqtt_rules(&options) != ERR_OK || ruler_check(&options, stderr) != ERR_OK))) {
        fprintf(stderr, "millraced: %s\n", err_detail());
        return EXIT_USAGE;
    }
    if (options.databases.retention_is_ambiguous)
        fprintf(stderr, "millraced: warning: no database can be created: " OPTIONS_AMBIGUOUS "\n");
    if (options.tls.ignored[0] != '\0')
        fprintf(stderr,
                "millraced: warning: a managed node ignores %s in %s; " OPTIONS_OWN_CERTIFICATE
                "\n",
                options.tls.ignored, arguments.config);
    if (arguments.check) {
        puts("the configuration is good");
        return EXIT_SUCCESS;
    }
    log_line_set_level(options.log_level);
    options.node.skips_documents = arguments.skip_documents;
    service = service_open();
    code = run(service, &options, &arguments);
    service_close(service);
    return code;
}

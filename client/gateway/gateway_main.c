/*
 * gateway_main.c - millrace-gateway: reads its configuration, and runs its protocols.
 */
#include <getopt.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/net/service.h"
#include "client/gateway/gateway_backup.h"
#include "client/gateway/gateway_run.h"
#include "client/gateway/gateway_try.h"
#include "client/gateway/opcua/opcua_command.h"
#include "client/gateway/scrape/scrape_try.h"
#include "storage/base/huge.h"

#define CONFIG_PATH "/etc/millrace/gateway.yaml"

enum { EXIT_USAGE = 2 };

static const char usage[] =
    "millrace-gateway " MILLRACE_VERSION_TEXT ": connect a site to its devices and to a center\n"
    "\n"
    "  millrace-gateway              run until SIGTERM\n"
    "  millrace-gateway try DEVICE   poll a Modbus device once, and store nothing: print the\n"
    "                                requests, the raw words, each value in all four word\n"
    "                                orders, and the row\n"
    "  millrace-gateway try SERVER   subscribe to an OPC UA server, and store nothing: print the\n"
    "                                first rows of each variable, and what is left out\n"
    "  millrace-gateway try JOB      scrape the targets of a job once, and store nothing: print\n"
    "                                their samples\n"
    "  millrace-gateway browse URL   print the endpoints and the fingerprint of an OPC UA server,\n"
    "                                and a section for the configuration\n"
    "  millrace-gateway browse SERVER\n"
    "                                print all variables of a configured OPC UA server\n"
    "  millrace-gateway identity     create the gateway's OPC UA certificate, unless it exists\n"
    "  millrace-gateway restore [CLIENT]\n"
    "                                put back the configuration and the files that it names, from\n"
    "                                the site's copy; CLIENT is a former gateway without a token\n"
    "\n"
    "  -c, --config FILE   the configuration (default " CONFIG_PATH ")\n"
    "  --check             validate the configuration and exit\n"
    "  --version, --help\n"
    "\n"
    "SIGTERM stores the rows that are queued, retrying for site.drain (20s), and exits.\n"
    "SIGHUP reloads the configuration, and keeps the old one if the new one is invalid.\n"
    "SIGUSR1 logs the counters.\n"
    "\n"
    "Examples\n"
    "  millrace-gateway --config gateway.yaml --check\n"
    "  millrace-gateway --config gateway.yaml try press-7\n"
    "  millrace-gateway browse opc.tcp://10.0.0.20:4840\n"
    "\n"
    "Exit codes: 0 success, 1 failure or dropped rows, 2 invalid options or configuration\n";

struct arguments {
    const char *config;
    const char *command; /* NULL to run or to check. */
    const char *operand;
    bool check;
};

static int wrong(const char *what, const char *which)
{
    fprintf(stderr, "millrace-gateway: %s%s; millrace-gateway --help lists the options\n", what,
            which);
    return EXIT_USAGE;
}

/* Parse what follows the options. Returns like parse(). */
static int parse_command(char **words, struct arguments *arguments)
{
    const char *first = *words != NULL && !arguments->check ? *words : "";
    bool is_try = strcmp(first, "try") == 0, has_operand = is_try || strcmp(first, "browse") == 0;
    bool is_restore = strcmp(first, "restore") == 0;

    if (has_operand || is_restore || strcmp(first, "identity") == 0)
        arguments->command = *words++;
    if (has_operand && *words == NULL)
        return wrong(is_try ? "try requires the name of a device"
                            : "browse requires a URL or the name of a server",
                     "");
    if (has_operand || (is_restore && *words != NULL))
        arguments->operand = *words++;
    return *words != NULL ? wrong("unexpected argument ", *words) : -1;
}

/* Parse the command line. Returns -1 to continue, or else the exit code. */
static int parse(int argc, char **argv, struct arguments *arguments)
{
    static const struct option options[] = {
        {"config", required_argument, NULL, 'c'},
        {"check", no_argument, NULL, 'k'},
        {"version", no_argument, NULL, 'v'},
        {"help", no_argument, NULL, 'h'},
        {NULL, 0, NULL, 0},
    };
    bool given[UCHAR_MAX + 1] = {0};
    int option;

    while ((option = getopt_long(argc, argv, "c:h", options, NULL)) != -1) {
        if (given[option])
            return wrong("no option may be repeated", "");
        given[option] = true;
        switch (option) {
        case 'c':
            arguments->config = optarg;
            break;
        case 'k':
            arguments->check = true;
            break;
        case 'v':
            puts("millrace-gateway " MILLRACE_VERSION_TEXT);
            return EXIT_SUCCESS;
        case 'h':
            fputs(usage, stdout);
            return EXIT_SUCCESS;
        default:
            return wrong("invalid options", "");
        }
    }
    return parse_command(argv + optind, arguments);
}

/* ---- Running ------------------------------------------------------------------------------- */

/* The threads wait for devices and for the site by design, so there is no progress to watch. */
static bool is_alive(void *arg, uint64_t ms)
{
    (void)arg;
    (void)ms;
    return true;
}

/* Handle signals. Returns ERR_OK once one of them has requested the stop. */
static enum err serve(struct service *service, struct gateway_run *gateway, const char *path)
{
    enum err err = ERR_OK;

    while (err == ERR_OK) {
        int got;

        service_runs(service, is_alive, NULL);
        while ((got = service_wait(service)) == SIGUSR1)
            gateway_run_log(gateway);
        if (got != SIGHUP)
            return ERR_OK;
        service_reloads(service);
        err = gateway_run_reload(gateway, path);
    }
    return err_wrap(err, "cannot return to the old configuration");
}

/* Takes over `config`. */
static int run(struct gateway_config *config, const char *path)
{
    struct service *service = service_open();
    struct gateway_run *gateway = NULL;
    enum err err = gateway_run_start(config, &gateway);
    uint64_t dropped;

    if (err == ERR_OK) {
        log_info("millrace-gateway " MILLRACE_VERSION_TEXT " started");
        err = serve(service, gateway, path);
    }
    if (err != ERR_OK)
        log_error("%s%s", gateway == NULL ? "cannot start: " : "", err_detail());
    service_stops(service);
    dropped = gateway_run_stop(gateway);
    if (dropped > 0)
        log_error("millrace-gateway stopped, and lost %" PRIu64 " rows that the site did not "
                  "store within site.drain; use SIGHUP to change the configuration without a stop",
                  dropped);
    else if (err == ERR_OK)
        log_info("millrace-gateway stopped");
    service_close(service);
    return err == ERR_OK && dropped == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

static int refuse_config(void)
{
    fprintf(stderr, "millrace-gateway: %s\n", err_detail());
    return EXIT_USAGE;
}

static int conclude(enum err err)
{
    if (err == ERR_OK)
        return EXIT_SUCCESS;
    (void)fflush(stdout);
    fprintf(stderr, "millrace-gateway: %s\n", err_detail());
    return err == ERR_NOT_FOUND ? EXIT_USAGE : EXIT_FAILURE;
}

static enum err run_command(const struct gateway_config *config, const struct arguments *arguments)
{
    bool is_try = strcmp(arguments->command, "try") == 0;
    const struct gateway_bus *bus;
    const struct opcua_server *server;
    const struct scrape_job *job;
    enum err err;

    if (arguments->operand == NULL)
        return opcua_command_identity(config->opcua.identity);
    server = opcua_config_find(&config->opcua, arguments->operand);
    job = scrape_config_find(&config->scrape, arguments->operand);
    if (is_try && job != NULL && server == NULL &&
        gateway_buses_find(&config->buses, job->name, &bus) == NULL)
        return scrape_try(job);
    if (is_try &&
        (server == NULL || gateway_buses_find(&config->buses, server->name, &bus) != NULL))
        return gateway_try(&config->buses, arguments->operand);
    if (server == NULL)
        return err_set(ERR_NOT_FOUND,
                       "browse requires opc.tcp://HOST[:PORT], or a name from the section opcua");
    err = server->pin_count > 0 ? opcua_identity_load(config->opcua.identity) : ERR_OK;
    if (err == ERR_OK)
        err = (is_try ? opcua_command_try : opcua_command_browse)(server);
    return err == ERR_OK ? ERR_OK : err_wrap(ERR_IO, "%s", server->name);
}

static int report_good(const char *path)
{
    printf("%s: the configuration is good\n", path);
    return EXIT_SUCCESS;
}

static void (*suspend_huge_pages)(void) HUGE_AT_START = huge_suspend;

int main(int argc, char **argv)
{
    struct arguments arguments = {.config = CONFIG_PATH};
    struct gateway_config config;
    int code = parse(argc, argv, &arguments);

    if (code >= 0)
        return code;
    if (arguments.command != NULL && strcmp(arguments.command, "restore") == 0)
        return conclude(gateway_backup_restore(arguments.config, arguments.operand != NULL
                                                                     ? arguments.operand
                                                                     : "") == ERR_OK
                            ? ERR_OK
                            : ERR_IO);
    if (arguments.operand != NULL && strcmp(arguments.command, "browse") == 0 &&
        opcua_config_is_url(arguments.operand))
        return conclude(opcua_command_browse_url(arguments.operand) == ERR_OK ? ERR_OK : ERR_IO);
    if ((arguments.command != NULL ? gateway_config_load
                                   : gateway_run_load)(&config, arguments.config) != ERR_OK)
        return refuse_config();
    log_line_set_level(config.log_level);
    if (arguments.command == NULL && !arguments.check)
        return run(&config, arguments.config);
    code = arguments.check ? report_good(arguments.config)
                           : conclude(run_command(&config, &arguments));
    gateway_config_fini(&config);
    return code;
}

/*
 * gateway_main.c - millrace-gateway: reads its configuration, and runs its protocols.
 */
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/gateway/gateway_coap.h"
#include "client/gateway/gateway_config.h"
#include "client/gateway/gateway_modbus.h"
#include "client/gateway/gateway_try.h"
#include "client/gateway/gateway_uplinks.h"
#include "client/gateway/gateway_writer.h"
#include "client/service/service.h"

#define CONFIG_PATH "/etc/millrace/gateway.yaml"

enum { EXIT_USAGE = 2 };

static const char usage[] =
    "millrace-gateway " MILLRACE_VERSION_TEXT ": connect a site to its devices and to a center\n"
    "\n"
    "  millrace-gateway              run until SIGTERM\n"
    "  millrace-gateway try DEVICE   poll a Modbus device once, and store nothing: print the\n"
    "                                requests, the raw words, each value in all four word\n"
    "                                orders, and the row\n"
    "\n"
    "  -c, --config FILE   the configuration (default " CONFIG_PATH ")\n"
    "  --check             validate the configuration and exit\n"
    "  --version, --help\n"
    "\n"
    "SIGTERM stores the rows that are queued, retrying for site.drain (20s), and exits.\n"
    "SIGUSR1 logs the counters. A changed configuration requires a restart.\n"
    "\n"
    "Examples\n"
    "  millrace-gateway --config gateway.yaml --check\n"
    "  millrace-gateway --config gateway.yaml try press-7\n"
    "\n"
    "Exit codes: 0 success, 1 failure, 2 invalid options or configuration\n";

struct arguments {
    const char *config;
    const char *device; /* Of `try`; NULL: that is not the command. */
    bool check;
};

/* What runs. Each member is NULL until it is started. */
struct gateway {
    struct gateway_writer *writer;
    struct gateway_modbus *modbus;
    struct gateway_coap *coap;
    struct gateway_uplinks *uplinks;
};

static int wrong(const char *what, const char *which)
{
    fprintf(stderr, "millrace-gateway: %s%s; millrace-gateway --help lists the options\n", what,
            which);
    return EXIT_USAGE;
}

/* Parse the command line. -1: go on; otherwise the exit code. */
static int parse(int argc, char **argv, struct arguments *arguments)
{
    static const struct option options[] = {
        {"config", required_argument, NULL, 'c'},
        {"check", no_argument, NULL, 'k'},
        {"version", no_argument, NULL, 'v'},
        {"help", no_argument, NULL, 'h'},
        {NULL, 0, NULL, 0},
    };
    int option;

    while ((option = getopt_long(argc, argv, "c:h", options, NULL)) != -1) {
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
    if (optind < argc && strcmp(argv[optind], "try") == 0 && !arguments->check) {
        if (++optind == argc)
            return wrong("try requires the name of a device", "");
        arguments->device = argv[optind++];
    }
    return optind < argc ? wrong("unexpected argument ", argv[optind]) : -1;
}

/* ---- Running ------------------------------------------------------------------------------- */

static enum err start(struct gateway *gateway, const struct gateway_config *config)
{
    enum err err;

    gateway->writer = gateway_writer_new(&config->site);
    if (gateway->writer == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to start");
    err = gateway_coap_start(&config->coap, &config->site, gateway->writer, &gateway->coap);
    if (err == ERR_OK)
        err = gateway_uplinks_start(&config->uplinks, &config->site, &gateway->uplinks);
    if (err != ERR_OK)
        return err;
    return gateway_modbus_start(&config->buses, &config->site, gateway->writer, &gateway->modbus);
}

/* The sources of rows stop before the writer. */
static void stop(struct gateway *gateway)
{
    gateway_modbus_stop(gateway->modbus);
    gateway_coap_stop(gateway->coap);
    gateway_writer_free(gateway->writer);
    gateway_uplinks_stop(gateway->uplinks);
}

static void log_counters(struct gateway *gateway)
{
    struct gateway_writer_counts rows = gateway_writer_counts(gateway->writer);

    log_line_write(LOG_INFO,
                   "rows: stored=%" PRIu64 " waiting=%" PRIu64 " rejected=%" PRIu64
                   " dropped=%" PRIu64,
                   rows.stored, rows.waiting, rows.rejected, rows.dropped);
    gateway_modbus_log(gateway->modbus);
    gateway_coap_log(gateway->coap);
    gateway_uplinks_log(gateway->uplinks);
}

/* The threads wait for devices and for the site by design, so there is no progress to watch. */
static bool is_alive(void *arg, uint64_t ms)
{
    (void)arg;
    (void)ms;
    return true;
}

static int run(const struct gateway_config *config)
{
    struct service *service = service_open();
    struct gateway gateway = {0};
    enum err err = start(&gateway, config);
    int got;

    if (err != ERR_OK) {
        log_error("cannot start: %s", err_detail());
    } else {
        log_info("millrace-gateway " MILLRACE_VERSION_TEXT " started");
        service_runs(service, is_alive, NULL);
        while ((got = service_wait(service)) == SIGHUP || got == SIGUSR1) {
            if (got == SIGHUP)
                log_warn("SIGHUP was ignored: restart the gateway to change its configuration");
            else
                log_counters(&gateway);
        }
    }
    service_stops(service);
    stop(&gateway);
    if (err == ERR_OK)
        log_info("millrace-gateway stopped");
    service_close(service);
    return err == ERR_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}

static int refuse_config(void)
{
    fprintf(stderr, "millrace-gateway: %s\n", err_detail());
    return EXIT_USAGE;
}

static int try_device(const struct gateway_config *config, const char *name)
{
    enum err err = gateway_try(&config->buses, name);

    if (err == ERR_OK)
        return EXIT_SUCCESS;
    (void)fflush(stdout);
    fprintf(stderr, "millrace-gateway: %s\n", err_detail());
    return err == ERR_NOT_FOUND ? EXIT_USAGE : EXIT_FAILURE;
}

static int report_good(const char *path)
{
    printf("%s: the configuration is good\n", path);
    return EXIT_SUCCESS;
}

int main(int argc, char **argv)
{
    struct arguments arguments = {.config = CONFIG_PATH};
    struct gateway_config config;
    int code = parse(argc, argv, &arguments);

    if (code >= 0)
        return code;
    if (gateway_config_load(&config, arguments.config) != ERR_OK)
        return refuse_config();
    log_line_set_level(config.log_level);
    if (arguments.device != NULL)
        code = try_device(&config, arguments.device);
    else if (gateway_site_check(&config.site) != ERR_OK ||
             gateway_uplinks_check(&config.uplinks) != ERR_OK)
        code = refuse_config();
    else
        code = arguments.check ? report_good(arguments.config) : run(&config);
    gateway_config_fini(&config);
    return code;
}

/*
 * cli_monitor.c - `millrace monitor`: makes a site monitor itself (monitoring_document.h).
 */
#include <inttypes.h>
#include <stdlib.h>

#include "client/cli/common/cli_size.h"
#include "client/cli/site/cli_config.h"
#include "client/cli/site/cli_site_commands.h"
#include "client/common/monitoring/monitoring_document.h"
#include "client/common/protocol/gateway_report.h"
#include "client/lib/client.h"
#include "storage/base/clk.h"

static const char usage[] =
    "millrace monitor on     store the metrics of all nodes and gateways, and alert on them\n"
    "millrace monitor off    stop that; the stored metrics stay until they expire\n"
    "\n" CLI_SITE_HELP
    "  --db NAME               on: database for the metrics and alerts (default: monitoring)\n"
    "  --every DURATION        on: interval of scrapes and rules, at most 1m (default: 30s)\n"
    "\n"
    "The site must be one that millrace init has made, and needs a running millrace-gateway. A "
    "new\n"
    "database keeps 15 days and at most 256 MiB; millrace db alter changes that. Both commands "
    "can\n"
    "be repeated, and an option that is left out keeps its value.\n"
    "\n"
    "The command needs an admin socket, or an admin. The exit code is 5 if monitoring is on, but "
    "no\n"
    "gateway runs.\n"
    "\n"
    "Examples\n"
    "  sudo millrace monitor on\n"
    "  sudo millrace monitor on --every 10s\n"
    "\n" CLI_EXIT_HELP;

enum { TIMEOUT_MS = 10000 };

struct wish {
    const char *database; /* NULL: it was not given. */
    int64_t every_ns;     /* 0: likewise. */
};

/* The rules look back seven days. */
static const struct millrace_database new_limits = {
    .retention_ns = 15 * 86400 * NS_PER_S, .retention_bytes = 256 << 20, .series_max = 200000};

static enum err store(struct millrace *m, const char *body, unsigned flags, bool *ret_changed)
{
    struct config_edit edit = {{.name = slice_from_text(MONITORING_DOCUMENT),
                                .body = slice_from_text(body != NULL ? body : ""),
                                .drop = body == NULL},
                               CONFIG_ANY_BASE};
    struct config_outcome outcome;
    enum err err = client_config_change(m, &edit, 1, flags, &outcome);

    *ret_changed = err == ERR_OK && outcome.result == CONFIG_CHANGED;
    return err;
}

/* Combine what is stored with the options. */
static enum err choose(struct millrace *m, const struct wish *wish, struct monitoring *ret)
{
    struct config_listing listing;
    enum err err = client_config_read(m, MONITORING_DOCUMENT, false, &listing);

    if (err != ERR_OK)
        return err;
    if (monitoring_document_find(&listing.documents, ret) != ERR_OK)
        *ret = MONITORING_DEFAULT;
    documents_fini(&listing.documents);
    if (wish->database != NULL)
        (void)snprintf(ret->database, sizeof ret->database, "%s", wish->database);
    if (wish->every_ns != 0)
        ret->every_ms = (uint32_t)(wish->every_ns / NS_PER_MS);
    return ERR_OK;
}

/* A database that exists may have other rows, which a new limit would remove. */
static enum err bound_database(struct millrace *m, const char *name, uint64_t *ret_bytes)
{
    struct millrace_database *all;
    size_t count, at = 0;
    enum millrace_code code = millrace_databases(m, &all, &count);

    if (code != MILLRACE_OK)
        return err_set((enum err)code, "%s", millrace_last_error(m));
    while (at < count && strcmp(all[at].name, name) != 0)
        at++;
    *ret_bytes = at < count ? all[at].retention_bytes : new_limits.retention_bytes;
    free(all);
    if (*ret_bytes == 0)
        return err_set(ERR_INVALID,
                       "the database %s exists, and has no size limit; choose another with --db, "
                       "or set one with millrace db alter %s --retention-bytes SIZE",
                       name, name);
    if (at == count)
        code = millrace_database_create(m, name, &new_limits.retention_ns,
                                        &new_limits.retention_bytes, &new_limits.series_max);
    return code == MILLRACE_OK ? ERR_OK : err_set((enum err)code, "%s", millrace_last_error(m));
}

static void print_on(const struct monitoring *monitoring, uint64_t bytes, bool changed)
{
    char size[CLI_SIZE_SIZE];

    cli_size_format(bytes, size);
    printf("Monitoring is %son. The metrics of all nodes and gateways go to the database %s\n"
           "every %g s, and take at most %s of segments on each node.\n"
           "\n"
           "Alerts appear on the page Health of the web UI, at any node's HTTP port, and at\n"
           "/api/v1/alerts?db=%s. To be notified, add a webhook or an Alertmanager; see\n"
           "\"Monitoring\" in the manual.\n",
           changed ? "" : "already ", monitoring->database, monitoring->every_ms / 1000.0, size,
           monitoring->database);
}

static int turn_on(struct millrace *m, const struct wish *wish)
{
    char body[MONITORING_DATABASE_MAX + 64];
    struct monitoring monitoring = {0};
    bool changed, has_gateway = false;
    uint64_t bytes = 0;
    enum err err = choose(m, wish, &monitoring);

    (void)snprintf(body, sizeof body, "database: \"%s\"\nevery: %" PRIu32 "ms\n",
                   monitoring.database, monitoring.every_ms);
    /* A site that would refuse the document must not be left with a database. */
    if (err != ERR_OK || (err = store(m, body, CONFIG_DRY_RUN, &changed)) != ERR_OK ||
        (err = bound_database(m, monitoring.database, &bytes)) != ERR_OK ||
        (err = store(m, body, 0, &changed)) != ERR_OK ||
        (err = client_config_has_gateway(m, &has_gateway)) != ERR_OK)
        return cli_failed("monitor", m, client_fail(m, err));
    print_on(&monitoring, bytes, changed);
    (void)fflush(stdout);
    return has_gateway
               ? CLI_OK
               : cli_error(
                     "monitor", CLI_CONFIG_INCOMPLETE,
                     "no gateway runs, so nothing is scraped yet; install the package "
                     "millrace-gateway on each node, and run sudo millrace join. If one runs, "
                     "its client needs the roles reader and writer; see millrace role list");
}

static int turn_off(struct millrace *m)
{
    bool changed;
    enum err err = store(m, NULL, 0, &changed);

    if (err != ERR_OK)
        return cli_failed("monitor", m, client_fail(m, err));
    puts(changed
             ? "Monitoring is off. Its metrics stay until they expire, or until millrace db drop."
             : "Monitoring is already off.");
    return CLI_OK;
}

int cli_monitor(int argc, char **argv)
{
    struct millrace_options connect = {.timeout_ms = TIMEOUT_MS};
    struct millrace *m;
    struct wish wish = {0};
    const struct cli_option options[] = {
        CLI_NODE_OPTION(&connect),
        {"db", .text = &wish.database},
        {"every", .duration_ns = &wish.every_ns, .min = GATEWAY_PLAN_EVERY_MIN_MS * NS_PER_MS,
         .max = 60 * NS_PER_S, .complaint = "expected 100ms to 1m"},
        {0},
    };
    int code = cli_option_parse("monitor", usage, options, &argc, &argv);
    bool is_on;

    if (code != CLI_OK)
        return code;
    is_on = argc == 1 && strcmp(argv[0], "on") == 0;
    if (!is_on && (argc != 1 || strcmp(argv[0], "off") != 0))
        return cli_usage("monitor", "expected on or off");
    if (!is_on && cli_option_given("db every ") != NULL)
        return cli_usage("monitor", "--%s does not apply to off", cli_option_given("db every "));
    if (wish.database != NULL && !monitoring_document_is_database(wish.database))
        return cli_usage("monitor", "--db: expected up to %d letters, digits, _ and -",
                         MONITORING_DATABASE_MAX);
    code = cli_config_open("monitor", &connect, &m);
    if (code != CLI_OK)
        return code;
    code = is_on ? turn_on(m, &wish) : turn_off(m);
    (void)millrace_close(m);
    return code;
}

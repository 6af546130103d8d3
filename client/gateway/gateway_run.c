#include "client/gateway/gateway_run.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/gateway/gateway_lease.h"
#include "client/gateway/gateway_metrics.h"
#include "client/gateway/gateway_reporter.h"
#include "client/gateway/gateway_sources.h"
#include "storage/base/thread.h"

struct gateway_run {
    struct gateway_config *config; /* Owned. The parts borrow from it. */
    struct gateway_exporter *exporter;
    struct gateway_exporter_config listening; /* The configuration of `exporter`. */
    pthread_mutex_t mutex; /* The main thread holds it to change `parts`, and others to read it. */
    struct gateway_parts parts;
    /* Like the exporter, these read `parts` on their threads, so they stop without the mutex. */
    struct gateway_reporter *reporter;
    const struct gateway_config *reported; /* Borrowed: the one that `reporter` was started with. */
    char host[HOST_NAME_MAX + 1];
    struct gateway_monitor monitor; /* Only the reporter changes it. */
};

enum err gateway_run_load(struct gateway_config *config, const char *path)
{
    enum err err = gateway_config_load(config, path);

    if (err != ERR_OK)
        return err;
    err = local_site_check(&config->site);
    if (err == ERR_OK)
        err = opcua_config_load_identity(&config->opcua);
    if (err == ERR_OK)
        err = scrape_config_check(&config->scrape);
    if (err == ERR_OK)
        err = gateway_uplinks_check(&config->uplinks);
    if (err != ERR_OK)
        gateway_config_fini(config);
    return err;
}

/* ---- Applying a configuration -------------------------------------------------------------- */

static void write_metrics(void *ctx, struct bytes *out)
{
    struct gateway_run *run = ctx;

    pthread_mutex_lock(&run->mutex);
    gateway_metrics_write(&run->parts, out);
    pthread_mutex_unlock(&run->mutex);
}

static void collect_buses(struct gateway_run *run, struct gateway_report *report)
{
    char cause[ERR_DETAIL_MAX], error[GATEWAY_BUS_NAME_MAX + ERR_DETAIL_MAX + sizeof "bus=: "];
    struct gateway_modbus_counts counts;

    for (uint32_t i = 0; gateway_modbus_counts(run->parts.modbus, i, &counts); i++) {
        if (!gateway_writer_problem(run->parts.writer, counts.bus->database, cause))
            continue;
        (void)snprintf(error, sizeof error, "bus=%s: %s", counts.bus->name, cause);
        gateway_report_add(report, "gateway", counts.bus->database, run->host, 1, error);
    }
}

/* A loss is still news after the lease has moved on. */
static void collect_losses(struct gateway_run *run, struct gateway_report *report)
{
    char error[GATEWAY_REPORT_ERROR_MAX + 1];
    struct gateway_opcua_status opcua;

    for (uint32_t i = 0; gateway_opcua_status(run->parts.opcua, i, &opcua); i++) {
        if (opcua.loss[0] == '\0')
            continue;
        (void)snprintf(error, sizeof error,
                       "%s (shown for an hour, or until %s reloads its gateway)", opcua.loss,
                       run->host);
        gateway_report_add(report, "opcua", opcua.server->database, opcua.server->name, 1, error);
    }
}

static void collect_problems(void *ctx, struct gateway_report *report)
{
    struct gateway_run *run = ctx;
    struct gateway_opcua_status opcua;
    char error[ERR_DETAIL_MAX];

    /* This comes first, because a report may get full. */
    if (!run->reported->site.has_joined)
        gateway_sources_report(run->reported, run->host, report);
    gateway_lease_report(run->host, report);
    pthread_mutex_lock(&run->mutex);
    for (uint32_t i = 0; gateway_opcua_status(run->parts.opcua, i, &opcua); i++) {
        if (opcua.is_holder && opcua.error[0] != '\0')
            gateway_report_add(report, "opcua", opcua.server->database, opcua.server->name, 1,
                               opcua.error);
        if (opcua.is_holder &&
            gateway_writer_problem(run->parts.writer, opcua.server->database, error))
            gateway_report_add(report, "opcua", opcua.server->database, opcua.server->name, 1,
                               error);
    }
    gateway_scraper_report(run->parts.monitor, report);
    gateway_scraper_report(run->parts.scraper, report);
    collect_buses(run, report);
    collect_losses(run, report);
    pthread_mutex_unlock(&run->mutex);
}

static enum err follow_plan(void *ctx, struct slice plan, const struct local_site *site)
{
    struct gateway_run *run = ctx;

    return gateway_monitor_follow(&run->monitor, plan, site);
}

static const struct gateway_reporter_ops reporter_ops = {collect_problems, follow_plan};

/* Not under the mutex, which the thread that is stopped may be waiting for. */
static enum err move_exporter(struct gateway_run *run, const struct gateway_exporter_config *config)
{
    bool stays = run->exporter != NULL && run->listening.port == config->port &&
                 strcmp(run->listening.host, config->host) == 0;

    run->listening = *config;
    if (stays)
        return ERR_OK;
    gateway_exporter_stop(run->exporter);
    return gateway_exporter_start(config, write_metrics, run, &run->exporter);
}

/* The ports come first, because they are what fails. After an error, some parts may borrow from
 * `config` and others from the one before, until this is called with either. */
static enum err apply(struct gateway_run *run, const struct gateway_config *config)
{
    struct gateway_parts *parts = &run->parts;
    enum err err;

    gateway_reporter_stop(run->reporter);
    run->reporter = NULL;
    run->reported = config;
    err = move_exporter(run, &config->metrics);
    pthread_mutex_lock(&run->mutex);
    if (err == ERR_OK)
        err = gateway_coap_change(&parts->coap, &config->coap, &config->site, parts->writer);
    if (err == ERR_OK)
        err = gateway_writer_change(parts->writer, &config->site);
    if (err == ERR_OK)
        err = gateway_modbus_change(parts->modbus, &config->buses, &config->site);
    if (err == ERR_OK)
        err = gateway_opcua_change(parts->opcua, &config->opcua, &config->site);
    if (err == ERR_OK)
        err = gateway_scraper_change(parts->scraper, &config->scrape, &config->site);
    if (err == ERR_OK) {
        gateway_stored_stop(parts->stored);
        parts->stored = NULL;
        gateway_uplinks_stop(parts->uplinks);
        parts->uplinks = NULL;
        err = gateway_uplinks_start(&config->uplinks, &config->site, &parts->uplinks);
    }
    if (err == ERR_OK)
        err = gateway_stored_start(&config->site, parts->uplinks, &parts->stored);
    pthread_mutex_unlock(&run->mutex);
    if (err == ERR_OK)
        err = gateway_reporter_start(&config->site, &reporter_ops, run, &run->reporter);
    return err;
}

static void free_config(struct gateway_config *config)
{
    if (config != NULL)
        gateway_config_fini(config);
    free(config);
}

/* The sources of rows stop before the writer. */
static uint64_t stop_parts(struct gateway_run *run)
{
    struct gateway_parts parts = run->parts;
    uint64_t dropped;

    gateway_exporter_stop(run->exporter);
    gateway_reporter_stop(run->reporter);
    gateway_monitor_fini(&run->monitor);
    gateway_scraper_free(parts.scraper);
    gateway_modbus_free(parts.modbus);
    gateway_opcua_free(parts.opcua);
    gateway_coap_stop(parts.coap);
    dropped = gateway_writer_free(parts.writer);
    gateway_stored_stop(parts.stored);
    gateway_uplinks_stop(parts.uplinks);
    run->exporter = NULL;
    run->reporter = NULL;
    run->parts = (struct gateway_parts){0};
    return dropped;
}

enum err gateway_run_start(struct gateway_config *config, struct gateway_run **ret_run)
{
    struct gateway_run *run = calloc(1, sizeof *run);
    struct err_note result;

    if (run == NULL || (run->config = malloc(sizeof *config)) == NULL) {
        gateway_config_fini(config);
        free(run);
        return err_set(ERR_NO_MEMORY, "no memory to start");
    }
    *run->config = *config;
    (void)gethostname(run->host, sizeof run->host - 1);
    pthread_mutex_init(&run->mutex, NULL);
    run->parts.writer = gateway_writer_new(&config->site);
    run->parts.modbus = gateway_modbus_new(run->parts.writer);
    run->parts.opcua = gateway_opcua_new(run->parts.writer);
    run->parts.scraper = gateway_scraper_new(run->parts.writer, write_metrics, run);
    run->parts.monitor = gateway_scraper_new(run->parts.writer, write_metrics, run);
    run->monitor.scraper = run->parts.monitor;
    err_save(&result, run->parts.writer == NULL || run->parts.modbus == NULL ||
                              run->parts.opcua == NULL || run->parts.scraper == NULL ||
                              run->parts.monitor == NULL
                          ? err_set(ERR_NO_MEMORY, "no memory to start")
                          : apply(run, run->config));
    if (result.code == ERR_OK)
        *ret_run = run;
    else
        (void)gateway_run_stop(run);
    return err_restore(&result);
}

/* A full disk or an interrupted copy leaves an empty file. It is valid, but would stop all polling,
 * and remove the metrics that could report that. */
static enum err load_again(struct gateway_config *config, const char *path)
{
    struct stat status;

    if (stat(path, &status) == 0 && S_ISREG(status.st_mode) && status.st_size == 0)
        return err_set(ERR_INVALID, "%s is empty: restore it, or stop the gateway", path);
    return gateway_run_load(config, path);
}

enum err gateway_run_reload(struct gateway_run *run, const char *path)
{
    struct gateway_config *unused = calloc(1, sizeof *unused);
    enum err err =
        unused != NULL ? load_again(unused, path) : err_set(ERR_NO_MEMORY, "no memory to read it");
    bool is_valid = err == ERR_OK;
    struct err_note restored = {.code = ERR_OK};

    if (is_valid)
        err = apply(run, unused);
    pthread_mutex_lock(&run->mutex);
    run->parts.reload_failed = err != ERR_OK;
    pthread_mutex_unlock(&run->mutex);
    if (err == ERR_OK) {
        struct gateway_config *old = run->config;

        run->config = unused;
        unused = old;
        log_line_set_level(run->config->log_level);
        log_line_write(LOG_INFO, "reloaded %s", path);
    } else {
        log_error("could not reload, so the old configuration stays: %s", err_detail());
        if (is_valid)
            err_save(&restored, apply(run, run->config));
        if (restored.code != ERR_OK) /* Some may still borrow from the new configuration. */
            (void)stop_parts(run);
    }
    free_config(unused);
    return err_restore(&restored);
}

uint64_t gateway_run_stop(struct gateway_run *run)
{
    uint64_t dropped;

    if (run == NULL)
        return 0;
    dropped = stop_parts(run);
    pthread_mutex_destroy(&run->mutex);
    free_config(run->config);
    free(run);
    return dropped;
}

void gateway_run_log(struct gateway_run *run)
{
    struct gateway_writer_counts rows = gateway_writer_counts(run->parts.writer);

    log_line_write(LOG_INFO,
                   "rows: stored=%" PRIu64 " waiting=%" PRIu64 " rejected=%" PRIu64
                   " dropped=%" PRIu64,
                   rows.stored, rows.waiting, rows.rejected, rows.dropped);
    gateway_modbus_log(run->parts.modbus);
    gateway_opcua_log(run->parts.opcua);
    gateway_coap_log(run->parts.coap);
    gateway_uplinks_log(run->parts.uplinks);
    gateway_stored_log(run->parts.stored);
}

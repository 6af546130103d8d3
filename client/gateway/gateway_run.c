#include "client/gateway/gateway_run.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/gateway/gateway_backup.h"
#include "client/gateway/gateway_directory.h"
#include "client/gateway/gateway_lease.h"
#include "client/gateway/gateway_metrics.h"
#include "client/gateway/gateway_monitor.h"
#include "client/gateway/gateway_reporter.h"
#include "client/gateway/gateway_sources.h"
#include "client/gateway/gateway_stored.h"
#include "storage/base/thread.h"

/* The directory comes first, because the clients of the others use its file. CoAP is next, because
 * its port is what fails. The monitor comes last, because it reads the metrics of all others. */
static const struct gateway_source_ops *const kinds[] = {
    &gateway_directory_ops, &gateway_coap_ops,   &gateway_modbus_ops, &gateway_opcua_ops,
    &gateway_stored_ops,    &gateway_backup_ops, &gateway_monitor_ops};

enum { KINDS = sizeof kinds / sizeof *kinds };

struct gateway_run {
    struct gateway_config *config; /* Owned. The sources borrow from it. */
    struct gateway_host host;      /* Its writer is owned. */
    char host_name[HOST_NAME_MAX + 1];

    pthread_mutex_t mutex;  /* The main thread holds it to change these, and others to read them. */
    void *sources[KINDS];   /* Owned; NULL once they have stopped. */
    struct err_note reload; /* The outcome of the last reload. */

    /* These two read the sources on their threads, so they stop without the mutex. */
    struct gateway_exporter *exporter;
    struct gateway_reporter *reporter;
    struct gateway_exporter_config listening; /* The configuration of `exporter`. */
    const struct gateway_config *reported; /* Borrowed: the one that `reporter` was started with. */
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

/* ---- Metrics and reports ------------------------------------------------------------------- */

static void write_metrics(void *ctx, struct bytes *out)
{
    struct gateway_run *run = ctx;

    pthread_mutex_lock(&run->mutex);
    gateway_metrics_write(run->host.writer, run->reload.code != ERR_OK, out);
    for (size_t i = 0; i < KINDS; i++)
        if (kinds[i]->metrics != NULL)
            kinds[i]->metrics(run->sources[i], out);
    pthread_mutex_unlock(&run->mutex);
}

struct taker {
    struct gateway_writer *writer;
    flow_fn take;
    void *ctx;
};

static void complete(void *ctx, const struct flow *flow)
{
    const struct taker *taker = ctx;
    struct flow whole = *flow;

    gateway_writer_complete(taker->writer, &whole);
    taker->take(taker->ctx, &whole);
}

static void give_reload(const struct gateway_run *run, flow_fn take, void *ctx)
{
    struct flow flow;

    if (run->reload.code == ERR_OK)
        return;
    flow_init(&flow, FLOW_GATEWAY, "", run->host.name);
    (void)snprintf(flow.part, sizeof flow.part, "reload");
    flow.state = FLOW_FAILING;
    flow_set_text(flow.cause, "it could not reload, so the old configuration stays: %s",
                  run->reload.detail);
    flow_set_text(flow.remedy, "correct that, and reload the gateway again");
    take(ctx, &flow);
}

static void collect(void *ctx, struct gateway_report *report, flow_fn take, void *take_ctx)
{
    struct gateway_run *run = ctx;

    if (!run->reported->site.has_joined)
        gateway_sources_report(run->reported, run->host.name, report);
    gateway_lease_flows(run->host.name, take, take_ctx);
    pthread_mutex_lock(&run->mutex);
    give_reload(run, take, take_ctx);
    for (size_t i = 0; i < KINDS && run->sources[i] != NULL; i++)
        kinds[i]->flows(run->sources[i], complete,
                        &(struct taker){run->host.writer, take, take_ctx});
    pthread_mutex_unlock(&run->mutex);
    gateway_writer_orphans(run->host.writer, take, take_ctx);
}

static enum err follow_plan(void *ctx, struct slice plan, const struct local_site *site)
{
    struct gateway_run *run = ctx;
    enum err err = ERR_OK;

    for (size_t i = 0; i < KINDS && err == ERR_OK; i++) {
        if (kinds[i]->follow != NULL)
            err = kinds[i]->follow(run->sources[i], plan, site);
    }
    return err;
}

static const struct gateway_reporter_ops reporter_ops = {collect, follow_plan};

/* ---- Applying a configuration -------------------------------------------------------------- */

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

/* The ports come first, because they are what fails. After an error, some sources may borrow from
 * `config` and others from the one before, until this is called with either. */
static enum err apply(struct gateway_run *run, const struct gateway_config *config)
{
    enum err err;

    gateway_reporter_stop(run->reporter);
    run->reporter = NULL;
    run->reported = config;
    err = move_exporter(run, &config->metrics);
    pthread_mutex_lock(&run->mutex);
    for (size_t i = 0; i < KINDS && err == ERR_OK; i++)
        err = kinds[i]->change(run->sources[i], config);
    pthread_mutex_unlock(&run->mutex);
    if (err == ERR_OK)
        err = gateway_writer_change(run->host.writer, &config->site);
    if (err == ERR_OK)
        err = gateway_reporter_start(&config->site, run->host.name, &reporter_ops, run,
                                     &run->reporter);
    return err;
}

static void free_config(struct gateway_config *config)
{
    if (config != NULL)
        gateway_config_fini(config);
    free(config);
}

static void stop_sources(struct gateway_run *run)
{
    gateway_exporter_stop(run->exporter);
    gateway_reporter_stop(run->reporter);
    run->exporter = NULL;
    run->reporter = NULL;
    for (size_t i = KINDS; i-- > 0; run->sources[i] = NULL) {
        if (run->sources[i] != NULL)
            kinds[i]->free(run->sources[i]);
    }
}

static enum err create_sources(struct gateway_run *run)
{
    run->host = (struct gateway_host){gateway_writer_new(&run->config->site), run->host_name,
                                      write_metrics, run};
    for (size_t i = 0; i < KINDS; i++) {
        const struct gateway_source_ops *ops = kinds[i];

        CHECK(ops->change && ops->flows && ops->free);
        if (run->host.writer == NULL || (run->sources[i] = ops->create(&run->host)) == NULL)
            return err_set(ERR_NO_MEMORY, "no memory to start");
    }
    return ERR_OK;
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
    (void)gethostname(run->host_name, sizeof run->host_name - 1);
    pthread_mutex_init(&run->mutex, NULL);
    err_save(&result, create_sources(run));
    if (result.code == ERR_OK)
        err_save(&result, apply(run, run->config));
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
    err_save(&run->reload, err);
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
            stop_sources(run);
    }
    free_config(unused);
    return err_restore(&restored);
}

static void note_loss(void *has_news, const struct flow *flow)
{
    *(bool *)has_news |= flow->lost > 0;
}

/* Only a loss is worth delaying the stop for. */
static void report_losses(struct gateway_run *run)
{
    bool has_news = false;

    run->reported = run->config;
    gateway_writer_orphans(run->host.writer, note_loss, &has_news);
    if (has_news)
        gateway_reporter_send(&run->config->site, run->host.name, &reporter_ops, run);
}

uint64_t gateway_run_stop(struct gateway_run *run)
{
    uint64_t dropped = 0;

    if (run == NULL)
        return 0;
    stop_sources(run);
    if (run->host.writer != NULL) {
        dropped = gateway_writer_drain(run->host.writer);
        report_losses(run);
    }
    gateway_writer_free(run->host.writer);
    pthread_mutex_destroy(&run->mutex);
    free_config(run->config);
    free(run);
    return dropped;
}

void gateway_run_log(struct gateway_run *run)
{
    struct gateway_writer_counts rows = gateway_writer_counts(run->host.writer);

    log_line_write(LOG_INFO,
                   "rows: stored=%" PRIu64 " waiting=%" PRIu64 " rejected=%" PRIu64
                   " dropped=%" PRIu64,
                   rows.stored, rows.waiting, rows.rejected, rows.dropped);
    for (size_t i = 0; i < KINDS; i++)
        if (kinds[i]->log != NULL)
            kinds[i]->log(run->sources[i]);
}

#include "client/gateway/gateway_stored.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/gateway_flows.h"
#include "client/gateway/gateway_metrics.h"
#include "client/gateway/gateway_thread.h"
#include "client/gateway/gateway_uplink.h"
#include "client/gateway/gateway_uplinks.h"
#include "client/lib/client_config.h"
#include "client/uplink/target/center_directory.h"
#include "client/uplink/uplink_stored.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"

enum {
    REQUEST_MS = 2000,
    QUIET_MS = 10000, /* Elections are routine, so shorter failures are not logged. */
    REPEAT_LOG_MS = 600000,
};

struct gateway_stored {
    const struct gateway_host *host;
    const struct local_site *site;
    struct gateway_uplinks *own; /* Owned: those of the file, or NULL. */
    struct gateway_thread thread;
    _Atomic uint64_t responded_ms; /* When a poll last succeeded, or the thread started. */
    _Atomic bool has_responded;    /* One has succeeded since the thread started. */

    pthread_mutex_t mutex;           /* Guards the members of this paragraph. */
    struct bytes unusable;           /* Owned: a record for each document that cannot run. */
    struct bytes unsaved;            /* Owned: one for each center that the site fails to save. */
    struct gateway_uplinks *running; /* Owned; may be NULL. Only the thread changes it. */

    /* For the thread alone. `running` borrows the configurations. */
    struct millrace *client; /* Owned; NULL while it is not connected. */
    uint64_t digest;         /* Of the listing that is in effect. */
    struct uplink_configs configs;
    struct uplink_config all[UPLINKS_MAX];
    struct yaml_config *memory[UPLINKS_MAX]; /* Owned: that of each configuration. */
    uint64_t saved_ms; /* When the site last had all that the uplinks have learned. */
};

/* ---- The set of uplinks -------------------------------------------------------------------- */

static struct gateway_uplinks *swap_running(struct gateway_stored *stored,
                                            struct gateway_uplinks *next)
{
    struct gateway_uplinks *previous;

    pthread_mutex_lock(&stored->mutex);
    previous = stored->running;
    stored->running = next;
    pthread_mutex_unlock(&stored->mutex);
    return previous;
}

static void stop_set(struct gateway_stored *stored)
{
    gateway_uplinks_stop(swap_running(stored, NULL));
    for (uint32_t i = 0; i < stored->configs.count; i++) {
        uplink_stored_erase(&stored->all[i]);
        yaml_config_free(stored->memory[i]);
    }
    stored->configs.count = 0;
    pthread_mutex_lock(&stored->mutex);
    bytes_fini(&stored->unusable);
    bytes_fini(&stored->unsaved);
    pthread_mutex_unlock(&stored->mutex);
}

/* Returns the names that the file has too, as a bit for each of its uplinks. */
static uint64_t clashes_of(struct gateway_stored *stored, const char *name)
{
    const char *own;
    bool sending;

    for (uint32_t at = 0; (own = gateway_uplinks_name(stored->own, at, &sending)) != NULL; at++)
        if (strcmp(own, name) == 0)
            return UINT64_C(1) << at;
    return 0;
}

static enum err add_uplink(struct gateway_stored *stored, const struct documents *listing,
                           const struct document *document)
{
    struct uplink_config config = {0};
    struct yaml_config *yaml;
    enum err err;

    if (stored->configs.count == UPLINKS_MAX)
        return err_set(ERR_LIMIT, "a gateway runs at most %d stored uplinks", UPLINKS_MAX);
    yaml = yaml_config_new();
    if (yaml == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for an uplink");
    err = uplink_stored_read(yaml, listing, document, &config);
    if (err == ERR_OK)
        err = gateway_uplink_check(&config);
    if (err != ERR_OK) {
        uplink_stored_erase(&config);
        yaml_config_free(yaml);
        return err;
    }
    stored->all[stored->configs.count] = config;
    stored->memory[stored->configs.count++] = yaml;
    return ERR_OK;
}

static void note_unusable(struct gateway_stored *stored, const char *name)
{
    struct flow flow;

    flow_init(&flow, FLOW_GATEWAY, "", stored->host->name);
    (void)snprintf(flow.part, sizeof flow.part, "uplink=%.100s", name);
    flow.state = FLOW_FAILING;
    flow_set_text(flow.cause, "uplink=%s is stored, but cannot run: %s", name, err_detail());
    log_error("%s", flow.cause);
    pthread_mutex_lock(&stored->mutex);
    gateway_flows_put_record(&flow, &stored->unusable);
    pthread_mutex_unlock(&stored->mutex);
}

static enum err start_set(struct gateway_stored *stored, const struct documents *listing)
{
    uint32_t count;
    const struct document *all = documents_with_prefix(listing, UPLINK_DOCUMENT_PREFIX, &count);
    struct gateway_uplinks *running = NULL;
    uint64_t clashes = 0;
    enum err err;

    for (uint32_t i = 0; i < count; i++) {
        const char *name = all[i].name + strlen(UPLINK_DOCUMENT_PREFIX);
        uint64_t clash = clashes_of(stored, name);

        clashes |= clash;
        err = clash != 0 ? err_set(ERR_INVALID, GATEWAY_UPLINKS_CLASH)
                         : add_uplink(stored, listing, &all[i]);
        if (err == ERR_NO_MEMORY)
            return err;
        if (err != ERR_OK)
            note_unusable(stored, name);
    }
    gateway_uplinks_set_clashes(stored->own, clashes);
    err = gateway_uplinks_start(&stored->configs, stored->site, &running);
    (void)swap_running(stored, running);
    return err;
}

/* ---- The members and CAs of centers -------------------------------------------------------- */

static void put_unsaved(const struct gateway_stored *stored, const char *name,
                        enum center_unsaved unsaved, struct bytes *records)
{
    bool is_ca = unsaved == CENTER_UNSAVED_CA;
    struct flow flow;
    char *text = is_ca ? flow.cause : flow.warning;

    flow_init(&flow, FLOW_GATEWAY, "", stored->host->name);
    (void)snprintf(flow.part, sizeof flow.part, "center of uplink=%.100s", name);
    flow.state = is_ca ? FLOW_FAILING : FLOW_IDLE;
    flow_set_text(text, "uplink=%s cannot save its center's %s, and would forget that: %s", name,
                  is_ca ? "new CA" : "present members", err_detail());
    flow_set_text(flow.remedy, "upgrade all nodes of this site, or correct that error");
    log_every(REPEAT_LOG_MS, LOG_WARN, "%s", text);
    gateway_flows_put_record(&flow, records);
}

static void save_centers(struct gateway_stored *stored, const struct documents *listing)
{
    struct bytes records = {0}, text = {0};
    bool has_failed = false;

    for (uint32_t i = 0; i < stored->configs.count; i++) {
        const struct target_options *target = &stored->all[i].target;
        enum center_unsaved unsaved;

        if (target->directory == NULL)
            continue;
        uplink_stored_restore(&stored->all[i], listing);
        bytes_clear(&text);
        unsaved = center_directory_unsaved(target->directory, &text);
        if (unsaved == CENTER_SAVED ||
            client_config_center(stored->client, target->name, &text) == ERR_OK)
            continue;
        has_failed = true;
        if (clk_coarse_ms() - stored->saved_ms > QUIET_MS)
            put_unsaved(stored, target->name, unsaved, &records);
    }
    if (!has_failed)
        stored->saved_ms = clk_coarse_ms();
    bytes_fini(&text);
    pthread_mutex_lock(&stored->mutex);
    bytes_fini(&stored->unsaved);
    stored->unsaved = records;
    pthread_mutex_unlock(&stored->mutex);
}

/* ---- Polling ------------------------------------------------------------------------------- */

/* The contents count too, since a site that was restored or reinstalled reuses versions. What
 * an uplink has learned does not count, so that it keeps running. */
static uint64_t digest_of(const struct documents *listing)
{
    uint64_t digest = 0;

    for (uint32_t i = 0; i < listing->count; i++) {
        const struct document *at = &listing->items[i];
        uint64_t words[] = {digest, at->version, key_hash(at->name, strlen(at->name)),
                            key_hash(at->body->bytes, at->body->size)};

        if (!text_starts_with(at->name, CONFIG_CENTERS))
            digest = key_hash(words, sizeof words) | 1;
    }
    return digest;
}

static enum err follow(struct gateway_stored *stored, const struct documents *listing)
{
    uint64_t digest = digest_of(listing);
    enum err err;

    if (digest == stored->digest)
        return ERR_OK;
    stop_set(stored);
    err = start_set(stored, listing);
    /* The digest of a listing is odd or 0, so the next poll retries after an error. */
    stored->digest = err == ERR_OK ? digest : 2;
    if (err == ERR_OK)
        log_info("the site's stored uplinks have changed; this gateway now has %u",
                 stored->configs.count);
    return err;
}

static enum err poll_site(struct gateway_stored *stored)
{
    struct millrace_options options = {.timeout_ms = REQUEST_MS};
    struct config_listing listing;
    enum err err = ERR_OK;

    if (stored->client == NULL)
        err = local_site_open(stored->site, &options, &stored->client);
    if (err == ERR_OK)
        err = client_config_uplinks(stored->client, &listing);
    if (err != ERR_OK)
        return err;
    save_centers(stored, &listing.documents);
    err = follow(stored, &listing.documents);
    config_wire_erase_listing(&listing);
    return err;
}

static void run(void *arg)
{
    struct gateway_stored *stored = arg;

    do {
        if (poll_site(stored) == ERR_OK) {
            stored->responded_ms = clk_coarse_ms();
            stored->has_responded = true;
            continue;
        }
        if (clk_coarse_ms() - stored->responded_ms > QUIET_MS)
            log_every(REPEAT_LOG_MS, LOG_WARN, "cannot follow the site's stored uplinks: %s",
                      err_detail());
        (void)millrace_close(stored->client); /* A restored site needs a new client. */
        stored->client = NULL;
    } while (gateway_thread_sleep(&stored->thread, UPLINK_DOCUMENT_POLL_MS * NS_PER_MS));
    stop_set(stored);
    gateway_uplinks_set_clashes(stored->own, 0);
    (void)millrace_close(stored->client);
    stored->client = NULL;
    stored->digest = 0;
}

/* ---- Callers ------------------------------------------------------------------------------- */

static void *create(const struct gateway_host *host)
{
    struct gateway_stored *stored = calloc(1, sizeof *stored);

    if (stored == NULL)
        return NULL;
    stored->configs.all = stored->all;
    pthread_mutex_init(&stored->mutex, NULL);
    stored->host = host;
    return stored;
}

static void stop(struct gateway_stored *stored)
{
    gateway_thread_stop(&stored->thread);
    gateway_uplinks_stop(stored->own);
    stored->own = NULL;
}

static enum err change(void *arg, const struct gateway_config *config)
{
    struct gateway_stored *stored = arg;
    enum err err;

    stop(stored);
    stored->site = &config->site;
    err = gateway_uplinks_start(&config->uplinks, &config->site, &stored->own);
    if (err != ERR_OK || !config->site.has_joined)
        return err;
    stored->responded_ms = clk_coarse_ms();
    stored->has_responded = false;
    return gateway_thread_start(&stored->thread, "uplink-stored", run, stored);
}

static void free_stored(void *arg)
{
    struct gateway_stored *stored = arg;

    stop(stored);
    pthread_mutex_destroy(&stored->mutex);
    free(stored);
}

static void give_flows(void *arg, flow_fn take, void *ctx)
{
    struct gateway_stored *stored = arg;
    uint64_t responded_ms = stored->responded_ms;
    struct flow flow;

    if (stored->thread.is_started) {
        flow_init(&flow, FLOW_GATEWAY, "", stored->host->name);
        (void)snprintf(flow.part, sizeof flow.part, "stored uplinks");
        flow.has_succeeded = stored->has_responded;
        flow.quiet_ms = clk_coarse_ms() - responded_ms;
        flow.patience_ms = GATEWAY_SOURCE_PATIENCE_MS;
        flow_set_text(flow.cause, "it cannot follow the site's stored uplinks");
        take(ctx, &flow);
    }
    pthread_mutex_lock(&stored->mutex);
    if (!stored->unusable.failed)
        gateway_flows_each(bytes_text(&stored->unusable), 0, take, ctx);
    if (!stored->unsaved.failed)
        gateway_flows_each(bytes_text(&stored->unsaved), 0, take, ctx);
    gateway_uplinks_flows(stored->own, take, ctx);
    gateway_uplinks_flows(stored->running, take, ctx);
    pthread_mutex_unlock(&stored->mutex);
}

static void write_metrics(void *arg, struct bytes *out)
{
    struct gateway_stored *stored = arg;

    pthread_mutex_lock(&stored->mutex);
    gateway_metrics_uplinks((struct gateway_uplinks *[]){stored->own, stored->running}, 2, out);
    pthread_mutex_unlock(&stored->mutex);
}

static void log_counts(void *arg)
{
    struct gateway_stored *stored = arg;

    pthread_mutex_lock(&stored->mutex);
    gateway_uplinks_log(stored->own);
    gateway_uplinks_log(stored->running);
    pthread_mutex_unlock(&stored->mutex);
}

const struct gateway_source_ops gateway_stored_ops = {.create = create,
                                                      .change = change,
                                                      .flows = give_flows,
                                                      .metrics = write_metrics,
                                                      .log = log_counts,
                                                      .free = free_stored};

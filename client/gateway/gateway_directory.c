#include "client/gateway/gateway_directory.h"

#include <stdlib.h>

#include "client/gateway/gateway_thread.h"
#include "client/lib/client.h"
#include "client/lib/known_site.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"

enum { POLL_MS = 1000, REPEAT_LOG_MS = 600000 };

struct gateway_directory {
    const struct gateway_host *host;
    const struct local_site *site;
    struct gateway_thread thread;

    /* For the thread alone, while it runs. */
    struct millrace *client; /* Owned; NULL while it is not connected. */
    bool lacked_file;        /* Some clients were opened with the invitation's CA, for good. */
    bool has_stale_clients;  /* That CA has been replaced. */

    pthread_mutex_t mutex;   /* Guards the rest. */
    struct err_note unsaved; /* Why the last response could not be saved. */
    bool is_ca_unsaved;
};

/* ---- Polling ------------------------------------------------------------------------------- */

static void note_result(struct gateway_directory *self, enum err err, bool is_ca)
{
    if (err != ERR_OK)
        log_every(REPEAT_LOG_MS, LOG_WARN, "%s", err_detail());
    pthread_mutex_lock(&self->mutex);
    err_save(&self->unsaved, err);
    self->is_ca_unsaved = is_ca;
    pthread_mutex_unlock(&self->mutex);
}

static void disconnect(struct gateway_directory *self)
{
    (void)millrace_close(self->client);
    self->client = NULL;
}

/* `err` is the result of the update: ERR_OK or ERR_IO. */
static void check_file(struct gateway_directory *self, struct known_site *known, enum err err)
{
    if (err == ERR_OK && known_site_create(known) != ERR_OK)
        err = err_wrap(ERR_IO, "cannot save the site's present members");
    self->has_stale_clients |= self->lacked_file && known->has_new_ca;
    if (err == ERR_OK && self->has_stale_clients)
        err = err_set(ERR_IO, "it could not create %s at its start, so it may trust an old CA",
                      known->path);
    note_result(self, err, known->is_ca_unsaved || self->has_stale_clients);
}

/* Returns the milliseconds until the next poll. Other sources report an unreachable site. */
static uint64_t poll_site(struct gateway_directory *self)
{
    struct known_site *known;
    uint64_t digest;
    enum err err;

    if (self->client == NULL &&
        local_site_open(self->site, &(struct millrace_options){0}, &self->client) != ERR_OK)
        return POLL_MS;
    known = self->client->known;
    if (known == NULL)
        return POLL_MS;
    digest = site_directory_digest(&known->directory);
    err = known_site_update(self->client);
    if (err != ERR_OK && err != ERR_IO) {
        disconnect(self);
        return POLL_MS;
    }
    check_file(self, known, err);
    if (site_directory_digest(&known->directory) != digest)
        log_info("learned the site's members%s: %s", known->has_new_ca ? " and its new CA" : "",
                 known->directory.nodes);
    if (known->has_new_ca)
        disconnect(self);
    return POLL_MS;
}

static void run(void *arg)
{
    struct gateway_directory *self = arg;

    while (gateway_thread_sleep(&self->thread, poll_site(self) * NS_PER_MS))
        continue;
    disconnect(self);
}

/* ---- Callers ------------------------------------------------------------------------------- */

static void *create(const struct gateway_host *host)
{
    struct gateway_directory *self = calloc(1, sizeof *self);

    if (self == NULL)
        return NULL;
    pthread_mutex_init(&self->mutex, NULL);
    self->host = host;
    return self;
}

/* A client follows only the file that it was opened with, so the file is created before the other
 * sources open theirs. If that fails, each poll tries again, and reports the error. */
static enum err change(void *arg, const struct gateway_config *config)
{
    struct gateway_directory *self = arg;
    struct known_site *known = NULL;
    enum err err;

    gateway_thread_stop(&self->thread);
    note_result(self, ERR_OK, false);
    self->site = &config->site;
    err = local_site_load_known(self->site, &known);
    if (err != ERR_OK || known == NULL)
        return err;
    self->lacked_file = known_site_create(known) != ERR_OK;
    self->has_stale_clients = false;
    free(known);
    return gateway_thread_start(&self->thread, "directory", run, self);
}

static void give_flows(void *arg, flow_fn take, void *ctx)
{
    struct gateway_directory *self = arg;
    struct flow flow;
    bool has_failed;

    flow_init(&flow, FLOW_GATEWAY, "", self->host->name);
    (void)snprintf(flow.part, sizeof flow.part, "members and CA");
    pthread_mutex_lock(&self->mutex);
    has_failed = self->unsaved.code != ERR_OK;
    flow.state = self->is_ca_unsaved ? FLOW_FAILING : FLOW_IDLE;
    flow_set_text(self->is_ca_unsaved ? flow.cause : flow.warning, "%s", self->unsaved.detail);
    pthread_mutex_unlock(&self->mutex);
    flow_set_text(flow.remedy, "let the gateway write to that folder, or name another one in "
                               "$STATE_DIRECTORY; then restart the gateway");
    if (has_failed)
        take(ctx, &flow);
}

static void free_directory(void *arg)
{
    struct gateway_directory *self = arg;

    gateway_thread_stop(&self->thread);
    pthread_mutex_destroy(&self->mutex);
    free(self);
}

const struct gateway_source_ops gateway_directory_ops = {
    .create = create, .change = change, .flows = give_flows, .free = free_directory};

#include "client/gateway/gateway_backup.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "client/common/net/site_key.h"
#include "client/gateway/gateway_files.h"
#include "client/gateway/gateway_thread.h"
#include "client/lib/client_config.h"
#include "storage/base/clk.h"

enum { REQUEST_MS = 2000, RETRY_S = 5, REPEAT_S = 60, RESTORE_MS = 10000 };

struct gateway_backup {
    const struct gateway_host *host;
    const struct local_site *site;
    struct gateway_thread thread;
    struct bytes files; /* Owned. They do not change while the thread runs. */

    pthread_mutex_t mutex;   /* Guards the remaining members. */
    bool lacks_files;        /* The site has files of this gateway, which has no sources. */
    struct err_note unsaved; /* Why the site has no copy, if that takes an operator. */
};

/* ---- Saving -------------------------------------------------------------------------------- */

static void note_result(struct gateway_backup *self, enum err err, bool lacks_files)
{
    pthread_mutex_lock(&self->mutex);
    err_save(&self->unsaved, err);
    self->lacks_files = lacks_files;
    pthread_mutex_unlock(&self->mutex);
}

/* Returns the seconds until the next attempt. An outage of the site is reported elsewhere. */
static uint64_t save(struct gateway_backup *self)
{
    struct millrace_options options = {.timeout_ms = REQUEST_MS};
    struct millrace *m = NULL;
    struct bytes response = {0};
    enum err err = local_site_open(self->site, &options, &m);
    bool is_final;

    if (err == ERR_OK)
        err = client_config_report(m, CONFIG_SAVE_FILES, bytes_text(&self->files), &response);
    is_final = err == ERR_OK || (m != NULL && (err == ERR_LIMIT || err == ERR_TOO_LARGE));
    if (is_final)
        note_result(self, err, response.size > 0 && response.data[0] == 1);
    (void)millrace_close(m);
    bytes_fini(&response);
    return is_final ? REPEAT_S : RETRY_S;
}

static void run(void *arg)
{
    struct gateway_backup *self = arg;

    while (gateway_thread_sleep(&self->thread, save(self) * NS_PER_S))
        continue;
}

static void *create(const struct gateway_host *host)
{
    struct gateway_backup *self = calloc(1, sizeof *self);

    if (self == NULL)
        return NULL;
    pthread_mutex_init(&self->mutex, NULL);
    self->host = host;
    return self;
}

static void stop(struct gateway_backup *self)
{
    gateway_thread_stop(&self->thread);
    bytes_wipe(&self->files);
}

/* The sources work without a copy, so a failure is only a warning. */
static enum err change(void *arg, const struct gateway_config *config)
{
    struct gateway_backup *self = arg;
    enum err err;

    stop(self);
    self->site = &config->site;
    err = config->site.has_joined ? gateway_files_pack(config, &self->files) : ERR_OK;
    note_result(self, err, false);
    if (err != ERR_OK || !config->site.has_joined)
        return ERR_OK;
    return gateway_thread_start(&self->thread, "backup", run, self);
}

static void give_flows(void *arg, flow_fn take, void *ctx)
{
    struct gateway_backup *self = arg;
    struct flow flow;

    flow_init(&flow, FLOW_GATEWAY, "", self->host->name);
    (void)snprintf(flow.part, sizeof flow.part, "sources");
    pthread_mutex_lock(&self->mutex);
    if (self->lacks_files) {
        flow.state = FLOW_FAILING;
        flow_set_text(flow.cause, "its gateway.yaml has no sources, but it had some before the "
                                  "site was restored or the machine replaced");
        flow_set_text(flow.remedy, "on its machine, run sudo millrace-gateway restore, and reload "
                                   "the gateway");
    } else if (self->unsaved.code != ERR_OK) {
        flow.state = FLOW_IDLE;
        flow_set_text(flow.warning, "backups lack its gateway.yaml and the files that it names: %s",
                      self->unsaved.detail);
        flow_set_text(flow.remedy, "correct that and reload the gateway, or keep your own copy");
    }
    pthread_mutex_unlock(&self->mutex);
    if (flow.remedy[0] != '\0')
        take(ctx, &flow);
}

static void free_backup(void *arg)
{
    struct gateway_backup *self = arg;

    stop(self);
    pthread_mutex_destroy(&self->mutex);
    free(self);
}

const struct gateway_source_ops gateway_backup_ops = {
    .create = create, .change = change, .flows = give_flows, .free = free_backup};

/* ---- Restoring ----------------------------------------------------------------------------- */

/* The configuration itself is not read, since the files that it names may be what is missing. */
static enum err fetch(const char *path, const char *client, struct bytes *files)
{
    struct local_site site = {.login.size = sizeof site.login};
    struct millrace_options options = {.timeout_ms = RESTORE_MS};
    struct yaml_config *yaml = yaml_config_new();
    struct millrace *m = NULL;
    enum err err;

    if (yaml == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to read the configuration");
    local_site_load_joined(yaml, path, &site);
    err = yaml_config_error(yaml);
    if (err == ERR_OK)
        err = local_site_open(&site, &options, &m);
    if (err == ERR_OK)
        err = client_config_get_files(m, client, files);
    (void)millrace_close(m);
    yaml_config_free(yaml);
    return err;
}

enum err gateway_backup_restore(const char *path, const char *client)
{
    const char *slash = strrchr(path, '/');
    char joined[PATH_MAX];
    struct bytes files = {0};
    struct stat status;
    enum err err;

    (void)snprintf(joined, sizeof joined, "%.*sgateway-site.yaml",
                   slash != NULL ? (int)(slash + 1 - path) : 0, path);
    if (stat(joined, &status) != 0)
        return err_set(ERR_IO, "cannot find %s; first run millrace init or millrace join", joined);
    err = fetch(path, client, &files);
    /* The gateway can read the file with its token, so the others get the same group. */
    if (err == ERR_OK)
        err = gateway_files_unpack(bytes_text(&files), path, status.st_gid, stdout);
    if (err == ERR_OK)
        puts("To collect again, run: sudo systemctl reload millrace-gateway");
    bytes_wipe(&files);
    return err;
}

#include "node/worker/live_settings.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "node/worker/worker.h"
#include "storage/base/log_line.h"

enum { WORKERS_MAX = 64 }; /* The limit of the setting `workers`. */

struct kept_text {
    struct kept_text *next;
    char text[];
};

struct live_state {
    pthread_mutex_t lock; /* For everything. */
    /* Workers also compare it without the lock, but never follow the pointer then. */
    _Atomic(struct live_settings *) newest;
    uint64_t followed[WORKERS_MAX], rules; /* Versions of the documents. */
    struct kept_text *texts;               /* Owned. */
    struct {
        uint64_t workers; /* A bit for each that has the problem. */
        char text[ERR_DETAIL_MAX];
    } problems[LIVE_SUBJECTS];
};

/* ---- Life cycle ---------------------------------------------------------------------------- */

enum err live_settings_open(struct node *node)
{
    node->live = calloc(1, sizeof *node->live);
    if (node->live == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for the settings");
    pthread_mutex_init(&node->live->lock, NULL);
    return ERR_OK;
}

void live_settings_close(struct node *node)
{
    struct live_state *live = node->live;

    for (struct kept_text *kept = live->texts, *next; kept != NULL; kept = next) {
        next = kept->next;
        free(kept);
    }
    live_settings_unref(live->newest);
    pthread_mutex_destroy(&live->lock);
    free(live);
    node->live = NULL;
}

struct live_settings *live_settings_new(void)
{
    struct live_settings *settings = calloc(1, sizeof *settings);

    if (settings != NULL)
        atomic_init(&settings->owners, 1);
    return settings;
}

void live_settings_unref(struct live_settings *settings)
{
    if (settings == NULL || atomic_fetch_sub(&settings->owners, 1) > 1)
        return;
    bytes_fini(&settings->own_values);
    free(settings);
}

/* ---- Snapshots ----------------------------------------------------------------------------- */

/* NULL: there is no memory. */
static const char *keep_text(struct live_state *live, const char *text)
{
    struct kept_text *kept = live->texts;
    size_t size = strlen(text) + 1;

    while (kept != NULL && strcmp(kept->text, text) != 0)
        kept = kept->next;
    if (kept == NULL && (kept = malloc(sizeof *kept + size)) != NULL) {
        memcpy(kept->text, text, size);
        kept->next = live->texts;
        live->texts = kept;
    }
    return kept != NULL ? kept->text : NULL;
}

enum err live_settings_publish(struct node *node, struct live_settings *settings)
{
    struct live_state *live = node->live;
    bool is_complete;

    pthread_mutex_lock(&live->lock);
    settings->mqtt_database = keep_text(live, settings->options.mqtt.database);
    settings->plain_tables = keep_text(live, settings->options.prometheus.plain_tables);
    is_complete = settings->mqtt_database != NULL && settings->plain_tables != NULL &&
                  !settings->own_values.failed;
    if (is_complete)
        settings = atomic_exchange(&live->newest, settings);
    pthread_mutex_unlock(&live->lock);
    live_settings_unref(settings);
    if (!is_complete)
        return err_set(ERR_NO_MEMORY, "no memory for the settings");
    for (uint32_t i = 0; i < node->worker_count; i++)
        wakeup_send(&node->workers[i].bell);
    return ERR_OK;
}

struct live_settings *live_settings_take(const struct node *node)
{
    struct live_settings *settings;

    pthread_mutex_lock(&node->live->lock);
    settings = node->live->newest;
    atomic_fetch_add(&settings->owners, 1);
    pthread_mutex_unlock(&node->live->lock);
    return settings;
}

/* Anybody can see this error, so it omits the cause, which can quote the document. */
enum err live_settings_check_applied(const struct live_settings *settings)
{
    if (settings == NULL || !settings->is_unapplied)
        return ERR_OK;
    return err_set(ERR_UNAVAILABLE, "this node cannot apply the site's stored settings; its log "
                                    "and sudo millrace status say why, and what to correct");
}

enum err live_settings_check_available(const struct node *node)
{
    struct live_settings *settings = node->live != NULL ? live_settings_take(node) : NULL;
    enum err err = settings != NULL && settings->unavailable != NULL
                       ? err_set(ERR_UNAVAILABLE, "%s", settings->unavailable)
                       : live_settings_check_applied(settings);

    live_settings_unref(settings);
    return err;
}

enum err live_settings_check_routes(const struct worker *worker)
{
    const struct live_settings *settings = worker->settings;

    if (settings == NULL)
        return ERR_OK;
    if (!worker->access_current && (!worker->was_current || settings->stores_mqtt_routes))
        return err_set(ERR_UNAVAILABLE,
                       "this node has not yet caught up with the site's settings; see millrace "
                       "status");
    if (atomic_load_explicit(&worker->node->live->newest, memory_order_relaxed) != settings)
        return err_set(ERR_BUSY, "the settings are changing");
    return live_settings_check_applied(settings);
}

void live_settings_follow(struct worker *worker)
{
    struct live_state *live = worker->node->live;
    struct live_settings *before = worker->settings;

    if (live == NULL || atomic_load_explicit(&live->newest, memory_order_relaxed) == before)
        return;
    worker->settings = live_settings_take(worker->node);
    parts_reconfigure(&worker->parts);
    live_settings_unref(before);
    pthread_mutex_lock(&live->lock);
    live->followed[worker->number] = worker->settings->version;
    pthread_mutex_unlock(&live->lock);
}

/* ---- Progress and problems ----------------------------------------------------------------- */

void live_settings_note_rules(struct node *node, uint64_t version)
{
    pthread_mutex_lock(&node->live->lock);
    node->live->rules = version;
    pthread_mutex_unlock(&node->live->lock);
}

uint64_t live_settings_applied(const struct node *node)
{
    struct live_state *live = node->live;
    uint64_t version;

    pthread_mutex_lock(&live->lock);
    version = live->rules;
    for (uint32_t i = 0; i < node->worker_count; i++)
        version = live->followed[i] < version ? live->followed[i] : version;
    pthread_mutex_unlock(&live->lock);
    return version;
}

void live_settings_report(struct node *node, uint32_t worker, enum live_subject subject,
                          enum err err)
{
    struct live_state *live = node->live;
    uint64_t bit = UINT64_C(1) << worker;
    bool is_new = false;

    if (live == NULL)
        return;
    pthread_mutex_lock(&live->lock);
    if (err == ERR_OK) {
        live->problems[subject].workers &= ~bit;
    } else {
        is_new = live->problems[subject].workers == 0 ||
                 strcmp(live->problems[subject].text, err_detail()) != 0;
        live->problems[subject].workers |= bit;
        (void)snprintf(live->problems[subject].text, ERR_DETAIL_MAX, "%s", err_detail());
    }
    pthread_mutex_unlock(&live->lock);
    if (is_new)
        log_error("a stored setting is not applied: %s", err_detail());
}

bool live_settings_problem(const struct node *node, enum live_subject subject,
                           char ret_text[ERR_DETAIL_MAX])
{
    struct live_state *live = node->live;
    bool has_problem;

    pthread_mutex_lock(&live->lock);
    has_problem = live->problems[subject].workers != 0;
    if (has_problem)
        memcpy(ret_text, live->problems[subject].text, ERR_DETAIL_MAX);
    pthread_mutex_unlock(&live->lock);
    return has_problem;
}

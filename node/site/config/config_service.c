#include "node/site/config/config_service.h"

#include <stdlib.h>

#include "client/common/protocol/dashboard.h"
#include "node/rules/schedule/ruler.h"
#include "node/site/config/config_backups.h"
#include "node/site/config/config_centers.h"
#include "node/site/config/config_change.h"
#include "node/site/config/config_editor.h"
#include "node/site/config/config_files.h"
#include "node/site/config/config_gateways.h"
#include "node/site/config/config_kind.h"
#include "node/site/config/config_problems.h"
#include "node/site/config/config_rewrites.h"
#include "node/site/config/config_uplinks.h"
#include "node/site/settings/site_settings_check.h"

struct config_service {
    struct part part;
    struct meta_service service;
    struct node *node;
    const struct worker *worker;
    uint64_t gateway_until_ms; /* Until then, a gateway counts as running. */
    bool has_encrypted;        /* The present documents have no webhook left to encrypt. */
    struct config_editors editors;
};

static bool may_read(const struct service_call *call, struct slice name)
{
    return !slice_starts_with(name, DOCUMENT_SITE) &&
           (call->is_privileged || slice_starts_with(name, DASHBOARD_PREFIX));
}

static bool is_listed(const struct service_call *call, struct slice prefix, const char *name)
{
    return strlen(name) >= prefix.size && slice_equal((struct slice){name, prefix.size}, prefix) &&
           may_read(call, slice_from_text(name));
}

/* Fill the arrays of `some`, which have space for all documents and for `revisions`. */
static enum err select_documents(const struct node *node, const struct service_call *call,
                                 struct slice prefix, uint32_t revisions, struct documents *some)
{
    const struct documents *all = &meta_state(node->meta)->documents;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < all->count && err == ERR_OK; i++) {
        struct document item = all->items[i];

        if (!is_listed(call, prefix, item.name))
            continue;
        item.body = text_starts_with(item.name, DOCUMENT_SECRETS) ? buf_new(0) : buf_ref(item.body);
        err = item.body != NULL ? site_settings_decrypt(node, item.name, &item.body)
                                : err_set(ERR_NO_MEMORY, "a list of the site's documents");
        some->items[some->count++] = item;
    }
    for (uint32_t i = 0; i < revisions && err == ERR_OK; i++) {
        struct document_revision revision = all->history[i];

        if (!is_listed(call, prefix, revision.name))
            continue;
        if (revision.before != NULL) {
            revision.before = buf_ref(revision.before);
            err = site_settings_decrypt(node, revision.name, &revision.before);
        }
        some->history[some->history_count++] = revision;
    }
    return err;
}

static enum err put_listing(const struct node *node, const struct service_call *call,
                            const struct config_request *read, struct bytes *out)
{
    const struct documents *all = &meta_state(node->meta)->documents;
    uint32_t revisions = (read->flags & CONFIG_HISTORY) != 0 ? all->history_count : 0;
    struct config_listing listing = {.documents.version = all->version};
    struct documents *some = &listing.documents;
    enum err err;

    some->items = calloc(all->count + 1, sizeof *some->items);
    some->history = calloc(revisions + 1, sizeof *some->history);
    err = some->items != NULL && some->history != NULL
              ? select_documents(node, call, read->prefix, revisions, some)
              : err_set(ERR_NO_MEMORY, "a list of the site's documents");
    if (revisions > 0)
        config_change_barrier(all, &listing);
    bytes_clear(out);
    if (err == ERR_OK)
        config_wire_put_listing(&listing, out);
    documents_fini(some);
    return err;
}

/* A reader that lists everything gets what it may read. The requests of gateways are checked
 * where they are served. A rewrite needs what a delete needs, which the client's node checks. */
static enum err check_permission(const struct config_service *service,
                                 const struct service_call *call,
                                 const struct config_request *config)
{
    if (call->is_privileged || config->op == CONFIG_UPLINKS || config->op == CONFIG_CENTER ||
        config->op == CONFIG_SAVE_FILES || config->op == CONFIG_GET_FILES ||
        config->op == CONFIG_FLOWS || config->op == CONFIG_REWRITE ||
        (config->op == CONFIG_READ && config->flags == 0 &&
         (config->prefix.size == 0 || may_read(call, config->prefix))))
        return ERR_OK;
    if (config->op == CONFIG_CHANGE && config_editor_is(service->worker, call->client))
        return config_editor_check(&service->editors, service->worker,
                                   &meta_state(service->node->meta)->documents, call->client,
                                   config);
    return err_set(ERR_DENIED,
                   "this needs a node's admin socket (sudo, or --node /PATH/admin.sock), or an "
                   "admin on a site that requires authentication");
}

static enum err put_response(struct config_service *service, const struct service_call *call,
                             const struct config_request *read, struct bytes *out)
{
    const struct documents *all = &meta_state(service->node->meta)->documents;
    enum err err;

    if (read->op == CONFIG_READ)
        return put_listing(service->node, call, read, out);
    if (read->op == CONFIG_FLOWS)
        return config_gateways_serve(service->worker, call->client, read, out);
    if (read->op == CONFIG_GATEWAY) {
        bytes_clear(out);
        bytes_put_u8(out, worker_now_ms() < service->gateway_until_ms);
        return ERR_OK;
    }
    err = config_uplinks_list(service->node, all, call->client, out);
    if (err == ERR_OK)
        service->gateway_until_ms = worker_now_ms() + CONFIG_GATEWAY_SEEN_MS;
    return err;
}

static enum err serve(struct meta_service *service, const struct service_call *call,
                      struct order_request *request)
{
    struct config_service *own = CONTAINER_OF(service, struct config_service, service);
    struct node *node = own->node;
    struct config_request config;
    enum err err = config_wire_get_request(call->payload, &config);

    if (err != ERR_OK)
        return err;
    err = check_permission(own, call, &config);
    if (err == ERR_OK && config.op == CONFIG_CHANGE) {
        uint64_t *bucket =
            call->is_privileged ? NULL : config_editor_bucket(&own->editors, call->client, &config);

        err = config_change_serve(node, call->client, &config, request);
        if (err == ERR_OK && bucket != NULL)
            config_editor_charge(bucket, own->worker);
    } else if (err == ERR_OK && config.op >= CONFIG_TEST_FIRING && config.op <= CONFIG_DISMISS) {
        err = ruler_serve_webhook(&config, request);
    } else if (err == ERR_OK && config.op == CONFIG_CENTER) {
        err = config_centers_save(node->meta, call->client, &config, request);
    } else if (err == ERR_OK && (config.op == CONFIG_SAVE_FILES || config.op == CONFIG_GET_FILES)) {
        err = config_files_serve(node, call->client, &config, request);
    } else if (err == ERR_OK && config.op == CONFIG_ACKNOWLEDGE) {
        err = config_problems_acknowledge(node, &config, request);
    } else if (err == ERR_OK && config.op == CONFIG_REWRITE) {
        err = config_rewrites_serve(node->meta, call->client, &config, request);
    } else if (err == ERR_OK && config.op == CONFIG_BACKUP) {
        err = config_backups_serve(own->worker, call, config.report, request);
    } else if (err == ERR_OK) {
        err = put_response(own, call, &config, &request->answer);
        if (err == ERR_OK)
            err = meta_service_confirm(node->meta, request);
    }
    free(config.edits);
    return err;
}

static void changed(struct meta_service *service)
{
    struct config_service *own = CONTAINER_OF(service, struct config_service, service);

    own->has_encrypted = false;
    config_problems_follow(own->node);
}

static void tick_service(struct part *part, uint64_t now_ms)
{
    struct config_service *own = CONTAINER_OF(part, struct config_service, part);

    (void)now_ms;
    if (!own->has_encrypted)
        own->has_encrypted = config_change_encrypt_webhooks(own->node);
}

static void free_service(struct part *part)
{
    config_backups_fini();
    free(CONTAINER_OF(part, struct config_service, part));
}

enum err config_service_open(struct worker *worker)
{
    static const struct part_ops ops = {.tick = tick_service, .free = free_service};
    struct config_service *config;

    if (worker->number != 0)
        return ERR_OK;
    config = calloc(1, sizeof *config);
    if (config == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to serve the site's documents");
    config->node = worker->node;
    config->worker = worker;
    config->service =
        (struct meta_service){.frame = FRAME_CONFIG, .serve = serve, .changed = changed};
    config_problems_follow(worker->node);
    meta_service_add(worker->node->meta, &config->service);
    part_add(&worker->parts, &config->part, &ops);
    return ERR_OK;
}

#include "node/site/config/config_change.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/net/site_key.h"
#include "client/common/protocol/webhook_document.h"
#include "node/rules/evaluate/rule_set.h"
#include "node/rules/notify/webhook_form.h"
#include "node/site/authority/authority.h"
#include "node/site/config/config_guard.h"
#include "node/site/config/config_kind.h"
#include "node/worker/node.h"
#include "storage/base/log_line.h"

/* The version of this record is the barrier of config_wire.h. It is empty after a change of
 * secrets. */
#define BARRIER      DOCUMENT_SITE "undo-barrier"
#define BARRIER_UNDO "undo"

enum { ENCRYPT_LINE_MS = 60000, PARTS_MAX = RULE_WEBHOOKS_MAX * (1 + WEBHOOK_SECRETS) };

/* The edits that have an effect. */
struct draft {
    struct node *node;
    const struct documents *stored;
    struct document_edit *edits; /* Owned. It has space for the parts and the barrier too. */
    struct bytes *encrypted;     /* Owned. By edit: the body, if it is encrypted. */
    uint32_t count;
    /* The names of the documents that are dropped as parts of webhooks. */
    char parts[PARTS_MAX][DOCUMENT_NAME_MAX + 1];
    uint32_t part_count;
    bool has_conflict, has_history;
};

void config_change_barrier(const struct documents *documents, struct config_listing *listing)
{
    const struct document *barrier = documents_find(documents, slice_from_text(BARRIER));

    listing->barrier = barrier == NULL ? 0 : barrier->version;
    listing->barrier_is_undo = barrier != NULL && slice_is(document_body(barrier), BARRIER_UNDO);
}

static bool is_secret(struct slice name)
{
    return slice_starts_with(name, DOCUMENT_SECRETS);
}

/* The web UI writes no text of the user, and can edit its webhooks even after a loss of the key. */
static bool is_sensitive_webhook(const struct node *node, struct slice name, struct slice body)
{
    char text[DOCUMENT_NAME_MAX + 1];

    (void)snprintf(text, sizeof text, "%.*s", (int)name.size, name.data);
    return node->options.tls.managed && text_starts_with(text, CONFIG_WEBHOOKS) &&
           !webhook_document_is_encrypted(body) &&
           webhook_form_find(text + strlen(CONFIG_WEBHOOKS), body, &(struct webhook_form){0}) !=
               ERR_OK;
}

static bool can_encrypt_webhooks(const struct node *node)
{
    return meta_state(node->meta)->level >= WEBHOOK_DOCUMENT_LEVEL;
}

bool config_change_encrypt_webhooks(struct node *node)
{
    uint32_t count;
    const struct document *all =
        documents_with_prefix(&meta_state(node->meta)->documents, CONFIG_WEBHOOKS, &count);

    if (!can_encrypt_webhooks(node))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        struct document_edit edit = {slice_from_text(all[i].name), document_body(&all[i]), false};
        struct meta_change change = {.edits = &edit, .edit_count = 1};
        struct bytes encrypted = {0};
        enum err err;

        if (!is_sensitive_webhook(node, edit.name, edit.body))
            continue;
        err = authority_encrypt(node, edit.name, edit.body, &encrypted);
        edit.body = bytes_text(&encrypted);
        if (err == ERR_OK)
            err = meta_service_commit(node->meta, &change, NULL);
        if (err != ERR_OK && err != ERR_NOT_LEADER && err != ERR_BUSY)
            log_every(ENCRYPT_LINE_MS, LOG_WARN, "failed to encrypt %s: %s", all[i].name,
                      err_detail());
        bytes_fini(&encrypted);
        return false;
    }
    return true;
}

static bool is_stored(struct node *node, const struct document *old,
                      const struct document_edit *edit)
{
    struct bytes plain = {0};
    bool is_same;

    if (old == NULL || edit->drop)
        return old == NULL && edit->drop;
    if (!is_secret(edit->name) && !webhook_document_is_encrypted(document_body(old)))
        return slice_equal(document_body(old), edit->body);
    /* A secret that cannot be decrypted, as after a restore without its key, is replaced. */
    is_same = authority_decrypt(node, edit->name, document_body(old), &plain) == ERR_OK &&
              slice_equal(bytes_text(&plain), edit->body);
    bytes_wipe(&plain);
    return is_same;
}

static enum err add_edit(struct draft *draft, const struct config_edit *item)
{
    struct document_edit edit = item->edit;
    const struct document *old = documents_find(draft->stored, edit.name);
    enum err err = ERR_OK;

    /* A document that a newer release has stored can be dropped, whatever its kind is. */
    if ((old == NULL || slice_starts_with(edit.name, DOCUMENT_SITE)) &&
        config_kind_check_name(edit.name) != ERR_OK)
        return ERR_INVALID;
    if (is_stored(draft->node, old, &edit))
        return ERR_OK;
    if (item->base != CONFIG_ANY_BASE && item->base != (old == NULL ? 0 : old->version)) {
        draft->has_conflict = true;
        return ERR_OK;
    }
    if (!edit.drop)
        err = config_kind_check(draft->node, edit.name, edit.body);
    if (err == ERR_OK && !edit.drop &&
        (is_secret(edit.name) || (can_encrypt_webhooks(draft->node) &&
                                  is_sensitive_webhook(draft->node, edit.name, edit.body)))) {
        err = authority_encrypt(draft->node, edit.name, edit.body, &draft->encrypted[draft->count]);
        edit.body = bytes_text(&draft->encrypted[draft->count]);
    }
    draft->has_history |= !is_secret(edit.name);
    draft->edits[draft->count++] = edit;
    return err;
}

/* What the client's own request names is left to it. */
static void drop_part(struct draft *draft, const struct config_request *request, const char *name)
{
    for (uint32_t i = 0; i < request->count; i++) {
        if (slice_is(request->edits[i].edit.name, name))
            return;
    }
    if (documents_find(draft->stored, slice_from_text(name)) == NULL ||
        draft->part_count == PARTS_MAX)
        return;
    memcpy(draft->parts[draft->part_count], name, strlen(name) + 1);
    draft->edits[draft->count++] = (struct document_edit){
        .name = slice_from_text(draft->parts[draft->part_count++]), .drop = true};
}

static enum err drop_parts(struct draft *draft, const struct config_request *request,
                           const struct document *webhook)
{
    const struct documents_change change = {.edits = draft->edits, .count = draft->count};
    const char *name = webhook->name + strlen(CONFIG_WEBHOOKS);
    char part[DOCUMENT_NAME_MAX + 1];
    struct webhook_form form;
    enum err found = webhook_form_find(name, document_body(webhook), &form);

    if (found == ERR_NO_MEMORY)
        return found;
    for (enum webhook_secret secret = 0; found == ERR_OK && secret < WEBHOOK_SECRETS; secret++) {
        webhook_form_secret_name(name, secret, part);
        if (webhook_form_uses(&form, secret) &&
            config_guard_check_unused(draft->node, draft->stored, &change, slice_from_text(part)) ==
                ERR_OK)
            drop_part(draft, request, part);
    }
    (void)snprintf(part, sizeof part, META_SERVICE_QUEUES "%.*s", RULE_WEBHOOK_NAME_MAX, name);
    drop_part(draft, request, part);
    return ERR_OK;
}

/* `settings` is the memory for those of the outcome. */
static enum err check_whole(struct draft *draft, unsigned flags, struct bytes *settings,
                            struct config_outcome *outcome)
{
    struct documents_change change = {.base = draft->stored->version, .edits = draft->edits};
    bool is_undo = (flags & CONFIG_UNDO) != 0;
    enum err err;

    if (is_undo || !draft->has_history)
        draft->edits[draft->count++] = (struct document_edit){
            .name = slice_from_text(BARRIER), .body = slice_from_text(is_undo ? BARRIER_UNDO : "")};
    change.count = draft->count;
    err = documents_check(draft->stored, &change);
    if (err == ERR_OK && (flags & CONFIG_FORCE) == 0)
        err = config_guard_check(draft->node, draft->stored, &change);
    if (err == ERR_OK && (flags & CONFIG_DRY_RUN) != 0)
        err =
            config_guard_explain(draft->node, draft->stored, &change, settings, &outcome->demands);
    outcome->settings = bytes_text(settings);
    return err;
}

static enum err respond(struct draft *draft, struct slice client, unsigned flags,
                        struct order_request *request)
{
    struct config_outcome outcome = {.result = draft->has_conflict ? CONFIG_CONFLICT
                                               : draft->count > 0  ? CONFIG_CHANGED
                                                                   : CONFIG_UNCHANGED};
    bool commits = outcome.result == CONFIG_CHANGED && (flags & CONFIG_DRY_RUN) == 0;
    struct bytes settings = {0};
    enum err err =
        outcome.result == CONFIG_CHANGED ? check_whole(draft, flags, &settings, &outcome) : ERR_OK;
    struct meta_change entry = {
        .client = client, .edits = draft->edits, .edit_count = draft->count};

    outcome.version = draft->stored->version + commits;
    bytes_clear(&request->answer);
    config_wire_put_outcome(&outcome, &request->answer);
    bytes_fini(&settings);
    if (err != ERR_OK)
        return err;
    return commits ? meta_service_commit(draft->node->meta, &entry, request)
                   : meta_service_confirm(draft->node->meta, request);
}

enum err config_change_serve(struct node *node, struct slice client,
                             const struct config_request *change, struct order_request *request)
{
    struct draft draft = {.node = node,
                          .stored = &meta_state(node->meta)->documents,
                          .edits = calloc(change->count + PARTS_MAX + 1, sizeof *draft.edits),
                          .encrypted = calloc(change->count + 1, sizeof *draft.encrypted)};
    enum err err = ERR_OK;

    if (draft.edits == NULL || draft.encrypted == NULL) {
        err = err_set(ERR_NO_MEMORY, "a change to the site's documents");
        goto free_arrays;
    }
    for (uint32_t i = 0; i < change->count && err == ERR_OK; i++)
        err = add_edit(&draft, &change->edits[i]);
    for (uint32_t i = 0; i < draft.count && err == ERR_OK; i++) {
        if (draft.edits[i].drop && slice_starts_with(draft.edits[i].name, CONFIG_WEBHOOKS))
            err = drop_parts(&draft, change, documents_find(draft.stored, draft.edits[i].name));
    }
    if (err == ERR_OK)
        err = respond(&draft, client, change->flags, request);
    for (uint32_t i = 0; i < change->count; i++)
        bytes_fini(&draft.encrypted[i]);
free_arrays:
    free(draft.encrypted);
    free(draft.edits);
    return err;
}

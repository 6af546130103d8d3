#include "node/site/config/config_guard.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/net/site_key.h"
#include "client/common/net/tls_keys.h"
#include "client/common/yaml/yaml_tree.h"
#include "node/settings/stored_settings.h"
#include "node/site/authority/authority.h"
#include "node/worker/worker.h"

static const struct slice settings_name = {DOCUMENT_SETTINGS, sizeof DOCUMENT_SETTINGS - 1};

static const struct document_edit *find_edit(const struct documents_change *change,
                                             struct slice name)
{
    for (uint32_t i = 0; change != NULL && i < change->count; i++)
        if (slice_equal(change->edits[i].name, name))
            return &change->edits[i];
    return NULL;
}

/* A document's body after a change, which may be NULL. It is empty if there is none. */
static struct slice body_after(const struct documents *stored,
                               const struct documents_change *change, struct slice name)
{
    const struct document_edit *edit = find_edit(change, name);
    const struct document *document = documents_find(stored, name);

    if (edit != NULL)
        return edit->body;
    return document == NULL ? slice_from_text("") : document_body(document);
}

static unsigned policy_after(const struct node *node, const struct documents *stored,
                             const struct documents_change *change)
{
    return stored_settings_policy(body_after(stored, change, settings_name),
                                  node->options.tls.managed);
}

/* ---- Secrets in use ------------------------------------------------------------------------ */

/* Whether a value is this name, or a list that has it, in YAML or with commas. */
static bool lists(const struct yaml_node *value, struct slice name)
{
    for (uint32_t i = 0; i <= value->count; i++) {
        const char *at = (i < value->count ? value->items[i] : value)->text.data;

        for (at += strspn(at, ", "); *at != '\0'; at += strspn(at, ", ")) {
            struct slice word = {at, strcspn(at, ", ")};

            if (slice_equal(word, name))
                return true;
            at += word.size;
        }
    }
    return false;
}

/* Documents refer to a secret as {secret: NAME}, and tls.client_ca lists such names. This needs no
 * schema, so it also works for a document that this release cannot apply. */
static bool uses(struct slice text, struct slice secret)
{
    struct yaml_tree tree = {.name = ""};
    bool found = yaml_tree_parse(&tree, text) == ERR_NO_MEMORY;

    for (const struct yaml_node *node = tree.nodes; node != NULL && !found; node = node->next) {
        for (uint32_t i = 0; node->kind == YAML_MAPPING && i + 1 < node->count; i += 2) {
            struct slice key = node->items[i]->text;

            if (slice_is(key, "secret") || slice_is(key, "client_ca") ||
                slice_is(key, "tls.client_ca"))
                found = found || lists(node->items[i + 1], secret);
        }
    }
    yaml_tree_fini(&tree);
    return found;
}

static enum err check_drop(const struct documents *stored, const struct documents_change *change,
                           struct slice name)
{
    struct slice secret = {name.data + strlen(DOCUMENT_SECRETS),
                           name.size - strlen(DOCUMENT_SECRETS)};

    for (uint32_t i = 0; i <= stored->count; i++) {
        struct slice user =
            i < stored->count ? slice_from_text(stored->items[i].name) : settings_name;
        bool may_use = i == stored->count || slice_starts_with(user, "uplinks/") ||
                       slice_starts_with(user, CONFIG_WEBHOOKS);

        if (may_use && uses(body_after(stored, change, user), secret))
            return err_set(ERR_INVALID, "%.*s is in use; change %.*s first, or add --force",
                           (int)name.size, name.data, (int)user.size, user.data);
    }
    return ERR_OK;
}

/* ---- The CAs of clients -------------------------------------------------------------------- */

/* `encrypted` is empty if the secret does not exist. */
static enum err check_client_ca(const struct node *node, const char *name, struct slice encrypted)
{
    struct bytes pem = {0};
    enum err err =
        encrypted.size == 0
            ? err_set(ERR_INVALID, "it does not exist; store it with millrace config put")
            : authority_decrypt(node, slice_from_text(name), encrypted, &pem);

    if (err == ERR_OK)
        err = tls_keys_check_client_cas(bytes_slice(&pem));
    site_key_wipe(&pem);
    return err == ERR_OK ? ERR_OK : err_wrap(ERR_INVALID, "tls.client_ca cannot use %s", name);
}

/* Get the effective settings after a change, which may be NULL. */
static bool apply(const struct node *node, const struct documents *stored,
                  const struct documents_change *change, struct options *ret_options)
{
    uint64_t keys;

    return stored_settings_apply(worker_options(&node->workers[0]),
                                 body_after(stored, change, settings_name), node_level(node),
                                 ret_options, &keys) == ERR_OK;
}

/* A CA that is unusable already does not hold up a change that leaves it and the list alone. */
static enum err check_client_cas(const struct node *node, const struct documents *stored,
                                 const struct documents_change *change)
{
    struct options *before = calloc(2, sizeof *before), *after;
    enum err err = ERR_OK;
    const char *at;
    bool is_new;

    if (before == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to check the settings");
    after = before + 1;
    at = apply(node, stored, change, after) ? after->tls.client_ca : "";
    is_new = !apply(node, stored, NULL, before) || strcmp(before->tls.client_ca, at) != 0;
    for (; err == ERR_OK && *(at += strspn(at, ", ")) != '\0'; at += strcspn(at, ", ")) {
        char name[DOCUMENT_NAME_MAX + 1];

        (void)snprintf(name, sizeof name, DOCUMENT_SECRETS "%.*s", (int)strcspn(at, ", "), at);
        if (is_new || find_edit(change, slice_from_text(name)) != NULL)
            err = check_client_ca(node, name, body_after(stored, change, slice_from_text(name)));
    }
    free(before);
    return err;
}

/* ---- Checking and explaining --------------------------------------------------------------- */

enum err config_guard_check(const struct node *node, const struct documents *stored,
                            const struct documents_change *change)
{
    unsigned lost = policy_after(node, stored, NULL) & ~policy_after(node, stored, change);
    enum err err = ERR_OK;

    if (lost != 0)
        return err_set(ERR_INVALID, "the site would no longer demand %s; --force allows that",
                       lost == STORED_ACCESS ? "authentication"
                       : lost == STORED_TLS  ? "TLS"
                                             : "authentication or TLS");
    for (uint32_t i = 0; i < change->count && err == ERR_OK; i++)
        if (change->edits[i].drop && slice_starts_with(change->edits[i].name, DOCUMENT_SECRETS))
            err = check_drop(stored, change, change->edits[i].name);
    return err == ERR_OK && node->options.tls.managed ? check_client_cas(node, stored, change)
                                                      : err;
}

enum err config_guard_explain(const struct node *node, const struct documents *stored,
                              const struct documents_change *change, struct bytes *settings,
                              uint8_t *ret_demands)
{
    const struct document_edit *edit = find_edit(change, settings_name);
    unsigned gained = policy_after(node, stored, change) & ~policy_after(node, stored, NULL);
    /* A reload changes node->options on the main thread. */
    const struct options *present = worker_options(&node->workers[0]);
    struct options *options;
    uint64_t keys = 0;
    enum err err;

    *ret_demands = (uint8_t)(((gained & STORED_ACCESS) != 0 ? CONFIG_DEMANDS_ACCESS : 0) |
                             ((gained & STORED_TLS) != 0 ? CONFIG_DEMANDS_TLS : 0));
    if (edit == NULL || edit->drop)
        return ERR_OK;
    options = malloc(sizeof *options);
    err = options == NULL
              ? err_set(ERR_NO_MEMORY, "no memory to check the settings")
              : stored_settings_apply(present, edit->body, node_level(node), options, &keys);
    for (uint32_t key = 0; key < stored_settings_count() && err == ERR_OK; key++) {
        if ((keys >> key & 1) == 0)
            continue;
        bytes_put_text(settings, stored_settings_path(key));
        bytes_put_text(settings, ": ");
        stored_settings_format(options, key, settings);
        bytes_put_u8(settings, '\n');
    }
    free(options);
    return err == ERR_OK && settings->failed ? err_set(ERR_NO_MEMORY, "the settings") : err;
}

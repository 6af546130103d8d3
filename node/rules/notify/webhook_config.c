#include "node/rules/notify/webhook_config.h"

#include <ctype.h>
#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/config_wire.h"
#include "client/common/protocol/webhook_document.h"
#include "node/query/promql/parse/promql_tree.h"
#include "storage/disk/file.h"

enum {
    HEADERS_MAX = 32,
    JSON_DEPTH_MAX = 16,
    JSON_VALUES_MAX = 1000, /* Aliases can multiply those of a small file. */
    TIMEOUT_MS = 20000,     /* For a second DNS server, and then four round trips of 3 s. */
    TIMEOUT_MS_MIN = 100,
    TIMEOUT_MS_MAX = 120000,
};

/* ---- Values -------------------------------------------------------------------------------- */

static enum err refuse(const struct webhook_target *config, const struct yaml_node *node,
                       const char *why)
{
    return yaml_tree_locate(&config->tree, node, err_set(ERR_INVALID, "%s", why));
}

static bool is_name(struct slice name)
{
    return name.size <= RULE_WEBHOOK_NAME_MAX && memchr(name.data, '/', name.size) == NULL &&
           documents_check_name(name) == ERR_OK;
}

static enum err check_secret(struct webhook_target *config, const struct yaml_node *node)
{
    if (node->kind == YAML_MAPPING && node->count == 2 &&
        slice_is(node->items[0]->text, "secret") && is_name(node->items[1]->text))
        return ERR_OK;
    return refuse(config, node,
                  "expected {secret: NAME}, with a NAME of letters, digits, '.', '_' and '-'; "
                  "quote a text that begins with {");
}

static enum err check_line(struct webhook_target *config, const struct yaml_node *node)
{
    if (node->kind != YAML_SCALAR)
        return check_secret(config, node);
    if (node->text.size == 0 || strcspn(node->text.data, "\r\n") < node->text.size)
        return refuse(config, node, "expected one line of text");
    return ERR_OK;
}

static enum err check_url(struct webhook_target *config, const struct yaml_node *node)
{
    struct notifier_url url;

    if (node->kind != YAML_SCALAR)
        return check_secret(config, node);
    return yaml_tree_locate(&config->tree, node, webhook_message_url(node->text, &url));
}

static enum err check_proxy(struct webhook_target *config, const struct yaml_node *node)
{
    if (node->kind != YAML_SCALAR)
        return check_secret(config, node);
    return yaml_tree_locate(&config->tree, node, webhook_message_check_proxy(node->text));
}

static enum err check_template(struct webhook_target *config, const struct yaml_node *node)
{
    if (node->kind != YAML_SCALAR)
        return refuse(config, node, "expected a text; quote one that begins with { or [");
    return yaml_tree_locate(&config->tree, node, webhook_message_check_template(node->text));
}

static enum err check_keys(struct webhook_target *config, const struct yaml_node *node)
{
    if (node->kind != YAML_MAPPING)
        return refuse(config, node, "expected keys with values");
    for (uint32_t i = 0; i < node->count; i += 2) {
        if (node->items[i]->kind != YAML_SCALAR || node->items[i]->is_merge_key)
            return refuse(config, node->items[i],
                          "expected a key; quote a text that begins with {");
        for (uint32_t earlier = 0; earlier < i; earlier += 2) {
            if (slice_equal(node->items[earlier]->text, node->items[i]->text))
                return refuse(config, node->items[i], "this key is set twice");
        }
    }
    return ERR_OK;
}

static enum err check_header_name(struct webhook_target *config, const struct yaml_node *node)
{
    static const char *const fixed[] = {"Host", "Content-Length", "Transfer-Encoding",
                                        "Connection"};
    struct slice name = node->text;
    bool is_token = name.size > 0;

    for (size_t i = 0; i < name.size; i++)
        is_token &= isalnum((unsigned char)name.data[i]) || memchr("-_.", name.data[i], 3) != NULL;
    for (size_t i = 0; i < sizeof fixed / sizeof *fixed; i++) {
        if (slice_is_any_case(name, fixed[i]))
            return refuse(config, node, "the node sets this header itself");
    }
    return is_token ? ERR_OK : refuse(config, node, "a header's name has letters, digits and '-'");
}

static enum err check_headers(struct webhook_target *config, const struct yaml_node *node)
{
    enum err err = node->count > 2 * HEADERS_MAX ? refuse(config, node, "more than 32 headers")
                                                 : check_keys(config, node);

    for (uint32_t i = 0; i < node->count && err == ERR_OK; i += 2) {
        const struct yaml_node *value = node->items[i + 1];

        err = check_header_name(config, node->items[i]);
        if (err == ERR_OK)
            err = value->kind == YAML_SCALAR ? check_template(config, value)
                                             : check_secret(config, value);
    }
    return err;
}

static enum err check_json_value(struct webhook_target *config, const struct yaml_node *node,
                                 uint32_t depth, uint32_t *values)
{
    bool is_mapping = node->kind == YAML_MAPPING;
    enum err err;

    if (depth > JSON_DEPTH_MAX || ++*values > JSON_VALUES_MAX || node->count > 2 * JSON_VALUES_MAX)
        return refuse(config, node, "more than 1000 values, or 16 levels");
    if (node->kind == YAML_SCALAR)
        return check_template(config, node);
    if (webhook_message_is_secret(node))
        return check_secret(config, node);
    err = is_mapping ? check_keys(config, node) : ERR_OK;
    for (uint32_t i = is_mapping; i < node->count && err == ERR_OK; i += 1u + is_mapping)
        err = check_json_value(config, node->items[i], depth + 1, values);
    return err;
}

static enum err check_json(struct webhook_target *config, const struct yaml_node *node)
{
    if (node->kind == YAML_SCALAR)
        return refuse(config, node, "expected keys with values, or a list, without quotes or |");
    return check_json_value(config, node, 0, &(uint32_t){0});
}

static enum err read_timeout(struct webhook_target *config, const struct yaml_node *node)
{
    int64_t ms = 0;

    if (promql_tree_duration(node->text, &ms) != ERR_OK || ms < TIMEOUT_MS_MIN ||
        ms > TIMEOUT_MS_MAX)
        return refuse(config, node, "expected a duration from 100ms to 2m");
    config->timeout_ms = (uint32_t)ms;
    return ERR_OK;
}

static enum err read_send_resolved(struct webhook_target *config, const struct yaml_node *node)
{
    config->sends_resolved = slice_is(node->text, "true");
    if (config->sends_resolved || slice_is(node->text, "false"))
        return ERR_OK;
    return refuse(config, node, "expected true or false");
}

static enum err check_expect(struct webhook_target *config, const struct yaml_node *node)
{
    return node->text.size > 0 ? ERR_OK : refuse(config, node, "expected a text");
}

/* ---- One webhook --------------------------------------------------------------------------- */

static const struct {
    const char *name;
    enum err (*read)(struct webhook_target *config, const struct yaml_node *node);
} keys[WEBHOOK_KEYS] = {
    [WEBHOOK_URL] = {"url", check_url},
    [WEBHOOK_HEADERS] = {"headers", check_headers},
    [WEBHOOK_BODY] = {"body", check_template},
    [WEBHOOK_JSON] = {"json", check_json},
    [WEBHOOK_TOKEN] = {"token", check_line},
    [WEBHOOK_USER] = {"user", check_line},
    [WEBHOOK_PASSWORD] = {"password", check_line},
    [WEBHOOK_TLS_CA] = {"tls_ca", check_secret},
    [WEBHOOK_TLS_CERT] = {"tls_cert", check_secret},
    [WEBHOOK_TLS_KEY] = {"tls_key", check_secret},
    [WEBHOOK_PROXY] = {"proxy", check_proxy},
    [WEBHOOK_EXPECT] = {"expect", check_expect},
    [WEBHOOK_TIMEOUT] = {"timeout", read_timeout},
    [WEBHOOK_SEND_RESOLVED] = {"send_resolved", read_send_resolved},
};

static enum err read_key(struct webhook_target *config, const struct yaml_node *key,
                         const struct yaml_node *value)
{
    for (int i = 0; i < WEBHOOK_KEYS; i++) {
        if (slice_is(key->text, keys[i].name)) {
            config->keys[i] = value;
            return keys[i].read(config, value);
        }
    }
    return refuse(config, key,
                  "unknown key; expected url, headers, body, json, token, user, password, tls_ca, "
                  "tls_cert, tls_key, proxy, expect, timeout or send_resolved");
}

/* A label with a quote would break JSON that is written as a text, or add members to it. */
static bool has_json_as_text(const struct webhook_target *config)
{
    const struct yaml_node *body = config->keys[WEBHOOK_BODY];
    const struct yaml_node *type = webhook_message_header(config, "Content-Type");
    const char *start = body != NULL ? body->text.data + strspn(body->text.data, "[ \t\r\n") : "";

    return body != NULL && ((type != NULL && slice_contains(type->text, "json")) ||
                            (start[0] == '{' && start[1 + strspn(start + 1, " \t\r\n")] == '"'));
}

static const char *find_conflict(const struct webhook_target *config)
{
    const struct yaml_node *const *has = config->keys;

    if (has[WEBHOOK_URL] == NULL)
        return "a webhook needs a url";
    if (has[WEBHOOK_BODY] != NULL && has[WEBHOOK_JSON] != NULL)
        return "set either body or json";
    if (has_json_as_text(config))
        return "write a JSON body under the key json, which escapes the texts of alerts";
    if ((has[WEBHOOK_USER] == NULL) != (has[WEBHOOK_PASSWORD] == NULL) ||
        (has[WEBHOOK_USER] != NULL) + (has[WEBHOOK_TOKEN] != NULL) +
                (webhook_message_header(config, "Authorization") != NULL) >
            1)
        return "set either user and password, or token, or the header Authorization";
    if ((has[WEBHOOK_TLS_CERT] == NULL) != (has[WEBHOOK_TLS_KEY] == NULL))
        return "set both tls_cert and tls_key, or neither";
    return NULL;
}

static enum err read_root(struct webhook_target *config)
{
    const struct yaml_node *root = config->tree.root;
    enum err err;

    if (yaml_tree_is_empty(root))
        return err_set(ERR_INVALID, "%s: a webhook needs a url", config->tree.name);
    err = check_keys(config, root);
    for (uint32_t i = 0; i < root->count && err == ERR_OK; i += 2)
        err = read_key(config, root->items[i], root->items[i + 1]);
    if (err == ERR_OK && find_conflict(config) != NULL)
        err = refuse(config, root, find_conflict(config));
    return err;
}

enum err webhook_config_read(const char *path, struct slice text, struct webhook_target *ret_config)
{
    struct webhook_target config = {
        .tree.name = path, .timeout_ms = TIMEOUT_MS, .sends_resolved = true};
    enum err err;

    if (text.size > WEBHOOK_CONFIG_BYTES_MAX)
        return err_set(ERR_LIMIT, "%s: a webhook has at most %d KiB", path,
                       WEBHOOK_CONFIG_BYTES_MAX >> 10);
    if (webhook_document_is_encrypted(text))
        return err_set(ERR_INVALID, "%s: it is encrypted with a site.key that this site lacks",
                       path);
    if (webhook_document_is_redacted(text))
        return err_set(ERR_INVALID,
                       "%s: a backup has omitted its text, which could hold a credential", path);
    err = yaml_tree_parse(&config.tree, text);
    if (err == ERR_OK)
        err = read_root(&config);
    err = yaml_tree_hint(&config.tree, err);
    if (err == ERR_OK)
        *ret_config = config;
    else
        yaml_tree_fini(&config.tree);
    return err;
}

/* Release 0.8.0 accepts these mistakes, so a webhook that has one must still load. */
static const char *find_mistake(const struct webhook_target *config)
{
    const struct yaml_node *url = config->keys[WEBHOOK_URL];

    if (slice_contains(url->text, "{{"))
        return "url is not a template; put the values of an alert into headers, body or json";
    if (slice_starts_with(url->text, "http://") &&
        (config->keys[WEBHOOK_TLS_CA] != NULL || config->keys[WEBHOOK_TLS_CERT] != NULL))
        return "an http:// url is not encrypted; change it to https://, or remove the tls_ keys";
    return NULL;
}

/* A mistake is added to `warnings`, or is an error if that is NULL. */
static enum err check(const char *path, struct slice name, struct slice text,
                      struct bytes *warnings)
{
    struct webhook_target config;
    enum err err;

    if (!is_name(name))
        return err_set(ERR_INVALID,
                       "%s: the name of a webhook has up to %d letters, digits, '.', '_' and '-'",
                       path, RULE_WEBHOOK_NAME_MAX);
    err = webhook_config_read(path, text, &config);
    if (err != ERR_OK)
        return err;
    if (find_mistake(&config) != NULL)
        err = refuse(&config, config.keys[WEBHOOK_URL], find_mistake(&config));
    yaml_tree_fini(&config.tree);
    if (err == ERR_OK || warnings == NULL)
        return err;
    bytes_put_text(warnings, err_detail());
    bytes_put_u8(warnings, '\n');
    return ERR_OK;
}

static enum err too_many(const char *path)
{
    return err_set(ERR_LIMIT, "%s: a site has at most %d webhooks", path, RULE_WEBHOOKS_MAX);
}

enum err webhook_config_check(const char *name, struct slice text, const struct documents *stored)
{
    const struct document *old = documents_find(stored, slice_from_text(name));
    uint32_t count;

    if (old != NULL && slice_equal(document_body(old), text))
        return ERR_OK;
    if (text_has_suffix(name, ".yml") || text_has_suffix(name, ".yaml"))
        return err_set(ERR_INVALID, "%s: name a webhook without .yml or .yaml", name);
    (void)documents_with_prefix(stored, CONFIG_WEBHOOKS, &count);
    if (count >= RULE_WEBHOOKS_MAX && old == NULL)
        return too_many(name);
    return check(name, slice_from_text(name + strlen(CONFIG_WEBHOOKS)), text, NULL);
}

/* ---- All webhooks -------------------------------------------------------------------------- */

static enum err add(struct rule_set *set, const char *path, struct rule_webhook webhook)
{
    enum err err = set->webhook_count == RULE_WEBHOOKS_MAX ? too_many(path) : ERR_OK;

    if (err == ERR_OK)
        err = rule_set_keep(set, &webhook.name);
    if (err == ERR_OK)
        err = rule_set_keep(set, &webhook.text);
    if (err != ERR_OK)
        return err;
    set->webhooks[set->webhook_count++] = webhook;
    /* Readers see the digest, so it must not depend on a password. */
    set->digest = set->digest * 31 + documents_digest(webhook.name);
    return ERR_OK;
}

/* `err` is that of reading the text. */
static void load_one(struct rule_set *set, const char *path, struct rule_webhook webhook,
                     enum err err, const struct rule_set *previous)
{
    const struct rule_webhook *old = rule_set_webhook(previous, webhook.name);

    if (err == ERR_OK)
        err = check(path, webhook.name, webhook.text, &set->warnings);
    if (err != ERR_OK)
        rule_set_note_error(set);
    if ((err == ERR_OK || old != NULL) && add(set, path, err == ERR_OK ? webhook : *old) != ERR_OK)
        rule_set_note_error(set);
}

static void load_file(struct rule_set *set, const char *path, const struct rule_set *previous)
{
    const char *slash = strrchr(path, '/');
    struct rule_webhook webhook = {.name = slice_from_text(slash != NULL ? slash + 1 : path)};
    const struct rule_webhook *namesake;
    uint8_t *bytes = NULL;
    enum err err;

    webhook.name.size -= text_has_suffix(path, ".yml") ? 4 : text_has_suffix(path, ".yaml") ? 5 : 0;
    namesake = rule_set_webhook(set, webhook.name);
    if (namesake != NULL && !namesake->is_document) {
        (void)err_set(ERR_INVALID, "%s: rules.webhook_files has two files of this name", path);
        rule_set_note_error(set);
    }
    if (namesake != NULL)
        return;
    err = disk_read_all(disk_system(), path, WEBHOOK_CONFIG_BYTES_MAX, &bytes, &webhook.text.size);
    webhook.text.data = bytes != NULL ? (const char *)bytes : "";
    load_one(set, path, webhook, err == ERR_OK ? ERR_OK : err_wrap(err, "rules.webhook_files"),
             previous);
    free(bytes);
}

static int is_fatal(const char *path, int error)
{
    (void)path;
    return error != ENOENT && error != ENOTDIR;
}

/* Returns false if a folder could not be listed. */
static bool load_glob(struct rule_set *set, struct slice entry, const struct rule_set *previous)
{
    char pattern[OPTIONS_PATH_MAX];
    glob_t found = {0};
    int result;

    (void)snprintf(pattern, sizeof pattern, "%.*s", (int)entry.size, entry.data);
    if (strpbrk(pattern, "*?[") == NULL) {
        load_file(set, pattern, previous);
        return true;
    }
    result = glob(pattern, 0, is_fatal, &found);
    if (result != 0 && result != GLOB_NOMATCH) {
        (void)err_set(ERR_IO, "rules.webhook_files: cannot list %s; check the permissions",
                      pattern);
        rule_set_note_error(set);
    }
    for (size_t i = 0; i < found.gl_pathc; i++)
        load_file(set, found.gl_pathv[i], previous);
    globfree(&found);
    return result == 0 || result == GLOB_NOMATCH;
}

/* A file that was not found may be in a folder that could not be listed, so its webhook stays. */
static void keep_missing_files(struct rule_set *set, const struct rule_set *previous)
{
    for (uint32_t i = 0; previous != NULL && i < previous->webhook_count; i++) {
        const struct rule_webhook *old = &previous->webhooks[i];

        if (!old->is_document && rule_set_webhook(set, old->name) == NULL &&
            add(set, "rules.webhook_files", *old) != ERR_OK)
            rule_set_note_error(set);
    }
}

void webhook_config_load(struct rule_set *set, const struct documents *stored,
                         const struct rule_set *previous)
{
    const char *list = set->options.webhook_files;
    uint32_t count = 0;
    const struct document *first =
        stored != NULL ? documents_with_prefix(stored, CONFIG_WEBHOOKS, &count) : NULL;
    bool has_listed_all = true;
    struct slice entry;

    for (uint32_t i = 0; i < count; i++) {
        struct rule_webhook webhook = {.name =
                                           slice_from_text(first[i].name + strlen(CONFIG_WEBHOOKS)),
                                       .text = document_body(&first[i]),
                                       .is_document = true};

        load_one(set, first[i].name, webhook, ERR_OK, previous);
    }
    while (rule_set_next_entry(&list, &entry))
        has_listed_all &= load_glob(set, entry, previous);
    if (!has_listed_all)
        keep_missing_files(set, previous);
}

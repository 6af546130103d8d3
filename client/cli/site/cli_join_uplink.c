#include "client/cli/site/cli_join_uplink.h"

#include <ctype.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/admin/cli_uplink.h"
#include "client/cli/common/cli.h"
#include "client/cli/common/cli_changes.h"
#include "client/cli/site/cli_private_file.h"
#include "client/common/net/site_ca.h"
#include "client/common/net/token.h"
#include "client/common/uplink/uplink_document.h"
#include "client/common/yaml/yaml_flow.h"
#include "client/lib/client_config.h"
#include "client/lib/client_policy.h"
#include "client/uplink/uplink_record.h"
#include "client/uplink/uplink_stored.h"
#include "storage/base/audit_key.h"

enum { SITE_TIMEOUT_MS = 10000, PAUSE_MS = 100 };

struct joiner {
    const struct invitation_token *token;
    const char *database, *chosen_name;
    uint32_t timeout_ms;
    struct millrace *m;
    struct policy_storage storage;
    struct config_listing stored;       /* Owned: the uplinks before the join. */
    char pending[PATH_MAX];             /* The file that has the new token. */
    char to[CLI_REDEEM_NODES_MAX];      /* The center's addresses. */
    char name[DOCUMENT_NAME_MAX + 1];   /* Of the document; empty while it is not known. */
    const struct document *predecessor; /* The stored document of that name, or NULL. */
    struct yaml_config *yaml;           /* Owned: the memory of `uplink`. */
    struct uplink_document uplink;      /* The one that was parsed last. */
    uint64_t claims;                    /* How many the uplink had made before the join. */
    char proxy_url[PROXY_URL_MAX];      /* That of --proxy, or empty. */
    struct proxy proxy; /* That one, or the stored one. Its port is 0 if there is neither. */
    const struct document *proxy_from; /* The stored uplink that has it, or NULL. */
    struct join_request request;
    struct cli_redeemed redeemed;
};

static enum err parse(struct joiner *joiner, const char *name, struct slice body)
{
    yaml_config_free(joiner->yaml);
    joiner->uplink = (struct uplink_document){0};
    joiner->yaml = yaml_config_new();
    if (joiner->yaml == NULL)
        return err_set(ERR_NO_MEMORY, "out of memory");
    return uplink_document_parse(joiner->yaml, name, body, &joiner->uplink);
}

static const char *name_of(const struct joiner *joiner)
{
    return joiner->name + strlen(UPLINK_DOCUMENT_PREFIX);
}

/* An invitation names only a database. An uplink that an operator has pointed at one of its
 * retention policies must stay there, or its rows would overwrite those of the default policy.
 * Returns the uplink's `into`, or NULL if that is in another database. */
static const char *into_within(const struct uplink_document *uplink, const char *database)
{
    const char *into = uplink->keys.into != NULL ? uplink->keys.into : uplink->keys.database;

    return strcmp(into, database) == 0 || slice_is(policy_owner(slice_from_text(into)), database)
               ? into
               : NULL;
}

/* ---- The proxy ----------------------------------------------------------------------------- */

static bool has_login(const struct joiner *joiner)
{
    return strchr(joiner->proxy_url, '@') != NULL;
}

/* Put a password that is typed, or is on standard input, into the URL. */
static enum err add_password(struct joiner *joiner, const char *given)
{
    const char *at = strrchr(given, '@');
    char line[PROXY_URL_MAX / 4], *out = joiner->proxy_url + (at - given);
    char *password =
        isatty(STDIN_FILENO) ? getpass("The proxy's password: ") : fgets(line, sizeof line, stdin);
    size_t size = password != NULL ? strcspn(password, "\r\n") : 0;

    if (size == 0 || strlen(given) + 3 * size + 1 >= PROXY_URL_MAX)
        return err_set(ERR_INVALID, "expected the user's password on standard input");
    *out++ = ':';
    for (size_t i = 0; i < size; i++)
        out += snprintf(out, sizeof "%FF", isalnum((unsigned char)password[i]) ? "%c" : "%%%02X",
                        (unsigned char)password[i]);
    memcpy(out, at, strlen(at) + 1);
    explicit_bzero(password, size);
    return proxy_parse(slice_from_text(joiner->proxy_url), &joiner->proxy);
}

static enum err take_proxy(struct joiner *joiner, const char *argument)
{
    enum err err = proxy_parse(slice_from_text(argument), &joiner->proxy);

    (void)snprintf(joiner->proxy_url, sizeof joiner->proxy_url, "%s", argument);
    if (err == ERR_OK && has_login(joiner) && !joiner->proxy.has_password)
        err = add_password(joiner, argument);
    memset((char *)(uintptr_t)argument, 'x', strlen(argument)); /* Other users can see it. */
    return err;
}

/* Only a gateway can read a secret, so this needs one on this machine. */
static enum err take_stored_proxy(struct joiner *joiner)
{
    struct uplink_config config;
    enum err err;

    if (joiner->uplink.proxy != NULL)
        return proxy_parse(slice_from_text(joiner->uplink.proxy), &joiner->proxy);
    err = uplink_stored_fetch(joiner->yaml, UPLINK_CONFIG_PATH, joiner->uplink.name, &config);
    if (err == ERR_OK) {
        err = proxy_parse(slice_from_text(config.target.proxy != NULL ? config.target.proxy : ""),
                          &joiner->proxy);
        uplink_stored_erase(&config);
    }
    return err == ERR_OK
               ? ERR_OK
               : err_set(ERR_INVALID,
                         "the uplink %s has a proxy with a login, which only a gateway can read; "
                         "run the command with sudo on a gateway's machine, or add --proxy",
                         joiner->uplink.name);
}

/* A new invitation takes the way of the uplink that it replaces, or of another to that address. */
static enum err find_proxy(struct joiner *joiner)
{
    const struct documents *all = &joiner->stored.documents;
    const struct uplink_document *old = &joiner->uplink;

    for (uint32_t i = 0; i < all->count; i++) {
        const struct document *at = &all->items[i];

        if (parse(joiner, at->name, document_body(at)) == ERR_OK &&
            (joiner->predecessor != NULL ? at == joiner->predecessor
                                         : strcmp(old->to, joiner->to) == 0) &&
            (old->proxy != NULL || old->proxy_secret[0] != '\0')) {
            joiner->proxy_from = at;
            return take_stored_proxy(joiner);
        }
    }
    return ERR_OK;
}

/* A password that nothing uses any more must not stay. The uplink works even if this fails. */
static void drop_old_proxy(struct joiner *joiner, const char *secret)
{
    struct config_edit edit = {{.name = slice_from_text(secret), .drop = true}, CONFIG_ANY_BASE};
    struct config_outcome outcome;

    if (secret[0] != '\0' && strcmp(secret, joiner->uplink.proxy_secret) != 0 &&
        strcmp(secret, joiner->uplink.secret) != 0 &&
        !uplink_document_shares(&joiner->stored.documents, joiner->predecessor, secret) &&
        client_config_change(joiner->m, &edit, 1, 0, &outcome) != ERR_OK)
        (void)cli_error("join", 0, "warning: %s is unused, but remains: %s", secret, err_detail());
}

/* A repeat stores nothing. A secret cannot be read back, so it is not compared. */
static enum err check_stored_proxy(const struct joiner *joiner)
{
    const struct uplink_document *old = &joiner->uplink;

    if (joiner->proxy_url[0] == '\0' || (has_login(joiner) && old->proxy_secret[0] != '\0') ||
        (old->proxy != NULL && strcmp(old->proxy, joiner->proxy_url) == 0))
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "%s has used this invitation without this proxy; set its key `proxy` with "
                   "millrace config get and put",
                   joiner->name);
}

/* ---- Checking this site -------------------------------------------------------------------- */

static enum err check_site(struct joiner *joiner)
{
    const char *home = getenv("HOME");
    json_t *status = NULL;
    enum err err = cli_uplink_stored_site(joiner->m, &status);
    uint64_t id = strtoull(cli_json_string(json_object_get(status, "site"), "site_id"), NULL, 16);
    bool is_managed = cli_json_flag(json_object_get(status, "tls"), "managed");

    json_decref(status);
    if (err != ERR_OK)
        return err;
    if (cli_uplink_is_withheld(joiner->m)) /* The center would revoke the original's token. */
        return err_set(ERR_INVALID, RESTORE_RECORD_REFUSAL);
    if (id == joiner->token->site.id)
        return err_set(ERR_INVALID, "this site is the center that made the token; run the command "
                                    "at the site that is to send");
    if (!is_managed)
        return err_set(ERR_INVALID, "only a site that millrace init has made can store an uplink; "
                                    "run that first, or list the uplink in gateway.yaml");
    if (home == NULL || home[0] != '/' ||
        snprintf(joiner->pending, PATH_MAX, "%s/.config/millrace/uplink-%016" PRIx64 "-%s.joining",
                 home, id, cli_redeem_id(joiner->token).text) >= PATH_MAX)
        return err_set(ERR_INVALID, "set HOME to a folder, in which the command keeps its token");
    return client_config_read(joiner->m, UPLINK_DOCUMENT_PREFIX, false, &joiner->stored);
}

static enum err check_database(struct joiner *joiner)
{
    bool exists = false;
    enum err err = client_policy_resolve(joiner->m, joiner->database, &joiner->storage);

    if (err == ERR_OK)
        err = cli_uplink_stored_has_database(joiner->m, joiner->storage.text, &exists);
    /* The audit trail is in no list of databases. */
    if (err == ERR_OK && !exists && !audit_key_is_storage(policy_storage_name(&joiner->storage)))
        return err_set(ERR_NOT_FOUND,
                       "this site has no database %s; correct --db, or run millrace db create",
                       joiner->database);
    return err;
}

/* A gateway that has just started, or whose site has a new leader, needs a moment to be seen. */
static enum err check_gateway(const struct joiner *joiner)
{
    uint32_t wait_ms =
        joiner->timeout_ms < CONFIG_GATEWAY_SEEN_MS ? joiner->timeout_ms : CONFIG_GATEWAY_SEEN_MS;
    uint64_t end_ms = clk_coarse_ms() + wait_ms;
    bool runs = false;
    enum err err;

    while ((err = client_config_has_gateway(joiner->m, &runs)) == ERR_OK && !runs) {
        if (clk_coarse_ms() >= end_ms)
            return err_set(ERR_NOT_FOUND,
                           "no gateway runs at this site; install millrace-gateway on a node, and "
                           "run sudo millrace join there without a token");
        cli_sleep_ms(PAUSE_MS);
    }
    return err;
}

/* Look for the uplink that an earlier run with this invitation has stored. */
static enum err find_repeat(struct joiner *joiner, bool *ret_found)
{
    const struct documents *all = &joiner->stored.documents;

    for (uint32_t i = 0; i < all->count; i++) {
        const struct document *at = &all->items[i];

        if (parse(joiner, at->name, document_body(at)) != ERR_OK ||
            strcmp(joiner->uplink.invitation, cli_redeem_id(joiner->token).text) != 0)
            continue;
        memcpy(joiner->name, at->name, sizeof joiner->name);
        *ret_found = true;
        if (strcmp(joiner->uplink.keys.database, joiner->database) == 0 &&
            (joiner->chosen_name == NULL || strcmp(joiner->chosen_name, name_of(joiner)) == 0))
            return check_stored_proxy(joiner);
    }
    return !*ret_found
               ? ERR_OK
               : err_set(ERR_INVALID,
                         "%s has used this invitation for another database, or under another name",
                         joiner->name);
}

/* Two centers may have the same name, so an uplink is replaced unasked only if it evidently leads
 * to this one. `ca` is NULL before the center has responded. */
static enum err choose_name(struct joiner *joiner, const char *name, const char *ca)
{
    const struct uplink_document *old = &joiner->uplink;
    enum err err = uplink_keys_check_name(name);

    (void)snprintf(joiner->name, sizeof joiner->name, UPLINK_DOCUMENT_PREFIX "%.*s",
                   (int)UPLINK_NAME_MAX, name);
    if (err != ERR_OK || documents_check_name(slice_from_text(joiner->name)) != ERR_OK)
        return err_wrap(ERR_INVALID, "choose another --name");
    if (text_has_suffix(name, UPLINK_DOCUMENT_PROXY)) /* Its token would replace another's proxy. */
        return err_set(ERR_INVALID, "choose a --name that does not end in " UPLINK_DOCUMENT_PROXY);
    joiner->predecessor = documents_find(&joiner->stored.documents, slice_from_text(joiner->name));
    if (joiner->predecessor == NULL && joiner->stored.documents.count >= UPLINKS_MAX)
        return err_set(ERR_LIMIT, "a site stores at most %d uplinks", UPLINKS_MAX);
    if (joiner->predecessor == NULL)
        return ERR_OK;
    err = parse(joiner, joiner->name, document_body(joiner->predecessor));
    if (err == ERR_OK && strcmp(old->keys.database, joiner->database) != 0)
        return err_set(ERR_INVALID, "the uplink %s sends %s; run the command with another --name",
                       name, old->keys.database);
    if (err == ERR_OK && joiner->chosen_name == NULL && strcmp(old->to, joiner->to) != 0 &&
        strcmp(old->ca, ca) != 0)
        return err_set(ERR_INVALID,
                       "the uplink %s leads to %s; run the command with --name %s to replace it, "
                       "or with another --name to keep both",
                       name, old->to, name);
    return err;
}

/* Whether an uplink stores its rows where the invitation's would: with its database and tag. */
static bool has_same_rows(const struct uplink_document *uplink,
                          const struct join_response *response)
{
    char tag[sizeof "site=" + ACCESS_NAME_MAX];

    (void)snprintf(tag, sizeof tag, "site=%s", response->client);
    return into_within(uplink, response->database) != NULL && uplink->keys.tag != NULL &&
           strcmp(uplink->keys.tag, tag) == 0;
}

/* A center that was restored has a new name. A second uplink to it would compete with the stored
 * one, whose token the join has just ended, so the stored one keeps its name. */
static enum err choose_default_name(struct joiner *joiner, const struct join_response *response)
{
    const struct documents *all = &joiner->stored.documents;
    const struct uplink_document *old = &joiner->uplink;
    enum err err;

    for (uint32_t i = 0; i < all->count; i++) {
        const struct document *at = &all->items[i];

        if (parse(joiner, at->name, document_body(at)) != ERR_OK ||
            strcmp(old->keys.database, joiner->database) != 0 || !has_same_rows(old, response))
            continue;
        /* Any other CA may also sign for another center. */
        if (strcmp(old->to, joiner->to) == 0 ||
            (strcmp(old->ca, response->ca) == 0 &&
             strstr(old->center, "//" SITE_CA_DOMAIN "/") != NULL))
            return choose_name(joiner, at->name + strlen(UPLINK_DOCUMENT_PREFIX), response->ca);
    }
    err = choose_name(joiner, response->cluster_id, response->ca);
    if (err == ERR_OK && joiner->predecessor != NULL && !has_same_rows(old, response))
        return err_set(ERR_INVALID,
                       "the uplink %s has another `into` or `tag`; run the command with --name %s "
                       "to replace it, or with another --name to keep both",
                       name_of(joiner), name_of(joiner));
    return err;
}

/* ---- Joining ------------------------------------------------------------------------------- */

static enum err redeem(struct joiner *joiner)
{
    char *token = joiner->request.token;
    enum err err = cli_private_file_read(joiner->pending, token, sizeof joiner->request.token);
    bool is_new = err == ERR_NOT_FOUND;

    if (is_new && (err = token_make(token)) == ERR_OK)
        err = cli_private_file_write(joiner->pending, token);
    if (err != ERR_OK)
        return err;
    err = cli_redeem_through(joiner->proxy.port != 0 ? &joiner->proxy : NULL, joiner->token,
                             &joiner->request, joiner->timeout_ms, &joiner->redeemed);
    if (err != ERR_OK && err != ERR_TIMEOUT && is_new)
        (void)unlink(joiner->pending);
    return err;
}

static void put_key(struct bytes *out, const char *key, struct slice value)
{
    bytes_put_text(out, key);
    bytes_put_text(out, ": ");
    yaml_flow_put_text(value, out);
    bytes_put_u8(out, '\n');
}

/* A new invitation keeps what an operator has tuned. */
static enum err put_tuning(const struct joiner *joiner, struct bytes *out)
{
    static const char *const keys[] = {"deletes", "tables", "every", "bytes_per_second"};
    enum err err = ERR_OK;

    /* The default is spelled out, since a gateway of release 0.14.0 has another one. */
    if (joiner->predecessor == NULL) {
        bytes_put_text(out, "deletes: forward-except-pruning\n");
        return ERR_OK;
    }
    for (size_t i = 0; i < sizeof keys / sizeof *keys && err == ERR_OK; i++) {
        struct yaml_value value = yaml_config_get(joiner->uplink.root, keys[i]);

        if (!yaml_config_has(value))
            continue;
        bytes_put_text(out, keys[i]);
        bytes_put_text(out, ": ");
        err = yaml_flow_put(value.node, DOCUMENT_SIZE_MAX, out);
        bytes_put_u8(out, '\n');
    }
    return err;
}

/* That of --proxy, or else the one that was used, or that the predecessor has. */
static enum err put_proxy(struct joiner *joiner, struct bytes *out)
{
    const struct document *from =
        joiner->proxy_from != NULL ? joiner->proxy_from : joiner->predecessor;
    const struct uplink_document *old = &joiner->uplink;
    enum err err;

    if (has_login(joiner)) {
        bytes_put_text(out, "proxy: {secret: " UPLINK_DOCUMENT_SECRET);
        bytes_put_text(out, name_of(joiner));
        bytes_put_text(out, UPLINK_DOCUMENT_PROXY "}\n");
    } else if (joiner->proxy_url[0] != '\0') {
        put_key(out, "proxy", slice_from_text(joiner->proxy_url));
    }
    if (joiner->proxy_url[0] != '\0' || from == NULL)
        return ERR_OK;
    err = parse(joiner, from->name, document_body(from));
    if (err != ERR_OK || (old->proxy == NULL && old->proxy_secret[0] == '\0'))
        return err;
    bytes_put_text(out, "proxy: ");
    err = yaml_flow_put(yaml_config_get(old->root, "proxy").node, DOCUMENT_SIZE_MAX, out);
    bytes_put_u8(out, '\n');
    return err;
}

static enum err put_document(struct joiner *joiner, struct bytes *out)
{
    const struct join_response *response = &joiner->redeemed.response;
    const struct identity *node = &joiner->redeemed.node;
    const char *into =
        joiner->predecessor != NULL ? into_within(&joiner->uplink, response->database) : NULL;
    char tag[sizeof "site=" + ACCESS_NAME_MAX];
    enum err err;

    (void)snprintf(tag, sizeof tag, "site=%s", response->client);
    put_key(out, "database", slice_from_text(joiner->database));
    put_key(out, "to", slice_from_text(joiner->to));
    put_key(out, "into", slice_from_text(into != NULL ? into : response->database));
    put_key(out, "tag", slice_from_text(tag));
    err = put_tuning(joiner, out);
    bytes_put_text(out, "token: {secret: " UPLINK_DOCUMENT_SECRET);
    bytes_put_text(out, name_of(joiner));
    bytes_put_text(out, "}\n");
    if (err == ERR_OK)
        err = put_proxy(joiner, out);
    put_key(out, "invitation", slice_from_text(cli_redeem_id(joiner->token).text));
    put_key(out, "center", (struct slice){node->uri, node->site_at + node->site_size});
    bytes_put_text(out, "ca: |\n  ");
    for (const char *at = response->ca; *at != '\0'; at++) {
        bytes_put_u8(out, (uint8_t)*at);
        if (*at == '\n' && at[1] != '\0')
            bytes_put_text(out, "  ");
    }
    return err == ERR_OK && out->failed ? err_set(ERR_NO_MEMORY, "out of memory") : err;
}

static enum err read_record(const struct joiner *joiner, struct uplink_record *ret_record)
{
    struct registry_request request = {.op = REGISTRY_GET,
                                       .database = policy_storage_name(&joiner->storage),
                                       .name = slice_from_text(name_of(joiner))};
    struct bytes response = {0};
    struct registry_view view;
    enum err err = uplink_record_call(joiner->m, &request, &response);

    if (err == ERR_OK)
        err = registry_wire_get_view(bytes_text(&response), &view);
    if (err == ERR_OK)
        err = uplink_record_read(view.state, ret_record);
    bytes_fini(&response);
    return err;
}

static enum err store(struct joiner *joiner)
{
    struct config_outcome outcome = {0};
    struct uplink_record record = {0};
    struct bytes text = {0};
    const struct document *old = joiner->predecessor;
    enum err err = old != NULL ? parse(joiner, old->name, document_body(old)) : ERR_OK;
    char old_proxy[DOCUMENT_NAME_MAX + 1] = "";
    struct config_edit edits[] = {
        {{.name = slice_from_text(joiner->name)}, old != NULL ? old->version : 0},
        {{.body = slice_from_text(joiner->request.token)}, CONFIG_ANY_BASE},
        {{.body = slice_from_text(joiner->proxy_url)}, CONFIG_ANY_BASE}};

    if (old != NULL)
        memcpy(old_proxy, joiner->uplink.proxy_secret, sizeof old_proxy);
    if (err == ERR_OK)
        err = put_document(joiner, &text);
    if (err == ERR_OK)
        err = parse(joiner, joiner->name, bytes_text(&text));
    edits[0].edit.body = bytes_text(&text);
    edits[1].edit.name = slice_from_text(joiner->uplink.secret);
    edits[2].edit.name = slice_from_text(joiner->uplink.proxy_secret);
    if (err == ERR_OK)
        err = read_record(joiner, &record);
    joiner->claims = record.counter;
    cli_changes_note();
    if (err == ERR_OK)
        err = client_config_change(joiner->m, edits, has_login(joiner) ? 3 : 2, 0, &outcome);
    if (err == ERR_OK && outcome.result == CONFIG_CONFLICT)
        err = err_set(ERR_SEQUENCE, "somebody else has changed %s", joiner->name);
    if (err == ERR_OK)
        drop_old_proxy(joiner, old_proxy);
    bytes_fini(&text);
    return err == ERR_OK ? ERR_OK
                         : err_wrap(err, "the center has admitted this site; to finish, run the "
                                         "same command again");
}

static enum err join(struct joiner *joiner)
{
    const struct join_response *response = &joiner->redeemed.response;
    bool is_repeat = false;
    enum err err = check_site(joiner);

    if (err == ERR_OK)
        err = check_database(joiner);
    if (err == ERR_OK)
        err = check_gateway(joiner);
    if (err == ERR_OK)
        err = find_repeat(joiner, &is_repeat);
    if (err != ERR_OK || is_repeat)
        return err;
    if (joiner->chosen_name != NULL)
        err = choose_name(joiner, joiner->chosen_name, NULL);
    if (err == ERR_OK && joiner->proxy_url[0] == '\0')
        err = find_proxy(joiner);
    if (err == ERR_OK)
        err = redeem(joiner);
    if (err == ERR_OK && joiner->chosen_name == NULL)
        err = choose_default_name(joiner, response);
    return err == ERR_OK ? store(joiner) : err;
}

/* ---- Waiting ------------------------------------------------------------------------------- */

/* A gateway reports before it has connected, and the report may be that of a predecessor. Only a
 * new claim that the center has accepted shows that this uplink works. */
static enum err check_flow(const struct joiner *joiner)
{
    struct uplink_record record = {0};
    json_t *uplinks = NULL;
    const json_t *own;
    enum err err = read_record(joiner, &record);

    if (err == ERR_OK)
        err = cli_uplink_list(joiner->m, policy_storage_name(&joiner->storage), &uplinks);
    if (err != ERR_OK)
        return err;
    own = cli_uplink_stored_find(uplinks, name_of(joiner), joiner->storage.text);
    if (cli_json_string(own, "error")[0] != '\0')
        err = err_set(ERR_BUSY, "%s", cli_json_string(own, "error"));
    else if (cli_json_string(own, "sender")[0] == '\0')
        err = err_set(ERR_BUSY, "no gateway has started it; see the log of millrace-gateway");
    else if (!record.accepted || record.counter <= joiner->claims)
        err = err_set(ERR_BUSY, "the center has not responded to the gateway");
    json_decref(uplinks);
    return err;
}

static int wait_for_flow(const struct joiner *joiner)
{
    const struct uplink_keys *keys = &joiner->uplink.keys;
    uint64_t end_ms = clk_coarse_ms() + joiner->timeout_ms;

    while (check_flow(joiner) != ERR_OK) {
        if (clk_coarse_ms() >= end_ms)
            return cli_error("join", CLI_FAILED,
                             "the uplink %s is stored, and gateways keep trying it, but: %s",
                             name_of(joiner), err_detail());
        cli_sleep_ms(PAUSE_MS);
    }
    printf("Uplink %s is sending %s to %s%s%s.\n", name_of(joiner), keys->database,
           keys->into != NULL ? keys->into : keys->database,
           keys->tag != NULL ? ", with the tag " : "", keys->tag != NULL ? keys->tag : "");
    return CLI_OK;
}

static int run(struct joiner *joiner)
{
    enum err err = join(joiner);

    if (err != ERR_OK)
        return cli_error("join", err == ERR_IO || err == ERR_TIMEOUT ? CLI_UNREACHABLE : CLI_FAILED,
                         "%s", err_detail());
    (void)unlink(joiner->pending);
    return wait_for_flow(joiner);
}

int cli_join_uplink(const struct invitation_token *token,
                    const struct cli_join_uplink_options *options, uint32_t timeout_ms)
{
    static struct joiner joiner; /* It is large. */
    struct millrace_options connect = options->connect;
    int code;

    if (connect.database == NULL)
        return cli_usage("join", "this invitation is from a center; name the database to send "
                                 "with --db");
    if (options->proxy != NULL && take_proxy(&joiner, options->proxy) != ERR_OK)
        return cli_usage("join", "--proxy: %s", err_detail());
    joiner.token = token;
    joiner.database = connect.database;
    joiner.chosen_name = options->name;
    joiner.timeout_ms = timeout_ms;
    cli_redeem_format_nodes(token, joiner.to);
    connect.timeout_ms = SITE_TIMEOUT_MS;
    code = cli_open("join", &connect, &joiner.m);
    if (code == CLI_OK)
        code = run(&joiner);
    millrace_close(joiner.m);
    yaml_config_free(joiner.yaml);
    documents_fini(&joiner.stored.documents);
    explicit_bzero(&joiner, sizeof joiner);
    return code;
}

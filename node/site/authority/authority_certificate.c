/*
 * authority_certificate.c - signs the certificates of a managed node, in memory.
 *
 * The inputs are gathered every few seconds, and compared with those of the certificates in use. So
 * no event has to announce a new address, a new day or a step of the clock.
 */
#include <inttypes.h>
#include <string.h>

#include "client/common/net/local_names.h"
#include "client/common/net/name_list.h"
#include "client/common/net/tls.h"
#include "node/site/authority/authority_internal.h"
#include "storage/base/log_line.h"

/* A dated certificate begins this long before its day, for clients whose clocks are behind. */
enum { DAY_S = 24 * 60 * 60, EARLY_S = 60 * 60, LINE_MS = 60000 };

struct inputs {
    struct slice ca; /* Borrowed. Empty: the node cannot serve clients. */
    /* Lists of names, each with a NUL: the node's address in the site, those of its machine, and
     * all that its certificate has. */
    struct bytes host, local_names, names;
    struct bytes client_cas;
    int64_t begins_s, ends_s; /* Of the dated certificate; both 0: there is none. */
    struct err_note not_ready, client_ca_problem;
};

/* ---- The inputs ---------------------------------------------------------------------------- */

static enum err check_ca(const struct authority *authority, struct slice ca)
{
    const struct buf *used = authority->ca;

    if (authority->cannot_found.code != ERR_OK)
        return err_set(ERR_UNAVAILABLE, "%s", authority->cannot_found.detail);
    if (authority->is_founding)
        return err_set(ERR_UNAVAILABLE, "this node is founding the managed site");
    if (ca.size == 0 && members_version(&authority->node->members) == 0)
        return err_set(ERR_UNAVAILABLE,
                       "this node has lost the site map, and so trusts no peer; stop it, run "
                       "millrace cluster invite --replace %" PRIu64
                       " on another node, and millrace join here",
                       authority->node->server);
    if (ca.size == 0)
        return err_set(ERR_UNAVAILABLE, "this node has not received the site's CA yet");
    if ((used != NULL && slice_equal(ca, (struct slice){(const char *)used->bytes, used->size})) ||
        site_ca_check_key(&authority->keyring.site_key, ca) == ERR_OK)
        return ERR_OK;
    (void)err_set(ERR_UNAVAILABLE,
                  "%s; copy " KEYRING_FOLDER "/site.key from another node, and "
                  "restart this one",
                  err_detail());
    log_every(LINE_MS, LOG_ERROR, "%s", err_detail());
    return ERR_UNAVAILABLE;
}

static void gather_names(const struct authority *authority, struct inputs *inputs)
{
    const struct node *node = authority->node;
    const struct site_node *mapped = site_map_node(members_lock(&node->members), node->server);
    struct site_node configured;

    bytes_put_text(&inputs->host, mapped != NULL ? mapped->host : "");
    members_unlock(&node->members);
    local_names_put(&inputs->local_names);
    name_list_put(&inputs->names, bytes_text(&inputs->host));
    if (members_node(&node->members, node->server, &configured))
        name_list_put(&inputs->names, slice_from_text(configured.host));
    name_list_put(&inputs->names, slice_from_text(authority->names));
    name_list_put(&inputs->names, bytes_text(&inputs->local_names));
    bytes_put_u8(&inputs->host, '\0');
    bytes_put_u8(&inputs->local_names, '\0');
    bytes_put_u8(&inputs->names, '\0');
    inputs->names.failed |= inputs->host.failed || inputs->local_names.failed;
}

/* A CA that cannot be used only locks its own clients out, so the others are still gathered. */
static void gather_client_cas(const struct authority *authority, struct inputs *inputs)
{
    struct slice name;

    for (const char *list = authority->client_ca; name_list_next(&list, &name);) {
        struct bytes pem = {0};

        if (authority_secret(authority->node, name, &pem) == ERR_OK &&
            tls_keys_check_client_cas(bytes_slice(&pem)) == ERR_OK) {
            bytes_put(&inputs->client_cas, pem.data, pem.size);
            bytes_put_u8(&inputs->client_cas, '\n');
        } else {
            err_save(&inputs->client_ca_problem,
                     err_wrap(ERR_INVALID, "tls.client_ca: %.*s is not in use", (int)name.size,
                              name.data));
        }
        bytes_wipe(&pem);
    }
}

static void gather(const struct authority *authority, struct inputs *inputs)
{
    int64_t now_s = clk_wall_ns() / NS_PER_S;

    gather_names(authority, inputs);
    err_save(&inputs->not_ready, check_ca(authority, authority_stored_ca(authority)));
    if (inputs->not_ready.code != ERR_OK)
        return;
    inputs->ca = authority_stored_ca(authority);
    gather_client_cas(authority, inputs);
    if (authority->lifetime_ms != 0 && authority->is_clock_confirmed) {
        inputs->begins_s = now_s - now_s % DAY_S - EARLY_S;
        inputs->ends_s = inputs->begins_s + (int64_t)(authority->lifetime_ms / 1000) - 1;
    }
}

static void encode(const struct authority *authority, const struct inputs *inputs,
                   struct bytes *out)
{
    if (inputs->ca.size > 0)
        authority_choice_put_inputs(authority, out);
    bytes_put_slice(out, inputs->ca);
    bytes_put_slice(out, bytes_text(&inputs->names));
    bytes_put_slice(out, bytes_text(&inputs->client_cas));
    bytes_put_u64(out, (uint64_t)inputs->begins_s);
    bytes_put_u64(out, (uint64_t)inputs->ends_s);
    out->failed |= inputs->names.failed || inputs->client_cas.failed;
}

/* ---- Signing ------------------------------------------------------------------------------- */

static enum err make_keys(const struct authority *authority, const struct inputs *inputs,
                          struct authority_choice_report *report, struct tls_keys **ret_keys)
{
    const struct site_key *key = &authority->keyring.site_key;
    struct site_ca_request request = {.node_key = bytes_slice(&authority->keyring.node_key),
                                      .site = authority->node->options.cluster.id,
                                      .node = authority->node->server,
                                      .names = (const char *)inputs->names.data};
    struct bytes chain = {0}, dated = {0};
    struct tls_choice *choice = NULL;
    enum err err = site_ca_issue(key, inputs->ca, &request, &chain);

    request.begins_s = inputs->begins_s;
    request.ends_s = inputs->ends_s;
    if (err == ERR_OK && request.ends_s != 0)
        err = site_ca_issue(key, inputs->ca, &request, &dated);
    if (err == ERR_OK && inputs->ca.size > 0)
        err = authority_choice_make(
            authority,
            &(struct authority_choice_request){request, (const char *)inputs->host.data,
                                               (const char *)inputs->local_names.data},
            report, &choice);
    if (err == ERR_OK)
        err = tls_keys_make(&(struct tls_managed){.key = request.node_key,
                                                  .chain = bytes_slice(&chain),
                                                  .dated = bytes_slice(&dated),
                                                  .client_cas = bytes_slice(&inputs->client_cas),
                                                  .choice = choice},
                            ret_keys);
    bytes_fini(&dated);
    bytes_fini(&chain);
    return err;
}

static enum err sign(struct authority *authority, const struct inputs *inputs)
{
    struct node *node = authority->node;
    struct tls_keys *keys = NULL;
    struct authority_choice_report report = {0};
    enum err err = make_keys(authority, inputs, &report, &keys);

    if (err != ERR_OK)
        return err;
    (void)pthread_mutex_lock(&authority->lock);
    authority->report = report;
    (void)pthread_mutex_unlock(&authority->lock);
    if (node->tls == NULL)
        return tls_new_with(keys, &node->tls);
    if (inputs->ca.size > 0)
        log_info("signed certificate %s for %s%s", keys->serial, keys->own.uri,
                 keys->dated != NULL ? ", and a dated one for HTTP" : "");
    tls_replace(node->tls, keys);
    return ERR_OK;
}

static void publish(struct authority *authority, const struct inputs *inputs)
{
    const struct document *ca = inputs->ca.size == 0
                                    ? NULL
                                    : documents_find(&meta_state(authority->node->meta)->documents,
                                                     slice_from_text(SITE_CA_DOCUMENT));

    if (inputs->client_ca_problem.code != ERR_OK)
        log_every(LINE_MS, LOG_WARN, "%s", inputs->client_ca_problem.detail);
    (void)pthread_mutex_lock(&authority->lock);
    buf_unref(authority->ca);
    authority->ca = ca == NULL ? NULL : buf_ref(ca->body);
    authority->not_ready = inputs->not_ready;
    authority->founding_failed = authority->cannot_found.code != ERR_OK;
    authority->client_ca_problem = inputs->client_ca_problem;
    (void)pthread_mutex_unlock(&authority->lock);
}

enum err authority_certificate_refresh(struct authority *authority)
{
    struct inputs inputs = {0};
    struct bytes encoded = {0};
    enum err err = ERR_OK;

    gather(authority, &inputs);
    encode(authority, &inputs, &encoded);
    if (encoded.failed)
        err = err_set(ERR_NO_MEMORY, "the node's certificate");
    else if (!slice_equal(bytes_text(&encoded), bytes_text(&authority->inputs)))
        err = sign(authority, &inputs);
    if (err == ERR_OK) {
        publish(authority, &inputs);
        bytes_fini(&authority->inputs);
        authority->inputs = encoded;
    } else {
        bytes_fini(&encoded);
    }
    bytes_fini(&inputs.client_cas);
    bytes_fini(&inputs.names);
    bytes_fini(&inputs.local_names);
    bytes_fini(&inputs.host);
    return err;
}

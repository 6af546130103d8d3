#include "node/site/authority/authority.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/common/net/tls_time.h"
#include "node/cluster/repair/state/map_file.h"
#include "node/site/authority/authority_internal.h"
#include "storage/base/log_line.h"
#include "storage/text/quote.h"

enum { REFRESH_MS = 5000, LINE_MS = 60000 };

static enum err not_managed(const char *what)
{
    return err_set(ERR_INVALID, "only a site that millrace init has set up has %s", what);
}

/* ---- Documents ----------------------------------------------------------------------------- */

static const struct documents *documents_of(const struct node *node)
{
    return &meta_state(node->meta)->documents;
}

static const struct document *find_ca(const struct node *node)
{
    return node->meta == NULL
               ? NULL
               : documents_find(documents_of(node), slice_from_text(SITE_CA_DOCUMENT));
}

struct slice authority_stored_ca(const struct authority *authority)
{
    const struct document *ca = find_ca(authority->node);

    return ca == NULL ? (struct slice){0} : document_body(ca);
}

static void add_edit(struct authority_edits *edits, struct document_edit edit)
{
    if (ARRAY_GROW(edits->list, edits->capacity, edits->count, 8))
        edits->list[edits->count++] = edit;
    else
        edits->failed = true;
}

void authority_put(struct authority_edits *edits, const char *name, struct slice body)
{
    add_edit(edits, (struct document_edit){.name = slice_from_text(name), .body = body});
}

void authority_drop_all(struct authority_edits *edits, const struct authority *authority,
                        const char *prefix)
{
    uint32_t count;
    const struct document *all =
        documents_with_prefix(documents_of(authority->node), prefix, &count);

    for (uint32_t i = 0; i < count; i++)
        add_edit(edits, (struct document_edit){.name = slice_from_text(all[i].name), .drop = true});
}

enum err authority_commit(struct authority *authority, struct authority_edits *edits,
                          struct meta_change change, struct order_request *request)
{
    enum err err;

    change.edits = edits->list;
    change.edit_count = edits->count;
    err = edits->failed ? err_set(ERR_NO_MEMORY, "a change to the site")
                        : meta_service_commit(authority->node->meta, &change, request);
    free(edits->list);
    return err;
}

static void free_secrets(struct document *secrets, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        buf_unref(secrets[i].body);
    free(secrets);
}

/* Only worker 0 may read the meta group's state, so other threads get a copy of the list. */
static enum err publish_secrets(struct authority *authority)
{
    uint32_t count;
    const struct document *stored =
        documents_with_prefix(documents_of(authority->node), DOCUMENT_SECRETS, &count);
    struct document *secrets = calloc(count + 1, sizeof *secrets);

    if (secrets == NULL)
        return err_set(ERR_NO_MEMORY, "%" PRIu32 " secrets", count);
    for (uint32_t i = 0; i < count; i++) {
        secrets[i] = stored[i];
        (void)buf_ref(secrets[i].body);
    }
    (void)pthread_mutex_lock(&authority->lock);
    free_secrets(authority->secrets, authority->secret_count);
    authority->secrets = secrets;
    authority->secret_count = count;
    (void)pthread_mutex_unlock(&authority->lock);
    return ERR_OK;
}

static void refresh(struct authority *authority)
{
    authority->refresh_ms = worker_now_ms() + REFRESH_MS;
    authority->is_clock_confirmed = tls_time_is_confirmed();
    authority_found_update(authority);
    if (publish_secrets(authority) != ERR_OK || authority_certificate_refresh(authority) != ERR_OK)
        log_every(LINE_MS, LOG_ERROR, "failed to renew the node's certificate, and will retry: %s",
                  err_detail());
}

static void changed(struct meta_service *service)
{
    refresh(CONTAINER_OF(service, struct authority, service));
}

static enum err serve(struct meta_service *service, const struct service_call *call,
                      struct order_request *request)
{
    return authority_service_serve(CONTAINER_OF(service, struct authority, service), call, request);
}

/* ---- Start and stop ------------------------------------------------------------------------ */

static enum err unmanaged_error(const struct node *node, bool has_keys)
{
    return err_set(ERR_INVALID,
                   "%s belongs to a managed site, but there is no " OPTIONS_MEMBER_FILE
                   " beside the configuration file; %s",
                   node->options.node.data_dir,
                   has_keys ? "run millrace join to write it again"
                            : "after a restore, run millrace init");
}

enum err authority_removed_error(const struct node *node)
{
    return err_set(ERR_INVALID,
                   "node %" PRIu64 " was removed from the site, revoked or replaced; this process "
                   "is exiting. Disable its service, or run millrace join with a new invitation",
                   node->server);
}

/* A restore drops all keys from the map. If the operator has put the old keys/ back, it may hold
 * the last copy of site.key, and must not be erased. */
static enum err check_not_restored(const struct node *node, const struct site_map *map)
{
    if (site_map_has_keys(map) || !site_map_had_key(map, node->authority->keyring.node_hash))
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "%s/" KEYRING_FOLDER " is from before the restore; move it elsewhere, and run "
                   "millrace init --site-key with the site.key in it",
                   node->options.node.data_dir);
}

static enum err check_members_not_restored(const struct node *node)
{
    enum err err = check_not_restored(node, members_lock(&node->members));

    members_unlock(&node->members);
    return err;
}

/* A node may have been killed between saving the map that removes it and erasing its keys. */
static enum err check_not_removed(struct node *node, const uint8_t *key)
{
    struct site_map map;
    const struct site_node *own;

    if (map_file_load(node->disk, node->options.node.data_dir, &map) != ERR_OK)
        return ERR_OK;
    own = site_map_node(&map, node->server);
    if (key != NULL ? !site_map_had_key(&map, key)
                    : !site_map_has_keys(&map) || (own != NULL && site_map_node_has_key(own)))
        return ERR_OK;
    if (check_not_restored(node, &map) != ERR_OK)
        return ERR_INVALID;
    if (key != NULL && keyring_erase(node->options.node.data_dir) != ERR_OK)
        log_warn("failed to erase the node's keys: %s", err_detail());
    atomic_store(&node->barred, true);
    return authority_removed_error(node);
}

static enum err load_keys(struct node *node, struct keyring *keyring)
{
    enum err err = keyring_load(node->options.node.data_dir, keyring);

    if (err == ERR_OK)
        return check_not_removed(node, keyring->node_hash);
    if (err != ERR_NOT_FOUND && err != ERR_CORRUPT)
        return err;
    if (check_not_removed(node, NULL) != ERR_OK)
        return ERR_INVALID;
    return err_set(
        ERR_INVALID,
        "the keys in %s/" KEYRING_FOLDER " are %s. If the disk is not mounted, mount it. "
        "Otherwise run millrace cluster invite --replace %" PRIu64
        " on another node, and millrace join here",
        node->options.node.data_dir, err == ERR_CORRUPT ? "corrupt" : "missing", node->server);
}

static void take_settings(struct authority *authority, const struct options *options)
{
    memcpy(authority->names, options->tls.names, sizeof authority->names);
    memcpy(authority->client_ca, options->tls.client_ca, sizeof authority->client_ca);
    memcpy(authority->browser_names, options->tls.browser_names, sizeof authority->browser_names);
    memcpy(authority->server_cert, options->tls.server_cert, sizeof authority->server_cert);
    authority->lifetime_ms = options->tls.lifetime_ms;
}

enum err authority_open(struct node *node)
{
    struct authority *authority;
    enum err err;

    if (!node->options.tls.managed)
        return keyring_state(node->options.node.data_dir) == KEYRING_MEMBER
                   ? unmanaged_error(node, true)
                   : ERR_OK;
    authority = node->authority = calloc(1, sizeof *authority);
    if (authority == NULL)
        return err_set(ERR_NO_MEMORY, "the node's keys");
    authority->node = node;
    (void)pthread_mutex_init(&authority->lock, NULL);
    take_settings(authority, &node->options);
    err = load_keys(node, &authority->keyring);
    if (err != ERR_OK)
        return err;
    node->options.cluster.join = !authority->keyring.founds;
    return authority_certificate_refresh(authority);
}

enum err authority_take_first_map(struct node *node)
{
    const struct bytes *bytes =
        node->authority == NULL ? NULL : &node->authority->keyring.first_map;
    const struct site_node *own;
    struct site_map map;
    enum err err;

    if (bytes == NULL || bytes->size == 0)
        return ERR_OK;
    err = site_map_decode(bytes->data, bytes->size, &map);
    if (err != ERR_OK)
        return err_wrap(err, KEYRING_FOLDER "/first.map");
    own = site_map_node(&map, node->server);
    if (map.group_count != node->groups || own == NULL ||
        memcmp(own->key, node->authority->keyring.node_hash, sizeof own->key) != 0)
        return err_set(ERR_INVALID,
                       "node.id or cluster.shards is not what this node has joined with; run "
                       "millrace join to write " OPTIONS_MEMBER_FILE " again");
    (void)members_set_map(&node->members, &map);
    return ERR_OK;
}

/* A node that loses its map falls back on first.map, and would trust that key again. */
void authority_map_saved(const struct node *node, const struct site_map *map)
{
    struct slice bytes = node->authority == NULL ? (struct slice){0}
                                                 : bytes_slice(&node->authority->keyring.first_map);
    struct site_map first;
    bool has_former_key = false;

    if (bytes.size == 0 || site_map_decode(bytes.data, bytes.size, &first) != ERR_OK)
        return;
    for (uint32_t at = 0; at < first.node_count; at++)
        has_former_key |= site_map_had_key(map, first.nodes[at].key);
    if (has_former_key && keyring_drop_first_map(node->options.node.data_dir) != ERR_OK)
        log_warn("failed to remove " KEYRING_FOLDER "/first.map, which has a former key: %s",
                 err_detail());
}

/* The service of a node that is not managed. A process runs one node at a time. */
static struct {
    struct meta_service service;
    struct node *node;
} guard;

static enum err refuse(struct meta_service *service, const struct service_call *call,
                       struct order_request *request)
{
    (void)service;
    (void)call;
    (void)request;
    return not_managed("its own CA, and keys to revoke");
}

/* A backup may have the CA only in its log, which is applied after the start. */
static void stop_if_managed(struct meta_service *service)
{
    (void)service;
    if (find_ca(guard.node) == NULL || atomic_exchange(&guard.node->barred, true))
        return;
    (void)unmanaged_error(guard.node, false);
    log_error("%s", err_detail());
    (void)kill(getpid(), SIGTERM);
}

enum err authority_start(struct node *node)
{
    struct authority *authority = node->authority;

    if (authority == NULL) {
        guard.node = node;
        guard.service =
            (struct meta_service){.frame = FRAME_CA, .serve = refuse, .changed = stop_if_managed};
        meta_service_add(node->meta, &guard.service);
        return find_ca(node) == NULL ? ERR_OK : unmanaged_error(node, false);
    }
    if (check_members_not_restored(node) != ERR_OK || authority_clone_check(authority) != ERR_OK ||
        authority_found_start(authority) != ERR_OK)
        return ERR_INVALID;
    authority->service =
        (struct meta_service){.frame = FRAME_CA, .serve = serve, .changed = changed};
    meta_service_add(node->meta, &authority->service);
    refresh(authority);
    return ERR_OK;
}

static void tick(struct part *part, uint64_t now_ms)
{
    struct authority *authority = CONTAINER_OF(part, struct authority, part);

    authority_found_tick(authority);
    authority_service_tick(authority, now_ms);
    if (now_ms >= authority->refresh_ms || authority->is_clock_confirmed != tls_time_is_confirmed())
        refresh(authority);
}

enum err authority_open_part(struct worker *worker)
{
    static const struct part_ops ops = {.tick = tick};

    if (worker->number == 0 && worker->node->authority != NULL)
        part_add(&worker->parts, &worker->node->authority->part, &ops);
    return ERR_OK;
}

void authority_close(struct node *node)
{
    struct authority *authority = node->authority;

    if (authority == NULL)
        return;
    if (authority_has_lost_key(node) && check_members_not_restored(node) == ERR_OK &&
        keyring_erase(node->options.node.data_dir) != ERR_OK)
        log_warn("failed to erase the node's keys: %s", err_detail());
    free_secrets(authority->secrets, authority->secret_count);
    buf_unref(authority->ca);
    bytes_fini(&authority->inputs);
    keyring_fini(&authority->keyring);
    (void)pthread_mutex_destroy(&authority->lock);
    free(authority);
    node->authority = NULL;
}

/* ---- The node ------------------------------------------------------------------------------ */

void authority_configure(struct node *node, const struct options *options)
{
    if (node->authority == NULL)
        return;
    take_settings(node->authority, options);
    if (node->meta != NULL)
        refresh(node->authority);
}

static enum err restore_note(struct authority *authority, const struct err_note *note)
{
    enum err err;

    (void)pthread_mutex_lock(&authority->lock);
    err = note->code == ERR_OK ? ERR_OK : err_restore(note);
    (void)pthread_mutex_unlock(&authority->lock);
    return err;
}

enum err authority_check_ready(const struct node *node)
{
    return node->authority == NULL ? ERR_OK
                                   : restore_note(node->authority, &node->authority->not_ready);
}

enum err authority_check(const struct node *node)
{
    enum err err = authority_check_ready(node);

    if (err != ERR_OK || node->authority == NULL)
        return err;
    return restore_note(node->authority, &node->authority->client_ca_problem);
}

bool authority_founding_failed(const struct node *node)
{
    bool has_failed;

    if (node->authority == NULL)
        return false;
    (void)pthread_mutex_lock(&node->authority->lock);
    has_failed = node->authority->founding_failed;
    (void)pthread_mutex_unlock(&node->authority->lock);
    return has_failed;
}

bool authority_has_moved(const struct node *node)
{
    return node->authority != NULL && node->authority->has_moved;
}

bool authority_has_lost_key(const struct node *node)
{
    bool has_lost;

    if (node->authority == NULL)
        return false;
    has_lost = site_map_had_key(members_lock(&node->members), node->authority->keyring.node_hash);
    members_unlock(&node->members);
    return has_lost;
}

/* ---- The site ------------------------------------------------------------------------------ */

const struct site_key *authority_site_key(const struct node *node)
{
    return node->authority == NULL ? NULL : &node->authority->keyring.site_key;
}

static struct slice slice_of(const struct buf *buf)
{
    return (struct slice){(const char *)buf->bytes, buf->size};
}

enum err authority_ca(const struct node *node, struct site_ca_info *ret_info, struct bytes *pem)
{
    struct authority *authority = node->authority;
    struct buf *ca;
    enum err err;

    if (authority == NULL)
        return not_managed("its own CA");
    (void)pthread_mutex_lock(&authority->lock);
    ca = authority->ca == NULL ? NULL : buf_ref(authority->ca);
    err = ca == NULL ? err_restore(&authority->not_ready) : ERR_OK;
    (void)pthread_mutex_unlock(&authority->lock);
    if (ca == NULL)
        return err;
    err = site_ca_describe(slice_of(ca), ret_info);
    if (err == ERR_OK && pem != NULL)
        err = site_ca_put_pem(slice_of(ca), pem);
    buf_unref(ca);
    return err;
}

enum err authority_encrypt(const struct node *node, struct slice document, struct slice plain,
                           struct bytes *out)
{
    return node->authority == NULL
               ? not_managed("a key for secrets")
               : site_key_encrypt(authority_site_key(node), document, plain, out);
}

enum err authority_decrypt(const struct node *node, struct slice document, struct slice body,
                           struct bytes *ret_plain)
{
    return node->authority == NULL
               ? not_managed("a key for secrets")
               : site_key_decrypt(authority_site_key(node), document, body, ret_plain);
}

/* The result has a reference to its body, or none if there is no such secret. */
static struct document take_secret(struct authority *authority, struct slice name)
{
    struct document found = {0};

    (void)pthread_mutex_lock(&authority->lock);
    for (uint32_t i = 0; i < authority->secret_count && found.body == NULL; i++) {
        const struct document *secret = &authority->secrets[i];

        if (slice_equal(slice_from_text(secret->name + strlen(DOCUMENT_SECRETS)), name)) {
            found = *secret;
            (void)buf_ref(found.body);
        }
    }
    (void)pthread_mutex_unlock(&authority->lock);
    return found;
}

enum err authority_secret(const struct node *node, struct slice name, struct bytes *ret_plain)
{
    struct document secret =
        node->authority == NULL ? (struct document){0} : take_secret(node->authority, name);
    enum err err;

    if (secret.body == NULL)
        return err_set(ERR_NOT_FOUND, "the site has no " DOCUMENT_SECRETS "%s", quote(name).text);
    err = authority_decrypt(node, slice_from_text(secret.name), document_body(&secret), ret_plain);
    buf_unref(secret.body);
    return err;
}

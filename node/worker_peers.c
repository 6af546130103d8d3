#include "node/worker_peers.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/common/protocol/site_recovery.h"
#include "node/cluster/health/address_watch.h"
#include "node/cluster/membership/peer_map.h"
#include "node/cluster/repair/state/fixed_settings_file.h"
#include "node/cluster/repair/state/map_file.h"
#include "node/cluster/repair/state/membership_file.h"
#include "node/cluster/repair/state/rejoin.h"
#include "node/site/authority/authority.h"
#include "storage/base/log_line.h"

enum { RETRY_MS = 2000, LINE_MS = 60000 };

static_assert((int)SITE_MAP_SIZE_MAX <= (int)LINK_MAP_BYTES_MAX, "a map fits into its frame");
static_assert(MEMBERS_MAX - 1 <= (int)LINK_PEERS_MAX, "a link for each other member");

/* What the data directory has of the site map. It belongs to worker 0, except while `saving`, when
 * the other members belong to a job in the pool. */
struct saved_map {
    uint64_t version;  /* Of the last map that was saved, or did not need to be. */
    uint32_t digest;   /* map_file_digest() of the saved map; 0 if there is none. */
    uint64_t retry_ms; /* When to try again after a failure. */
    bool saving;
};

enum err worker_peers_open(struct node *node)
{
    node->saved_map = calloc(1, sizeof *node->saved_map);
    return node->saved_map != NULL ? ERR_OK : err_set(ERR_NO_MEMORY, "the node");
}

void worker_peers_close(struct node *node)
{
    free(node->saved_map);
}

/* ---- Stopping permanently -------------------------------------------------------------------- */

/* Stop the node, and log the reason from err_detail(). */
static void bar(struct node *node)
{
    if (atomic_exchange(&node->barred, true))
        return;
    log_error("%s", err_detail());
    (void)kill(getpid(), SIGTERM);
}

static enum err retired_error(const struct node *node)
{
    if (node->options.tls.managed)
        return authority_removed_error(node);
    return err_set(ERR_INVALID,
                   "node %" PRIu64 " was removed from the site; this process is exiting. Disable "
                   "its service. To use this machine again, give it a new node.id, an empty data "
                   "directory and "
                   "cluster.join: true",
                   node->server);
}

static void on_duplicate(void *ctx, uint64_t server, struct slice where)
{
    struct node *node = ((struct worker *)ctx)->node;

    (void)err_set(ERR_INVALID,
                  "node.id %" PRIu64 " is already running at %.*s, according to node %" PRIu64
                  "; this process is exiting. To move a node, stop it, %s",
                  node->server, (int)where.size, where.data, server,
                  node->options.tls.managed
                      ? "and move its data directory"
                      : "move its data directory, and update its address on all nodes");
    bar(node);
}

/* ---- The data directory -------------------------------------------------------------------- */

/* The data directory protects the site as long as it exists, so a failure is only logged. */
static void record_membership(const struct node *node, const struct site_map *map)
{
    if (membership_file_update(node->disk, &node->options, map) != ERR_OK &&
        !node->options.cluster.join)
        log_warn("failed to update node.membership_file; set cluster.join: true, so that this node "
                 "cannot found a second site if it loses its data directory: %s",
                 err_detail());
}

enum err worker_peers_recall_site(struct node *node)
{
    const char *path = node->options.node.membership_file;
    enum membership state = node->options.cluster.join
                                ? MEMBERSHIP_NONE
                                : membership_file_load(node->disk, &node->options);

    if (state == MEMBERSHIP_REMOVED) {
        atomic_store(&node->barred, true);
        return err_set(ERR_INVALID,
                       "node %" PRIu64 " was removed from the site; disable its service, or join "
                       "with a new node.id and cluster.join: true. To found a new site, delete %s",
                       node->server, path);
    }
    if (state == MEMBERSHIP_MEMBER) {
        log_warn("this node belongs to a site with nodes that cluster.nodes does not list, so it "
                 "acts as with cluster.join: true. To found a new site instead, delete %s",
                 path);
        node->options.cluster.join = true;
    }
    return ERR_OK;
}

enum err worker_peers_load_map(struct node *node, const struct site_map *map)
{
    if (map->group_count != node->groups)
        return err_set(ERR_INVALID,
                       "cluster.shards is %" PRIu32 " here, but %" PRIu32
                       " in the data directory's site map. Revert it, or move the directory away",
                       node->shards, map->group_count - 1);
    record_membership(node, map);
    if (site_map_is_retired(map, node->server)) {
        atomic_store(&node->barred, true);
        return retired_error(node);
    }
    (void)members_set_map(&node->members, map);
    node->saved_map->digest = map_file_digest(map);
    authority_map_saved(node, map);
    return ERR_OK;
}

static enum err save_map(struct node *node, const struct site_map *map)
{
    const char *dir = node->options.node.data_dir;
    struct fixed_settings settings = *link_book_fixed_settings(node->book);
    enum err err = map_file_save(node->disk, dir, map);

    if (err != ERR_OK || settings.site == map->site || node->saved_map->digest != 0)
        return err;
    settings.site = map->site;
    return fixed_settings_file_save(node->disk, dir, &settings);
}

void worker_peers_save_map(struct node *node)
{
    struct site_map map;
    uint32_t digest;

    if (members_version(&node->members) == node->saved_map->version)
        return;
    members_map(&node->members, &map);
    digest = map_file_digest(&map);
    /* A node that was never added stays blank, so that wrong seeds are easy to correct. */
    if (digest != node->saved_map->digest &&
        (node->saved_map->digest != 0 || site_map_node(&map, node->server) != NULL)) {
        record_membership(node, &map);
        if (save_map(node, &map) != ERR_OK) {
            log_every(LINE_MS, LOG_WARN, "failed to save the site map, and will retry: %s",
                      err_detail());
            node->saved_map->retry_ms = worker_now_ms() + RETRY_MS;
            return;
        }
        node->saved_map->digest = digest;
        authority_map_saved(node, &map);
    }
    node->saved_map->version = map.version;
}

static void save_run(struct pool_job *job)
{
    worker_peers_save_map(job->worker->node);
}

static void save_done(struct pool_job *job)
{
    job->worker->node->saved_map->saving = false;
    free(job);
}

static void save_in_pool(struct worker *worker, uint64_t now_ms)
{
    struct node *node = worker->node;
    struct pool_job *job;

    if (node->saved_map->saving || now_ms < node->saved_map->retry_ms ||
        members_version(&node->members) == node->saved_map->version)
        return;
    job = malloc(sizeof *job);
    if (job == NULL)
        return; /* The next tick tries again. */
    *job = (struct pool_job){.run = save_run, .done = save_done};
    node->saved_map->saving = true;
    worker_pool(worker, job);
}

/* ---- Peers --------------------------------------------------------------------------------- */

static bool is_retired(void *ctx, uint64_t server)
{
    const struct members *members = &((struct worker *)ctx)->node->members;
    bool retired = site_map_is_retired(members_lock(members), server);

    members_unlock(members);
    return retired;
}

static bool had_key(void *ctx, const uint8_t *key)
{
    const struct members *members = &((struct worker *)ctx)->node->members;
    bool had = site_map_had_key(members_lock(members), key);

    members_unlock(members);
    return had;
}

static bool are_both_mapped(const struct node *node, uint64_t server)
{
    const struct site_map *map = members_lock(&node->members);
    bool mapped = map->version != 0 && site_map_node(map, server) != NULL &&
                  site_map_node(map, node->server) != NULL;

    members_unlock(&node->members);
    return mapped;
}

/* Both terms only grow, so the sum changes whenever one of them does. */
static uint64_t peers_version(const struct node *node)
{
    return members_version(&node->members) + address_watch_version(node);
}

enum err worker_peers_connect(struct worker *worker)
{
    const struct node *node = worker->node;
    /* Read first: if the members change during the loop, the next tick sees another version. */
    uint64_t version = peers_version(node);
    struct link_peer peers[LINK_PEERS_MAX];
    uint32_t count = 0;
    enum err err;

    MEMBERS_EACH (slot, id, &node->members) {
        struct site_node member;

        if (id == node->server || !members_node(&node->members, id, &member) ||
            site_recovery_awaits(&member))
            continue;
        peers[count] = (struct link_peer){
            .server = id, .port = member.peer_port, .mapped = are_both_mapped(node, id)};
        address_watch_host(node, &member, peers[count].host);
        memcpy(peers[count].key, member.key, sizeof member.key);
        count++;
    }
    err = links_set_peers(worker->links, peers, count);
    if (err == ERR_OK)
        worker->peers_version = version;
    return err;
}

static void update_peers(void *ctx)
{
    struct worker *worker = ctx;
    struct node *node = worker->node;

    if (worker->peers_version == peers_version(node))
        return;
    if (worker_peers_connect(worker) != ERR_OK)
        log_every(LINE_MS, LOG_WARN, "failed to connect to a new node, and will retry: %s",
                  err_detail());
    if (is_retired(worker, node->server) || authority_has_lost_key(node)) {
        (void)retired_error(node);
        bar(node);
    }
}

void worker_peers_tick(struct worker *worker, uint64_t now_ms)
{
    address_watch_tick(worker, now_ms);
    update_peers(worker);
    if (worker->number == 0 && worker->phase == WORKER_RUNNING)
        save_in_pool(worker, now_ms);
}

/* ---- The handshake ------------------------------------------------------------------------- */

static uint64_t site_of(const struct node *node, const struct site_map *map)
{
    return map->version != 0 ? map->site : node->site_id;
}

static struct link_site own_site(void *ctx)
{
    const struct node *node = ((struct worker *)ctx)->node;
    const struct site_map *map = members_lock(&node->members);
    struct link_site site = {.id = site_of(node, map), .version = map->version};

    members_unlock(&node->members);
    return site;
}

static void put_map(void *ctx, struct bytes *out)
{
    const struct members *members = &((struct worker *)ctx)->node->members;

    site_map_encode(members_lock(members), out);
    members_unlock(members);
}

/* Lock the members, and describe this node for peer_map.h. The caller unlocks them. */
static struct peer_map_own lock_own(const struct node *node)
{
    struct peer_map_own own = {.server = node->server,
                               .has_data = !rejoin_is_lost(node->rejoin, META_GROUP),
                               .founding = atomic_load(&node->founding.active)};

    own.map = members_lock(&node->members);
    own.site = site_of(node, own.map);
    return own;
}

static enum err take_map(void *ctx, uint64_t from, struct slice bytes)
{
    struct node *node = ((struct worker *)ctx)->node;
    enum peer_map_verdict verdict;
    struct peer_map_own own;
    struct site_map map;
    enum err err = site_map_decode(bytes.data, bytes.size, &map);

    if (err != ERR_OK)
        return err;
    own = lock_own(node);
    err = peer_map_compare(&own, &map, &verdict);
    members_unlock(&node->members);
    if (err != ERR_OK)
        return err;
    if (verdict == PEER_MAP_TAKE || verdict == PEER_MAP_RETIRED)
        (void)members_set_map(&node->members, &map);
    if (verdict == PEER_MAP_DIVERGED)
        log_every(LINE_MS, LOG_WARN,
                  "ignored version %" PRIu64 " of the site map from node %" PRIu64
                  ", which does not descend from this node's: one of the two has stale data",
                  map.version, from);
    if (verdict != PEER_MAP_RETIRED)
        return ERR_OK;
    err = retired_error(node);
    bar(node);
    return err;
}

static void on_claimed(void *ctx, uint64_t from, struct link_site theirs)
{
    struct node *node = ((struct worker *)ctx)->node;
    struct peer_map_own own = lock_own(node);
    enum err err = peer_map_check_claim(&own, from, theirs.id, theirs.version);

    members_unlock(&node->members);
    if (err != ERR_OK)
        bar(node);
}

void worker_peers_set_events(struct link_events *events)
{
    events->twin = on_duplicate;
    events->site = own_site;
    events->update_peers = update_peers;
    events->is_retired = is_retired;
    events->had_key = had_key;
    events->put_map = put_map;
    events->take_map = take_map;
    events->claimed = on_claimed;
}

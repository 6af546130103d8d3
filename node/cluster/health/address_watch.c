#include "node/cluster/health/address_watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/health/peer_reports.h"
#include "node/cluster/health/trust.h"
#include "node/cluster/membership/address_book.h"
#include "storage/base/backoff.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"

enum {
    FIRST_PERIOD_MS = 250,
    PERIOD_MS = 2000,
    LINE_MS = 60000,
    PATH_SIZE = OPTIONS_PATH_MAX + 16
};

/* The I/O of one period. It belongs to a job in the pool while `is_surveying`. */
struct survey {
    struct pool_job job;
    struct own_address own;           /* A copy. */
    char peer[SITE_HOST_MAX];         /* The host of a connected peer; may be empty. */
    bool is_settled;                  /* The site map suffices, so the hints can go. */
    char saved[OWN_ADDRESS_FILE_MAX]; /* What the file is known to contain. */

    bool has_facts;
    struct own_address_facts facts;
    struct peer_hints hints;
};

struct address_watch {
    struct node *node;
    _Atomic uint64_t version; /* That of the book. */

    /* Worker 0's. */
    uint64_t map_version; /* That of the map from which the book has its peers. */
    uint64_t due_ms;      /* When the next period begins. */
    uint64_t period_ms;   /* It is shorter after a link has come up. */
    bool is_surveying;
    struct survey survey;

    pthread_mutex_t lock; /* Guards the rest. No other lock is taken under it. */
    struct own_address own;
    struct address_book book;
    uint64_t heard_ms; /* When a peer's connection last brought its addresses; 0: never. */
};

static struct address_watch *lock(const struct node *node)
{
    (void)pthread_mutex_lock(&node->addresses->lock);
    return node->addresses;
}

static void unlock(struct address_watch *watch)
{
    atomic_store(&watch->version, watch->book.version);
    (void)pthread_mutex_unlock(&watch->lock);
}

static void get_mapped_host(const struct node *node, char ret_host[SITE_HOST_MAX])
{
    const struct site_node *own = site_map_node(members_lock(&node->members), node->server);

    (void)snprintf(ret_host, SITE_HOST_MAX, "%s", own != NULL ? own->host : "");
    members_unlock(&node->members);
}

/* ---- The machine and the files --------------------------------------------------------------- */

static void get_path(const struct node *node, const char *name, char ret_path[PATH_SIZE])
{
    (void)snprintf(ret_path, PATH_SIZE, "%s/%s", node->options.node.data_dir, name);
}

static void save_interface(const struct node *node, struct survey *survey)
{
    char text[OWN_ADDRESS_FILE_MAX];

    own_address_format(&survey->own, text);
    if (strcmp(text, survey->saved) == 0)
        return;
    if (disk_replace(node->disk, node->options.node.data_dir, OWN_ADDRESS_FILE, text,
                     strlen(text)) == ERR_OK)
        memcpy(survey->saved, text, sizeof text);
    else
        log_every(LINE_MS, LOG_WARN, "failed to save the node's address, and will retry: %s",
                  err_detail());
}

static void read_hints(const struct node *node, struct survey *survey)
{
    char path[PATH_SIZE];
    uint8_t *text;
    size_t size;
    enum err err;

    get_path(node, PEER_HINTS_FILE, path);
    survey->hints.count = 0;
    err = disk_read_all(node->disk, path, PEER_HINTS_SIZE_MAX, &text, &size);
    if (err == ERR_OK) {
        err = survey->is_settled
                  ? node->disk->remove(node->disk->ctx, path)
                  : peer_hints_parse((struct slice){(const char *)text, size}, &survey->hints);
        free(text);
    }
    if (err != ERR_OK && err != ERR_NOT_FOUND)
        log_every(LINE_MS, LOG_WARN, "ignored %s: %s", path, err_detail());
}

static void read_machine(const struct node *node, struct survey *survey)
{
    struct own_address_facts *facts = &survey->facts;

    survey->has_facts = local_addresses_list(node->options.listen.host, &facts->machine) == ERR_OK;
    if (!survey->has_facts)
        log_every(LINE_MS, LOG_WARN, "failed to check the node's address: %s", err_detail());
    /* A node that listens on one address has no interface to wait for. */
    facts->has_interface =
        facts->machine.has_loopback_net && local_addresses_has_interface(survey->own.interface);
    if (!local_addresses_source(survey->peer, facts->source))
        facts->source[0] = '\0';
}

/* Only this function changes `own`, so its thread may read that without the lock. */
static void take_survey(struct address_watch *watch, uint64_t now_ms)
{
    const struct survey *survey = &watch->survey;
    struct own_address own = watch->own;

    if (survey->has_facts && own_address_update(&own, &survey->facts, now_ms)) {
        log_info("the node's address has changed from %s to %s", watch->own.host, own.host);
        metric_add(METRIC_ADDRESS_CHANGES, 1);
    }
    members_set_own_host(&watch->node->members, own.host);
    lock(watch->node)->own = own;
    watch->book.hints = survey->hints;
    unlock(watch);
}

static void run_survey(struct pool_job *job)
{
    struct survey *survey = CONTAINER_OF(job, struct survey, job);

    save_interface(job->worker->node, survey);
    read_hints(job->worker->node, survey);
    read_machine(job->worker->node, survey);
}

static void end_survey(struct pool_job *job)
{
    struct address_watch *watch = CONTAINER_OF(job, struct address_watch, survey.job);

    watch->is_surveying = false;
    take_survey(watch, worker_now_ms());
}

static void start_survey(struct worker *worker)
{
    struct address_watch *watch = lock(worker->node);
    struct survey *survey = &watch->survey;

    survey->job = (struct pool_job){.run = run_survey, .done = end_survey};
    survey->own = watch->own;
    survey->is_settled = address_book_is_settled(&watch->book);
    survey->peer[0] = '\0';
    for (uint32_t at = 0; at < watch->book.count; at++) {
        if (watch->book.peers[at].is_up)
            memcpy(survey->peer, watch->book.peers[at].dialed, sizeof survey->peer);
    }
    unlock(watch);
    watch->is_surveying = true;
    worker_pool(worker, &survey->job);
}

/* ---- Start and stop -------------------------------------------------------------------------- */

/* Without the file, the address counts as external until the machine is seen to have it. */
static void load_own(struct address_watch *watch)
{
    const struct node *node = watch->node;
    char path[PATH_SIZE], mapped[SITE_HOST_MAX];
    struct site_node configured = {0};
    uint8_t *text = NULL;
    size_t size = 0;
    enum err err;

    get_path(node, OWN_ADDRESS_FILE, path);
    err = disk_read_all(node->disk, path, OWN_ADDRESS_FILE_MAX, &text, &size);
    if (err != ERR_OK && err != ERR_NOT_FOUND)
        log_warn("ignored %s: %s", path, err_detail());
    (void)members_node(&node->members, node->server, &configured);
    get_mapped_host(node, mapped);
    own_address_init(&watch->own, configured.host, mapped,
                     (struct slice){(const char *)text, size});
    own_address_format(&watch->own, watch->survey.saved);
    free(text);
}

enum err address_watch_open(struct node *node)
{
    struct address_watch *watch;

    if (!node->options.tls.managed)
        return ERR_OK;
    watch = node->addresses = calloc(1, sizeof *watch);
    if (watch == NULL)
        return err_set(ERR_NO_MEMORY, "the addresses of the site");
    watch->node = node;
    watch->book.self = node->server;
    (void)pthread_mutex_init(&watch->lock, NULL);
    load_own(watch);
    watch->survey.own = watch->own;
    read_machine(node, &watch->survey);
    take_survey(watch, worker_now_ms());
    watch->survey.own = watch->own;
    save_interface(node, &watch->survey);
    return ERR_OK;
}

void address_watch_close(struct node *node)
{
    if (node->addresses == NULL)
        return;
    (void)pthread_mutex_destroy(&node->addresses->lock);
    free(node->addresses);
    node->addresses = NULL;
}

/* ---- Peers ----------------------------------------------------------------------------------- */

static void follow_members(struct address_watch *watch)
{
    const struct node *node = watch->node;
    struct site_node peers[MEMBERS_MAX];
    uint32_t count = 0;

    if (watch->map_version == members_version(&node->members))
        return;
    watch->map_version = members_version(&node->members);
    MEMBERS_EACH (slot, id, &node->members)
        count += id != node->server && members_node(&node->members, id, &peers[count]);
    address_book_set_peers(&lock(node)->book, peers, count);
    unlock(watch);
}

static void follow_links(struct worker *worker, uint64_t now_ms)
{
    struct address_watch *watch;
    char mapped[SITE_HOST_MAX];

    get_mapped_host(worker->node, mapped);
    watch = lock(worker->node);
    (void)snprintf(watch->book.former_host, SITE_HOST_MAX, "%s",
                   strcmp(mapped, watch->own.host) != 0 ? mapped : "");
    for (uint32_t at = 0; at < watch->book.count; at++) {
        const struct address_book_peer *peer = &watch->book.peers[at];

        address_book_step(&watch->book, at, links_reach(worker->links, peer->id, peer->dialed),
                          now_ms);
    }
    unlock(watch);
}

static void send_addresses(struct worker *worker)
{
    struct address_watch *watch = lock(worker->node);
    struct bytes payload = {0};

    address_book_encode(&watch->book, watch->own.host, &payload);
    unlock(watch);
    peer_reports_broadcast(worker, FRAME_ADDRESSES, 0, buf_from(&payload));
    bytes_fini(&payload);
}

void address_watch_tick(struct worker *worker, uint64_t now_ms)
{
    struct address_watch *watch = worker->node->addresses;

    if (watch == NULL || worker->number != 0 || worker->phase != WORKER_RUNNING)
        return;
    follow_members(watch);
    follow_links(worker, now_ms);
    if (now_ms < watch->due_ms)
        return;
    watch->period_ms = backoff_next(watch->period_ms, FIRST_PERIOD_MS, PERIOD_MS);
    watch->due_ms = now_ms + watch->period_ms;
    send_addresses(worker);
    if (!watch->is_surveying)
        start_survey(worker);
}

void address_watch_link_up(struct worker *worker)
{
    if (worker->node->addresses != NULL && worker->number == 0)
        worker->node->addresses->due_ms = worker->node->addresses->period_ms = 0;
}

/* A peer's restart history is checked only after its grace period, and until then it is not
 * followed. One of another recovery generation is, since it can learn of the recovery only from a
 * node that reaches it. */
static bool may_follow(const struct node *node, uint64_t server)
{
    struct restart_history_view view = restart_history_view(node->witness, server);

    if (view.standing != RESTART_DIVERGED || view.generation.number != trust_generation(node))
        return view.standing != RESTART_AWAY && view.standing != RESTART_STARTING;
    log_every(LINE_MS, LOG_WARN,
              "ignored the address of node %" PRIu64 ", whose data directory has another history",
              server);
    return false;
}

void address_watch_receive(struct worker *worker, uint64_t from, const struct buf *payload)
{
    struct slice bytes = {(const char *)payload->bytes, payload->size};
    struct address_watch *watch;
    bool follows;
    enum err err;

    if (worker->node->addresses == NULL)
        return;
    follows = may_follow(worker->node, from);
    watch = lock(worker->node);
    watch->heard_ms = worker_now_ms();
    err = follows ? address_book_receive(&watch->book, from, bytes) : ERR_OK;
    unlock(watch);
    if (err != ERR_OK)
        log_every(LINE_MS, LOG_WARN, "ignored a frame from node %" PRIu64 ": %s", from,
                  err_detail());
}

void address_watch_host(const struct node *node, const struct site_node *member,
                        char ret_host[SITE_HOST_MAX])
{
    struct address_watch *watch = node->addresses != NULL ? lock(node) : NULL;

    memcpy(ret_host, watch != NULL ? address_book_host(&watch->book, member) : member->host,
           SITE_HOST_MAX);
    if (watch != NULL)
        unlock(watch);
}

uint64_t address_watch_version(const struct node *node)
{
    return node->addresses != NULL ? atomic_load(&node->addresses->version) : 0;
}

/* ---- The site map and the status ------------------------------------------------------------- */

/* No peer can confirm the address of a single node. One that is configured with loopback may have
 * been given its network address in the map, in order to grow. */
static bool update_single(const struct own_address *own, struct site_node *member)
{
    if (own->state != OWN_ADDRESS_LOCAL || strcmp(member->host, own->host) == 0 ||
        local_addresses_kind(member->host) != local_addresses_kind(own->host))
        return false;
    memcpy(member->host, own->host, sizeof member->host);
    return true;
}

bool address_watch_update_map(const struct node *node, struct site_map *map)
{
    struct address_watch *watch;
    bool has_changed;

    if (node->addresses == NULL)
        return false;
    watch = lock(node);
    has_changed = map->node_count == 1 && map->nodes[0].id == node->server
                      ? update_single(&watch->own, &map->nodes[0])
                      : address_book_update_map(&watch->book, watch->own.host, map);
    unlock(watch);
    return has_changed;
}

bool address_watch_status(const struct node *node, struct address_watch_status *ret_status)
{
    struct address_watch *watch;
    bool is_cut_off, is_unproven, is_mistyped;

    if (node->addresses == NULL)
        return false;
    get_mapped_host(node, ret_status->mapped);
    watch = lock(node);
    ret_status->own = watch->own;
    is_cut_off =
        watch->book.count > 0 &&
        (watch->heard_ms == 0 || worker_now_ms() - watch->heard_ms > 3 * (uint64_t)PERIOD_MS);
    is_unproven = (watch->own.state == OWN_ADDRESS_EXTERNAL && watch->heard_ms == 0) ||
                  strcmp(watch->own.host, ret_status->mapped) != 0;
    /* Peers may still connect at the former address, so the links alone do not show a typo. */
    is_mistyped = watch->book.count > 0 && watch->own.state == OWN_ADDRESS_EXTERNAL &&
                  strcmp(watch->own.host, ret_status->mapped) != 0;
    unlock(watch);
    ret_status->is_at_fault =
        ret_status->own.state == OWN_ADDRESS_GONE || is_mistyped || (is_cut_off && is_unproven);
    return true;
}

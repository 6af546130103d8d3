#include "node/lifecycle.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "client/common/protocol/set_aside.h"
#include "node/api/ports/keys.h"
#include "node/api/ports/native_drain.h"
#include "node/cluster/health/address_watch.h"
#include "node/cluster/health/clock_watch.h"
#include "node/cluster/health/disk_watch.h"
#include "node/cluster/health/site_reports.h"
#include "node/cluster/meta/meta.h"
#include "node/cluster/repair/recovery.h"
#include "node/cluster/repair/rejoin_thread.h"
#include "node/cluster/repair/scrub.h"
#include "node/cluster/repair/state/fixed_settings_file.h"
#include "node/cluster/repair/state/map_file.h"
#include "node/cluster/repair/state/rejoin.h"
#include "node/cluster/replica/replica.h"
#include "node/cluster/shard/shard.h"
#include "node/settings/change.h"
#include "node/settings/exposure.h"
#include "node/site/authority/authority.h"
#include "node/site/settings/site_settings.h"
#include "node/worker/compactor.h"
#include "node/worker/query_pool.h"
#include "node/worker_peers.h"
#include "node/worker_turn.h"
#include "node/write/mqtt/mqtt_rules.h"
#include "replication/log/log_pace.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"
#include "storage/segment/segment_remover.h"

enum {
    EPOCH_FILE_MAX = 64,
    LOG_SMALL_FILE_BYTES = 4 * 1024 * 1024, /* A thousand commits of single rows. */
};

/* ---- The data directory -------------------------------------------------------------------- */

static enum err lock_directory(struct node *node)
{
    char path[4096];

    (void)snprintf(path, sizeof path, "%s/" SET_ASIDE_PARTIAL, node->options.node.data_dir);
    if (access(path, F_OK) == 0)
        return err_set(ERR_INVALID, "%s: millrace init or join was interrupted; run it again",
                       path);
    (void)snprintf(path, sizeof path, "%s/lock", node->options.node.data_dir);
    node->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (node->lock_fd < 0)
        return err_set(ERR_IO, "%s: %s", path, strerror(errno));
    if (flock(node->lock_fd, LOCK_EX | LOCK_NB) == 0)
        return ERR_OK;
    if (errno != EWOULDBLOCK)
        return err_set(ERR_IO, "%s: cannot lock the file: %s", path, strerror(errno));
    return err_set(ERR_BUSY, "%s: the data directory is in use by another process",
                   node->options.node.data_dir);
}

/* Each start has a higher epoch than the one before, so the sequences of this node's own blocks
 * (ingest.c) can begin again. The epoch is kept in a file and not taken from the clock, since
 * clocks of edge machines jump. */
static enum err next_epoch(struct node *node)
{
    char path[4096];
    char text[EPOCH_FILE_MAX + 1] = "";
    uint8_t *bytes;
    size_t size;
    unsigned long epoch = 0;
    enum err err = exposure_save(node->disk, &node->options);

    if (err != ERR_OK)
        return err;
    (void)snprintf(path, sizeof path, "%s/epoch", node->options.node.data_dir);
    err = disk_read_all(node->disk, path, EPOCH_FILE_MAX, &bytes, &size);
    if (err == ERR_OK) {
        char *end;

        memcpy(text, bytes, size);
        free(bytes);
        epoch = strtoul(text, &end, 10);
        if (end == text || (size_t)(end - text) + (*end == '\n') != size || epoch == 0 ||
            epoch >= UINT32_MAX)
            return err_set(ERR_CORRUPT,
                           "%s: \"%.20s\" is not a valid start counter; replace it with a number "
                           "larger than any previous value",
                           path, text);
    } else if (err != ERR_NOT_FOUND) {
        return err;
    }
    node->epoch = (uint32_t)epoch + 1;
    (void)snprintf(text, sizeof text, "%" PRIu32 "\n", node->epoch);
    err = disk_replace(node->disk, node->options.node.data_dir, "epoch", text, strlen(text));
    if (err != ERR_DISK_FULL)
        return err;
    log_warn("could not save start counter %" PRIu32 ": %s", node->epoch, err_detail());
    return ERR_OK;
}

/* ---- Starting ------------------------------------------------------------------------------ */

static enum err replay(void *arg, const struct log_record *record)
{
    struct node *node = arg;

    node->replayed.records++;
    node->replayed.bytes += record->payload == NULL ? 0 : record->payload->size;
    return replica_replay(replica_of(node, record->group), record);
}

/* Opens the groups of one worker in a thread, since a store reads its catalogs when it is
 * opened. */
struct opening {
    struct worker *worker;
    uv_thread_t thread;
    bool running;
    struct err_note how;
};

static void open_some(void *arg)
{
    struct opening *opening = arg;
    struct worker *worker = opening->worker;
    const struct node *node = worker->node;
    enum err err = ERR_OK;

    for (uint32_t g = worker->number; g < node->groups && err == ERR_OK; g += node_owners(node))
        if (g != META_GROUP)
            err = replica_new(worker, g, &shard_replica_ops, &worker->replicas[g]);
    err_save(&opening->how, err);
}

static enum err open_groups(struct node *node)
{
    struct opening *openings = calloc(node->worker_count, sizeof *openings);
    enum err err = openings == NULL ? err_set(ERR_NO_MEMORY, "%u groups", node->groups) : ERR_OK;

    if (err == ERR_OK) /* First, since it has the site map. */
        err = replica_new(&node->workers[0], META_GROUP, &meta_replica_ops,
                          &node->workers[0].replicas[META_GROUP]);
    for (uint32_t i = 0; i < node_owners(node) && err == ERR_OK; i++) {
        openings[i].worker = &node->workers[i];
        openings[i].running = uv_thread_create(&openings[i].thread, open_some, &openings[i]) == 0;
        if (!openings[i].running)
            open_some(&openings[i]);
    }
    for (uint32_t i = 0; openings != NULL && i < node->worker_count; i++) {
        if (openings[i].running)
            (void)uv_thread_join(&openings[i].thread);
        if (err == ERR_OK && openings[i].how.code != ERR_OK)
            err = err_restore(&openings[i].how);
    }
    free(openings);
    if (err == ERR_OK)
        node->meta = replica_of(node, META_GROUP)->machine;
    return err;
}

static void wake_worker(void *arg, uint32_t port)
{
    struct node *node = arg;

    wakeup_send(&node->workers[port].bell);
}

static void close_groups(struct node *node)
{
    for (uint32_t g = 0; g < node->groups; g++) {
        struct replica **replica = &node->workers[node_owner(node, g)].replicas[g];

        replica_free(*replica);
        *replica = NULL;
    }
}

static struct log_options log_options_of(struct node *node, char *dir, size_t size)
{
    (void)snprintf(dir, size, "%s/log", node->options.node.data_dir);
    return (struct log_options){
        .disk = &node->descriptors.log_disk.table,
        .dir = dir,
        .node = node->server,
        .cluster = node->cluster,
        .groups = node->groups,
        .file_bytes = node->options.log.file_bytes,
        .file_bytes_min = LOG_SMALL_FILE_BYTES,
        .bytes_max = node->options.log.bytes_max,
        .read_ahead = true,
    };
}

static enum err hold_to_charter(struct node *node)
{
    char dir[4096];
    struct log_options log = log_options_of(node, dir, sizeof dir);
    struct fixed_settings charter = members_fixed_settings(&node->members, &node->options);
    struct site_map map;
    enum err err = map_file_load(node->disk, node->options.node.data_dir, &map);
    bool has_map = err == ERR_OK;

    if (!has_map && err != ERR_NOT_FOUND)
        return err;
    charter.site = has_map ? map.site : recovery_restored_site(node);
    err = fixed_settings_file_hold(node->options.node.data_dir, &log, &charter);
    node->site_id = charter.site;
    if (err == ERR_OK)
        err = has_map ? worker_peers_load_map(node, &map) : worker_peers_recall_site(node);
    if (err == ERR_OK && !has_map)
        err = authority_take_first_map(node);
    return err == ERR_OK ? link_book_new(&charter, &node->book) : err;
}

/* Replay the log into the groups, and decide which of them run. */
static enum err read_log(struct node *node)
{
    char dir[4096];
    struct log_options options = log_options_of(node, dir, sizeof dir);
    enum err err;

    disk_watch_reserve(node, &options);
    err = log_open(&options, replay, node, &node->log);
    if (err != ERR_OK)
        return err;
    for (uint32_t g = 0; g < node->groups && err == ERR_OK; g++)
        err = replica_decide(replica_of(node, g), node->replayed.records == 0);
    if (err != ERR_OK)
        log_close(node->log);
    return err;
}

/* If the log is damaged, start all the same: other nodes can give back what was in it. */
static enum err read_log_or_rejoin(struct node *node)
{
    enum err err = read_log(node);

    if (err == ERR_IO && node->members.count > 1)
        return err_wrap(
            err, "if the rest of the disk is intact, move %s/log away and start with --rejoin",
            node->options.node.data_dir);
    if (err == ERR_OK && (err = recovery_check_fit(node)) != ERR_OK)
        log_close(node->log);
    if (err != ERR_CORRUPT || node->members.count == 1)
        return err;
    log_error("%s", err_detail());
    err = rejoin_lose_log(node->rejoin);
    if (err != ERR_OK)
        return err;
    close_groups(node); /* The groups have replayed a part of the damaged log. */
    memset(&node->replayed, 0, sizeof node->replayed);
    err = open_groups(node);
    return err == ERR_OK ? read_log(node) : err;
}

static enum err open_log(struct node *node)
{
    uint64_t begin_ns = clk_now_ns();
    struct log_stats stats;
    enum err err = read_log_or_rejoin(node);

    if (err == ERR_OK)
        err = recovery_begin(node);
    if (err != ERR_OK)
        return err;
    node->log_read_ns = clk_now_ns();
    log_stats(node->log, &stats);
    log_info("stores opened in %" PRIu64 " ms; log replayed: %" PRIu64 " records, %" PRIu64
             " bytes in %" PRIu64 " files, in %" PRIu64 " ms",
             (begin_ns - node->start_ns) / (uint64_t)NS_PER_MS, node->replayed.records,
             node->replayed.bytes, stats.files,
             (node->log_read_ns - begin_ns) / (uint64_t)NS_PER_MS);
    err = log_writer_start(node->log, node->worker_count, wake_worker, node, &node->writer);
    if (err == ERR_OK && node->options.log.writes_per_day > 0)
        log_pace_enable(node->writer, node->options.log.writes_per_day,
                        node->options.log.writes_burst, node->replayed.records == 0);
    return err;
}

static enum err allocate(struct node *node)
{
    node->workers =
        aligned_alloc(CACHE_LINE, ((node->worker_count * sizeof *node->workers) + CACHE_LINE - 1) /
                                      CACHE_LINE * CACHE_LINE);
    node->leaders = calloc(node->groups, sizeof *node->leaders);
    node->takes_writes = calloc(node->groups, sizeof *node->takes_writes);
    node->board = calloc(node->groups, sizeof *node->board);
    node->allowances = allowance_table_new();
    if (node->workers == NULL || node->leaders == NULL || node->takes_writes == NULL ||
        node->board == NULL || node->allowances == NULL)
        return err_set(ERR_NO_MEMORY, "%u groups", node->groups);
    memset(node->workers, 0, node->worker_count * sizeof *node->workers);
    return ERR_OK;
}

static enum err init_workers(struct node *node)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < node->worker_count && err == ERR_OK; i++)
        err = worker_init(&node->workers[i], node, i);
    return err;
}

/* The log has no record. So the node is new, or it has lost its disk. No group may start until that
 * is known. */
static void hold_groups(struct node *node)
{
    rejoin_hold(node->rejoin, meta_applied(node->meta) > 0);
    for (uint32_t i = 0; i < node->worker_count; i++) {
        struct worker *worker = &node->workers[i];

        worker->starts_later = true;
        REPLICA_EACH (replica, worker)
            replica_hold(replica);
    }
}

/* Certificates alone would leave a new site open to plaintext. A node cannot tell whether the site
 * that it is about to meet allows that, so it has no safe default. */
static enum err check_tls_mode(const struct node *node)
{
    if (!node->options.tls.lacks_mode || node->options.cluster.join || node->site_id != 0)
        return ERR_OK;
    return err_set(ERR_INVALID, "a new node with a certificate needs tls.mode: set it to demand, "
                                "or to accept if the site must also allow plaintext connections");
}

/* Open the stores and groups, and replay the log. */
static enum err open_all(struct node *node, bool rejoin)
{
    char dir[4096];
    struct log_options log = log_options_of(node, dir, sizeof dir);
    uint32_t group;
    bool is_new;
    enum err err = rejoin_open(node, rejoin, &node->rejoin);

    if (err == ERR_OK)
        err = recovery_open(node, &log);
    if (err == ERR_OK)
        err = init_workers(node);
    if (err == ERR_OK)
        err = open_groups(node);
    if (err == ERR_OK)
        err = open_log(node);
    is_new = err == ERR_OK && node->replayed.records == 0 && meta_applied(node->meta) == 0;
    if (is_new)
        err = check_tls_mode(node);
    if (err == ERR_OK && node->replayed.records == 0 &&
        !founding_is_alone(node, meta_applied(node->meta) > 0) &&
        !rejoin_next(node->rejoin, &group))
        hold_groups(node);
    if (err == ERR_OK)
        founding_open(node, is_new);
    return err == ERR_OK ? authority_start(node) : err;
}

enum err node_start(const struct options *options, bool rejoin, struct node **ret_node)
{
    struct node *node = calloc(1, sizeof *node);
    enum err err;

    if (node == NULL)
        return err_set(ERR_NO_MEMORY, "the node");
    /* After an error the process ends, and everything that was opened ends with it. */
    *ret_node = node;
    node->options = *options;
    descriptors_init(&node->descriptors, options, disk_system());
    node->disk = &node->descriptors.disk.table;
    node->start_ns = clk_now_ns();
    node->server = options->node.id;
    node->cluster = key_hash(options->cluster.id, strlen(options->cluster.id));
    members_init(&node->members, options);
    node->shards = options->cluster.shards;
    node->groups = node->shards + 1;
    node->worker_count = options->workers;
    (void)uv_mutex_init(&node->board_lock);

    err = node->disk->make_dir(node->disk->ctx, options->node.data_dir);
    if (err == ERR_OK)
        err = worker_peers_open(node);
    if (err == ERR_OK)
        err = site_reports_open(node);
    if (err == ERR_OK)
        err = lock_directory(node);
    if (err == ERR_OK)
        err = authority_open(node);
    if (err == ERR_OK)
        err = hold_to_charter(node);
    if (err == ERR_OK)
        err = address_watch_open(node);
    if (err == ERR_OK)
        err = clock_watch_open(node);
    if (err == ERR_OK)
        err = keys_open(node);
    if (err == ERR_OK)
        err = next_epoch(node);
    if (err == ERR_OK)
        err = native_drain_load(node);
    if (err == ERR_OK)
        err = allocate(node);
    if (err == ERR_OK)
        err = open_all(node, rejoin);
    if (err == ERR_OK)
        err = site_settings_open(node);
    node->descriptors.phase = DESCRIPTORS_RUNNING;
    if (err == ERR_OK)
        err = segment_remover_start();
    if (err == ERR_OK)
        err = rejoin_thread_start(node, &node->rejoin_thread);
    if (err == ERR_OK)
        err = compactor_start(node, &node->compactor);
    if (err == ERR_OK)
        err = query_pool_start(node);
    /* First open all workers, since each copies the schema of the first one's group. Then start
     * them. */
    for (uint32_t i = 0; i < node->worker_count && err == ERR_OK; i++)
        err = worker_open(&node->workers[i]);
    if (err == ERR_OK)
        err = scrub_start(node, &node->scrub);
    for (uint32_t i = 0; i < node->worker_count && err == ERR_OK; i++)
        err = worker_start(&node->workers[i]);
    for (uint32_t i = 0; i < node->worker_count && err == ERR_OK; i++)
        err = worker_wait(&node->workers[i]);
    return err;
}

/* ---- Running ------------------------------------------------------------------------------- */

static void take_over(void *arg, const char *path, enum change change)
{
    (void)arg;
    if (change == CHANGE_RELOAD)
        log_info("reloaded %s", path);
    else if (change == CHANGE_RESTART)
        log_warn("%s has changed; restart the node to apply it", path);
    else
        log_error(
            "%s has changed, but is immutable; the next start will fail unless it is reverted",
            path);
}

void node_reload(struct node *node, const struct options *options)
{
    static struct options before;
    bool has_valid_rules;

    before = node->options;
    /* A script may publish as soon as the log says that mqtt.rules are reloaded. */
    has_valid_rules = site_settings_reload(node, options);
    if (change_each(&before, options, take_over, NULL) == 0)
        log_info("configuration reloaded; no setting has changed");
    if (has_valid_rules)
        site_settings_reload_rules(node);
    log_line_set_level(options->log_level);
    keys_reload(node);
}

bool node_is_alive(const struct node *node, uint64_t ms)
{
    uint64_t now_ms = worker_now_ms();

    for (uint32_t i = 0; i < node->worker_count; i++) {
        uint64_t alive_ms = atomic_load_explicit(&node->workers[i].alive_ms, memory_order_relaxed);

        if (now_ms <= alive_ms + ms)
            continue;
        log_error("worker %" PRIu32 " or the log disk has been unresponsive for %" PRIu64 " ms", i,
                  now_ms - alive_ms);
        return false;
    }
    return true;
}

/* ---- Stopping ------------------------------------------------------------------------------ */

void node_stop(struct node *node)
{
    atomic_store(&node->stopping, true);
    node->descriptors.phase = DESCRIPTORS_STOPPING;
    scrub_stop(node->scrub);
    rejoin_thread_stop(node->rejoin_thread);
    for (uint32_t i = 0; i < node->worker_count; i++)
        worker_stop(&node->workers[i]);
    for (uint32_t i = 0; i < node->worker_count; i++)
        worker_join(&node->workers[i]);
    for (uint32_t i = 0; i < node->worker_count; i++)
        thread_hand_over(&node->workers[i].owner);
    for (uint32_t i = 0; i < node->worker_count; i++)
        worker_empty_mail(&node->workers[i]);
    worker_peers_save_map(node);
    query_pool_stop(node);
    compactor_stop(node->compactor);
    scrub_free(node->scrub);
    rejoin_thread_free(node->rejoin_thread);
    recovery_close(node);
    rejoin_free(node->rejoin);
    log_writer_stop(node->writer);
    for (uint32_t i = 0; i < node->worker_count; i++)
        worker_fini(&node->workers[i]);
    site_settings_close(node);
    segment_remover_stop();
    if (log_finish(node->log) != ERR_OK)
        log_warn("could not record the end of the log; the next start will scan for it: %s",
                 err_detail());
    log_close(node->log);
    keys_close(node);
    authority_close(node);
    link_book_free(node->book);
    clock_watch_close(node);
    address_watch_close(node);
    (void)close(node->lock_fd);
    uv_mutex_destroy(&node->board_lock);
    free(node->workers);
    free(node->leaders);
    free(node->takes_writes);
    free(node->board);
    allowance_table_free(node->allowances);
    mqtt_rules_close(node);
    site_reports_close(node);
    worker_peers_close(node);
    free(node);
}

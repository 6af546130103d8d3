#include "node/cluster/repair/recovery.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "node/cluster/health/trust.h"
#include "node/cluster/meta/meta.h"
#include "node/cluster/repair/recovery_follow.h"
#include "node/cluster/repair/state/rejoin_state.h"
#include "node/cluster/replica/replica.h"
#include "replication/log/write_budget.h"
#include "replication/raft/group_alone.h"
#include "storage/base/fault.h"
#include "storage/base/log_line.h"
#include "storage/base/rand.h"

enum { LINE_MS = 60000 }; /* The interval between log lines about the same problem. */

struct recovery {
    struct thread thread;
    atomic_bool stopping;
};

/* ---- The thread ---------------------------------------------------------------------------- */

static void start_again(struct node *node, enum restart_report_plan plan)
{
    static const char *const reasons[] = {
        [RESTART_REPORT_REJOIN] =
            "its data directory is stale, and the other nodes have all the data",
        [RESTART_REPORT_SET_ASIDE] = "the site was recovered without its data",
        [RESTART_REPORT_GO_ALONE] = "the site is being recovered from this node",
        [RESTART_REPORT_FOLLOW] = "the site is being recovered",
    };

    if (atomic_exchange(&node->again, true))
        return;
    log_warn("the node is restarting: %s", reasons[plan]);
    (void)kill(getpid(), SIGUSR1);
}

static void run(void *arg)
{
    struct node *node = arg;

    while (!atomic_load(&node->recovery->stopping)) {
        enum restart_report_plan plan = restart_history_plan(node->witness);

        if (restart_history_view(node->witness, node->server).stale_by != 0 &&
            trust_check(node, node->server) != ERR_OK)
            log_every(LINE_MS, LOG_ERROR,
                      "%s; this node is excluded from replication: see millrace status",
                      err_detail());
        if (restart_history_save(node->witness, false) != ERR_OK)
            log_every(LINE_MS, LOG_WARN,
                      "failed to save the restart history of the other nodes: %s", err_detail());
        else if (plan != RESTART_REPORT_NO_PLAN)
            start_again(node, plan);
        restart_history_wait(node->witness);
    }
}

/* ---- Start and stop ------------------------------------------------------------------------ */

static enum err end_plan(struct node *node)
{
    return FAULT("recovery.plan") ? err_set(ERR_IO, "injected before the end of a plan")
                                  : restart_history_plan_done(node->witness);
}

/* The groups are marked as lost first, so that no crash leaves a node without its log that still
 * believes it may vote. */
static enum err give_up_data(struct node *node, enum restart_report_plan plan)
{
    bool blank = restart_history_view(node->witness, node->server).standing == RESTART_EMPTY;
    enum err err;

    rejoin_set_all(node->rejoin, REJOIN_LOST);
    err = rejoin_save(node->rejoin);
    if (err == ERR_OK && plan == RESTART_REPORT_SET_ASIDE) {
        err = rejoin_keep_aside(node, blank ? REJOIN_KEEP_STATE : REJOIN_KEEP_ALL);
    } else if (err == ERR_OK) {
        err = rejoin_set_log_aside(node);
        if (err == ERR_NOT_FOUND)
            err = ERR_OK; /* An earlier start has already moved it. */
    }
    return err == ERR_OK ? end_plan(node) : err;
}

/* A restore does not know the addresses of the new nodes. Those of a managed site join later. */
static enum err fill_addresses(const struct node *node, struct site_map *map)
{
    for (uint32_t at = 0; at < map->node_count; at++) {
        struct site_node *member = &map->nodes[at], known;

        if (!site_recovery_awaits(member) ||
            (node->options.tls.managed && member->id != node->server))
            continue;
        if (!members_node(&node->members, member->id, &known))
            return err_set(ERR_INVALID,
                           "the site was restored with node %" PRIu64
                           " in --nodes, so cluster.nodes must list it",
                           member->id);
        memcpy(member->host, known.host, sizeof member->host);
        member->native_port = known.native_port;
        member->http_port = known.http_port;
        member->peer_port = known.peer_port;
    }
    return ERR_OK;
}

static enum err follow(struct node *node, const struct log_options *log,
                       const struct site_recovery *command)
{
    bool stale = restart_history_view(node->witness, node->server).stale_by != 0;
    enum err err = recovery_follow(node, log, command, stale);

    if (err == ERR_OK)
        err = end_plan(node);
    if (err == ERR_OK)
        log_warn("%s the site; the recovery generation is now %" PRIu32,
                 command->restored ? "restored" : "recovered", trust_generation(node));
    return err;
}

/* Execute the recovery command if there is a plan. Adopt its map in any case, since the meta group
 * may not have that yet. */
static enum err take_command(struct node *node, const struct log_options *log,
                             struct site_recovery *command)
{
    bool planned = restart_history_plan(node->witness) != RESTART_REPORT_NO_PLAN;
    enum err err;

    if (command->map.group_count != node->groups)
        return err_set(ERR_INVALID, "cluster.shards is %" PRIu32 ", but the site has %" PRIu32,
                       node->shards, command->map.group_count - 1);
    err = fill_addresses(node, &command->map);
    if (err != ERR_OK && !planned)
        return ERR_OK; /* This node has joined since, and gets the map from its peers. */
    if (err == ERR_OK && planned)
        err = follow(node, log, command);
    if (err == ERR_CORRUPT || err == ERR_NOT_FOUND)
        return ERR_OK; /* The node loses its log, and with it the plan. */
    if (err != ERR_OK)
        return err;
    node->recovered_map = malloc(sizeof *node->recovered_map);
    if (node->recovered_map == NULL)
        return err_set(ERR_NO_MEMORY, "the recovered site map");
    *node->recovered_map = command->map;
    (void)members_set_map(&node->members, &command->map);
    return ERR_OK;
}

static enum err open_command(struct node *node, const struct log_options *log)
{
    struct site_recovery *command = malloc(sizeof *command);
    struct bytes bytes = {0};
    enum err err = ERR_OK;

    restart_history_command(node->witness, &bytes);
    if (command == NULL || bytes.failed)
        err = err_set(ERR_NO_MEMORY, "the order to recover");
    else if (bytes.size > 0 &&
             (err = site_recovery_decode(bytes.data, bytes.size, command)) == ERR_OK)
        err = take_command(node, log, command);
    bytes_fini(&bytes);
    free(command);
    return err;
}

uint64_t recovery_restored_site(const struct node *node)
{
    struct {
        struct restart_report history;
        struct site_recovery command;
    } *saved = malloc(sizeof *saved);
    struct bytes buffer = {0};
    uint64_t site = 0;

    /* recovery_open() reads the same file, and reports what is wrong with it. */
    if (saved != NULL &&
        restart_report_load(node->disk, node->options.node.data_dir, &buffer, &saved->history) ==
            ERR_OK &&
        saved->history.plan == RESTART_REPORT_FOLLOW &&
        site_recovery_decode(saved->history.command.data, saved->history.command.size,
                             &saved->command) == ERR_OK &&
        saved->command.restored)
        site = saved->command.map.site;
    bytes_fini(&buffer);
    free(saved);
    return site;
}

static enum err check_share(const struct node *node, const struct site_recovery *command,
                            const struct site_recovery_share *share)
{
    struct site_recovery_share own = site_recovery_share_of(command, node->cluster, node->server);
    uint64_t first = site_recovery_keeper(command, META_GROUP);
    bool has_shards = false;

    if (!command->restored || share->digest != own.digest)
        return err_set(ERR_INVALID,
                       "this machine was restored from another site or with other options than "
                       "node %" PRIu64 ", which has --cluster %s, %" PRIu32 " --nodes and %" PRIu32
                       " shards; empty its data directory, and restore it as that node was",
                       first, node->options.cluster.id, command->map.node_count, node->shards);
    for (uint32_t g = group_of_shard(0); g < node->groups; g++)
        has_shards |= site_recovery_keeper(command, g) == share->node;
    /* Nothing moves while a shard is awaited (planner.h), so this is the first node. */
    if (has_shards && site_recovery_is_ahead(share->metadata, own.metadata))
        return err_set(ERR_INVALID,
                       "this machine was restored from a newer backup than node %" PRIu64
                       ", whose metadata may lack the databases and fields of its rows; restore it "
                       "from the same backup, or begin again with the newest one on node %" PRIu64,
                       first, first);
    /* Only parts are taken at different times. Otherwise some shards would silently be older. */
    if (has_shards && share->backups != 0 && own.backups != 0 && share->backups != own.backups)
        return err_set(ERR_INVALID,
                       "this machine was restored from another backup than node %" PRIu64
                       ", so its shards may lack rows; empty its data directory, and restore it "
                       "from the same backup",
                       first);
    return ERR_OK;
}

enum err recovery_check_share(const struct node *node, const struct site_recovery_share *share)
{
    struct site_recovery *command = malloc(sizeof *command);
    struct bytes bytes = {0};
    enum err err;

    restart_history_command(node->witness, &bytes);
    err = command == NULL || bytes.failed ? err_set(ERR_NO_MEMORY, "the order to restore")
                                          : site_recovery_decode(bytes.data, bytes.size, command);
    if (err == ERR_OK)
        err = check_share(node, command, share);
    bytes_fini(&bytes);
    free(command);
    return err;
}

enum err recovery_open(struct node *node, const struct log_options *log)
{
    struct restart_history_options options = {.disk = node->disk,
                                              .dir = node->options.node.data_dir,
                                              .server = node->server,
                                              .mapped = members_version(&node->members) > 0,
                                              .epoch = node->epoch};
    enum restart_report_plan plan;
    enum err err;

    MEMBERS_EACH (slot, id, &node->members)
        options.servers[options.count++] = id;
    options.mapped |= node->options.cluster.join || options.count > RESTART_REPORT_V1_SERVERS_MAX;
    if (node->options.log.writes_per_day > 0)
        options.save_ms = write_budget_file_interval_ms(node->options.log.writes_per_day);
    rand_entropy(&options.start, sizeof options.start);
    err = restart_history_open(&options, &node->witness);
    if (err != ERR_OK)
        return err;
    plan = restart_history_plan(node->witness);
    if (plan == RESTART_REPORT_REJOIN || plan == RESTART_REPORT_SET_ASIDE)
        err = give_up_data(node, plan);
    return err == ERR_OK ? open_command(node, log) : err;
}

enum err recovery_check_fit(struct node *node)
{
    if (node->members.count == 1 || node->replayed.records == 0)
        return ERR_OK;
    for (uint32_t g = 0; g < node->groups; g++) {
        const struct replica *replica = replica_of(node, g);
        uint64_t stored = replica_progress(replica).applied;
        struct group_state log;

        group_state(replica->group, &log);
        /* No store holds entry 1, the first configuration. */
        if (node->rejoin->list.entries[g].state == REJOIN_NOT &&
            ((stored > log.last && stored > log.snapshot) ||
             (stored < log.snapshot && log.snapshot > 1)))
            return err_set(ERR_CORRUPT,
                           "group %" PRIu32 ": the store holds entries up to %" PRIu64
                           ", but the log has a snapshot at %" PRIu64 " and ends at %" PRIu64
                           ": one of the two is stale",
                           g, stored, log.snapshot, log.last);
    }
    return ERR_OK;
}

/* Become the only voter of every group. This is the recovery of a site without a map. */
static enum err go_alone(struct node *node)
{
    enum err err = recovery_check_has_all(node);

    if (err == ERR_OK)
        err = rejoin_keep_aside(node, REJOIN_KEEP_CORRUPT);
    for (uint32_t g = 0; g < node->groups && err == ERR_OK; g++)
        err = group_go_alone(replica_of(node, g)->group, node->log);
    if (err == ERR_OK)
        err = log_sync(node->log);
    if (err != ERR_OK)
        return err;
    rejoin_set_all(node->rejoin, REJOIN_NOT); /* Nobody is left to catch up with. */
    err = rejoin_save(node->rejoin);
    if (err == ERR_OK)
        err = end_plan(node);
    if (err == ERR_OK)
        log_warn("recovered the site from this node; the recovery generation is now %" PRIu32,
                 trust_generation(node));
    return err;
}

/* Whether any group starts. With an empty log, only those that have fetched their state do, unless
 * the node founds a site by itself. */
static bool any_starts(const struct node *node)
{
    for (uint32_t g = 0; g < node->groups; g++) {
        if (node->rejoin->list.entries[g].state == REJOIN_READY)
            return true;
    }
    return node->replayed.records > 0 || founding_is_alone(node, meta_applied(node->meta) > 0);
}

enum err recovery_begin(struct node *node)
{
    struct log_stats log;
    enum err err = ERR_OK;

    trust_follow_map(node);
    if (node->replayed.records == 0)
        restart_history_blank(node->witness);
    if (restart_history_plan(node->witness) == RESTART_REPORT_GO_ALONE)
        err = go_alone(node);
    if (err != ERR_OK)
        return err;
    log_stats(node->log, &log);
    if (any_starts(node) && restart_history_begin(node->witness, log.opened_at) != ERR_OK)
        log_warn("failed to save the restart history, so a copy of the data directory taken during "
                 "this start would not be detected as stale: %s",
                 err_detail());
    node->recovery = calloc(1, sizeof *node->recovery);
    if (node->recovery == NULL)
        return err_set(ERR_NO_MEMORY, "the witness's thread");
    return thread_start(&node->recovery->thread, "witness", 0, run, node);
}

void recovery_close(struct node *node)
{
    atomic_store(&node->recovery->stopping, true);
    restart_history_wake(node->witness);
    thread_join(&node->recovery->thread);
    if (restart_history_save(node->witness, true) != ERR_OK)
        log_warn("failed to save the latest restart history of the other nodes: %s", err_detail());
    free(node->recovery);
    free(node->recovered_map);
    restart_history_free(node->witness);
    node->witness = NULL;
}

#include "node/api/status/status.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "node/api/status/status_internal.h"
#include "node/api/status/wear.h"
#include "node/cluster/health/link_watch.h"
#include "node/cluster/health/site_reports.h"
#include "node/cluster/health/trust.h"
#include "node/cluster/membership/placement.h"
#include "node/cluster/repair/scrub.h"
#include "node/cluster/repair/state/rejoin.h"
#include "node/site/authority/authority.h"
#include "node/worker/memory.h"
#include "storage/base/clk.h"
#include "storage/base/metric.h"

enum {
    RATE_MS = 1000,
    /* New entries arrive all the time, so a replica that has caught up may lag by this many. */
    CAUGHT_UP_LAG = 64,
    RUSAGE_BLOCK_BYTES = 512,
};

/* The figures of status_written(), which only worker 0 updates. */
static _Atomic uint64_t written_total, written_per_day;
/* Likewise for status_space(). */
static _Atomic int64_t space_free = STATUS_UNKNOWN, space_growth = STATUS_UNKNOWN;
/* Likewise for status_commit_wait_s() and status_lacks_descriptors(). */
static _Atomic uint32_t commit_wait_s;
static atomic_bool has_no_descriptor;

/* ---- Figures --------------------------------------------------------------------------------- */

struct status_resident status_resident(void)
{
    FILE *statm = fopen("/proc/self/statm", "re");
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE), all = 0, files = 0;
    bool read = statm != NULL && fscanf(statm, "%*u %" SCNu64 " %" SCNu64, &all, &files) == 2;

    if (statm != NULL)
        (void)fclose(statm);
    return read ? (struct status_resident){all * page, files * page} : (struct status_resident){0};
}

double status_cpu_seconds(void)
{
    struct rusage usage;

    if (getrusage(RUSAGE_SELF, &usage) != 0)
        return 0;
    return (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
           (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

double status_uptime_seconds(const struct node *node)
{
    return (double)(clk_now_ns() - node->start_ns) / 1e9;
}

struct board_group status_group(struct node *node, uint32_t group)
{
    struct board_group state;

    uv_mutex_lock(&node->board_lock);
    state = node->board[group];
    uv_mutex_unlock(&node->board_lock);
    if (!node_hosts(node, group)) {
        state.store = (struct store_stats){0};
        state.group.ready = false;
    }
    return state;
}

uint64_t status_leader(const struct node *node, uint32_t group)
{
    return node_leader(node, group);
}

bool status_is_member_of(const struct node *node, uint32_t group)
{
    struct placement voters;

    if (node_hosts(node, group) || group == META_GROUP)
        return true;
    voters = placement_with(&node->members, group, PLACEMENT_VOTERS | PLACEMENT_ARBITERS);
    return placement_has(&voters, node->server);
}

/* Most nodes of a large site stay learners of the meta group permanently. */
static bool should_vote(const struct node *node, uint32_t group)
{
    struct placement voters;

    if (group != META_GROUP)
        return true;
    voters = placement_of(&node->members, group);
    return placement_has(&voters, node->server);
}

bool status_has_caught_up(struct node *node, uint32_t group)
{
    struct board_group state = status_group(node, group);

    return status_is_member_of(node, group) && !rejoin_holds(node->rejoin) &&
           !rejoin_is_staging(node->rejoin, group) && state.group.leader != 0 &&
           status_leader(node, group) != 0 && state.at_ms != 0 && !state.group.lacks &&
           !(state.group.non_voting && should_vote(node, group)) &&
           group_has_earlier_terms(&state.group) && state.group.behind <= CAUGHT_UP_LAG;
}

bool status_all_caught_up(struct node *node)
{
    for (uint32_t g = 0; g < node->groups; g++)
        if (status_is_member_of(node, g) && !status_has_caught_up(node, g))
            return false;
    return true;
}

uint64_t status_points(struct node *node)
{
    uint64_t points = 0;

    for (uint32_t g = 1; g < node->groups; g++)
        points += status_group(node, g).store.points;
    return points;
}

uint32_t status_voters(struct node *node)
{
    uint32_t fewest = node->members.count;

    uv_mutex_lock(&node->board_lock);
    for (uint32_t g = 0; g < node->groups; g++) {
        const struct group_state *group = &node->board[g].group;

        if (node_hosts(node, g) && group->voters > 0 && group->voters < fewest)
            fewest = group->voters;
    }
    uv_mutex_unlock(&node->board_lock);
    return fewest;
}

uint32_t status_seals_failing(const struct node *node)
{
    uint32_t count = 0;

    for (uint32_t g = 0; g < node->groups; g++)
        count += atomic_load(&node->seals_fail[g]);
    return count;
}

/* The bytes of log records, segments, catalogs and manifests that the node has written. */
static uint64_t stored_bytes(const struct node *node)
{
    struct log_stats log;

    log_stats(node->log, &log);
    return log.written_bytes + metric_sum(METRIC_WRITTEN_SEALED) +
           metric_sum(METRIC_WRITTEN_COMPACTED) + metric_sum(METRIC_WRITTEN_CATALOG) +
           metric_sum(METRIC_WRITTEN_MANIFEST);
}

double status_amplification(const struct node *node)
{
    uint64_t logged = metric_sum(METRIC_LOGGED);

    return logged == 0 ? 0 : (double)stored_bytes(node) / (double)logged;
}

struct status_written status_written(void)
{
    return (struct status_written){atomic_load(&written_total), atomic_load(&written_per_day)};
}

/* Prefer the kernel's count, which includes whole pages and all files. A kernel without I/O
 * accounting reports 0, so the node's own counters are the lower bound. */
static void measure_written(const struct node *node)
{
    static struct wear wear; /* Only worker 0 uses this and `blocks`. */
    static uint64_t blocks;
    uint64_t bytes = stored_bytes(node);
    struct rusage usage;

    /* Add the difference, since the kernel's counter wraps around on 32-bit machines. */
    if (getrusage(RUSAGE_SELF, &usage) == 0)
        blocks += (unsigned long)usage.ru_oublock - (unsigned long)blocks;
    if (blocks * RUSAGE_BLOCK_BYTES > bytes)
        bytes = blocks * RUSAGE_BLOCK_BYTES;
    atomic_store(&written_total, bytes);
    atomic_store(&written_per_day,
                 wear_update(&wear, bytes, (clk_now_ns() - node->start_ns) / NS_PER_MS));
}

struct status_space status_space(void)
{
    return (struct status_space){atomic_load(&space_free), atomic_load(&space_growth)};
}

static void measure_space(const struct node *node)
{
    static struct wear_growth growth; /* Only worker 0 uses this. */
    uint64_t uptime_ms = (clk_now_ns() - node->start_ns) / NS_PER_MS, left, size;
    int64_t per_day;

    if (node->disk->free_bytes(node->disk->ctx, node->options.node.data_dir, &left, &size) !=
        ERR_OK)
        return;
    atomic_store(&space_free, (int64_t)left);
    if (wear_update_growth(&growth, left, uptime_ms, &per_day))
        atomic_store(&space_growth, per_day);
}

uint32_t status_commit_wait_s(void)
{
    return atomic_load(&commit_wait_s);
}

/* This counts its calls and not the time, so that a stall of this node adds nothing. */
static void measure_commits(struct node *node)
{
    static struct {
        uint64_t commit;
        uint32_t wait_s;
    } waits[NODE_GROUPS_MAX]; /* Only worker 0 uses this. */
    uint32_t longest_s = 0;

    for (uint32_t g = 0; g < node->groups; g++) {
        struct board_group state = status_group(node, g);

        if (state.group.commit != waits[g].commit || state.group.last <= state.group.commit)
            waits[g].wait_s = 0;
        else if (state.group.leading && status_leader(node, g) == node->server)
            longest_s = max_u32(longest_s, ++waits[g].wait_s);
        waits[g].commit = state.group.commit;
    }
    atomic_store(&commit_wait_s, longest_s);
}

bool status_lacks_descriptors(const struct node *node)
{
    return descriptors_lack(&node->descriptors) || atomic_load(&has_no_descriptor);
}

/* A node can run for long without opening a file, while it cannot accept a single client. */
static void probe_descriptors(void)
{
    int fd = open("/", O_PATH | O_CLOEXEC);

    atomic_store(&has_no_descriptor, fd < 0 && (errno == EMFILE || errno == ENFILE));
    if (fd >= 0)
        (void)close(fd);
}

/* Count the points applied since the last call. A replica that has just been copied arrives with
 * all its points, which must not count as new. */
static uint64_t count_new_points(struct node *node)
{
    static struct {
        uint64_t points;
        bool known;
    } before[NODE_GROUPS_MAX]; /* Only worker 0 uses this. */
    uint64_t count = 0;

    for (uint32_t g = 1; g < node->groups; g++) {
        struct board_group state = status_group(node, g);

        if (before[g].known && state.store.points > before[g].points)
            count += state.store.points - before[g].points;
        before[g].points = state.store.points;
        before[g].known = node_hosts(node, g) && state.group.applied > 0;
    }
    return count;
}

/* A node copies one shard at a time, but those that it has copied stay listed until they vote. */
static void note_copy(void *arg, const struct rejoin_progress *progress)
{
    struct replicas_report *report = arg;

    if (progress->group == META_GROUP || progress->bytes_total == 0 ||
        report->copied_bytes < report->copy_bytes)
        return;
    report->copy_group = progress->group;
    report->copied_bytes = progress->bytes_done;
    report->copy_bytes = progress->bytes_total;
}

static void describe_copy(struct node *node)
{
    struct replicas_report report = {.intact = site_reports_replicas(node)->intact};

    rejoin_each(node->rejoin, note_copy, &report);
    *site_reports_replicas(node) = report;
}

static bool is_intact(struct node *node)
{
    struct scrub_status scrub;

    scrub_status(node->scrub, &scrub);
    return scrub.damaged == 0 && status_all_caught_up(node);
}

void status_tick(struct worker *worker, uint64_t now_ms)
{
    static uint64_t ms_before; /* Only worker 0 uses this. */
    uint64_t points;

    if (worker->number != 0)
        return;
    describe_copy(worker->node);
    status_uplinks_tick(worker, now_ms);
    if (now_ms - ms_before < RATE_MS)
        return;
    measure_written(worker->node);
    measure_space(worker->node);
    measure_commits(worker->node);
    probe_descriptors();
    status_share_send(worker, now_ms);
    site_reports_replicas(worker->node)->intact = is_intact(worker->node);
    points = count_new_points(worker->node);
    atomic_store_explicit(&worker->node->points_per_s, points * 1000 / (now_ms - ms_before),
                          memory_order_relaxed);
    ms_before = now_ms;
}

/* ---- Readiness ------------------------------------------------------------------------------- */

/* A leader's heartbeats can arrive although nothing gets back to it, so it is not enough to know
 * the leader. */
static enum err check_leader(const struct node *node, uint32_t group)
{
    uint64_t leader = /* Acquire: pairs with the release of replica.c's publish(). */
        atomic_load_explicit(&node->leaders[group], memory_order_acquire);

    if (leader == node->server)
        return atomic_load_explicit(&node->takes_writes[group], memory_order_relaxed)
                   ? ERR_OK
                   : err_set(ERR_UNAVAILABLE,
                             "group %u: this node is the leader, but is still applying its log",
                             group);
    leader = node_leader(node, group);
    if (leader == 0)
        return err_set(ERR_UNAVAILABLE, "group %u has no leader known to this node", group);
    if (!link_watch_reaches(node, leader))
        return err_set(ERR_UNAVAILABLE,
                       "this node cannot reach node %" PRIu64 ", which leads group %u", leader,
                       group);
    return ERR_OK;
}

static enum err check_ready(const struct node *node)
{
    uint32_t group;

    if (atomic_load_explicit(&node->stopping, memory_order_relaxed))
        return err_set(ERR_UNAVAILABLE, "the node is shutting down");
    /* The worker of the admin port can be running before those that listen for clients. */
    if (atomic_load(&node->workers_started) < node->worker_count)
        return err_set(ERR_UNAVAILABLE, "the node is still starting its workers");
    if (live_settings_check_available(node) != ERR_OK)
        return ERR_UNAVAILABLE;
    if (authority_check_ready(node) != ERR_OK)
        return ERR_UNAVAILABLE;
    if (log_writer_is_short(node->writer))
        return err_set(ERR_DISK_FULL, "the log disk is full");
    if (trust_refused(node, false) >
        (rejoin_holds(node->rejoin) ? 0 : (node->members.count - 1) / 2) +
            trust_refused_as_weaker(node))
        return err_wrap(ERR_UNAVAILABLE, "connections to other nodes are refused");
    if (rejoin_check_held(node->rejoin) != ERR_OK)
        return ERR_UNAVAILABLE;
    if (trust_check(node, node->server) != ERR_OK)
        return ERR_UNAVAILABLE;
    if (rejoin_blocks_ready(node->rejoin, &group))
        return err_set(ERR_UNAVAILABLE, "group %u is rejoining with the state of the other nodes",
                       group);
    for (uint32_t g = 0; g < node->groups; g++) {
        if (check_leader(node, g) != ERR_OK)
            return ERR_UNAVAILABLE;
    }
    if (founding_check_ready(node) != ERR_OK)
        return ERR_UNAVAILABLE;
    if (atomic_load(&node->workers_unsure) > 0)
        return err_set(ERR_UNAVAILABLE, "this node has not yet loaded the list of databases");
    return memory_check_ready();
}

enum err status_ready(const struct node *node)
{
    struct err_note why;

    err_save(&why, check_ready(node));
    if (why.code == ERR_OK)
        return ERR_OK;
    /* The likely cause comes first, since a long message is truncated. */
    if (why.code == ERR_UNAVAILABLE && !node->options.tls.managed && status_tls_has_problem(node))
        return err_set(why.code, "%s; %s", err_detail(), why.detail);
    return err_restore(&why);
}

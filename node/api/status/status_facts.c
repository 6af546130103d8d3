#include "node/api/status/status_facts.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "client/common/protocol/level.h"
#include "node/api/status/status_health.h"
#include "node/api/status/status_internal.h"
#include "node/cluster/health/trust.h"
#include "node/cluster/membership/placement.h"
#include "node/cluster/repair/state/rejoin.h"
#include "node/cluster/repair/state/scrub_list.h"
#include "node/site/authority/authority.h"
#include "node/worker/memory.h"
#include "node/worker/names_budget.h"
#include "node/worker/report_table.h"
#include "replication/link/link_book.h"
#include "storage/base/metric.h"
#include "storage/disk/read_watch.h"

enum {
    /* New entries arrive all the time, so a replica that has caught up may lag by this many. */
    CAUGHT_UP_LAG = 64,
    CORRUPT_FILES_MAX = 100,
};

/* ---- Groups ---------------------------------------------------------------------------------- */

/* An arbiter votes without a replica. */
static bool is_member(const struct node *node, const struct status_group *group)
{
    struct placement voters;

    if (group->is_hosted || group->number == META_GROUP)
        return true;
    voters = placement_with(&node->members, group->number, PLACEMENT_VOTERS | PLACEMENT_ARBITERS);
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

static bool has_new_entries(const struct node *node, const struct status_group *group)
{
    const struct group_state *state = &group->snapshot.group;

    return !rejoin_holds(node->rejoin) && !rejoin_is_staging(node->rejoin, group->number) &&
           state->leader != 0 && group->leader != 0 && group->snapshot.at_ms != 0 &&
           !state->lacks && !(state->non_voting && should_vote(node, group->number)) &&
           group_has_earlier_terms(state) && state->behind <= CAUGHT_UP_LAG;
}

static struct status_group gather_group(struct node *node, uint32_t number,
                                        struct status_facts *facts)
{
    struct status_group group = {.number = number,
                                 .leader = node_leader(node, number),
                                 .is_hosted = node_hosts(node, number)};

    uv_mutex_lock(&node->board_lock);
    group.snapshot = node->board[number];
    uv_mutex_unlock(&node->board_lock);
    if (!group.is_hosted) {
        group.snapshot.store = (struct store_stats){0};
        group.snapshot.group.ready = false;
    }
    group.is_led = group.leader == node->server;
    group.age_ms = worker_now_ms() - group.snapshot.at_ms;
    (void)snprintf(group.chain, sizeof group.chain, "%016" PRIx64, group.snapshot.store.chain);
    if (is_member(node, &group)) {
        group.has_caught_up = has_new_entries(node, &group);
        facts->groups_have_caught_up &= group.has_caught_up;
    }
    if (group.is_hosted && group.snapshot.group.voters > 0)
        facts->history.voters = min_u32(facts->history.voters, group.snapshot.group.voters);
    facts->disk.seals_failing += atomic_load(&node->seals_fail[number]);
    /* A table that is too wide is left to status_limits.c, which knows the remedy. */
    facts->disk.compactions_failing +=
        group.snapshot.compact_err != ERR_OK && group.snapshot.compact_err != ERR_TOO_LARGE;
    return group;
}

static void gather_groups(struct node *node, struct status_facts *facts)
{
    uint32_t rejoining;

    facts->groups_have_caught_up = true;
    facts->history.voters = node->members.count;
    facts->meta = gather_group(node, META_GROUP, facts);
    for (uint32_t number = 1; number < node->groups; number++) {
        struct status_group group = gather_group(node, number, facts);

        group.shard = shard_of_group(number);
        facts->points += group.snapshot.store.points;
        facts->replicas += group.is_hosted;
        STATUS_ADD(facts, shards, group);
    }
    facts->has_caught_up = facts->groups_have_caught_up && !rejoin_next(node->rejoin, &rejoining);
}

/* ---- The process ----------------------------------------------------------------------------- */

static const char *state_of(const struct node *node, const struct status_facts *facts)
{
    bool drains = atomic_load_explicit(&node->draining, memory_order_relaxed);
    bool leads = facts->meta.is_led;

    STATUS_EACH (shard, facts->shards)
        leads |= shard->is_led;
    if (atomic_load_explicit(&node->stopping, memory_order_relaxed))
        return "stopping";
    if (drains && leads)
        return "draining";
    if (!facts->is_ready)
        return "waiting";
    return drains ? "drained" : "serving";
}

/* A node can run for long without opening a file, while it cannot accept a single client. */
static bool can_open_a_file(void)
{
    int fd = open("/", O_PATH | O_CLOEXEC);

    if (fd >= 0)
        (void)close(fd);
    return fd >= 0 || (errno != EMFILE && errno != ENFILE);
}

static void gather_process(struct worker *worker, struct status_facts *facts)
{
    const struct options *options = worker_options(worker);
    const struct node *node = worker->node;
    enum err ready = status_ready(node);
    struct rusage usage;

    facts->version = MILLRACE_VERSION_TEXT;
    facts->name = node->options.node.name;
    facts->cluster = node->options.cluster.id;
    facts->site_name = options->site.name[0] != '\0' ? options->site.name : facts->cluster;
    facts->is_ready = ready == ERR_OK;
    facts->awaits_shards = ready == ERR_NOT_FOUND;
    STATUS_SET_TEXT(facts->ready_detail, facts->is_ready ? "" : err_detail());
    facts->state = state_of(node, facts);
    facts->founding_failed = !facts->is_ready && authority_founding_failed(node);
    facts->drain_persists = atomic_load(&node->drain_persists);
    facts->is_center = metric_sum(METRIC_FLEET_SITES) > 0;
    facts->lacks_descriptors = descriptors_lack(&node->descriptors) || !can_open_a_file();
    facts->level = node_level(node);
    facts->supported_level = LEVEL;
    facts->workers = node->worker_count;
    facts->connections = atomic_load_explicit(&node->connections, memory_order_relaxed);
    facts->connections_max = node_connections_max(node);
    facts->default_retention_ms = options->databases.retention_ms;
    facts->uptime_s = (double)(clk_now_ns() - node->start_ns) / 1e9;
    if (getrusage(RUSAGE_SELF, &usage) == 0)
        facts->cpu_s = (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                       (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

static void gather_memory(const struct node *node, struct status_facts *facts)
{
    FILE *statm = fopen("/proc/self/statm", "re");
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE), all = 0, files = 0;
    struct rusage process = {0};

    if (statm != NULL) {
        if (fscanf(statm, "%*u %" SCNu64 " %" SCNu64, &all, &files) != 2)
            all = files = 0;
        (void)fclose(statm);
    }
    (void)getrusage(RUSAGE_SELF, &process);
    facts->memory = (struct status_memory){.resident_bytes = all * page,
                                           .peak_bytes = (uint64_t)process.ru_maxrss * 1024,
                                           .file_bytes = files * page,
                                           .anon_bytes = (all - files) * page,
                                           .limit_bytes = memory_limit(),
                                           .site_limit_bytes = memory_site_limit(),
                                           .names_bytes = names_budget_used(),
                                           .names_limit_bytes = names_budget_limit(),
                                           .is_short = memory_is_short(),
                                           .names_are_low = names_budget_is_low()};
    for (enum quota_status_kind kind = 0; kind < QUOTA_STATUS_KINDS; kind++) {
        struct quota_usage usage = quota_status_highest(node, kind);

        facts->quotas[kind] =
            (struct status_quota){quota_status_name(kind), usage, usage.percent / 100.0};
    }
}

/* ---- The machine ----------------------------------------------------------------------------- */

static void gather_disk(const struct node *node, struct status_disk *disk)
{
    static const char *const speeds[] = {
        [DISK_HEALTH_WELL] = "well", [DISK_HEALTH_SLOW] = "slow", [DISK_HEALTH_HANGS] = "hangs"};
    const struct disk_state *state = &node->disk_state;
    uint32_t speed = atomic_load(&state->speed);
    uint64_t left, size;
    bool is_known = node->disk->free_bytes(node->disk->ctx, node->options.node.data_dir, &left,
                                           &size) == ERR_OK;

    disk->speed = speeds[speed];
    disk->is_slow = speed != DISK_HEALTH_WELL;
    disk->delay_us = atomic_load(&state->delay_us);
    disk->is_full = atomic_load(&state->full);
    disk->site_is_full = atomic_load(&state->site_full);
    disk->reads_hang = read_watch_hangs(clk_coarse_ms());
    disk->free_bytes = is_known ? (int64_t)left : FIGURE_UNKNOWN;
    disk->size_bytes = is_known ? (int64_t)size : FIGURE_UNKNOWN;
}

static void gather_log(const struct node *node, struct status_log *log)
{
    uint64_t logged = metric_sum(METRIC_LOGGED);

    log_stats(node->log, &log->stats);
    log->stored_bytes = log->stats.written_bytes + metric_sum(METRIC_WRITTEN_SEALED) +
                        metric_sum(METRIC_WRITTEN_COMPACTED) + metric_sum(METRIC_WRITTEN_CATALOG) +
                        metric_sum(METRIC_WRITTEN_MANIFEST);
    log->amplification = logged == 0 ? 0 : (double)log->stored_bytes / (double)logged;
    log->pace = log_pace_state(node->writer);
    log->budget_per_day = node->options.log.writes_per_day;
    log->burst_bytes = node->options.log.writes_burst;
    log->is_paced = log->pace.schedule.interval_ms != 0;
    log->interval_s = log->pace.schedule.interval_ms / 1000.0;
}

static struct status_clock gather_clock(struct node *node)
{
    static const char *const sources[] = {
        [SITE_CLOCK_OWN] = "own",         [SITE_CLOCK_AGREED] = "agreed",
        [SITE_CLOCK_MEDIAN] = "median",   [SITE_CLOCK_COUNTED] = "counted",
        [SITE_CLOCK_UNHEARD] = "unknown", [SITE_CLOCK_UNKNOWN] = "unknown"};
    struct clock_state state = clock_watch_state(node);
    int64_t now_ns = site_time_now(&node->time); /* As in now() of a query. */

    return (struct status_clock){
        .state = state,
        .source = sources[state.source],
        .is_unknown = state.source == SITE_CLOCK_UNHEARD || state.source == SITE_CLOCK_UNKNOWN,
        .retention_waits = state.late_ns < 0,
        .unix_ms = (now_ns > SITE_TIME_UNKNOWN ? now_ns : clk_wall_ns()) / NS_PER_MS,
        .skew_ms = state.skew_ns / NS_PER_MS,
        .retention_late_s = state.late_ns / NS_PER_S,
        .skew_s = (double)state.skew_ns / 1e9};
}

/* ---- Peers ----------------------------------------------------------------------------------- */

static void gather_peers(struct worker *worker, struct status_facts *facts)
{
    static const char *const states[] = {[OWN_ADDRESS_LOCAL] = "local",
                                         [OWN_ADDRESS_NAME] = "name",
                                         [OWN_ADDRESS_EXTERNAL] = "external",
                                         [OWN_ADDRESS_GONE] = "gone"};
    const struct node *node = worker->node;

    if (address_watch_status(node, &facts->address))
        facts->address_state = states[facts->address.own.state];
    facts->is_left_open = node->options.listen.exposure == OPTIONS_INHERITED &&
                          !worker_options(worker)->access.required;
    facts->refused_peers = trust_refused(node, false);
    STATUS_SET_TEXT(facts->refusal, facts->refused_peers > 0 ? err_detail() : "");
    MEMBERS_EACH (slot, id, &node->members) {
        struct status_peer_failure failure = {.server = id};
        struct link_difference why;

        failure.is_outdated = link_book_differs(node->book, id, &why) && why.is_outdated;
        if (link_book_failure(node->book, id, failure.detail))
            STATUS_ADD(facts, peer_failures, failure);
    }
    facts->site = status_site_view(&node->members, &node->reports, facts->now_ms);
    facts->survey = status_health_survey(worker, facts->is_ready, facts->now_ms);
    facts->is_incomplete |= facts->survey == NULL;
}

/* ---- Repairs and losses ---------------------------------------------------------------------- */

static void add_corrupt_file(void *ctx, const struct scrub_damage *found)
{
    struct status_facts *facts = ctx;
    struct status_corrupt_file file = {found->shard, .since_s = (double)found->since_ms / 1000};

    STATUS_SET_TEXT(file.file, found->file);
    STATUS_SET_TEXT(file.what, found->what);
    STATUS_SET_TEXT(file.state, found->state[0] != '\0' ? found->state : "is being mended");
    if (facts->corrupt_files.count < CORRUPT_FILES_MAX)
        STATUS_ADD(facts, corrupt_files, file);
}

static void add_rejoin(void *ctx, const struct rejoin_progress *progress)
{
    static const char *const states[] = {"is not started", "lost its log", "behind",
                                         "catches up",     "cannot start", "joining"};
    struct status_facts *facts = ctx;
    struct status_rejoin rejoin = {.group = progress->group,
                                   .state = states[progress->state],
                                   .source = progress->source,
                                   .bytes_done = progress->bytes_done,
                                   .bytes_total = progress->bytes_total};

    STATUS_SET_TEXT(rejoin.what, progress->what);
    STATUS_ADD(facts, rejoining, rejoin);
}

static void add_dropped(void *ctx, uint64_t key, const void *record, size_t size)
{
    static const char *const kinds[] = {[MARK_POSITION] = "subscription", [MARK_UPLINK] = "uplink"};
    const struct discard *discard = record;
    struct status_dropped dropped = {kinds[discard->kind], *discard};
    struct status_facts *facts = ctx;

    (void)key, (void)size;
    STATUS_ADD(facts, dropped, dropped);
}

static void gather_repairs(struct node *node, struct status_facts *facts)
{
    scrub_status(node->scrub, &facts->scrub);
    facts->removed_since_s = (worker_now_ms() - facts->scrub.removed_ms) / 1000;
    scrub_each(node->scrub_list, add_corrupt_file, facts);
    rejoin_each(node->rejoin, add_rejoin, facts);
    (void)report_table_each(REPORT_DISCARD, 0, add_dropped, facts);
}

/* ---- All facts ------------------------------------------------------------------------------- */

struct status_facts *status_facts_new(struct worker *worker)
{
    struct node *node = worker->node;
    struct status_facts *facts = calloc(1, sizeof *facts);

    if (facts == NULL)
        return NULL;
    facts->now_ms = worker_now_ms();
    facts->server = node->server;
    facts->rates = status_rates_last();
    facts->clock = gather_clock(node);
    gather_groups(node, facts);
    gather_process(worker, facts);
    gather_memory(node, facts);
    gather_disk(node, &facts->disk);
    gather_log(node, &facts->log);
    gather_peers(worker, facts);
    gather_repairs(node, facts);
    status_history_gather(node, facts);
    status_tls_gather(worker, facts);
    status_settings_gather(node, facts);
    status_documents_gather(worker, facts);
    status_uplinks_gather(node, facts);
    if (!facts->is_incomplete)
        return facts;
    status_facts_free(facts);
    return NULL;
}

void status_facts_free(struct status_facts *facts)
{
    if (facts == NULL)
        return;
    free(facts->tls.warnings.items);
    free(facts->documents.errors.items);
    free(facts->documents.ignored.items);
    free(facts->history.nodes.items);
    free(facts->history.lost_shards.items);
    free(facts->history.notes.items);
    free(facts->shards.items);
    free(facts->corrupt_files.items);
    free(facts->rejoining.items);
    free(facts->peer_failures.items);
    free(facts->differences.items);
    free(facts->dropped.items);
    free(facts->uplinks.items);
    free(facts->survey);
    free(facts->site);
    free(facts);
}

/*
 * The gauges of a node in the text format of Prometheus. They are read when they are requested, and
 * follow the counters of storage/base/metric.h.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/api/status/line_source.h"
#include "node/api/status/status_backups.h"
#include "node/api/status/status_internal.h"
#include "node/api/status/status_site.h"
#include "node/cluster/health/clock_watch.h"
#include "node/cluster/health/trust.h"
#include "node/cluster/repair/scrub.h"
#include "node/cluster/repair/state/rejoin.h"
#include "node/worker/memory.h"
#include "node/worker/names_budget.h"
#include "replication/log/log_pace.h"
#include "storage/base/metric.h"

static void put_real(struct bytes *out, const char *name, const char *type, const char *help,
                     double value)
{
    metric_put_header(out, name, type, help);
    metric_put_sample(out, "%s %.3f\n", name, value);
}

/* ---- The machine ----------------------------------------------------------------------------- */

static void put_budgets(struct bytes *out, const char *name, const char *help,
                        uint64_t (*value)(enum budget budget))
{
    /* The use of the other budgets is not counted (node/worker/memory.h). */
    static const enum budget counted[] = {BUDGET_FRAMES,    BUDGET_INGEST,       BUDGET_HEADS,
                                          BUDGET_CATALOG,   BUDGET_SERIES_CACHE, BUDGET_RESULTS,
                                          BUDGET_AGGREGATES};

    metric_put_header(out, name, "gauge", help);
    for (size_t i = 0; i < sizeof counted / sizeof *counted; i++)
        metric_put_sample(out, "%s{budget=\"%s\"} %" PRIu64 "\n", name, budget_name(counted[i]),
                          value(counted[i]));
}

static void put_memory(struct bytes *out)
{
    struct status_resident memory = status_resident();

    metric_put_gauge(out, "process_resident_memory_bytes", "Resident memory", memory.all);
    metric_put_gauge(out, "millrace_memory_file_bytes",
                     "Resident memory of mapped files, which the kernel can reclaim", memory.files);
    metric_put_gauge(out, "millrace_memory_limit_bytes", "Effective value of memory.limit",
                     memory_limit());
    metric_put_gauge(
        out, "millrace_memory_short",
        "1 if the node is so close to memory.limit that writes and large queries must wait",
        memory_is_short());
    metric_put_gauge(out, "millrace_memory_names_bytes",
                     "Estimated memory used by all copies of table and field names",
                     names_budget_used());
    metric_put_gauge(out, "millrace_memory_names_limit_bytes",
                     "Memory budget for names; lines with new names that exceed it are rejected",
                     names_budget_limit());
    put_budgets(out, "millrace_memory_budget_bytes",
                "Size of a memory budget shared by all workers", memory_budget);
    put_budgets(out, "millrace_memory_used_bytes",
                "Memory used from a budget; for heads, the size of all entries in memory",
                memory_used);
}

/* These are omitted if the system cannot report them, since a zero would trigger alerts. */
static void put_disk_space(const struct node *node, struct bytes *out)
{
    uint64_t left, size;

    if (node->disk->free_bytes(node->disk->ctx, node->options.node.data_dir, &left, &size) !=
        ERR_OK)
        return;
    metric_put_gauge(
        out, "millrace_disk_free_bytes",
        "Free space on the data directory's file system that is available to the node's user",
        left);
    metric_put_gauge(out, "millrace_disk_size_bytes", "Size of the data directory's file system",
                     size);
}

static void put_disk_health(const struct node *node, struct bytes *out)
{
    const struct disk_state *state = &node->disk_state;

    metric_put_gauge(out, "millrace_disk_full",
                     "1 if only the reserved space is left on this node's disk",
                     atomic_load(&state->full));
    metric_put_gauge(out, "millrace_disk_site_full", "1 if no quorum of nodes has free disk space",
                     atomic_load(&state->site_full));
    metric_put_gauge(out, "millrace_disk_slow",
                     "1 if the disk is unresponsive or much slower than those of the other nodes",
                     atomic_load(&state->speed) != DISK_HEALTH_WELL);
    metric_put_gauge(out, "millrace_disk_seals_failing",
                     "Shards whose last seal on this node failed", status_seals_failing(node));
}

static void put_disk_writes(struct bytes *out)
{
    struct status_written written = status_written();

    metric_put_header(out, "millrace_disk_written_bytes_total", "counter",
                      "Bytes that the node has written to all of its files");
    metric_put_sample(out, "millrace_disk_written_bytes_total %" PRIu64 "\n", written.total);
    metric_put_gauge(out, "millrace_disk_written_bytes_per_day",
                     "Bytes written per day, averaged over up to a day; 0 during the first minute",
                     written.per_day);
}

static void put_clock(struct node *node, struct bytes *out)
{
    struct clock_state state = clock_watch_state(node);

    metric_put_header(
        out, "millrace_clock_skew_seconds", "gauge",
        "Offset of this machine's clock from the site's time; positive if it is ahead");
    metric_put_sample(out, "millrace_clock_skew_seconds %.12g\n", (double)state.skew_ns / 1e9);
    metric_put_gauge(out, "millrace_clock_trusted",
                     "1 if this machine's clock agrees with the site's time", state.trusted);
    metric_put_gauge(out, "millrace_clock_synchronized",
                     "1 if the kernel reports that the clock is synchronized by NTP",
                     state.synchronized);
    metric_put_gauge(out, "millrace_retention_waits",
                     "1 if retention by age is paused because clocks disagree", state.late_ns < 0);
}

/* ---- The log and repair ---------------------------------------------------------------------- */

static void put_log(const struct node *node, struct bytes *out)
{
    struct log_stats log;

    log_stats(node->log, &log);
    metric_put_header(out, "millrace_storage_log_bytes_total", "counter",
                      "Bytes written to log files");
    metric_put_sample(out, "millrace_storage_log_bytes_total %" PRIu64 "\n", log.written_bytes);
    put_real(out, "millrace_storage_write_amplification", "gauge",
             "Bytes written to files per byte of logged entries", status_amplification(node));
    metric_put_gauge(out, "millrace_log_files", "Number of files in the shared log", log.files);
    metric_put_gauge(out, "millrace_log_file_bytes", "Total size of the files in the shared log",
                     log.bytes);
}

static void put_write_budget(const struct node *node, struct bytes *out)
{
    struct log_pace_state state = log_pace_state(node->writer);

    metric_put_gauge(out, "millrace_write_budget_bytes_per_day",
                     "Value of log.writes_per_day; 0 if there is no write budget",
                     node->options.log.writes_per_day);
    metric_put_gauge(out, "millrace_write_budget_left_bytes",
                     "Bytes that small commits may write before they are paced", state.left_bytes);
    put_real(out, "millrace_write_budget_interval_seconds", "gauge",
             "Time between writes of the log while commits are paced; 0 if they are not",
             state.schedule.interval_ms / 1000.0);
    metric_put_gauge(out, "millrace_write_budget_exceeded",
                     "1 if small commits exceed the write budget even at the longest interval",
                     state.exceeded);
    metric_put_header(out, "millrace_write_budget_paced_writes_total", "counter",
                      "Writes of the log that were delayed by the write budget");
    metric_put_sample(out, "millrace_write_budget_paced_writes_total %" PRIu64 "\n",
                      state.paced_writes);
}

static void count_group(void *arg, const struct rejoin_progress *progress)
{
    (void)progress;
    ++*(uint64_t *)arg;
}

static void put_repair(struct node *node, struct bytes *out)
{
    struct scrub_status scrub;
    uint64_t rejoining = 0;

    scrub_status(node->scrub, &scrub);
    rejoin_each(node->rejoin, count_group, &rejoining);
    metric_put_gauge(out, "millrace_rejoining_groups",
                     "Raft groups that are rejoining: fetching lost data or catching up",
                     rejoining);
    metric_put_gauge(out, "millrace_damaged_files", "Files that are currently corrupt",
                     scrub.damaged);
    metric_put_gauge(out, "millrace_scrub_last_complete_seconds",
                     "Unix time at which the last full scrub finished; 0 if none has since startup",
                     scrub.complete_unix_s);
}

static void put_history(struct node *node, struct bytes *out)
{
    uint32_t old = 0, parted = 0;

    MEMBERS_EACH (slot, id, &node->members) {
        struct restart_history_view view = restart_history_view(node->witness, id);

        old += view.standing == RESTART_STALE;
        parted += view.standing == RESTART_DIVERGED;
    }
    metric_put_gauge(out, "millrace_old_copies", "Nodes that are running on a stale data directory",
                     old);
    metric_put_gauge(out, "millrace_parted_nodes",
                     "Nodes whose history has diverged from this node's", parted);
    metric_put_gauge(out, "millrace_era",
                     "Recovery generation: how often the site was recovered from a single node",
                     trust_generation(node));
    metric_put_gauge(out, "millrace_voters", "Voting nodes in the Raft group that has the fewest",
                     status_voters(node));
}

/* ---- Shards ---------------------------------------------------------------------------------- */

struct shard_metric {
    const char *name, *type, *help;
    size_t offset; /* Offset of a uint64_t in struct board_group. */
};

#define OF(member) offsetof(struct board_group, member)
static const struct shard_metric shard_metrics[] = {
    {"millrace_shard_series", "gauge", "Series in the shard", OF(store.series)},
    {"millrace_shard_retired_series", "gauge",
     "Retired series, which have no rows and do not count toward any limit",
     OF(store.retired_series)},
    {"millrace_shard_rows_total", "counter", "Rows applied", OF(store.rows)},
    {"millrace_shard_points_total", "counter", "Points applied", OF(store.points)},
    {"millrace_shard_head_bytes", "gauge", "Bytes of committed blocks in memory",
     OF(store.head_bytes)},
    {"millrace_shard_segment_bytes", "gauge", "Bytes of segment files", OF(store.segment_bytes)},
    {"millrace_shard_segments", "gauge", "Number of segments", OF(store.segments)},
    {"millrace_shard_compactions", "gauge", "Pending compactions", OF(store.compactions)},
    {"millrace_shard_last_series", "gauge", "Series whose last values are cached",
     OF(store.last_series)},
    {"millrace_shard_last_bytes", "gauge", "Memory used by cached last values",
     OF(store.last_bytes)},
    {"millrace_raft_term", "gauge", "Current term of the shard's Raft group", OF(group.term)},
    {"millrace_raft_commit_index", "gauge", "Index of the last committed entry", OF(group.commit)},
    {"millrace_raft_applied_index", "gauge", "Index of the last applied entry", OF(group.applied)},
    {"millrace_raft_inflight_bytes", "gauge", "Bytes proposed but not yet committed",
     OF(group.inflight_bytes)},
};
#undef OF

static void put_shards(struct node *node, struct bytes *out)
{
    struct board_group state;

    for (size_t m = 0; m < sizeof shard_metrics / sizeof shard_metrics[0]; m++) {
        metric_put_header(out, shard_metrics[m].name, shard_metrics[m].type, shard_metrics[m].help);
        for (uint32_t g = 1; g < node->groups; g++) {
            uint64_t value;

            if (!node_hosts(node, g))
                continue;
            state = status_group(node, g);
            memcpy(&value, (const char *)&state + shard_metrics[m].offset, sizeof value);
            metric_put_sample(out, "%s{shard=\"%u\"} %" PRIu64 "\n", shard_metrics[m].name,
                              shard_of_group(g), value);
        }
    }
    metric_put_header(out, "millrace_raft_leader", "gauge",
                      "1 if this node is the leader of the shard");
    for (uint32_t g = 1; g < node->groups; g++)
        metric_put_sample(out, "millrace_raft_leader{shard=\"%u\"} %d\n", shard_of_group(g),
                          status_leader(node, g) == node->server);
}

static void put_site(const struct node *node, struct bytes *out)
{
    struct site_view *view = status_site_view(&node->members, &node->reports, worker_now_ms());
    uint32_t replicas = 0;

    for (uint32_t g = 1; g < node->groups; g++)
        replicas += node_hosts(node, g);
    metric_put_gauge(out, "millrace_replicas", "Shards of which this node stores a replica",
                     replicas);
    status_site_metrics(view, out);
    free(view);
}

/* ---- The report ------------------------------------------------------------------------------ */

void status_metrics(struct worker *worker, struct bytes *out)
{
    struct node *node = worker->node;

    metric_write_prometheus(out);
    metric_put_header(out, "millrace_build_info", "gauge", "Version of this node");
    metric_put_sample(out, "millrace_build_info{version=\"%s\",server=\"%" PRIu64 "\"} 1\n",
                      MILLRACE_VERSION_TEXT, node->server);
    metric_put_gauge(out, "millrace_ready", "1 if the node accepts writes for all shards",
                     status_ready(node) == ERR_OK);
    metric_put_gauge(
        out, "millrace_refused_peers",
        "Peers refused because their cluster.shards, node IDs or storage.producers_max differ, "
        "or because a new node has weaker access or TLS settings",
        trust_refused(node, false));
    metric_put_gauge(out, "millrace_level", "Feature level of the site, as saved by this node",
                     node_level(node));
    status_problems_metrics(worker, out);
    status_settings_metrics(node, out);
    status_quotas_metrics(node, out);
    put_memory(out);
    line_source_metrics(out);
    status_mqtt_metrics(worker, out);
    status_documents_metrics(worker->node, out);
    status_backups_metrics(out);
    status_rollups_metrics(node, out);
    status_rules_metrics(out);
    status_uplinks_metrics(node, out);
    put_disk_space(node, out);
    put_disk_health(node, out);
    put_disk_writes(out);
    status_tls_metrics(node, out);
    put_clock(node, out);
    metric_put_gauge(out, "millrace_connections_max", "Maximum number of client connections",
                     node_connections_max(node));
    put_real(out, "process_cpu_seconds_total", "counter", "CPU time, user and system",
             status_cpu_seconds());
    put_real(out, "process_uptime_seconds", "gauge", "Time since the process started",
             status_uptime_seconds(node));
    put_log(node, out);
    put_write_budget(node, out);
    put_repair(node, out);
    put_history(node, out);
    put_site(node, out);
    put_shards(node, out);
}

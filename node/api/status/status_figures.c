/*
 * A node's facts as JSON and as metrics. Scripts and dashboards read both, so names are only ever
 * added. The metrics follow the counters of storage/base/metric.h.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "node/api/status/line_source.h"
#include "node/api/status/status_internal.h"
#include "node/api/status/status_private.h"
#include "node/api/status/status_tasks.h"
#include "node/worker/gate.h"
#include "node/worker/memory.h"
#include "storage/base/metric.h"

#define FACT(member)  FIGURE(struct status_facts, member)
#define SHARD(member) FIGURE(struct status_group, member)

/* ---- The node -------------------------------------------------------------------------------- */

static const struct figure build_figures[] = {
    {FACT(version), "version", "millrace_build_info", "Version of this node", .label = "version"},
    {FACT(server), .label = "server"},
    {0},
};

static const struct figure process_figures[] = {
    {FACT(name), "name"},
    {FACT(cluster), "cluster"},
    {FACT(site_name), "site_name"},
    {FACT(is_center), "is_center"},
    {FACT(state), "state"},
    {FACT(is_ready), NULL, "millrace_ready", "1 if the node accepts writes for all shards"},
    {FACT(ready_detail), "ready_detail"},
    {FACT(has_caught_up), "caught_up"},
    {FACT(level), "level", "millrace_level", "Feature level of the site, as saved by this node"},
    {FACT(supported_level), "speaks"},
    {FACT(uptime_s), "uptime_s", "process_uptime_seconds", "Time since the process started"},
    {FACT(cpu_s), "cpu_s", "process_cpu_seconds_total", "CPU time, user and system"},
    {FACT(workers), "workers"},
    {FACT(connections), "connections"},
    {FACT(connections_max), "connections_max", "millrace_connections_max",
     "Maximum number of client connections"},
    {FACT(lacks_descriptors), "lacks_descriptors"},
    {FACT(refusal), "refuses"},
    {FACT(refused_peers), NULL, "millrace_refused_peers",
     "Peers refused because their cluster.shards, node IDs or storage.producers_max differ, "
     "or because a new node has weaker access or TLS settings"},
    {FACT(replicas), NULL, "millrace_replicas", "Shards of which this node stores a replica"},
    {FACT(points), "points_total"},
    {FACT(rates.points_per_s), "points_per_s"},
    {FACT(rates.commit_wait_s), "commit_wait_s"},
    {FACT(default_retention_ms), "default_retention_ms"},
    {FACT(meta.leader), "meta_leader"},
    {FACT(meta.snapshot.group.applied), "meta_applied"},
    {FACT(meta.snapshot.group.term), "meta_term"},
    {FACT(meta.snapshot.group.ready), "meta_ready"},
    {FACT(meta.has_caught_up), "meta_caught_up"},
    {FACT(memory.resident_bytes), "memory_bytes", "process_resident_memory_bytes",
     "Resident memory"},
    {FACT(memory.peak_bytes), "memory_peak_bytes"},
    {FACT(memory.anon_bytes), "memory_anon_bytes"},
    {FACT(memory.file_bytes), "memory_file_bytes", "millrace_memory_file_bytes",
     "Resident memory of mapped files, which the kernel can reclaim"},
    {FACT(memory.limit_bytes), "memory_limit_bytes", "millrace_memory_limit_bytes",
     "Effective value of memory.limit"},
    {FACT(memory.site_limit_bytes), "memory_site_limit_bytes"},
    {FACT(memory.is_short), "memory_short", "millrace_memory_short",
     "1 if the node is so close to memory.limit that writes and large queries must wait"},
    {FACT(memory.names_bytes), "names_bytes", "millrace_memory_names_bytes",
     "Estimated memory used by all copies of table and field names"},
    {FACT(memory.names_limit_bytes), "names_limit_bytes", "millrace_memory_names_limit_bytes",
     "Memory budget for names; lines with new names that exceed it are rejected"},
    {FACT(memory.names_are_low), "names_low"},
    {FACT(log.amplification), "write_amplification", "millrace_storage_write_amplification",
     "Bytes written to files per byte of logged entries"},
    {FACT(log.stats.written_bytes), NULL, "millrace_storage_log_bytes_total",
     "Bytes written to log files"},
    {FACT(log.stats.files), NULL, "millrace_log_files", "Number of files in the shared log"},
    {FACT(log.stats.bytes), NULL, "millrace_log_file_bytes",
     "Total size of the files in the shared log"},
    {FACT(rejoining.count), NULL, "millrace_rejoining_groups",
     "Raft groups that are rejoining: fetching lost data or catching up"},
    {0},
};

static const struct figure disk_figures[] = {
    {FACT(disk.speed), "speed"},
    {FACT(disk.is_slow), NULL, "millrace_disk_slow",
     "1 if the disk is unresponsive or much slower than those of the other nodes"},
    {FACT(disk.delay_us), "delay_us"},
    {FACT(disk.reads_hang), "reads_hang"},
    {FACT(disk.is_full), "full", "millrace_disk_full",
     "1 if only the reserved space is left on this node's disk"},
    {FACT(disk.site_is_full), "site_full", "millrace_disk_site_full",
     "1 if no quorum of nodes has free disk space"},
    {FACT(disk.free_bytes), "free_bytes", "millrace_disk_free_bytes",
     "Free space on the data directory's file system that is available to the node's user"},
    {FACT(disk.size_bytes), NULL, "millrace_disk_size_bytes",
     "Size of the data directory's file system"},
    {FACT(disk.seals_failing), "seals_failing", "millrace_disk_seals_failing",
     "Shards whose last seal on this node failed"},
    {FACT(disk.compactions_failing), "compactions_failing"},
    {FACT(rates.written_bytes), "written_bytes", "millrace_disk_written_bytes_total",
     "Bytes that the node has written to all of its files"},
    {FACT(rates.written_per_day), "written_bytes_per_day", "millrace_disk_written_bytes_per_day",
     "Bytes written per day, averaged over up to a day; 0 during the first minute"},
    {FACT(rates.growth_per_day), "growth_bytes_per_day"},
    {0},
};

static const struct figure write_budget_figures[] = {
    {FACT(log.budget_per_day), "bytes_per_day", "millrace_write_budget_bytes_per_day",
     "Value of log.writes_per_day; 0 if there is no write budget"},
    {FACT(log.burst_bytes), "burst_bytes"},
    {FACT(log.pace.left_bytes), "left_bytes", "millrace_write_budget_left_bytes",
     "Bytes that small commits may write before they are paced"},
    {FACT(log.is_paced), "paced"},
    {FACT(log.pace.schedule.interval_ms), "interval_ms"},
    {FACT(log.interval_s), NULL, "millrace_write_budget_interval_seconds",
     "Time between writes of the log while commits are paced; 0 if they are not"},
    {FACT(log.pace.exceeded), NULL, "millrace_write_budget_exceeded",
     "1 if small commits exceed the write budget even at the longest interval"},
    {FACT(log.pace.paced_writes), NULL, "millrace_write_budget_paced_writes_total",
     "Writes of the log that were delayed by the write budget"},
    {0},
};

static const struct figure clock_figures[] = {
    {FACT(clock.source), "site_time"},
    {FACT(clock.unix_ms), "unix_ms"},
    {FACT(clock.state.trusted), "trusted", "millrace_clock_trusted",
     "1 if this machine's clock agrees with the site's time"},
    {FACT(clock.state.synchronized), "synchronized", "millrace_clock_synchronized",
     "1 if the kernel reports that the clock is synchronized by NTP"},
    {FACT(clock.skew_ms), "skew_ms"},
    {FACT(clock.skew_s), NULL, "millrace_clock_skew_seconds",
     "Offset of this machine's clock from the site's time; positive if it is ahead"},
    {FACT(clock.retention_waits), "retention_waits", "millrace_retention_waits",
     "1 if retention by age is paused because clocks disagree"},
    {FACT(clock.retention_late_s), "retention_late_s"},
    {0},
};

static const struct figure address_figures[] = {
    {FACT(address.own.host), "host"},        {FACT(address.own.configured), "configured"},
    {FACT(address.mapped), "mapped"},        {FACT(address_state), "state"},
    {FACT(address.is_at_fault), "at_fault"}, {0},
};

static const struct figure peer_failure_figures[] = {
    {FIGURE(struct status_peer_failure, server), "server"},
    {FIGURE(struct status_peer_failure, detail), "detail"},
    {0},
};

static const struct figure quota_figures[] = {
    {FIGURE(struct status_quota, kind), "kind", .label = "kind"},
    {FIGURE(struct status_quota, usage.percent), "percent"},
    {FIGURE(struct status_quota, usage.group), "group"},
    {FIGURE(struct status_quota, ratio), NULL, "millrace_quota_used_ratio",
     "Highest use of a quota by similar names or series, from 0 to 1; it may be 0 while it is "
     "below 0.75"},
    {0},
};

static json_t *quotas_json(const struct status_facts *facts, bool is_admin)
{
    json_t *list = json_array();

    for (size_t kind = 0; kind < QUOTA_STATUS_KINDS; kind++) {
        struct status_quota quota = facts->quotas[kind];

        if (!is_admin)
            quota.usage.group[0] = '\0';
        if (quota.usage.percent >= QUOTA_WARN_PERCENT)
            (void)json_array_append_new(list, figure_json(quota_figures, &quota));
    }
    return list;
}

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

/* ---- Shards ---------------------------------------------------------------------------------- */

static const struct figure shard_figures[] = {
    {SHARD(shard), "shard", .label = "shard"},
    {SHARD(number), "group"},
    {SHARD(leader), "leader"},
    {SHARD(is_hosted), "hosted"},
    {SHARD(has_caught_up), "caught_up"},
    {SHARD(age_ms), "age_ms"},
    {SHARD(snapshot.group.term), "term", "millrace_raft_term",
     "Current term of the shard's Raft group"},
    {SHARD(snapshot.group.commit), "commit", "millrace_raft_commit_index",
     "Index of the last committed entry"},
    {SHARD(snapshot.group.applied), "applied", "millrace_raft_applied_index",
     "Index of the last applied entry"},
    {SHARD(snapshot.group.inflight_bytes), NULL, "millrace_raft_inflight_bytes",
     "Bytes proposed but not yet committed"},
    {SHARD(snapshot.group.last), "last"},
    {SHARD(snapshot.group.behind), "behind"},
    {SHARD(snapshot.group.ready), "ready"},
    {SHARD(snapshot.store.series), "series", "millrace_shard_series", "Series in the shard"},
    {SHARD(snapshot.store.retired_series), "retired_series", "millrace_shard_retired_series",
     "Retired series, which have no rows and do not count toward any limit"},
    {SHARD(snapshot.store.rows), "rows", "millrace_shard_rows_total", "Rows applied"},
    {SHARD(snapshot.store.points), "points", "millrace_shard_points_total", "Points applied"},
    {SHARD(snapshot.store.head_bytes), "head_bytes", "millrace_shard_head_bytes",
     "Bytes of committed blocks in memory"},
    {SHARD(snapshot.store.head_rows), "head_rows"},
    {SHARD(snapshot.store.segments), "segments", "millrace_shard_segments", "Number of segments"},
    {SHARD(snapshot.store.segment_bytes), "segment_bytes", "millrace_shard_segment_bytes",
     "Bytes of segment files"},
    {SHARD(snapshot.store.segment_rows), "segment_rows"},
    {SHARD(snapshot.store.tombstones), "tombstones"},
    {SHARD(snapshot.store.compactions), "compactions", "millrace_shard_compactions",
     "Pending compactions"},
    {SHARD(snapshot.store.last_series), "last_series", "millrace_shard_last_series",
     "Series whose last values are cached"},
    {SHARD(snapshot.store.last_bytes), "last_bytes", "millrace_shard_last_bytes",
     "Memory used by cached last values"},
    {SHARD(snapshot.store.sealed_index), "sealed"},
    {SHARD(snapshot.store.sealing), "sealing"},
    {SHARD(chain), "chain"},
    {0},
};

/* Unlike the metrics above, this one also covers the shards that the node does not store. */
static const struct figure leader_figures[] = {
    {SHARD(shard), .label = "shard"},
    {SHARD(is_led), NULL, "millrace_raft_leader", "1 if this node is the leader of the shard"},
    {0},
};

static bool is_hosted(const void *shard)
{
    return ((const struct status_group *)shard)->is_hosted;
}

static json_t *replicas_json(const struct group_state *group)
{
    json_t *list = json_array();

    for (uint32_t i = 0; group->leading && i < group->servers; i++) {
        const struct group_member *peer = &group->peers[i];
        bool is_self = peer->server == group->server;
        uint64_t lag = is_self ? 0 : group->last - min_u64(peer->match, group->last);

        (void)json_array_append_new(
            list, json_pack("{s:I, s:I, s:b, s:b, s:b}", "server", (json_int_t)peer->server, "lag",
                            (json_int_t)lag, "online", is_self || peer->online, "behind_log",
                            peer->behind, "learner", peer->learner));
    }
    return list;
}

static json_t *shards_json(const struct status_facts *facts)
{
    json_t *list = json_array();

    STATUS_EACH (shard, facts->shards) {
        json_t *json = figure_json(shard_figures, shard);

        figure_set(json, "replicas", replicas_json(&shard->snapshot.group));
        (void)json_array_append_new(list, json);
    }
    return list;
}

/* ---- Repairs and losses ---------------------------------------------------------------------- */

static const struct figure scrub_figures[] = {
    {FACT(scrub.running), "running"},
    {FACT(scrub.passes), "passes"},
    {FACT(scrub.files), "files"},
    {FACT(scrub.bytes), "bytes"},
    {FACT(scrub.complete_unix_s), "complete_unix_s", "millrace_scrub_last_complete_seconds",
     "Unix time at which the last full scrub finished; 0 if none has since startup"},
    {FACT(scrub.found), "found"},
    {FACT(scrub.mended), "mended"},
    {FACT(scrub.damaged), NULL, "millrace_damaged_files", "Files that are currently corrupt"},
    {0},
};

static const struct figure removed_figures[] = {
    {FACT(scrub.removed), "files"},
    {FACT(scrub.removed_file), "last"},
    {FACT(removed_since_s), "since_s"},
    {0},
};

static const struct figure corrupt_file_figures[] = {
    {FIGURE(struct status_corrupt_file, shard), "shard"},
    {FIGURE(struct status_corrupt_file, file), "file"},
    {FIGURE(struct status_corrupt_file, what), "damage"},
    {FIGURE(struct status_corrupt_file, state), "state"},
    {FIGURE(struct status_corrupt_file, since_s), "since_s"},
    {0},
};

static const struct figure rejoin_figures[] = {
    {FIGURE(struct status_rejoin, group), "group"},
    {FIGURE(struct status_rejoin, state), "state"},
    {FIGURE(struct status_rejoin, what), "what"},
    {FIGURE(struct status_rejoin, source), "source"},
    {FIGURE(struct status_rejoin, bytes_done), "bytes_done"},
    {FIGURE(struct status_rejoin, bytes_total), "bytes_total"},
    {0},
};

static const struct figure dropped_figures[] = {
    {FIGURE(struct status_dropped, discard.database), "database"},
    {FIGURE(struct status_dropped, kind), "kind"},
    {FIGURE(struct status_dropped, discard.name), "name"},
    {FIGURE(struct status_dropped, discard.rows), "rows"},
    {FIGURE(struct status_dropped, discard.oldest_ns), "oldest_ns"},
    {0},
};

static const struct figure history_figures[] = {
    {FACT(history.state), "state"},
    {FACT(history.generation), "era", "millrace_era",
     "Recovery generation: how often the site was recovered from a single node"},
    {FACT(history.voters), "voters", "millrace_voters",
     "Voting nodes in the Raft group that has the fewest"},
    {FACT(history.is_stuck), "stuck"},
    {FACT(history.whole_s), "whole_unix_s"},
    {FACT(history.stale_nodes), NULL, "millrace_old_copies",
     "Nodes that are running on a stale data directory"},
    {FACT(history.diverged_nodes), NULL, "millrace_parted_nodes",
     "Nodes whose history has diverged from this node's"},
    {0},
};

static const struct figure standing_figures[] = {
    {FIGURE(struct status_standing, server), "server"},
    {FIGURE(struct status_standing, state), "state"},
    {FIGURE(struct status_standing, entries), "entries"},
    {0},
};

static json_t *history_json(const struct status_facts *facts)
{
    json_t *json = figure_json(history_figures, facts);
    json_t *shards = json_array(), *notes = json_array();

    STATUS_EACH (shard, facts->history.lost_shards)
        (void)json_array_append_new(shards, json_integer(*shard));
    STATUS_EACH (note, facts->history.notes)
        (void)json_array_append_new(notes, problem_text(note->text));
    figure_set(json, "nodes",
               figure_list_json(standing_figures, STATUS_ITEMS(facts->history.nodes)));
    figure_set(json, "lost_shards", shards);
    figure_set(json, "notes", notes);
    return json;
}

/* ---- The status ------------------------------------------------------------------------------ */

static json_t *node_json(const struct status_facts *facts)
{
    json_t *root = figure_json(build_figures, facts);

    (void)json_object_update_new(root, survey_json(facts->survey));
    (void)json_object_update_new(root, figure_json(process_figures, facts));
    if (facts->drain_persists)
        figure_set(root, "drain_persists", json_true());
    if (facts->founding_failed)
        figure_set(root, "ready_reason", json_string("founding failed"));
    if (facts->awaits_shards)
        figure_set(root, "ready_reason", json_string("restore incomplete"));
    figure_set(root, "clock", figure_json(clock_figures, facts));
    figure_set(root, "disk", figure_json(disk_figures, facts));
    figure_set(root, "write_budget", figure_json(write_budget_figures, facts));
    figure_set(root, "tls", status_tls_json(&facts->tls));
    figure_set(root, "address",
               facts->address_state != NULL ? figure_json(address_figures, facts) : json_null());
    figure_set(root, "peer_failures",
               figure_list_json(peer_failure_figures, STATUS_ITEMS(facts->peer_failures)));
    figure_set(root, "settings_differ", status_settings_json(facts));
    figure_set(root, "shards", shards_json(facts));
    figure_set(root, "site", facts->site != NULL ? status_site_json(facts->site) : json_null());
    figure_set(root, "scrub", figure_json(scrub_figures, facts));
    figure_set(root, "damaged",
               figure_list_json(corrupt_file_figures, STATUS_ITEMS(facts->corrupt_files)));
    figure_set(root, "removed",
               facts->scrub.removed > 0 ? figure_json(removed_figures, facts) : json_null());
    figure_set(root, "rejoining", figure_list_json(rejoin_figures, STATUS_ITEMS(facts->rejoining)));
    figure_set(root, "history", facts->history.is_shown ? history_json(facts) : json_null());
    return root;
}

/* Add the members whose texts can quote a database's contents. */
static void add_tasks(const struct worker *worker, const struct status_facts *facts,
                      const struct access_key *key, json_t *root)
{
    const struct {
        const char *name;
        json_t *json;
    } members[] = {
        {"continuous_queries", status_rollups_json(worker->node)},
        {"site_continuous_queries", status_tasks_rollups(facts->now_ms)},
        {"dropped_unread", figure_list_json(dropped_figures, STATUS_ITEMS(facts->dropped))},
        {"rules", status_rules_json()},
        {"uplinks", mark_status_json(&facts->uplinks)},
        {"task_problems", status_tasks_json(facts->now_ms)}};

    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        if (status_private_hide(worker, key, members[i].json))
            (void)json_object_set(root, members[i].name, members[i].json);
        json_decref(members[i].json);
    }
}

static void put_status(struct worker *worker, const struct access_key *key, bool is_admin,
                       struct bytes *out)
{
    struct status_facts *facts = status_facts_new(worker);
    json_t *root = facts != NULL ? node_json(facts) : NULL;
    char *text = NULL;

    if (root != NULL) {
        figure_set(root, "mqtt", status_mqtt_json(worker, is_admin));
        figure_set(root, "documents", status_documents_json(worker, facts, is_admin));
        figure_set(root, "quotas", quotas_json(facts, is_admin));
        figure_set(root, "backups", status_backups_json(is_admin));
        add_tasks(worker, facts, key, root);
        /* A status without the list would pass for that of a healthy site. */
        if (json_object_set_new(root, "problems", status_problems_json(worker, facts, key)) == 0)
            text = json_dumps(root, JSON_REAL_PRECISION(6));
    }
    out->failed |= text == NULL;
    bytes_put_text(out, text != NULL ? text : "");
    free(text);
    json_decref(root);
    status_facts_free(facts);
}

void status_json_for(struct worker *worker, const struct access_key *key, struct bytes *out)
{
    put_status(worker, key, gate_allows(worker, key, ACCESS_ADMIN, (struct slice){"", 0}), out);
}

void status_json(struct worker *worker, const struct access_key *key, struct bytes *out)
{
    put_status(worker, key, false, out);
}

/* ---- The metrics ----------------------------------------------------------------------------- */

static void put_facts(const struct status_facts *facts, struct bytes *out)
{
    static const struct figure *const tables[] = {
        build_figures, process_figures, disk_figures,   write_budget_figures,
        clock_figures, scrub_figures,   history_figures};
    struct figure_list replicas = STATUS_ITEMS(facts->shards);

    for (size_t i = 0; i < sizeof tables / sizeof(struct figure *); i++)
        figure_metrics(tables[i], facts, out);
    figure_list_metrics(quota_figures, FIGURE_LIST(facts->quotas, QUOTA_STATUS_KINDS), out);
    replicas.is_shown = is_hosted;
    figure_list_metrics(shard_figures, replicas, out);
    figure_list_metrics(leader_figures, STATUS_ITEMS(facts->shards), out);
    status_problems_metrics(facts, out);
    status_settings_metrics(facts, out);
    status_documents_metrics(facts, out);
    status_tls_metrics(&facts->tls, out);
    status_site_metrics(facts->site, out);
    mark_status_metrics(&facts->uplinks, out);
}

void status_metrics(struct worker *worker, struct bytes *out)
{
    struct status_facts *facts = status_facts_new(worker);

    metric_write_prometheus(out);
    out->failed |= facts == NULL;
    if (facts != NULL)
        put_facts(facts, out);
    status_facts_free(facts);
    put_budgets(out, "millrace_memory_budget_bytes",
                "Size of a memory budget shared by all workers", memory_budget);
    put_budgets(out, "millrace_memory_used_bytes",
                "Memory used from a budget; for heads, the size of all entries in memory",
                memory_used);
    metric_put_counter(
        out, "millrace_dropped_unread_rows_total",
        "Estimated rows that this node dropped with a database before a reader had them",
        discards_total());
    line_source_metrics(out);
    status_mqtt_metrics(worker, out);
    status_backups_metrics(out);
    status_rollups_metrics(worker->node, out);
    status_rules_metrics(out);
}

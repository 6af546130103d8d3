#include "node/api/status/problem_status.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/common/monitoring/problem_health.h"
#include "client/common/protocol/level.h"
#include "client/common/protocol/site_recovery.h"
#include "client/common/protocol/time_limits.h"
#include "node/api/status/problem_flow.h"

enum {
    DAY_S = 86400,
    DISK_DAYS_MIN = 7,
    DISK_FREE_PERCENT_MIN = 5,
    CERTIFICATE_DAYS_MIN = 14,
    RETENTION_LATE_MAX_S = 600,
    REPAIR_MAX_S = 60,       /* By then, an intact replica has replaced a corrupt file. */
    REMOVED_SHOWN_S = 86400, /* A nightly cleanup job stays listed until it is corrected. */
    CUT_FOUND_S = 8,         /* By then, the reports show whether a link is cut. */
    TEXT_SIZE = 200,
};

/* A warning about this node. */
static struct problem about(const struct status_facts *facts, enum problem_kind kind,
                            const char *subject, const char *key, const char *remedy)
{
    return (struct problem){.kind = kind,
                            .server = (int64_t)facts->server,
                            .subject = subject,
                            .key = key,
                            .remedy = remedy};
}

/* ---- Disks --------------------------------------------------------------------------------- */

static void add_space(json_t *list, const struct status_facts *facts)
{
    int64_t left = facts->disk.free_bytes, size = facts->disk.size_bytes;
    int64_t growth = facts->rates.growth_per_day;
    struct problem problem =
        about(facts, PROBLEM_DISK, "disk", facts->disk.is_full ? "full" : "low",
              "free some space, drop a database, or shorten a retention");

    if (facts->disk.is_full)
        (void)problem_add(list, problem, "it is full");
    else if (left >= 0 && growth > 0 && left / growth < DISK_DAYS_MIN)
        (void)problem_add(list, problem, "at this rate, it is full in %.1f days",
                          (double)left / (double)growth);
    else if (left > 0 && left < size / 100 * DISK_FREE_PERCENT_MIN)
        (void)problem_add(list, problem, "only %.1f%% of it is free",
                          100 * (double)left / (double)size);
}

static void add_disk(json_t *list, const struct status_facts *facts)
{
    const struct status_disk *disk = &facts->disk;

    add_space(list, facts);
    if (disk->is_slow)
        (void)problem_add(list,
                          about(facts, PROBLEM_DISK, "disk", "slow",
                                "check for other load on this disk, or replace it"),
                          "%s, a write takes %" PRIu32 " ms; others lead until it is well",
                          disk->speed, disk->delay_us / 1000);
    if (disk->reads_hang)
        (void)problem_add(list,
                          about(facts, PROBLEM_DISK, "disk", "reads",
                                "check the kernel's log for errors of this disk, and replace it"),
                          "a read of a file hangs, so queries that need this node may fail");
    if (disk->seals_failing > 0)
        (void)problem_add(
            list, about(facts, PROBLEM_DISK, "disk", "seals", "the node's log says why"),
            "seals of %" PRIu32 " shards fail, so its log grows", disk->seals_failing);
    if (disk->compactions_failing > 0)
        (void)problem_add(
            list,
            about(facts, PROBLEM_DISK, "disk", "compactions",
                  "correct the cause that the node's log gives after \"compaction failed\""),
            "compactions of %" PRIu32
            " shards fail, so deleted rows are not erased and queries slow down",
            disk->compactions_failing);
    if (facts->scrub.removed > 0 && facts->removed_since_s < REMOVED_SHOWN_S)
        (void)problem_add(list,
                          about(facts, PROBLEM_DISK, "disk", "removed",
                                "exclude the data directory from cleanup jobs and log rotation; "
                                "a file that the node cannot restore is listed as corrupt"),
                          "another program has removed or replaced %" PRIu64
                          " of the node's files, most recently %s",
                          facts->scrub.removed, facts->scrub.removed_file);
}

static void add_corrupt_file(json_t *list, const struct status_facts *facts,
                             const struct status_corrupt_file *file)
{
    char path[TEXT_SIZE] = "";
    struct problem problem =
        about(facts, PROBLEM_CORRUPT_FILE, "damaged", path,
              "an intact replica repairs it; if it stays, see Repair in the manual");

    if (file->shard >= 0)
        (void)snprintf(path, sizeof path, "shard-%" PRId64 "/%s", file->shard, file->file);
    else
        STATUS_SET_TEXT(path, file->file);
    problem.is_critical = file->since_s > (double)REPAIR_MAX_S;
    (void)problem_add(list, problem, "%s, since %.0f s: %s; %s", path, file->since_s, file->what,
                      file->state);
}

/* ---- Clocks and certificates --------------------------------------------------------------- */

/* Many sites never have NTP, so a clock that is a little off but still trusted is no problem. */
static void add_clock(json_t *list, const struct status_facts *facts)
{
    const struct status_clock *clock = &facts->clock;
    struct problem problem =
        about(facts, PROBLEM_CLOCK, "clock", "time", "set the clock, or give the machine NTP");

    if (clock->is_unknown)
        (void)problem_add(list, problem, "the time is not known; lines without one are refused");
    else if (clock->skew_ms / 1000 != 0 && !clock->state.trusted)
        (void)problem_add(list, problem, "%+" PRId64 " s off the site's time, and not used",
                          clock->skew_ms / 1000);
    problem.key = "retention";
    /* Clocks also fail to agree while most nodes are down, which is no fault of theirs. */
    if (clock->retention_waits && facts->meta.leader != 0) {
        (void)problem_add(list, problem, PROBLEM_HEALTH_RETENTION_WAITS);
    } else if (clock->retention_late_s > RETENTION_LATE_MAX_S) {
        problem.remedy = "if the clock is right, run millrace cluster confirm-clock";
        (void)problem_add(list, problem, "retention is %" PRId64 " min late",
                          clock->retention_late_s / 60);
    }
}

static void add_certificates(json_t *list, const struct status_facts *facts)
{
    const struct status_tls *tls = &facts->tls;
    int64_t left_s = tls->expires_s - tls->now_s;
    char key[TEXT_SIZE] = "";
    struct problem problem = about(facts, PROBLEM_CERTIFICATE, "TLS", key, NULL);

    STATUS_EACH (found, tls->problems) {
        (void)snprintf(key, sizeof key, "%s %" PRIu64, found->reason, found->server);
        problem.remedy = found->action;
        problem.is_critical = found->is_critical;
        (void)problem_add(list, problem, "%s", found->detail);
    }
    STATUS_EACH (found, tls->warnings) {
        (void)snprintf(key, sizeof key, "%s of %s", found->reason, found->about);
        problem.remedy = found->action;
        problem.is_critical = found->is_critical;
        (void)problem_add(list, problem, "%s", found->detail);
    }
    /* A certificate with a short lifetime is always near its end. */
    if (left_s > 0 && left_s / DAY_S < CERTIFICATE_DAYS_MIN && !tls->is_managed &&
        left_s < (tls->expires_s - tls->begins_s) / 4)
        (void)problem_add(
            list, about(facts, PROBLEM_CERTIFICATE, "TLS", "expires", "renew the certificate"),
            "the certificate expires in %.1f days", (double)left_s / (double)DAY_S);
}

/* ---- Settings and limits ------------------------------------------------------------------- */

static const struct status_peer_failure *failure_of(const struct status_facts *facts,
                                                    uint64_t server)
{
    static const struct status_peer_failure none;

    STATUS_EACH (failure, facts->peer_failures) {
        if (failure->server == server)
            return failure;
    }
    return &none;
}

static uint32_t count_outdated(const struct status_facts *facts)
{
    uint32_t count = 0;

    STATUS_EACH (failure, facts->peer_failures)
        count += failure->is_outdated;
    return count;
}

static void add_settings(json_t *list, const struct status_facts *facts)
{
    STATUS_EACH (error, facts->documents.errors) {
        struct problem problem =
            about(facts, PROBLEM_SETTINGS, "settings", error->error,
                  "correct it, or revert the last change with millrace config undo");

        problem.is_critical = problem.is_private = true; /* An error can quote the document. */
        (void)problem_add(list, problem, "stored %s not applied: %s", error->document,
                          error->error);
    }
    STATUS_EACH (path, facts->documents.ignored) {
        struct problem problem =
            about(facts, PROBLEM_SETTINGS, "settings", path->text, "remove it from this node");

        problem.is_private = true;
        (void)problem_add(list, problem, "ignores its own %s: the site stores another", path->text);
    }
    if (facts->is_left_open)
        (void)problem_add(list,
                          about(facts, PROBLEM_SETTINGS, "settings", "open",
                                "require authentication, or set listen.host (127.0.0.1, or 0.0.0.0 "
                                "to stay open) and restart the node"),
                          "anyone on the network can read and delete all data, by the default of "
                          "an earlier release");
    if (facts->refused_peers > count_outdated(facts) && facts->is_ready)
        (void)problem_add(list,
                          about(facts, PROBLEM_SETTINGS, "settings", "refuses",
                                "correct the settings of the node that is refused"),
                          "refuses a node: %s", facts->refusal);
}

static void add_quota(json_t *list, const struct status_facts *facts,
                      const struct status_quota *quota)
{
    const char *kind = quota->kind, *group = quota->usage.group;
    char remedy[TEXT_SIZE] = "";
    struct problem problem = about(facts, PROBLEM_LIMIT, "quota", kind, remedy);

    (void)snprintf(remedy, sizeof remedy, "keep IDs out of them, or raise quotas.%s_percent", kind);
    problem.is_private = true;
    (void)problem_add(
        list, problem, "%s%s use %" PRIu32 "%% of their quota, beyond which new ones are rejected",
        group[0] != '\0' ? "" : "similar ", group[0] != '\0' ? group : kind, quota->usage.percent);
}

static void add_limits(json_t *list, const struct status_facts *facts)
{
    const struct status_memory *memory = &facts->memory;

    if (facts->lacks_descriptors)
        (void)problem_add(
            list, about(facts, PROBLEM_LIMIT, "files", NULL, "raise LimitNOFILE or fs.file-max"),
            "none can be opened, work waits");
    if (memory->is_short)
        (void)problem_add(list,
                          about(facts, PROBLEM_LIMIT, "memory", NULL,
                                "raise memory.limit, or see Sizing in the manual"),
                          "near memory.limit; writes and large queries wait");
    if (memory->names_are_low && memory->names_limit_bytes > 0)
        (void)problem_add(
            list,
            about(facts, PROBLEM_LIMIT, "names", NULL, "drop unused tables or raise memory.limit"),
            "%.0f%% of their budget is used, beyond which new tables and fields are refused",
            100 * (double)memory->names_bytes / (double)memory->names_limit_bytes);
    for (size_t kind = 0; kind < QUOTA_STATUS_KINDS; kind++) {
        if (facts->quotas[kind].usage.percent >= QUOTA_WARN_PERCENT)
            add_quota(list, facts, &facts->quotas[kind]);
    }
}

/* ---- The address ----------------------------------------------------------------------------- */

static bool reaches_a_peer(const struct survey *survey)
{
    size_t up = 0;

    for (size_t at = 0; at < survey->count; at++)
        up += survey->nodes[at].is_up;
    return up > 1;
}

static void add_address(json_t *list, const struct status_facts *facts)
{
    const char *host = facts->address.own.host;
    struct problem problem = about(facts, PROBLEM_SETTINGS, "address", NULL, NULL);
    char remedy[TEXT_SIZE];

    if (facts->address.own.state == OWN_ADDRESS_GONE) {
        problem.remedy = "check its network, or run sudo millrace join --host ADDRESS on it";
        (void)problem_add(list, problem, "%s is no longer an address of its machine", host);
    } else if (facts->address.own.state == OWN_ADDRESS_EXTERNAL) {
        problem.remedy = "if the address has changed, run sudo millrace join --host ADDRESS on it";
        (void)problem_add(list, problem,
                          "%s is not an address of its machine, and no peer has connected there",
                          host);
    } else {
        (void)snprintf(remedy, sizeof remedy,
                       "open its peer port, or run millrace cluster add %" PRIu64
                       " %s on another node",
                       facts->server, host);
        problem.remedy = reaches_a_peer(facts->survey)
                             ? remedy
                             : "start the other nodes; if they have moved too, run sudo millrace "
                               "join --peer ADDRESS on it, with the new address of one of them";
        (void)problem_add(list, problem, "it has changed from %s to %s, where no peer connects",
                          facts->address.mapped, host);
    }
}

/* ---- Recovery and losses ------------------------------------------------------------------- */

static void add_rejoin(json_t *list, const struct status_facts *facts,
                       const struct status_rejoin *rejoin)
{
    char name[TEXT_SIZE], progress[TEXT_SIZE] = "";

    (void)snprintf(name, sizeof name, "group %" PRIu32, rejoin->group);
    if (rejoin->bytes_total > 0)
        (void)snprintf(progress, sizeof progress, " (%.0f%% of %.1f MB)",
                       100 * (double)rejoin->bytes_done / (double)rejoin->bytes_total,
                       (double)rejoin->bytes_total / 1e6);
    (void)problem_add(list,
                      about(facts, PROBLEM_RECOVERY, "rejoins", name,
                            "keep the other nodes up until it has copied their data"),
                      "%s %s%s%s%s", name, rejoin->state, rejoin->what[0] != '\0' ? ": " : "",
                      rejoin->what, progress);
}

static void add_notes(json_t *list, const struct status_facts *facts)
{
    for (uint32_t at = 0; at < facts->history.notes.count; at++) {
        char key[TEXT_SIZE];

        (void)snprintf(key, sizeof key, "%" PRIu32, at);
        (void)problem_add(list,
                          about(facts, PROBLEM_RECOVERY, NULL, key,
                                "see Replacing a node and Disaster recovery in the manual"),
                          "%s", facts->history.notes.items[at].text);
    }
}

/* A database may have been dropped several times. */
static int64_t count_dropped(const struct status_facts *facts, const struct discard *reader)
{
    uint64_t rows = 0;

    STATUS_EACH (other, facts->dropped) {
        if (other->discard.kind == reader->kind && strcmp(other->discard.name, reader->name) == 0 &&
            strcmp(other->discard.database, reader->database) == 0)
            rows += other->discard.rows;
    }
    return (int64_t)(rows & INT64_MAX);
}

/* The operator has requested the drop, but may not have known of its readers. */
static void add_dropped(json_t *list, const struct status_facts *facts,
                        const struct status_dropped *dropped)
{
    const struct discard *reader = &dropped->discard;
    char subject[2 * FLOW_NAME_MAX];
    struct problem problem = {.kind = PROBLEM_FLOW_LOSS,
                              .subject = subject,
                              .database = reader->database,
                              .is_critical = true,
                              .count = count_dropped(facts, reader),
                              .remedy = "only a backup still has those rows"};
    json_t *json;

    (void)snprintf(subject, sizeof subject, "%s%s%s", dropped->kind,
                   reader->name[0] != '\0' ? " " : "", reader->name);
    json = problem_add(list, problem, "%s lost about %" PRId64 " unread rows when %s was dropped",
                       subject, problem.count, reader->database);
    problem_set(json, "since_unix_s", facts->clock.unix_ms / 1000);
    figure_set(json, "process", json_string("0"));
}

/* All nodes can be ready while writes fail, as when the disks of a majority hang. */
static void add_commits(json_t *list, const struct status_facts *facts)
{
    struct problem problem =
        about(facts, PROBLEM_WRITES_STOPPED, "writes", NULL,
              "a majority must store each write; check the disks and links in this list");

    problem.is_critical = true;
    if (facts->rates.commit_wait_s >= TIME_LIMIT_STALL_MS / 1000 && !facts->disk.site_is_full)
        (void)problem_add(list, problem,
                          "they fail, since a group that this node leads has been unable to commit "
                          "for %" PRIu32 " s",
                          facts->rates.commit_wait_s);
}

void problem_status_add_node(json_t *list, const struct status_facts *facts)
{
    if (!facts->is_ready)
        (void)problem_add(list,
                          about(facts, PROBLEM_NOT_READY, NULL, NULL,
                                "if that lasts, look it up in Troubleshooting in the manual"),
                          "not ready: %s", facts->ready_detail);
    add_commits(list, facts);
    if (facts->address.is_at_fault)
        add_address(list, facts);
    add_disk(list, facts);
    STATUS_EACH (file, facts->corrupt_files)
        add_corrupt_file(list, facts, file);
    add_clock(list, facts);
    add_certificates(list, facts);
    add_settings(list, facts);
    add_limits(list, facts);
    STATUS_EACH (rejoin, facts->rejoining)
        add_rejoin(list, facts, rejoin);
    add_notes(list, facts);
    STATUS_EACH (dropped, facts->dropped)
        add_dropped(list, facts, dropped);
}

/* ---- The site ------------------------------------------------------------------------------ */

static struct problem critical(enum problem_kind kind, const char *subject, int64_t count,
                               const char *remedy)
{
    return (struct problem){
        .kind = kind, .subject = subject, .is_critical = true, .count = count, .remedy = remedy};
}

static void add_leaders(json_t *list, const struct status_facts *facts)
{
    static const char remedy[] = "a majority of the nodes must be up and reach each other";
    uint32_t count = 0;

    STATUS_EACH (shard, facts->shards)
        count += shard->leader == 0;
    if (count > 0)
        (void)problem_add(list, critical(PROBLEM_NO_LEADER, "shards", count, remedy),
                          "there is no leader for %" PRIu32 " of %" PRIu32, count,
                          facts->shards.count);
    else if (facts->meta.leader == 0)
        (void)problem_add(list, critical(PROBLEM_NO_LEADER, "meta group", 1, remedy),
                          "it has no leader, so rules, continuous queries and gateways wait");
}

static bool is_not_ready(const json_t *list, uint64_t server)
{
    for (size_t at = 0; at < json_array_size(list); at++) {
        const json_t *problem = json_array_get(list, at);

        if (problem_is(problem, PROBLEM_NOT_READY) &&
            problem_integer(problem, "server") == (int64_t)server)
            return true;
    }
    return false;
}

/* A node that is still heard has either died a moment ago, or its link has just been cut. */
static void add_unconnected(json_t *list, const struct status_facts *facts, uint64_t server)
{
    json_t *finding = problem_health_add_down(list, server, failure_of(facts, server)->detail);

    if (problem_health_runs(facts->survey, server))
        problem_set(finding, "grace_s", CUT_FOUND_S);
}

static void add_outdated(json_t *list, const struct status_facts *facts, uint64_t server)
{
    struct problem problem = critical(PROBLEM_NODE_DOWN, NULL, 0, "upgrade it");
    char remedy[TEXT_SIZE];

    problem.server = (int64_t)server;
    if (facts->level < LEVEL_OLDEST) {
        (void)snprintf(remedy, sizeof remedy,
                       "upgrade it; or, unless a majority is upgraded, install the former release "
                       "on node %" PRIu64 " again",
                       facts->server);
        problem.remedy = remedy;
    }
    (void)problem_add(list, problem,
                      "it is refused, since it runs a release before " LEVEL_OLDEST_RELEASE);
}

static bool is_awaited_node(const struct status_facts *facts, uint64_t server)
{
    const struct site_node *node =
        facts->site != NULL ? site_map_node(&facts->site->map, server) : NULL;

    return node != NULL && site_recovery_awaits(node);
}

static void add_awaited(json_t *list, uint64_t server)
{
    const struct problem problem = {
        .kind = PROBLEM_NODE_DOWN,
        .server = (int64_t)server,
        .is_critical = true,
        .remedy = "on its machine, run millrace restore with its --id, and then millrace join"};

    (void)problem_add(list, problem, "it has not joined the restored site");
}

static void add_nodes(json_t *list, const struct status_facts *facts)
{
    const struct survey *survey = facts->survey;
    bool any_is_ready = facts->is_ready;

    for (const struct survey_node *node = survey->nodes; node < survey->nodes + survey->count;
         node++) {
        if (is_awaited_node(facts, node->server))
            add_awaited(list, node->server);
        else if (failure_of(facts, node->server)->is_outdated)
            add_outdated(list, facts, node->server);
        else if (!node->is_up && !problem_health_is_cut_off(survey, node->server))
            add_unconnected(list, facts, node->server);
        else if (node->is_up && problem_health_is_silent(survey, node->server))
            (void)problem_health_add_down(list, node->server,
                                          "it is connected, but does not respond");
        else
            any_is_ready |= !is_not_ready(list, node->server);
    }
    if (facts->disk.site_is_full)
        (void)problem_add(list,
                          critical(PROBLEM_WRITES_STOPPED, "writes", 1,
                                   "free some space, drop a database, or shorten a retention"),
                          "they are refused, since no majority has space on its disks");
    else if (!any_is_ready)
        (void)problem_add(list,
                          critical(PROBLEM_WRITES_STOPPED, "writes", 1,
                                   "solve the problems of the nodes in this list"),
                          "no node is ready to accept them for all shards");
}

void problem_status_add_site(json_t *list, const struct status_facts *facts)
{
    struct problem_origin origin = {.list = list, .now_s = facts->clock.unix_ms / 1000};
    uint32_t lacking = facts->site != NULL ? facts->site->under_replicated : 0;

    add_nodes(list, facts);
    problem_health_add(list, facts->survey);
    add_leaders(list, facts);
    if (lacking > 0 && facts->site->lacks_space)
        (void)problem_add(
            list, critical(PROBLEM_DISK, "replicas", lacking, "free some space, or add a node"),
            "%" PRIu32 " %s too few replicas, since %s", lacking,
            lacking == 1 ? "shard has" : "shards have", facts->site->waits_for);
    STATUS_EACH (difference, facts->differences)
        (void)problem_add(list,
                          (struct problem){.kind = PROBLEM_SETTINGS,
                                           .subject = "settings",
                                           .key = difference->setting,
                                           .remedy = "this is routine during a rolling restart"},
                          "%s", difference->detail);
    STATUS_EACH (uplink, facts->uplinks)
        problem_flow_add_uplink(origin, uplink);
}

#include "client/common/monitoring/problem_status.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/common/monitoring/problem_health.h"

enum {
    DAY_S = 86400,
    DISK_DAYS_MIN = 7,
    DISK_FREE_PERCENT_MIN = 5,
    CERTIFICATE_DAYS_MIN = 14,
    RETENTION_LATE_MAX_S = 600,
    REPAIR_MAX_S = 60,       /* By then, an intact replica has replaced a corrupt file. */
    REMOVED_SHOWN_S = 86400, /* A nightly cleanup job stays listed until it is corrected. */
    COMMIT_WAIT_MAX_S = 15,  /* A write fails after 10 s. */
    CUT_FOUND_S = 8,         /* By then, the reports show whether a link is cut. */
    TEXT_SIZE = 200,
};

#define RETENTION_WAITS "retention waits until most clocks agree"

/* A warning about the node of a status. */
static struct problem about(const json_t *status, enum problem_kind kind, const char *subject,
                            const char *key, const char *remedy)
{
    return (struct problem){.kind = kind,
                            .server = problem_integer(status, "server"),
                            .subject = subject,
                            .key = key,
                            .remedy = remedy};
}

static const json_t *find_server(const json_t *array, const char *key, int64_t server)
{
    for (size_t at = 0; at < json_array_size(array); at++) {
        if (problem_integer(json_array_get(array, at), key) == server)
            return json_array_get(array, at);
    }
    return NULL;
}

/* ---- Disks --------------------------------------------------------------------------------- */

static void add_space(json_t *list, const json_t *status, const json_t *disk)
{
    const json_t *member = find_server(json_object_get(json_object_get(status, "site"), "nodes"),
                                       "id", problem_integer(status, "server"));
    int64_t size = problem_integer(member, "disk_total_bytes");
    int64_t left = problem_integer(disk, "free_bytes");
    int64_t growth = problem_integer(disk, "growth_bytes_per_day");
    bool is_full = problem_flag(disk, "full");
    struct problem problem = about(status, PROBLEM_DISK, "disk", is_full ? "full" : "low",
                                   "free some space, drop a database, or shorten a retention");

    if (is_full)
        (void)problem_add(list, problem, "it is full");
    else if (growth > 0 && left / growth < DISK_DAYS_MIN)
        (void)problem_add(list, problem, "at this rate, it is full in %.1f days",
                          (double)left / (double)growth);
    else if (left > 0 && left < size / 100 * DISK_FREE_PERCENT_MIN)
        (void)problem_add(list, problem, "only %.1f%% of it is free",
                          100 * (double)left / (double)size);
}

static void add_disk(json_t *list, const json_t *status)
{
    const json_t *disk = json_object_get(status, "disk");
    const char *speed = problem_string(disk, "speed");

    add_space(list, status, disk);
    if (speed[0] != '\0' && strcmp(speed, "well") != 0)
        (void)problem_add(list,
                          about(status, PROBLEM_DISK, "disk", "slow",
                                "check for other load on this disk, or replace it"),
                          "%s, a write takes %" PRId64 " ms; others lead until it is well", speed,
                          problem_integer(disk, "delay_us") / 1000);
    if (problem_flag(disk, "reads_hang"))
        (void)problem_add(list,
                          about(status, PROBLEM_DISK, "disk", "reads",
                                "check the kernel's log for errors of this disk, and replace it"),
                          "a read of a file hangs, so queries that need this node may fail");
    if (problem_integer(disk, "seals_failing") > 0)
        (void)problem_add(list,
                          about(status, PROBLEM_DISK, "disk", "seals", "the node's log says why"),
                          "seals of %" PRId64 " shards fail, so its log grows",
                          problem_integer(disk, "seals_failing"));
    if (problem_integer(disk, "compactions_failing") > 0)
        (void)problem_add(
            list,
            about(status, PROBLEM_DISK, "disk", "compactions",
                  "correct the cause that the node's log gives after \"compaction failed\""),
            "compactions of %" PRId64
            " shards fail, so deleted rows are not erased and queries slow down",
            problem_integer(disk, "compactions_failing"));
}

static void add_corrupt_file(json_t *list, const json_t *status, const json_t *file)
{
    double since_s = json_number_value(json_object_get(file, "since_s"));
    char path[TEXT_SIZE];
    struct problem problem =
        about(status, PROBLEM_CORRUPT_FILE, "damaged", path,
              "an intact replica repairs it; if it stays, see Repair in the manual");

    if (problem_integer(file, "shard") >= 0)
        (void)snprintf(path, sizeof path, "shard-%" PRId64 "/%s", problem_integer(file, "shard"),
                       problem_string(file, "file"));
    else /* It belongs to the log. */
        (void)snprintf(path, sizeof path, "%s", problem_string(file, "file"));
    problem.is_critical = since_s > (double)REPAIR_MAX_S;
    (void)problem_add(list, problem, "%s, since %.0f s: %s; %s", path, since_s,
                      problem_string(file, "damage"), problem_string(file, "state"));
}

static void add_removed(json_t *list, const json_t *status)
{
    const json_t *removed = json_object_get(status, "removed");

    if (json_is_object(removed) && problem_integer(removed, "since_s") < REMOVED_SHOWN_S)
        (void)problem_add(list,
                          about(status, PROBLEM_DISK, "disk", "removed",
                                "exclude the data directory from cleanup jobs and log rotation; "
                                "a file that the node cannot restore is listed as corrupt"),
                          "another program has removed or replaced %" PRId64
                          " of the node's files, most recently %s",
                          problem_integer(removed, "files"), problem_string(removed, "last"));
}

/* ---- Clocks and certificates --------------------------------------------------------------- */

/* Many sites never have NTP, so a clock that is a little off but still trusted is no problem. */
static void add_clock(json_t *list, const json_t *status)
{
    const json_t *clock = json_object_get(status, "clock");
    int64_t skew_s = problem_integer(clock, "skew_ms") / 1000;
    int64_t late_s = problem_integer(clock, "retention_late_s");
    struct problem problem =
        about(status, PROBLEM_CLOCK, "clock", "time", "set the clock, or give the machine NTP");

    if (strcmp(problem_string(clock, "site_time"), "unknown") == 0)
        (void)problem_add(list, problem, "the time is not known; lines without one are refused");
    else if (skew_s != 0 && !problem_flag(clock, "trusted"))
        (void)problem_add(list, problem, "%+" PRId64 " s off the site's time, and not used",
                          skew_s);
    problem.key = "retention";
    /* Clocks also fail to agree while most nodes are down, which is no fault of theirs. */
    if (problem_flag(clock, "retention_waits") && problem_integer(status, "meta_leader") != 0) {
        (void)problem_add(list, problem, RETENTION_WAITS);
    } else if (late_s > RETENTION_LATE_MAX_S) {
        problem.remedy = "if the clock is right, run millrace cluster confirm-clock";
        (void)problem_add(list, problem, "retention is %" PRId64 " min late", late_s / 60);
    }
}

static void add_tls_problem(json_t *list, const json_t *status, const json_t *found)
{
    const char *reason = problem_string(found, "reason");
    char key[TEXT_SIZE];
    struct problem problem =
        about(status, PROBLEM_CERTIFICATE, "TLS", key, problem_string(found, "action"));

    (void)snprintf(key, sizeof key, "%s %" PRId64, reason, problem_integer(found, "server"));
    /* A node whose own certificate is unusable serves no client over TLS. */
    problem.is_critical =
        problem_integer(found, "server") == problem.server && strcmp(reason, "reload_failed") != 0;
    (void)problem_add(list, problem, "%s", problem_string(found, "detail"));
}

static void add_tls_warning(json_t *list, const json_t *status, const json_t *found)
{
    char key[TEXT_SIZE];
    struct problem problem =
        about(status, PROBLEM_CERTIFICATE, "TLS", key, problem_string(found, "action"));

    (void)snprintf(key, sizeof key, "%s of %s", problem_string(found, "reason"),
                   problem_string(found, "about"));
    problem.is_critical = problem_flag(found, "critical");
    (void)problem_add(list, problem, "%s", problem_string(found, "detail"));
}

static void add_certificates(json_t *list, const json_t *status)
{
    const json_t *tls = json_object_get(status, "tls"), *found = json_object_get(tls, "problems");
    const json_t *warnings = json_object_get(tls, "warnings");
    int64_t expires_s = problem_integer(tls, "expires_unix_s");
    int64_t left_s = expires_s - problem_integer(tls, "time_unix_s");

    for (size_t at = 0; at < json_array_size(found); at++)
        add_tls_problem(list, status, json_array_get(found, at));
    for (size_t at = 0; at < json_array_size(warnings); at++)
        add_tls_warning(list, status, json_array_get(warnings, at));
    /* A certificate with a short lifetime is always near its end. */
    if (left_s > 0 && left_s / DAY_S < CERTIFICATE_DAYS_MIN && !problem_flag(tls, "managed") &&
        left_s < (expires_s - problem_integer(tls, "begins_unix_s")) / 4)
        (void)problem_add(
            list, about(status, PROBLEM_CERTIFICATE, "TLS", "expires", "renew the certificate"),
            "the certificate expires in %.1f days", (double)left_s / (double)DAY_S);
}

/* ---- Settings and limits ------------------------------------------------------------------- */

static void add_settings(json_t *list, const json_t *status)
{
    const json_t *documents = json_object_get(status, "documents");
    const json_t *errors = json_object_get(documents, "errors");
    const json_t *ignored = json_object_get(documents, "ignored");

    for (size_t at = 0; at < json_array_size(errors); at++) {
        const json_t *error = json_array_get(errors, at);
        struct problem problem =
            about(status, PROBLEM_SETTINGS, "settings", problem_string(error, "error"),
                  "correct it, or revert the last change with millrace config undo");

        problem.is_critical = problem.is_private = true; /* An error can quote the document. */
        (void)problem_add(list, problem, "stored %s not applied: %s",
                          problem_string(error, "document"), problem_string(error, "error"));
    }
    for (size_t at = 0; at < json_array_size(ignored); at++) {
        const char *path = json_string_value(json_array_get(ignored, at));
        struct problem problem =
            about(status, PROBLEM_SETTINGS, "settings", path, "remove it from this node");

        problem.is_private = true;
        if (path != NULL)
            (void)problem_add(list, problem, "ignores its own %s: the site stores another", path);
    }
    if (problem_string(status, "refuses")[0] != '\0' && problem_flag(status, "ready"))
        (void)problem_add(list,
                          about(status, PROBLEM_SETTINGS, "settings", "refuses",
                                "correct the settings of the node that is refused"),
                          "refuses a node: %s", problem_string(status, "refuses"));
}

static void add_quota(json_t *list, const json_t *status, const json_t *quota)
{
    const char *kind = problem_string(quota, "kind"), *group = problem_string(quota, "group");
    char remedy[TEXT_SIZE];
    struct problem problem = about(status, PROBLEM_LIMIT, "quota", kind, remedy);

    (void)snprintf(remedy, sizeof remedy, "keep IDs out of them, or raise quotas.%s_percent", kind);
    problem.is_private = true;
    (void)problem_add(list, problem,
                      "%s%s use %" PRId64 "%% of their quota, beyond which new ones are rejected",
                      group[0] != '\0' ? "" : "similar ", group[0] != '\0' ? group : kind,
                      problem_integer(quota, "percent"));
}

static void add_limits(json_t *list, const json_t *status)
{
    const json_t *quotas = json_object_get(status, "quotas");
    int64_t names_max = problem_integer(status, "names_limit_bytes");

    if (problem_flag(status, "lacks_descriptors"))
        (void)problem_add(
            list, about(status, PROBLEM_LIMIT, "files", NULL, "raise LimitNOFILE or fs.file-max"),
            "none can be opened, work waits");
    if (problem_flag(status, "memory_short"))
        (void)problem_add(list,
                          about(status, PROBLEM_LIMIT, "memory", NULL,
                                "raise memory.limit, or see Sizing in the manual"),
                          "near memory.limit; writes and large queries wait");
    if (problem_flag(status, "names_low") && names_max > 0)
        (void)problem_add(
            list,
            about(status, PROBLEM_LIMIT, "names", NULL, "drop unused tables or raise memory.limit"),
            "%.0f%% of their budget is used, beyond which new tables and fields are refused",
            100 * (double)problem_integer(status, "names_bytes") / (double)names_max);
    for (size_t at = 0; at < json_array_size(quotas); at++)
        add_quota(list, status, json_array_get(quotas, at));
}

/* ---- The address ----------------------------------------------------------------------------- */

static bool reaches_a_peer(const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");
    size_t up = 0;

    for (size_t at = 0; at < json_array_size(nodes); at++)
        up += problem_flag(json_array_get(nodes, at), "up");
    return up > 1;
}

static void add_address(json_t *list, const json_t *status)
{
    const json_t *address = json_object_get(status, "address");
    const char *host = problem_string(address, "host"), *state = problem_string(address, "state");
    struct problem problem = about(status, PROBLEM_SETTINGS, "address", NULL, NULL);
    char remedy[TEXT_SIZE];

    if (!problem_flag(address, "at_fault"))
        return;
    if (strcmp(state, "gone") == 0) {
        problem.remedy = "check its network, or run sudo millrace join --host ADDRESS on it";
        (void)problem_add(list, problem, "%s is no longer an address of its machine", host);
    } else if (strcmp(state, "external") == 0) {
        problem.remedy = "if the address has changed, run sudo millrace join --host ADDRESS on it";
        (void)problem_add(list, problem,
                          "%s is not an address of its machine, and no peer has connected there",
                          host);
    } else {
        (void)snprintf(remedy, sizeof remedy,
                       "open its peer port, or run millrace cluster add %" PRId64
                       " %s on another node",
                       problem.server, host);
        problem.remedy = reaches_a_peer(status)
                             ? remedy
                             : "start the other nodes; if they have moved too, run sudo millrace "
                               "join --peer ADDRESS on it, with the new address of one of them";
        (void)problem_add(list, problem, "it has changed from %s to %s, where no peer connects",
                          problem_string(address, "mapped"), host);
    }
}

/* ---- Recovery ------------------------------------------------------------------------------ */

static void add_rejoin(json_t *list, const json_t *status, const json_t *group)
{
    const char *what = problem_string(group, "what");
    int64_t total = problem_integer(group, "bytes_total");
    char name[TEXT_SIZE], progress[TEXT_SIZE] = "";

    (void)snprintf(name, sizeof name, "group %" PRId64, problem_integer(group, "group"));
    if (total > 0)
        (void)snprintf(progress, sizeof progress, " (%.0f%% of %.1f MB)",
                       100 * (double)problem_integer(group, "bytes_done") / (double)total,
                       (double)total / 1e6);
    (void)problem_add(list,
                      about(status, PROBLEM_RECOVERY, "rejoins", name,
                            "keep the other nodes up until it has copied their data"),
                      "%s %s%s%s%s", name, problem_string(group, "state"),
                      what[0] != '\0' ? ": " : "", what, progress);
}

static void add_recovery(json_t *list, const json_t *status)
{
    const json_t *groups = json_object_get(status, "rejoining");
    const json_t *notes = json_object_get(json_object_get(status, "history"), "notes");

    for (size_t at = 0; at < json_array_size(groups); at++)
        add_rejoin(list, status, json_array_get(groups, at));
    for (size_t at = 0; at < json_array_size(notes); at++) {
        const char *note = json_string_value(json_array_get(notes, at));
        char key[TEXT_SIZE];

        (void)snprintf(key, sizeof key, "%zu", at);
        if (note != NULL)
            (void)problem_add(list,
                              about(status, PROBLEM_RECOVERY, NULL, key,
                                    "see Replacing a node and Disaster recovery in the manual"),
                              "%s", note);
    }
}

/* All nodes can be ready while writes fail, as when the disks of a majority hang. */
static void add_commits(json_t *list, const json_t *status)
{
    int64_t wait_s = problem_integer(status, "commit_wait_s");
    struct problem problem =
        about(status, PROBLEM_WRITES_STOPPED, "writes", NULL,
              "a majority must store each write; check the disks and links in this list");

    problem.is_critical = true;
    if (wait_s >= COMMIT_WAIT_MAX_S && !problem_flag(json_object_get(status, "disk"), "site_full"))
        (void)problem_add(list, problem,
                          "they fail, since a group that this node leads has been unable to commit "
                          "for %" PRId64 " s",
                          wait_s);
}

void problem_status_add_node(json_t *list, const json_t *status)
{
    const json_t *corrupt = json_object_get(status, "damaged");

    if (json_is_false(json_object_get(status, "ready")))
        (void)problem_add(list,
                          about(status, PROBLEM_NOT_READY, NULL, NULL,
                                "if that lasts, look it up in Troubleshooting in the manual"),
                          "not ready: %s", problem_string(status, "ready_detail"));
    add_commits(list, status);
    add_address(list, status);
    add_disk(list, status);
    add_removed(list, status);
    for (size_t at = 0; at < json_array_size(corrupt); at++)
        add_corrupt_file(list, status, json_array_get(corrupt, at));
    add_clock(list, status);
    add_certificates(list, status);
    add_settings(list, status);
    add_limits(list, status);
    add_recovery(list, status);
}

/* ---- The site ------------------------------------------------------------------------------ */

static struct problem critical(enum problem_kind kind, const char *subject, int64_t count,
                               const char *remedy)
{
    return (struct problem){
        .kind = kind, .subject = subject, .is_critical = true, .count = count, .remedy = remedy};
}

json_t *problem_status_add_down(json_t *list, int64_t server, const char *why)
{
    struct problem problem =
        critical(PROBLEM_NODE_DOWN, NULL, 1,
                 "start it or check its network; if it is gone for good, replace or remove it");

    problem.server = server;
    return problem_add(list, problem, "it is down or cannot be reached%s%s",
                       why[0] != '\0' ? ": " : "", why);
}

bool problem_status_is_symptom(const json_t *finding, const json_t *status)
{
    int64_t server = problem_integer(finding, "server");
    const char *cause = problem_string(finding, "cause");
    bool lacks_majority =
        problem_is(finding, PROBLEM_RECOVERY)
            ? strstr(cause, "may be missing here") != NULL ||
                  strstr(cause, "millrace node recover") != NULL
            : problem_is(finding, PROBLEM_CLOCK) && strcmp(cause, RETENTION_WAITS) == 0;

    return lacks_majority && server != problem_integer(status, "server") &&
           problem_flag(status, "ready") && problem_health_has_bad_link(status, server);
}

static void add_leaders(json_t *list, const json_t *status)
{
    static const char remedy[] = "a majority of the nodes must be up and reach each other";
    const json_t *shards = json_object_get(status, "shards");
    const json_t *meta = json_object_get(status, "meta_leader");
    int64_t count = 0;

    for (size_t at = 0; at < json_array_size(shards); at++)
        count += problem_integer(json_array_get(shards, at), "leader") == 0;
    if (count > 0)
        (void)problem_add(list, critical(PROBLEM_NO_LEADER, "shards", count, remedy),
                          "there is no leader for %" PRId64 " of %zu", count,
                          json_array_size(shards));
    else if (meta != NULL && json_integer_value(meta) == 0)
        (void)problem_add(list, critical(PROBLEM_NO_LEADER, "meta group", 1, remedy),
                          "it has no leader, so rules, continuous queries and gateways wait");
}

static bool is_not_ready(const json_t *list, int64_t server)
{
    for (size_t at = 0; at < json_array_size(list); at++) {
        const json_t *problem = json_array_get(list, at);

        if (problem_is(problem, PROBLEM_NOT_READY) && problem_integer(problem, "server") == server)
            return true;
    }
    return false;
}

/* A node that is still heard has either died a moment ago, or its link has just been cut. */
static void add_unconnected(json_t *list, const json_t *status, int64_t server)
{
    const json_t *failure = find_server(json_object_get(status, "peer_failures"), "server", server);
    json_t *finding = problem_status_add_down(list, server, problem_string(failure, "detail"));

    if (problem_health_runs(status, server))
        problem_set(finding, "grace_s", CUT_FOUND_S);
}

static void add_nodes(json_t *list, const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");
    bool any_is_ready = !json_is_false(json_object_get(status, "ready"));

    for (size_t at = 0; at < json_array_size(nodes); at++) {
        int64_t server = problem_integer(json_array_get(nodes, at), "server");
        bool is_up = !json_is_false(json_object_get(json_array_get(nodes, at), "up"));

        if (!is_up && !problem_health_is_cut_off(status, server))
            add_unconnected(list, status, server);
        else if (is_up && problem_health_is_silent(status, server))
            (void)problem_status_add_down(list, server, "it is connected, but does not respond");
        else
            any_is_ready |= !is_not_ready(list, server);
    }
    if (problem_flag(json_object_get(status, "disk"), "site_full"))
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

void problem_status_add_site(json_t *list, const json_t *status)
{
    const json_t *site = json_object_get(status, "site");
    const json_t *differences = json_object_get(status, "settings_differ");
    int64_t lacking = problem_integer(site, "under_replicated");

    add_nodes(list, status);
    problem_health_add(list, status);
    add_leaders(list, status);
    if (lacking > 0 && problem_flag(site, "lacks_space"))
        (void)problem_add(
            list, critical(PROBLEM_DISK, "replicas", lacking, "free some space, or add a node"),
            "%" PRId64 " %s too few replicas, since %s", lacking,
            lacking == 1 ? "shard has" : "shards have", problem_string(site, "waits_for"));
    for (size_t at = 0; at < json_array_size(differences); at++) {
        const json_t *difference = json_array_get(differences, at);

        (void)problem_add(list,
                          (struct problem){.kind = PROBLEM_SETTINGS,
                                           .subject = "settings",
                                           .key = problem_string(difference, "setting"),
                                           .remedy = "this is routine during a rolling restart"},
                          "%s", problem_string(difference, "detail"));
    }
}

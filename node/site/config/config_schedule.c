#include "node/site/config/config_schedule.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/common/monitoring/problem.h"
#include "storage/base/check.h"
#include "storage/base/types.h"

enum { DOCUMENT_VERSION = 1, AGE_TEXT_SIZE = 64 };

static int64_t shorter(int64_t a_s, int64_t b_s)
{
    return a_s < b_s ? a_s : b_s;
}

static int64_t hash_of(const char *path)
{
    return (int64_t)key_hash(path, strlen(path));
}

/* ---- The document -------------------------------------------------------------------------- */

/* Times are limited to 40 bits, so that no difference of two can overflow. */
static int64_t get_time(const json_t *json, const char *key)
{
    int64_t time_s = problem_integer(json, key);

    return time_s >= 0 && time_s < INT64_C(1) << 40 ? time_s : 0;
}

static struct schedule_run get_run(const json_t *json)
{
    return (struct schedule_run){.started_s = get_time(json, "started_unix_s"),
                                 .to_hash = problem_integer(json, "to"),
                                 .index = problem_integer(json, "index"),
                                 .ca_version = problem_integer(json, "ca"),
                                 .is_extra = problem_flag(json, "extra")};
}

static void get_record(const json_t *json, struct schedule_record *record)
{
    record->run_id = problem_integer(json, "run");
    record->last = get_run(json_object_get(json, "last"));
    record->good = get_run(json_object_get(json, "good"));
    (void)snprintf(record->error, sizeof record->error, "%s", problem_string(json, "error"));
    record->regular_s = get_time(json, "regular_unix_s");
    record->clients = problem_integer(json, "clients");
    (void)snprintf(record->path, sizeof record->path, "%s", problem_string(json, "path"));
    record->on_root_disk = problem_flag(json, "on_root_disk");
    record->on_data_disk = problem_flag(json, "on_data_disk");
}

/* The lowest ID above `after` of a node that stores data and stays in the site; 0: none. */
static uint64_t next_data_node(const struct site_map *map, uint64_t after)
{
    uint64_t next = 0;

    for (const struct site_node *node = map->nodes; node < map->nodes + map->node_count; node++) {
        if (!node->arbiter && !node->leaving && node->id > after && (next == 0 || node->id < next))
            next = node->id;
    }
    return next;
}

enum err config_schedule_get(struct slice text, int64_t cluster, const struct site_map *map,
                             struct schedule *ret_schedule)
{
    json_t *root = text.size > 0 ? json_loadb(text.data, text.size, 0, NULL) : NULL;
    const json_t *nodes = json_object_get(root, "nodes");
    int64_t version = problem_integer(root, "version");
    bool is_own = version == DOCUMENT_VERSION && problem_integer(root, "cluster") == cluster;

    *ret_schedule =
        (struct schedule){.cluster = cluster, .tag = is_own ? problem_integer(root, "tag") : 0};
    for (uint64_t id = next_data_node(map, 0); id != 0 && ret_schedule->count < SCHEDULE_NODES_MAX;
         id = next_data_node(map, id))
        ret_schedule->records[ret_schedule->count++].server = (int64_t)id;
    for (size_t at = 0; is_own && at < json_array_size(nodes); at++) {
        const json_t *node = json_array_get(nodes, at);
        struct schedule_record *record =
            config_schedule_find(ret_schedule, problem_integer(node, "server"));

        if (record != NULL)
            get_record(node, record);
    }
    json_decref(root);
    if (version > DOCUMENT_VERSION)
        return err_set(ERR_VERSION, "a later release has recorded the site's backups; upgrade");
    return text.size == 0 || version == DOCUMENT_VERSION
               ? ERR_OK
               : err_set(ERR_CORRUPT, "the record of the site's backups is corrupt");
}

static json_t *run_json(const struct schedule_run *run)
{
    return json_pack("{s:I, s:I, s:I, s:I, s:b}", "started_unix_s", (json_int_t)run->started_s,
                     "to", (json_int_t)run->to_hash, "index", (json_int_t)run->index, "ca",
                     (json_int_t)run->ca_version, "extra", run->is_extra);
}

static json_t *record_json(const struct schedule_record *record)
{
    return json_pack("{s:I, s:I, s:o, s:o, s:o, s:I, s:I, s:o, s:b, s:b}", "server",
                     (json_int_t)record->server, "run", (json_int_t)record->run_id, "last",
                     run_json(&record->last), "good", run_json(&record->good), "error",
                     problem_text(record->error), "regular_unix_s", (json_int_t)record->regular_s,
                     "clients", (json_int_t)record->clients, "path", problem_text(record->path),
                     "on_root_disk", record->on_root_disk, "on_data_disk", record->on_data_disk);
}

char *config_schedule_put(const struct schedule *schedule)
{
    json_t *root =
        json_pack("{s:i, s:I, s:I, s:[]}", "version", DOCUMENT_VERSION, "cluster",
                  (json_int_t)schedule->cluster, "tag", (json_int_t)schedule->tag, "nodes");
    bool is_whole = root != NULL;
    char *text;

    for (uint32_t i = 0; i < schedule->count && is_whole; i++)
        is_whole = json_array_append_new(json_object_get(root, "nodes"),
                                         record_json(&schedule->records[i])) == 0;
    text = is_whole ? json_dumps(root, JSON_COMPACT) : NULL;
    json_decref(root);
    return text;
}

struct schedule_record *config_schedule_find(struct schedule *schedule, int64_t server)
{
    for (uint32_t i = 0; i < schedule->count; i++) {
        if (schedule->records[i].server == server)
            return &schedule->records[i];
    }
    return NULL;
}

/* ---- Runs ---------------------------------------------------------------------------------- */

static bool has_passed(const struct schedule_facts *facts, int64_t since_s, int64_t duration_s)
{
    return facts->now_s - since_s >= duration_s || since_s - facts->now_s > SCHEDULE_SLACK_S;
}

static bool has_good(const struct schedule_record *record, const struct schedule_facts *facts)
{
    return record->path[0] != '\0' && record->good.to_hash == hash_of(facts->to);
}

enum schedule_due config_schedule_due(const struct schedule_record *record,
                                      const struct schedule_facts *facts)
{
    const struct schedule_run *good = &record->good;

    if (!has_good(record, facts) || has_passed(facts, record->regular_s, facts->every_s))
        return SCHEDULE_REGULAR;
    if (good->ca_version != facts->ca_version)
        return SCHEDULE_EXTRA;
    /* Unlike the index, the digest stays the same after a restart. */
    if (record->clients != facts->clients && good->index < facts->clients_index &&
        (!good->is_extra || has_passed(facts, good->started_s, SCHEDULE_PAUSE_S)))
        return SCHEDULE_EXTRA;
    return SCHEDULE_NOT_DUE;
}

bool config_schedule_poll(struct schedule_record *record, const struct schedule_facts *facts,
                          int64_t run_id, bool is_forced)
{
    enum schedule_due due = config_schedule_due(record, facts);
    bool was_interrupted = record->run_id != 0;
    /* This is decided first, so that one interruption is retried at once, but not a second. */
    bool pauses =
        record->error[0] != '\0' && record->last.to_hash == hash_of(facts->to) &&
        !has_passed(facts, record->last.started_s, shorter(SCHEDULE_PAUSE_S, facts->every_s));

    CHECK(run_id != 0);
    if (record->run_id == run_id)
        return false;
    if (was_interrupted)
        config_schedule_fail(record, "it was interrupted, as by a restart or a lack of memory");
    /* A failure stays a problem until a backup is good, so it is retried even if none is due. */
    if (!is_forced && (pauses || (due == SCHEDULE_NOT_DUE && record->error[0] == '\0')))
        return was_interrupted;
    record->run_id = run_id;
    record->last = (struct schedule_run){.started_s = facts->now_s,
                                         .to_hash = hash_of(facts->to),
                                         .index = facts->index,
                                         .ca_version = facts->ca_version,
                                         .is_extra = due != SCHEDULE_REGULAR};
    return true;
}

void config_schedule_succeed(struct schedule_record *record, const struct schedule_facts *facts,
                             const char *path)
{
    CHECK(record->run_id != 0);
    CHECK(path[0] != '\0');
    record->run_id = 0;
    record->error[0] = '\0';
    record->good = record->last;
    if (!record->good.is_extra)
        record->regular_s = record->good.started_s;
    /* The backup may or may not have a change that was made while it ran. */
    record->clients = record->good.index < facts->clients_index ? 0 : facts->clients;
    (void)snprintf(record->path, sizeof record->path, "%s", path);
}

void config_schedule_fail(struct schedule_record *record, const char *error)
{
    CHECK(record->run_id != 0);
    CHECK(error[0] != '\0');
    record->run_id = 0;
    (void)snprintf(record->error, sizeof record->error, "%s", error);
}

bool config_schedule_was_mounted(const struct schedule_record *record,
                                 const struct schedule_facts *facts)
{
    return record->good.to_hash == hash_of(facts->to) && !record->on_root_disk;
}

/* ---- Problems ------------------------------------------------------------------------------ */

static int64_t grace_of(const struct schedule_facts *facts)
{
    return shorter(SCHEDULE_GRACE_S, 2 * facts->every_s);
}

static bool is_running_in_time(const struct schedule_record *record,
                               const struct schedule_facts *facts)
{
    return record->run_id != 0 &&
           !has_passed(facts, record->last.started_s,
                       grace_of(facts) + shorter(SCHEDULE_RUN_S, facts->every_s));
}

static bool is_current(const struct schedule_record *record, const struct schedule_facts *facts)
{
    return has_good(record, facts) &&
           !has_passed(facts, record->good.started_s, facts->every_s + grace_of(facts));
}

static void describe_good(const struct schedule_record *record, const struct schedule_facts *facts,
                          char text[AGE_TEXT_SIZE])
{
    if (!has_good(record, facts))
        (void)snprintf(text, AGE_TEXT_SIZE, "it has no good one in backup.to");
    else
        (void)snprintf(text, AGE_TEXT_SIZE, "its last good one is %.1f h old",
                       (double)(facts->now_s - record->good.started_s) / 3600);
}

/* Returns the seconds for which the finding is routine, or -1 if the node has none. */
static int64_t add_node(const struct schedule_record *record, const struct schedule_facts *facts,
                        json_t *list)
{
    struct problem problem = {
        .kind = PROBLEM_BACKUP, .server = record->server, .subject = "backup"};
    enum schedule_due due = config_schedule_due(record, facts);
    /* The record does not say since when a backup is due, unless its age is the reason. */
    bool is_overdue = has_good(record, facts) &&
                      facts->now_s - record->regular_s >= facts->every_s + grace_of(facts);
    int64_t grace_s = is_overdue ? 0 : grace_of(facts);
    char good[AGE_TEXT_SIZE];

    describe_good(record, facts, good);
    if (record->error[0] != '\0') {
        problem.key = "failed";
        problem.is_private = true; /* The error has paths. */
        problem.remedy = "remove the cause; it is retried in ten minutes, or at once by millrace "
                         "backup --scheduled --now DATA_DIR";
        (void)problem_add(list, problem, "it failed, and %s: %s", good, record->error);
        return 0;
    }
    if (due == SCHEDULE_NOT_DUE || is_running_in_time(record, facts))
        return -1;
    problem.key = "late";
    problem.remedy = "check that the node is up, and that millrace-scheduled-backup.timer or cron "
                     "runs millrace backup --scheduled on it";
    problem_set(problem_add(list, problem, "it is late, and %s%s", good,
                            record->run_id != 0 ? "; the next one has begun, but not ended"
                            : due == SCHEDULE_EXTRA
                                ? ", from before a change of the clients or the CA"
                                : ""),
                "grace_s", grace_s);
    return grace_s;
}

void config_schedule_add_problems(const struct schedule *schedule,
                                  const struct schedule_facts *facts, json_t *list)
{
    bool is_unprotected = schedule->count > 0;
    int64_t grace_s = 0;

    for (uint32_t i = 0; i < schedule->count; i++) {
        int64_t own_s = add_node(&schedule->records[i], facts, list);

        is_unprotected &= own_s >= 0 && !is_current(&schedule->records[i], facts);
        grace_s = own_s > grace_s ? own_s : grace_s;
    }
    if (is_unprotected)
        problem_set(problem_add(list,
                                (struct problem){.kind = PROBLEM_BACKUP,
                                                 .subject = "backups",
                                                 .is_critical = true,
                                                 .remedy = "solve the backup problem of any node "
                                                           "in this list"},
                                "no node has a backup as recent as backup.every demands"),
                    "grace_s", grace_s);
}

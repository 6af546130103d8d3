#include "node/site/config/config_backups.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/monitoring/problem.h"
#include "client/common/net/site_ca.h"
#include "node/cluster/replica/replica.h"
#include "node/site/config/config_clients.h"
#include "node/worker/node.h"
#include "node/worker/report_table.h"
#include "storage/base/rand.h"

#define DOCUMENT DOCUMENT_SITE "backups"

static struct config_clients clients; /* Only worker 0 uses this. */

/* ---- The site's state ---------------------------------------------------------------------- */

static int64_t cluster_of(const struct node *node)
{
    return (int64_t)key_hash(node->options.cluster.id, strlen(node->options.cluster.id));
}

static struct schedule_facts gather_facts(const struct worker *worker)
{
    const struct options_backup *options = &worker_options(worker)->backup;
    const struct meta_state *state = meta_state(worker->node->meta);
    const struct document *ca =
        documents_find(&state->documents, slice_from_text(SITE_CA_DOCUMENT));
    int64_t now_ns = site_time_now(&worker->node->time);

    config_clients_follow(&clients, &state->access, state->applied);
    /* A site that does not know the time still needs backups. */
    if (now_ns <= SITE_TIME_UNKNOWN)
        now_ns = clk_wall_ns();
    return (struct schedule_facts){.now_s = now_ns / NS_PER_S,
                                   .every_s = (int64_t)((options->every_ms + 999) / 1000),
                                   .to = options->to,
                                   .index = (int64_t)state->applied,
                                   .ca_version = ca != NULL ? (int64_t)ca->version : 0,
                                   .clients = (int64_t)(clients.digest | 1),
                                   .clients_index = (int64_t)clients.index};
}

/* Corrupt records are replaced, which costs one backup on each node. */
static enum err load(const struct node *node, struct schedule *ret_schedule)
{
    const struct meta_state *state = meta_state(node->meta);
    const struct document *document = documents_find(&state->documents, slice_from_text(DOCUMENT));
    enum err err =
        config_schedule_get(document != NULL ? document_body(document) : (struct slice){"", 0},
                            cluster_of(node), &state->site, ret_schedule);

    return err == ERR_CORRUPT ? ERR_OK : err;
}

static enum err store(struct node *node, const struct schedule *schedule,
                      struct order_request *request)
{
    struct document_edit edit = {.name = slice_from_text(DOCUMENT)};
    char *text = config_schedule_put(schedule);
    enum err err;

    if (text == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for the record of the site's backups");
    edit.body = slice_from_text(text);
    err = meta_service_commit(node->meta, &(struct meta_change){.edits = &edit, .edit_count = 1},
                              request);
    free(text);
    return err;
}

/* ---- Requests ------------------------------------------------------------------------------ */

/* One request, with the state that it is about. */
struct exchange {
    const struct worker *worker;
    const json_t *message;
    struct schedule schedule;
    struct schedule_record *record; /* That of the sender; NULL: it takes no backups. */
    struct schedule_facts facts;
    bool has_changed; /* The schedule must be committed. */
    json_t *response; /* Owned. NULL: there was no memory. */
};

static bool is_op(const struct exchange *exchange, const char *op)
{
    return strcmp(problem_string(exchange->message, "op"), op) == 0;
}

static json_t *plan_json(const struct exchange *exchange)
{
    const struct options *options = worker_options(exchange->worker);
    const struct schedule_record *record = exchange->record;

    return json_pack("{s:s, s:o, s:o, s:I, s:I, s:b}", "plan",
                     record->last.is_extra ? BACKUP_EXTRA : BACKUP_REGULAR, "to",
                     json_string(options->backup.to), "name",
                     json_sprintf("%s-%08" PRIx32 "-node%" PRId64, options->cluster.id,
                                  (uint32_t)exchange->schedule.tag, record->server),
                     "keep", (json_int_t)options->backup.keep, "started_unix_s",
                     (json_int_t)record->last.started_s, "was_mounted",
                     config_schedule_was_mounted(record, &exchange->facts));
}

static enum err serve_poll(struct exchange *exchange, int64_t run_id)
{
    struct schedule_record *record = exchange->record;
    bool is_forced = is_op(exchange, BACKUP_FORCE);

    if (record == NULL && is_forced && exchange->facts.every_s == 0)
        return err_set(ERR_NOT_FOUND, "the site has no schedule of backups; set one with millrace "
                                      "config set backup.every=24h");
    if (record == NULL && is_forced)
        return err_set(ERR_NOT_FOUND,
                       "this node takes no scheduled backups; the %d data nodes with the lowest "
                       "IDs do",
                       SCHEDULE_NODES_MAX);
    if (record == NULL) {
        exchange->response = json_pack("{s:s}", "plan", BACKUP_IDLE);
        return ERR_OK;
    }
    if (is_op(exchange, BACKUP_LOST) && record->path[0] != '\0') {
        record->path[0] = '\0';
        exchange->has_changed = true;
    }
    exchange->has_changed |= config_schedule_poll(record, &exchange->facts, run_id, is_forced);
    while (exchange->schedule.tag == 0)
        rand_entropy(&exchange->schedule.tag, sizeof exchange->schedule.tag);
    exchange->response = record->run_id == run_id ? plan_json(exchange)
                                                  : json_pack("{s:s, s:o}", "plan", BACKUP_IDLE,
                                                              "last", problem_text(record->path));
    return ERR_OK;
}

static enum err serve_result(struct exchange *exchange, int64_t run_id)
{
    struct schedule_record *record = exchange->record;
    bool is_good = is_op(exchange, BACKUP_GOOD);
    const char *text = problem_string(exchange->message, is_good ? "path" : "error");

    if (text[0] == '\0' || (is_good && strlen(text) >= BACKUP_PATH_MAX))
        return err_set(ERR_INVALID, "the result of a backup needs a path or an error");
    exchange->response = json_object();
    /* The request is a retry, or the schedule has changed meanwhile. */
    if (record == NULL || record->run_id != run_id)
        return ERR_OK;
    exchange->has_changed = true;
    if (!is_good) {
        config_schedule_fail(record, text);
        return ERR_OK;
    }
    config_schedule_succeed(record, &exchange->facts, text);
    record->on_root_disk = problem_flag(exchange->message, "on_root_disk");
    record->on_data_disk = problem_flag(exchange->message, "on_data_disk");
    return ERR_OK;
}

static enum err decide(struct exchange *exchange)
{
    const struct node *node = exchange->worker->node;
    int64_t run_id = problem_integer(exchange->message, "run");
    bool is_result = is_op(exchange, BACKUP_GOOD) || is_op(exchange, BACKUP_FAILED);
    enum err err;

    if (run_id == 0 || !(is_result || is_op(exchange, BACKUP_POLL) ||
                         is_op(exchange, BACKUP_FORCE) || is_op(exchange, BACKUP_LOST)))
        return err_set(ERR_INVALID, "malformed request about a scheduled backup");
    if (problem_integer(exchange->message, "cluster") != cluster_of(node))
        return err_set(ERR_DENIED, "the data directory belongs to another site than this socket");
    /* A plan with another backup.keep than the site's would remove backups. */
    err = is_result ? ERR_OK : live_settings_check_applied(exchange->worker->settings);
    if (err == ERR_OK)
        err = load(node, &exchange->schedule);
    if (err != ERR_OK)
        return err;
    /* A result is stored even if the schedule was turned off meanwhile. */
    if (is_result || worker_options(exchange->worker)->backup.every_ms != 0) {
        exchange->facts = gather_facts(exchange->worker);
        exchange->record =
            config_schedule_find(&exchange->schedule, problem_integer(exchange->message, "server"));
    }
    return is_result ? serve_result(exchange, run_id) : serve_poll(exchange, run_id);
}

static enum err respond(struct exchange *exchange, struct order_request *request)
{
    struct node *node = exchange->worker->node;
    char *text = json_dumps(exchange->response, JSON_COMPACT);

    if (text == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for the plan of a backup");
    bytes_clear(&request->answer);
    bytes_put_text(&request->answer, text);
    free(text);
    return exchange->has_changed ? store(node, &exchange->schedule, request)
                                 : meta_service_confirm(node->meta, request);
}

enum err config_backups_serve(const struct worker *worker, const struct service_call *call,
                              struct slice report, struct order_request *request)
{
    struct exchange exchange = {.worker = worker};
    json_t *message;
    enum err err;

    if (!call->is_privileged || call->client.size > 0)
        return err_set(ERR_DENIED, "a scheduled backup needs the admin socket of its node");
    message =
        report.size <= BACKUP_REQUEST_MAX ? json_loadb(report.data, report.size, 0, NULL) : NULL;
    exchange.message = message;
    err = decide(&exchange);
    if (err == ERR_OK)
        err = respond(&exchange, request);
    json_decref(exchange.response);
    json_decref(message);
    return err;
}

/* ---- Problems ------------------------------------------------------------------------------ */

/* The usual remedy for a full disk is a drop, which frees nothing while backups link the files. */
static void add_linked_files(const struct schedule_record *own, json_t *list)
{
    if (own == NULL || own->path[0] == '\0' || !own->on_data_disk)
        return;
    (void)problem_add(
        list,
        (struct problem){.kind = PROBLEM_BACKUP,
                         .server = own->server,
                         .subject = "backup",
                         .key = "space",
                         .remedy = "remove old backups, and set backup.to to another disk"},
        "backups share the full data disk, and keep the files of dropped rows there");
}

void config_backups_tick(const struct worker *worker, bool disk_is_full, json_t *list)
{
    struct node *node = worker->node;
    struct config_backups_view next = {0};

    if (worker_options(worker)->backup.every_ms == 0) {
        config_clients_fini(&clients);
    } else {
        struct schedule_facts facts = gather_facts(worker);

        /* Without readable records, every backup is reported as late. */
        (void)(load(node, &next.schedule) == ERR_OK);
        next.every_s = facts.every_s;
        next.now_s = facts.now_s;
        /* Only the leader's facts decide whether a poll begins a backup. */
        if (replica_leads(replica_of(node, META_GROUP)))
            config_schedule_add_problems(&next.schedule, &facts, list);
        if (disk_is_full)
            add_linked_files(config_schedule_find(&next.schedule, (int64_t)node->server), list);
    }
    report_table_put((struct report_slot){.kind = REPORT_BACKUPS}, &next, sizeof next);
}

void config_backups_view(struct config_backups_view *ret_view)
{
    if (!report_table_get(REPORT_BACKUPS, 0, 0, sizeof *ret_view, ret_view))
        *ret_view = (struct config_backups_view){0};
}

void config_backups_fini(void)
{
    config_clients_fini(&clients);
}

/*
 * The exchange of the reports of status_tasks.h between the nodes.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/api/status/status_internal.h"
#include "node/api/status/status_otlp.h"
#include "node/api/status/status_tasks.h"
#include "node/cluster/health/peer_reports.h"
#include "node/cluster/meta/meta_old_ids.h"
#include "node/cluster/replica/replica.h"
#include "node/site/config/config_gateways.h"
#include "node/worker/future_rows.h"
#include "node/worker/old_ids.h"
#include "storage/base/log_line.h"

enum { MALFORMED_LINE_MS = 60 * 1000 };

static void add_rollups(const struct node *node, json_t *problems)
{
    static const struct {
        const char *kind, *text, *count;
    } kinds[] = {{"continuous_query", "error", NULL},
                 {"continuous_query_rows", "rejection", "rejected_rows"},
                 {"continuous_query_notice", "notice", NULL}};
    json_t *queries = status_rollups_json(node), *query;
    size_t at;

    json_array_foreach(queries, at, query)
    {
        for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
            json_t *text = json_object_get(query, kinds[i].text);
            json_int_t count = kinds[i].count == NULL
                                   ? 1
                                   : json_integer_value(json_object_get(query, kinds[i].count));

            if (json_string_length(text) > 0 && count > 0)
                status_tasks_add(
                    problems, kinds[i].kind, json_incref(json_object_get(query, "database")),
                    json_incref(json_object_get(query, "name")), count, json_incref(text));
        }
    }
    json_decref(queries);
}

static void add_gateway(void *problems, const struct gateway_problem *problem)
{
    status_tasks_add(problems, problem->kind.data, status_text_json(problem->database.data),
                     status_text_json(problem->name.data), problem->count,
                     status_text_json(problem->error.data));
}

static void add_future_rows(void *problems, const char *database)
{
    status_tasks_add(problems, "size_limit", status_text_json(database), json_string(""), 1,
                     json_string(STATUS_FUTURE_ROWS_CAUSE "; " STATUS_FUTURE_ROWS_REMEDY));
}

static void keep(uint64_t server, struct slice report)
{
    if (status_tasks_put(server, report, worker_now_ms()) != ERR_OK)
        log_every(MALFORMED_LINE_MS, LOG_WARN, "ignored a report of node %" PRIu64 ": %s", server,
                  err_detail());
}

/* Record whose rule files are valid, so that the meta leader can choose a successor that is able to
 * run the rules (replica_hand_over.c). */
static void note_rule_files(struct node *node, uint64_t now_ms)
{
    struct replica_tasks *tasks = &replica_of(node, META_GROUP)->tasks;

    tasks->valid_rule_files = tasks->invalid_rule_files = 0;
    MEMBERS_EACH (slot, id, &node->members) {
        enum status_rule_files files = status_tasks_rule_files(id, now_ms);

        tasks->valid_rule_files |= (uint64_t)(files == STATUS_RULE_FILES_VALID) << slot;
        tasks->invalid_rule_files |= (uint64_t)(files == STATUS_RULE_FILES_INVALID) << slot;
    }
}

void status_share_send(struct worker *worker, uint64_t now_ms)
{
    static bool had_news; /* Only worker 0 uses this. */
    json_t *findings =
        worker->phase == WORKER_RUNNING ? status_problems_tick(worker) : json_array();
    json_t *problems = json_array(), *report;
    uint32_t rules = status_rules_add_problems(problems);
    struct bytes text = {0};
    char *dumped = NULL;
    bool has_old_ids = old_ids_are_kept() && old_ids_are_used(now_ms), has_news;

    add_rollups(worker->node, problems);
    config_gateways_problems(worker, add_gateway, problems);
    status_otlp_add_problems(problems, now_ms);
    future_rows_each(now_ms, add_future_rows, problems);
    has_news =
        rules > 0 || has_old_ids || json_array_size(problems) > 0 || json_array_size(findings) > 0;
    report = json_pack("{s:I, s:o, s:o, s:b}", "rules", (json_int_t)rules, "problems", problems,
                       "findings", findings, "old_ids", has_old_ids);
    if (has_news || had_news)
        dumped = json_dumps(report, JSON_COMPACT);
    had_news = has_news;
    if (dumped != NULL) {
        keep(worker->node->server, slice_from_text(dumped));
        bytes_put_text(&text, dumped);
        peer_reports_broadcast(worker, FRAME_TASKS, 0, buf_from(&text));
    }
    note_rule_files(worker->node, now_ms);
    if (worker->phase == WORKER_RUNNING)
        meta_old_ids_tick(worker->node->meta, status_tasks_have_old_ids(now_ms));
    bytes_fini(&text);
    free(dumped);
    json_decref(report);
}

void status_share_receive(uint64_t from, const struct buf *payload)
{
    keep(from, (struct slice){(const char *)payload->bytes, payload->size});
}

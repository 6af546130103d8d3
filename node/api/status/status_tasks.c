#include "node/api/status/status_tasks.h"

#include <pthread.h>
#include <string.h>

#include "client/common/monitoring/problem_flow.h"
#include "client/common/protocol/site_map.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct task_report {
    uint64_t server, at_ms;
    json_t *problems; /* Owned; NULL: the entry is unused. */
    enum status_rule_files rule_files;
    json_t *findings; /* Owned. */
    bool has_old_ids;
} reports[SITE_NODES_MAX + 1]; /* They are unsorted, and a new node replaces the oldest. */

enum { REPORTS_MAX = sizeof reports / sizeof *reports };

static size_t count_kind(const json_t *problems, const char *kind)
{
    const json_t *problem;
    size_t at, count = 0;

    json_array_foreach(problems, at, problem)
    {
        count += strcmp(json_string_value(json_object_get(problem, "kind")), kind) == 0;
    }
    return count;
}

void status_tasks_add(json_t *problems, const char *kind, json_t *database, json_t *name,
                      json_int_t count, json_t *error)
{
    json_t *problem = json_pack("{s:s, s:o, s:o, s:I, s:o}", "kind", kind, "database", database,
                                "name", name, "count", count, "error", error);

    if (count_kind(problems, kind) < STATUS_TASKS_PER_KIND)
        (void)json_array_append(problems, problem);
    json_decref(problem);
}

/* Validate a problem that a node has reported, and add that node's ID to it. */
static bool sign(json_t *problem, uint64_t server)
{
    const char *text;

    return json_unpack(problem, "{s:s, s:s, s:s, s:s}", "kind", &text, "database", &text, "name",
                       &text, "error", &text) == 0 &&
           json_object_set_new(problem, "server", json_integer((json_int_t)server)) == 0;
}

static void store(struct task_report report)
{
    struct task_report *place = reports;

    (void)pthread_mutex_lock(&lock);
    for (uint32_t i = 1; i < REPORTS_MAX && place->server != report.server; i++) {
        if (reports[i].server == report.server || reports[i].at_ms < place->at_ms)
            place = &reports[i];
    }
    json_decref(place->problems);
    json_decref(place->findings);
    *place = report;
    (void)pthread_mutex_unlock(&lock);
}

enum err status_tasks_put(uint64_t server, struct slice text, uint64_t now_ms)
{
    json_t *root =
        text.size > STATUS_TASKS_BYTES_MAX ? NULL : json_loadb(text.data, text.size, 0, NULL);
    struct task_report report = {server,
                                 now_ms,
                                 json_incref(json_object_get(root, "problems")),
                                 json_integer_value(json_object_get(root, "rules")) > 0
                                     ? STATUS_RULE_FILES_VALID
                                     : STATUS_RULE_FILES_NONE,
                                 json_incref(json_object_get(root, "findings")),
                                 problem_flag(root, "old_ids")};
    bool is_valid = json_is_array(report.problems);

    json_decref(root);
    for (size_t i = 0; is_valid && i < json_array_size(report.problems); i++)
        is_valid = sign(json_array_get(report.problems, i), server);
    if (report.findings == NULL) {
        report.findings = json_array();
        problem_flow_add_tasks(report.findings, report.problems);
    }
    is_valid &= json_is_array(report.findings);
    for (size_t i = 0; is_valid && i < json_array_size(report.findings); i++)
        is_valid =
            strlen(problem_string(json_array_get(report.findings, i), "id")) == PROBLEM_ID_DIGITS;
    if (!is_valid) {
        json_decref(report.problems);
        json_decref(report.findings);
        return err_set(ERR_INVALID, "a report on tasks of %zu bytes is malformed", text.size);
    }
    if (count_kind(report.problems, "rule_file") > 0)
        report.rule_files = STATUS_RULE_FILES_INVALID;
    store(report);
    return ERR_OK;
}

static bool is_current(const struct task_report *report, uint64_t now_ms)
{
    return report->problems != NULL && now_ms < report->at_ms + STATUS_TASKS_VALID_MS;
}

json_t *status_tasks_json(uint64_t now_ms)
{
    json_t *all = json_array();

    (void)pthread_mutex_lock(&lock);
    for (const struct task_report *report = reports; report < reports + REPORTS_MAX; report++) {
        for (size_t i = 0; is_current(report, now_ms) && i < json_array_size(report->problems); i++)
            (void)json_array_append_new(all, json_deep_copy(json_array_get(report->problems, i)));
    }
    (void)pthread_mutex_unlock(&lock);
    return all;
}

void status_tasks_add_findings(json_t *list, uint64_t own_server, uint64_t now_ms)
{
    (void)pthread_mutex_lock(&lock);
    for (const struct task_report *report = reports; report < reports + REPORTS_MAX; report++) {
        json_t *copy = is_current(report, now_ms) && report->server != own_server
                           ? json_deep_copy(report->findings)
                           : NULL;

        (void)json_array_extend(list, copy);
        json_decref(copy);
    }
    (void)pthread_mutex_unlock(&lock);
}

bool status_tasks_have_old_ids(uint64_t now_ms)
{
    bool has_any = false;

    (void)pthread_mutex_lock(&lock);
    for (const struct task_report *report = reports; report < reports + REPORTS_MAX; report++)
        has_any |= is_current(report, now_ms) && report->has_old_ids;
    (void)pthread_mutex_unlock(&lock);
    return has_any;
}

enum status_rule_files status_tasks_rule_files(uint64_t server, uint64_t now_ms)
{
    enum status_rule_files files = STATUS_RULE_FILES_NONE;

    (void)pthread_mutex_lock(&lock);
    for (const struct task_report *report = reports; report < reports + REPORTS_MAX; report++) {
        if (report->server == server && is_current(report, now_ms))
            files = report->rule_files;
    }
    (void)pthread_mutex_unlock(&lock);
    return files;
}

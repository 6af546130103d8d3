/*
 * Recording and alerting rules in a node's status and metrics (node/rules/schedule/ruler_status.h).
 */
#include <inttypes.h>

#include "node/api/status/status_internal.h"
#include "node/rules/schedule/ruler_status.h"
#include "storage/base/metric.h"

static json_t *databases_json(const struct rule_set *set)
{
    json_t *names = json_array();

    for (uint32_t i = 0; set != NULL && i < set->group_count; i++) {
        const char *name = rule_set_database(set, i);

        if (rule_set_find(set, RULE_KEY_DATABASE, key_hash(name, strlen(name))) == i)
            (void)json_array_append_new(names, status_text_json(name));
    }
    return names;
}

static json_t *webhooks_json(const struct ruler_status *status)
{
    json_t *all = json_array();

    for (uint32_t i = 0; i < status->webhook_count; i++) {
        const struct ruler_webhook *each = &status->webhooks[i];

        (void)json_array_append_new(
            all, json_pack("{s:s, s:I, s:I, s:I, s:I}", "name", each->name, "delivered",
                           (json_int_t)each->delivered, "failures", (json_int_t)each->failures,
                           "waiting", (json_int_t)each->waiting, "lost", (json_int_t)each->lost));
    }
    return all;
}

json_t *status_rules_json(void)
{
    struct rule_set *set = ruler_status_take_set();
    struct ruler_status status;
    char load_error[ERR_DETAIL_MAX];
    json_t *receivers = json_array(), *json;

    ruler_status_read(&status, load_error);
    /* The readers of rules.database see this object. An error that is about another database is
     * therefore only among the problems of tasks. */
    if (set == NULL || strcmp(status.error_database, set->options.database) != 0)
        status.error[0] = '\0';
    for (uint32_t i = 0; i < status.receiver_count; i++) {
        const struct ruler_receiver *each = &status.receivers[i];

        (void)json_array_append_new(receivers, json_pack("{s:s, s:I, s:I, s:o}", "url", each->url,
                                                         "sent_alerts", (json_int_t)each->sent,
                                                         "failures", (json_int_t)each->failures,
                                                         "error", status_text_json(each->error)));
    }
    json = json_pack("{s:o, s:I, s:b, s:I, s:I, s:I, s:o, s:o, s:o}", "database",
                     status_text_json(set != NULL ? set->options.database : ""), "loaded",
                     (json_int_t)(set != NULL ? set->rule_count : 0), "evaluating",
                     status.is_active, "failing", (json_int_t)status.failing, "pending_alerts",
                     (json_int_t)status.pending, "firing_alerts", (json_int_t)status.firing,
                     "error", status_text_json(status.error), "reload_error",
                     status_text_json(load_error), "alertmanagers", receivers);
    (void)json_object_set_new(json, "databases", databases_json(set));
    (void)json_object_set_new(json, "webhooks", webhooks_json(&status));
    (void)json_object_set_new(json, "digest", json_integer(set != NULL ? set->digest : 0));
    rule_set_unref(set);
    return json;
}

uint32_t status_rules_count(void)
{
    struct rule_set *set = ruler_status_take_set();
    uint32_t count = set != NULL ? set->rule_count : 0;

    rule_set_unref(set);
    return count;
}

static void add_file(struct problem_origin *origin, const char *database, const char *error)
{
    (void)problem_add(origin->list,
                      (struct problem){.kind = PROBLEM_FLOW_STOPPED,
                                       .server = origin->server,
                                       .subject = "rules",
                                       .database = database,
                                       .key = error,
                                       .is_critical = true,
                                       .is_private = true,
                                       .remedy = "correct the file or the setting; until then, its "
                                                 "previous rules or none are in force"},
                      "they were not loaded: %s", error);
}

void status_rules_add_files(struct problem_origin *origin)
{
    struct rule_set *set = ruler_status_take_set();
    const char *database = set != NULL ? set->options.database : "";
    const char *error = set != NULL ? rule_set_next_error(set, NULL) : NULL;
    struct ruler_status status;
    char load_error[ERR_DETAIL_MAX];

    /* This is the error of a setting, or else that of the first file. */
    ruler_status_read(&status, load_error);
    if (load_error[0] != '\0' && (error == NULL || strcmp(error, load_error) != 0))
        add_file(origin, database, load_error);
    for (; error != NULL; error = rule_set_next_error(set, error))
        add_file(origin, database, error);
    rule_set_unref(set);
}

static void put_receivers(struct bytes *out, const struct ruler_status *status)
{
    static const struct {
        const char *name, *type, *help;
    } metrics[] = {
        {"millrace_alertmanager_sent_alerts_total", "counter",
         "Alerts that an Alertmanager accepted from this node, including resends"},
        {"millrace_alertmanager_failures_total", "counter",
         "Requests to an Alertmanager that failed"},
        {"millrace_alertmanager_failing", "gauge",
         "1 if the last request to an Alertmanager failed; only on the meta leader"},
    };

    for (size_t m = 0; m < sizeof metrics / sizeof *metrics; m++) {
        metric_put_header(out, metrics[m].name, metrics[m].type, metrics[m].help);
        for (uint32_t i = 0; i < status->receiver_count; i++) {
            const struct ruler_receiver *each = &status->receivers[i];
            uint64_t values[] = {each->sent, each->failures, each->error[0] != '\0'};

            bytes_put_text(out, metrics[m].name);
            metric_put_label(out, "{alertmanager=", slice_from_text(each->url));
            metric_put_sample(out, "} %" PRIu64 "\n", values[m]);
        }
    }
}

static void put_webhooks(struct bytes *out, const struct ruler_status *status)
{
    static const struct {
        const char *name, *type, *help;
    } metrics[] = {
        {"millrace_webhook_delivered_total", "counter",
         "Notifications that a webhook accepted from this node, including repeats"},
        {"millrace_webhook_failures_total", "counter", "Requests to a webhook that failed"},
        {"millrace_webhook_failing", "gauge",
         "1 if a webhook's notifications are held up or at risk"},
        {"millrace_webhook_waiting", "gauge",
         "Notifications in a webhook's queue; only on the meta leader"},
        {"millrace_webhook_lost", "gauge",
         "Notifications that were given up since millrace webhook dismiss; only on the meta "
         "leader"},
    };

    for (size_t m = 0; m < sizeof metrics / sizeof *metrics; m++) {
        metric_put_header(out, metrics[m].name, metrics[m].type, metrics[m].help);
        for (uint32_t i = 0; i < status->webhook_count; i++) {
            const struct ruler_webhook *each = &status->webhooks[i];
            bool is_failing =
                each->error[0] != '\0' || strcmp(each->name, status->unsent.name) == 0;
            uint64_t values[] = {each->delivered, each->failures, is_failing, each->waiting,
                                 each->lost};

            bytes_put_text(out, metrics[m].name);
            metric_put_label(out, "{webhook=", slice_from_text(each->name));
            metric_put_sample(out, "} %" PRIu64 "\n", values[m]);
        }
    }
}

void status_rules_metrics(struct bytes *out)
{
    struct rule_set *set = ruler_status_take_set();
    struct ruler_status status;
    char load_error[ERR_DETAIL_MAX];

    ruler_status_read(&status, load_error);
    metric_put_gauge(out, "millrace_rules_loaded", "Recording and alerting rules of this node",
                     set != NULL ? set->rule_count : 0);
    metric_put_gauge(out, "millrace_rules_digest",
                     "Hash of the loaded rule files, which should be equal on all nodes",
                     set != NULL ? set->digest : 0);
    rule_set_unref(set);
    metric_put_gauge(
        out, "millrace_rules_reload_failed",
        "1 if a rule file failed to load, so that its previous rules or none are in force",
        load_error[0] != '\0');
    metric_put_gauge(out, "millrace_rules_evaluating", "1 if this node evaluates the rules",
                     status.is_active);
    metric_put_gauge(out, "millrace_rules_failing",
                     "Rules whose last evaluation failed; only on the meta leader", status.failing);
    metric_put_gauge(out, "millrace_rules_pending_alerts",
                     "Alerts that are pending; only on the meta leader", status.pending);
    metric_put_gauge(out, "millrace_rules_firing_alerts",
                     "Alerts that are firing; only on the meta leader", status.firing);
    metric_put_counter(out, "millrace_rules_evaluations_total", "Evaluations of rules on this node",
                       status.evaluations);
    metric_put_counter(out, "millrace_rules_failures_total", "Evaluations of rules that failed",
                       status.failures);
    metric_put_counter(out, "millrace_rules_missed_total",
                       "Evaluations of groups that were skipped because earlier ones were late",
                       status.missed);
    put_receivers(out, &status);
    put_webhooks(out, &status);
}

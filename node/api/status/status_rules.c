/*
 * Recording and alerting rules in a node's status and metrics (node/rules/schedule/ruler_status.h).
 */
#include "node/api/status/status_internal.h"
#include "node/rules/schedule/ruler_status.h"

struct rules {
    struct rule_set *set; /* One reference; NULL: there is none. */
    struct ruler_status status;
    const char *database; /* Borrowed from the set. */
    uint32_t count, digest;
    char load_error[ERR_DETAIL_MAX];
};

/* The caller drops the reference to the set. */
static void read_rules(struct rules *ret_rules)
{
    struct rule_set *set = ruler_status_take_set();

    ret_rules->set = set;
    ret_rules->database = set != NULL ? set->options.database : "";
    ret_rules->count = set != NULL ? set->rule_count : 0;
    ret_rules->digest = set != NULL ? set->digest : 0;
    ruler_status_read(&ret_rules->status, ret_rules->load_error);
}

/* ---- Status and metrics ---------------------------------------------------------------------- */

#define RULES(member) FIGURE(struct rules, member)
static const struct figure rules_figures[] = {
    {RULES(database), "database"},
    {RULES(count), "loaded", "millrace_rules_loaded", "Recording and alerting rules of this node"},
    {RULES(digest), "digest", "millrace_rules_digest",
     "Hash of the loaded rule files, which should be equal on all nodes"},
    {RULES(load_error), "reload_error", "millrace_rules_reload_failed",
     "1 if a rule file failed to load, so that its previous rules or none are in force"},
    {RULES(status.is_active), "evaluating", "millrace_rules_evaluating",
     "1 if this node evaluates the rules"},
    {RULES(status.failing), "failing", "millrace_rules_failing",
     "Rules whose last evaluation failed; only on the meta leader"},
    {RULES(status.pending), "pending_alerts", "millrace_rules_pending_alerts",
     "Alerts that are pending; only on the meta leader"},
    {RULES(status.firing), "firing_alerts", "millrace_rules_firing_alerts",
     "Alerts that are firing; only on the meta leader"},
    {RULES(status.error), "error"},
    {RULES(status.evaluations), NULL, "millrace_rules_evaluations_total",
     "Evaluations of rules on this node"},
    {RULES(status.failures), NULL, "millrace_rules_failures_total",
     "Evaluations of rules that failed"},
    {RULES(status.missed), NULL, "millrace_rules_missed_total",
     "Evaluations of groups that were skipped because earlier ones were late"},
    {0},
};

#define RECEIVER(member) FIGURE(struct ruler_receiver, member)
static const struct figure receiver_figures[] = {
    {RECEIVER(url), "url", .label = "alertmanager"},
    {RECEIVER(sent), "sent_alerts", "millrace_alertmanager_sent_alerts_total",
     "Alerts that an Alertmanager accepted from this node, including resends"},
    {RECEIVER(failures), "failures", "millrace_alertmanager_failures_total",
     "Requests to an Alertmanager that failed"},
    {RECEIVER(error), "error", "millrace_alertmanager_failing",
     "1 if the last request to an Alertmanager failed; only on the meta leader"},
    {0},
};

#define WEBHOOK(member) FIGURE(struct ruler_webhook, member)
static const struct figure webhook_figures[] = {
    {WEBHOOK(name), "name", .label = "webhook"},
    {WEBHOOK(delivered), "delivered", "millrace_webhook_delivered_total",
     "Notifications that a webhook accepted from this node, including repeats"},
    {WEBHOOK(failures), "failures", "millrace_webhook_failures_total",
     "Requests to a webhook that failed"},
    {WEBHOOK(error), NULL, "millrace_webhook_failing",
     "1 if a webhook's notifications are held up or at risk"},
    {WEBHOOK(waiting), "waiting", "millrace_webhook_waiting",
     "Notifications in a webhook's queue; only on the meta leader"},
    {WEBHOOK(lost), "lost", "millrace_webhook_lost",
     "Notifications that were given up since millrace webhook dismiss; only on the meta leader"},
    {0},
};

static json_t *databases_json(const struct rule_set *set)
{
    json_t *names = json_array();

    for (uint32_t i = 0; set != NULL && i < set->group_count; i++) {
        const char *name = rule_set_database(set, i);

        if (rule_set_find(set, RULE_KEY_DATABASE, key_hash(name, strlen(name))) == i)
            (void)json_array_append_new(names, problem_text(name));
    }
    return names;
}

json_t *status_rules_json(void)
{
    struct rules rules;
    struct ruler_status *status = &rules.status;
    json_t *json;

    read_rules(&rules);
    /* The readers of rules.database see this object. An error that is about another database is
     * therefore only among the problems of tasks. */
    if (rules.set == NULL || strcmp(status->error_database, rules.database) != 0)
        status->error[0] = '\0';
    json = figure_json(rules_figures, &rules);
    figure_set(json, "databases", databases_json(rules.set));
    figure_set(
        json, "alertmanagers",
        figure_list_json(receiver_figures, FIGURE_LIST(status->receivers, status->receiver_count)));
    figure_set(
        json, "webhooks",
        figure_list_json(webhook_figures, FIGURE_LIST(status->webhooks, status->webhook_count)));
    rule_set_unref(rules.set);
    return json;
}

void status_rules_metrics(struct bytes *out)
{
    struct rules rules;
    struct ruler_status *status = &rules.status;

    read_rules(&rules);
    for (uint32_t i = 0; i < status->webhook_count; i++) {
        if (strcmp(status->webhooks[i].name, status->unsent.name) == 0)
            STATUS_SET_TEXT(status->webhooks[i].error, "some are only in this node's memory");
    }
    figure_metrics(rules_figures, &rules, out);
    figure_list_metrics(receiver_figures, FIGURE_LIST(status->receivers, status->receiver_count),
                        out);
    figure_list_metrics(webhook_figures, FIGURE_LIST(status->webhooks, status->webhook_count), out);
    rule_set_unref(rules.set);
}

/* ---- Problems -------------------------------------------------------------------------------- */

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
    struct rules rules;
    const char *error;

    read_rules(&rules);
    error = rules.set != NULL ? rule_set_next_error(rules.set, NULL) : NULL;
    /* This is the error of a setting, or else that of the first file. */
    if (rules.load_error[0] != '\0' && (error == NULL || strcmp(error, rules.load_error) != 0))
        add_file(origin, rules.database, rules.load_error);
    for (; error != NULL; error = rule_set_next_error(rules.set, error))
        add_file(origin, rules.database, error);
    rule_set_unref(rules.set);
}

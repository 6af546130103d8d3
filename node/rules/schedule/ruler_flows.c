#include "node/rules/schedule/ruler_flows.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/rules/evaluate/rule_table.h"
#include "node/worker/report_table.h"
#include "storage/base/clk.h"

struct records {
    uint64_t made_ms;
    uint32_t count;
    struct flow each[];
};

enum severity { STOPPED, WARNED, HEALTHY };

static void begin_flow(const struct rule_set *set, uint32_t group, struct flow *flow)
{
    flow_init(flow, FLOW_RULE, rule_set_database(set, group), set->groups[group].name.data);
}

static enum severity describe_group(const struct rule_table *table, uint32_t group,
                                    const struct ruler_duty *duty, uint64_t now_ms,
                                    struct flow *flow)
{
    const struct rule_group_run *run = &table->groups[group];
    int64_t interval_ms = table->set->groups[group].interval_ms;

    begin_flow(table->set, group, flow);
    if (table->set->groups[group].count == 0)
        flow->state = FLOW_IDLE;
    flow->has_succeeded = run->progress_ms != 0;
    flow->quiet_ms =
        now_ms - (run->progress_ms > duty->since_ms ? run->progress_ms : duty->since_ms);
    flow->patience_ms = RULER_FLOWS_INTERVALS * (uint64_t)interval_ms + RULER_FLOWS_GRACE_MS;
    if (run->left > 0) /* Its next rule may have to wait for another slow one. */
        flow->patience_ms += 2 * duty->query_ms;
    flow_set_text(flow->cause, "%s", duty->cause);
    if (duty->now_ms == 0)
        flow_set_text(flow->remedy, "set the nodes' clocks; if they are right already, run "
                                    "millrace cluster confirm-clock");
    if (rule_table_is_late(table, group, duty->now_ms))
        flow_set_text(flow->warning,
                      "it takes longer than its interval of %" PRId64
                      " ms, so evaluations are skipped: raise the interval, or split the group",
                      interval_ms);
    return flow_has_stopped(flow) ? STOPPED : flow->warning[0] != '\0' ? WARNED : HEALTHY;
}

/* The first evaluation may come before a source has reconnected, or before another group has
 * recorded the series. */
static bool lacks_data(const struct rule_run *run)
{
    return run->no_data != NULL && run->had_no_data;
}

static enum severity severity_of_rule(const struct rule_run *run)
{
    return run->error[0] != '\0'                      ? STOPPED
           : run->warnings != NULL || lacks_data(run) ? WARNED
                                                      : HEALTHY;
}

static void describe_rule(const struct rule_table *table, uint32_t at, struct flow *flow)
{
    const struct rule *rule = &table->set->rules[at];
    const struct rule_run *run = &table->rules[at];

    begin_flow(table->set, rule->group, flow);
    /* Records with equal names could not be acknowledged alone. */
    if (rule->shares_name)
        (void)snprintf(flow->part, sizeof flow->part, "%.100s (rule %" PRIu32 ")", rule->name.data,
                       at + 1 - table->set->groups[rule->group].first);
    else
        (void)snprintf(flow->part, sizeof flow->part, "%.*s", FLOW_NAME_MAX, rule->name.data);
    flow->state = run->error[0] != '\0' ? FLOW_FAILING : FLOW_IDLE;
    flow_set_text(flow->cause, "%s", run->error);
    if (lacks_data(run))
        flow_set_text(flow->warning, "it has no data: %s", run->no_data);
    else if (run->warnings != NULL)
        flow_set_text(flow->warning, "%s", run->warnings);
    if (lacks_data(run) && run->error[0] == '\0' && rule_set_is_alarm(rule))
        flow_set_text(flow->remedy, "%s; if it is gone for good, remove the alarm",
                      rule->alarm.dismissed.size > 0
                          ? "the alarm resumes when a dismissed sensor reports again"
                          : "check the sensor, and that the alarm names its field and series");
}

/* A dropped database fails all rules of a group alike, which is one problem. Returns whether an
 * earlier record from `first` on now counts this one too. */
static bool fold(struct flow *first, const struct flow *flow)
{
    for (; flow->state == FLOW_FAILING && first < flow; first++) {
        if (strcmp(first->name, flow->name) == 0 && strcmp(first->database, flow->database) == 0 &&
            strcmp(first->cause, flow->cause) == 0) {
            first->failing = first->failing > 0 ? first->failing + 1 : 2;
            return true;
        }
    }
    return false;
}

static struct records *make_records(const struct rule_table *table, const struct ruler_duty *duty)
{
    const struct rule_set *set = table->set;
    uint32_t groups = set->group_count, rules = 0;
    struct records *records;

    groups = groups < RULER_FLOWS_GROUPS_MAX ? groups : RULER_FLOWS_GROUPS_MAX;
    for (uint32_t i = 0; i < set->rule_count && rules < RULER_FLOWS_RULES_MAX; i++)
        rules += severity_of_rule(&table->rules[i]) != HEALTHY;
    records = malloc(sizeof *records + (groups + rules) * sizeof *records->each);
    if (records == NULL)
        return NULL;
    records->made_ms = clk_coarse_ms();
    records->count = 0;
    for (enum severity wanted = STOPPED; wanted <= HEALTHY; wanted++) {
        for (uint32_t i = 0; i < set->group_count && records->count < groups; i++) {
            if (describe_group(table, i, duty, records->made_ms, &records->each[records->count]) ==
                wanted)
                records->count++;
        }
    }
    for (enum severity wanted = STOPPED; wanted < HEALTHY; wanted++) {
        for (uint32_t i = 0; i < set->rule_count && records->count < groups + rules; i++) {
            if (severity_of_rule(&table->rules[i]) != wanted)
                continue;
            describe_rule(table, i, &records->each[records->count]);
            records->count += !fold(&records->each[groups], &records->each[records->count]);
        }
    }
    return records;
}

void ruler_flows_publish(const struct rule_table *table, const struct ruler_duty *duty)
{
    struct records *records = table != NULL ? make_records(table, duty) : NULL;

    if (table == NULL)
        report_table_remove(REPORT_RULE_FLOWS, 0);
    else if (records != NULL)
        report_table_put((struct report_slot){.kind = REPORT_RULE_FLOWS}, records,
                         sizeof *records + records->count * sizeof *records->each);
    free(records);
}

struct taker {
    flow_fn take;
    void *ctx;
};

static void give(void *ctx, uint64_t key, const void *record, size_t size)
{
    const struct records *published = record;
    const struct taker *taker = ctx;

    (void)key, (void)size;
    for (uint32_t i = 0; i < published->count; i++) {
        struct flow flow = published->each[i];

        if (flow.state == FLOW_WORKING)
            flow.quiet_ms += clk_coarse_ms() - published->made_ms;
        taker->take(taker->ctx, &flow);
    }
}

void ruler_flows(flow_fn take, void *ctx)
{
    (void)report_table_each(REPORT_RULE_FLOWS, 0, give, &(struct taker){take, ctx});
}

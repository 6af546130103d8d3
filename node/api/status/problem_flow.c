#include "node/api/status/problem_flow.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/common/monitoring/figure.h"

enum {
    /* A shard's new leader knows no sender until the next report, and a sender retries. */
    UPLINK_FAILING_GRACE_S = 10,
    UPLINK_NO_SENDER_GRACE_S = 20,
    UPLINK_LAG_MAX_S = 1800,
    DAY_S = 86400,
};

/* ---- Records ------------------------------------------------------------------------------- */

static const char *remedy_of(const struct flow *flow)
{
    static const char *const usual[FLOW_KINDS] = {
        [FLOW_GATEWAY] = "read the log of millrace-gateway on its machine",
        [FLOW_BUS] = "check the device and its wiring, and test it with millrace-gateway try",
        [FLOW_OPCUA] = "check the server, and test it with millrace-gateway try",
        [FLOW_SCRAPE] = "check the exporter, and test it with millrace-gateway try",
        [FLOW_COAP] = "correct the device or its rule; the gateway's log has the requests",
        [FLOW_UPLINK] = "check the link and the center; millrace uplink status has the backlog",
        [FLOW_PORT] = "correct the client, or the rule or setting that its input needs",
        [FLOW_BROKER] = "check the broker; millrace mqtt status has its address and its state",
        [FLOW_ROLLUP] = "remove the cause, or drop the continuous query",
        [FLOW_RULE] = "correct the rule, or the data that it reads",
        [FLOW_WEBHOOK] = "check the receiver, and test it with millrace webhook test",
        [FLOW_ALERTMANAGER] = "check the Alertmanager and its URL; the site keeps retrying",
        [FLOW_AUDIT] = "give all shards a quorum and disk space; keep this node's disk until then"};

    return flow->remedy[0] != '\0' ? flow->remedy : usual[flow->kind];
}

static void add_stop(const struct problem_origin *origin, struct problem problem,
                     const struct flow *flow)
{
    int64_t quiet_s = (int64_t)(flow->quiet_ms / 1000);
    json_t *json;

    problem.kind = PROBLEM_FLOW_STOPPED;
    problem.is_critical = true;
    problem.count = flow->failing;
    if (flow->cause[0] != '\0')
        json = problem_add(origin->list, problem, "%s", flow->cause);
    else
        json = problem_add(origin->list, problem, "it has %s for %" PRId64 " s",
                           flow->has_succeeded ? "made no progress" : "not begun to work", quiet_s);
    if (origin->now_s > quiet_s)
        problem_set(json, "since_unix_s", origin->now_s - quiet_s);
    problem_set(json, "grace_s", origin->grace_s);
}

static void add_loss(const struct problem_origin *origin, struct problem problem,
                     const struct flow *flow)
{
    int64_t age_s = (int64_t)(flow->loss_age_ms / 1000);
    json_t *json;

    /* A webhook's queue remembers its own losses, until millrace webhook dismiss. */
    if (flow->lost == 0)
        return;
    problem.kind = PROBLEM_FLOW_LOSS;
    problem.is_critical = true;
    problem.count = flow->lost < INT64_MAX ? (int64_t)flow->lost : INT64_MAX;
    json = problem_add(origin->list, problem, "%s",
                       flow->loss[0] != '\0' ? flow->loss : "values were not stored");
    if (origin->now_s > age_s)
        problem_set(json, "since_unix_s", origin->now_s - age_s);
    if (flow->kind == FLOW_WEBHOOK)
        return;
    (void)json_object_set_new(json, "process", json_sprintf("%" PRIx64, origin->process));
    problem_set(json, "age_s", age_s);
}

void problem_flow_add(void *ctx, const struct flow *flow)
{
    const struct problem_origin *origin = ctx;
    char subject[sizeof "alertmanager " + FLOW_NAME_MAX];
    struct problem problem = {.kind = PROBLEM_FLOW_WARNING,
                              .server = origin->server,
                              .subject = subject,
                              .part = flow->part,
                              .database = flow->database,
                              .is_private = true,
                              .remedy = remedy_of(flow)};

    (void)snprintf(subject, sizeof subject, "%s%s%s", flow_kind_name(flow->kind),
                   flow->name[0] != '\0' ? " " : "", flow->name);
    if (flow_has_stopped(flow))
        add_stop(origin, problem, flow);
    add_loss(origin, problem, flow);
    if (flow->warning[0] != '\0')
        (void)problem_add(origin->list, problem, "%s", flow->warning);
}

/* ---- Uplinks ------------------------------------------------------------------------------- */

static void add_gap(struct problem_origin *origin, const struct mark_status *uplink,
                    const struct mark_gap *gap, const char *part, const char *cause,
                    const char *remedy)
{
    struct flow flow;

    flow_init(&flow, FLOW_UPLINK, uplink->database, uplink->name);
    (void)snprintf(flow.part, sizeof flow.part, "%s", part);
    flow.state = FLOW_IDLE;
    flow.lost = gap->count;
    flow_set_text(flow.loss, "%s", cause);
    flow_set_text(flow.remedy, "%s; millrace uplink status has the times", remedy);
    problem_flow_add(origin, &flow);
}

static void add_gaps(struct problem_origin *origin, const struct mark_status *uplink)
{
    add_gap(origin, uplink, &uplink->lost, "unsent rows",
            "retention or a delete removed them before they were sent",
            "extend the retention with millrace db alter");
    add_gap(origin, uplink, &uplink->refused, "refused rows", uplink->refusal,
            "remove the cause, and run millrace uplink resend");
    add_gap(origin, uplink, &uplink->deletes_skipped, "skipped deletes",
            "too many were waiting, so the center still has their rows",
            "run millrace uplink verify --repair --exact");
}

void problem_flow_add_uplink(struct problem_origin origin, const struct mark_status *uplink)
{
    bool has_sender = uplink->sender[0] != '\0';
    struct flow flow;

    flow_init(&flow, FLOW_UPLINK, uplink->database, uplink->name);
    flow.state = has_sender && uplink->error[0] == '\0' ? FLOW_IDLE : FLOW_FAILING;
    flow_set_text(flow.cause, "%s", has_sender ? uplink->error : "no gateway is sending");
    if (!has_sender)
        flow_set_text(flow.remedy, "start millrace-gateway and read its log; millrace uplink "
                                   "status says how to remove an uplink that is not needed");
    /* With a short retention, even the newest rows expire within a day. */
    if (uplink->expires_s != FIGURE_UNKNOWN && uplink->expires_s < DAY_S &&
        (uint64_t)uplink->expires_s < uplink->backlog_age_s)
        flow_set_text(flow.warning, "retention is about to remove unsent rows; repair the link, "
                                    "or extend the retention with millrace db alter");
    else if (flow.state != FLOW_FAILING && uplink->lag_s > (double)UPLINK_LAG_MAX_S)
        flow_set_text(flow.warning, "live rows have waited for over half an hour, so the link or "
                                    "its cap is too slow");
    origin.grace_s = has_sender ? UPLINK_FAILING_GRACE_S : UPLINK_NO_SENDER_GRACE_S;
    problem_flow_add(&origin, &flow);
    /* A sum over some of the shards would look like a counter that has begun again. */
    if (uplink->shards_missing == 0)
        add_gaps(&origin, uplink);
}

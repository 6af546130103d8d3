#include "node/rules/schedule/notifier_flows.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/rules/notify/notifier_clock.h"
#include "node/rules/schedule/ruler_status.h"
#include "node/worker/worker.h"

/* Besides a request, it takes time to store a notification, and to confirm the leader. */
enum { SLACK_MS = 30000 };

static uint64_t since(uint64_t then_ms)
{
    uint64_t now_ms = worker_now_ms();

    return then_ms != 0 && now_ms > then_ms ? now_ms - then_ms : 0;
}

static void set_state(struct flow *flow, const struct ruler_progress *progress, const char *error)
{
    flow->quiet_ms = since(progress->at_ms);
    flow->patience_ms = progress->timeout_ms + (uint64_t)SLACK_MS;
    if (error[0] != '\0') {
        flow->state = FLOW_FAILING;
        flow_set_text(flow->cause, "%s", error);
    } else if (progress->is_idle && flow->quiet_ms <= flow->patience_ms) {
        flow->state = FLOW_IDLE;
    } else if (flow_has_stopped(flow)) {
        flow_set_text(flow->cause, "notifications are not being sent, although no request fails");
        flow_set_text(flow->remedy, "check this node's load, and that it reaches a quorum");
    }
}

static void take_webhook(const struct ruler_webhook *webhook, flow_fn take, void *ctx)
{
    struct flow flow;

    /* A webhook serves all databases, so only admins see its texts. */
    flow_init(&flow, FLOW_WEBHOOK, "", webhook->name);
    flow_set_text(flow.remedy, "correct the cause; millrace webhook test %s shows the response",
                  webhook->name);
    set_state(&flow, &webhook->progress, webhook->error);
    flow.has_succeeded = webhook->delivered > 0;
    flow.failing = webhook->waiting;
    flow.lost = webhook->lost;
    if (webhook->lost > 0) {
        flow.loss_age_ms = since(webhook->lost_ms);
        flow_set_text(flow.loss, "%s; then run millrace webhook dismiss %s", webhook->loss,
                      webhook->name);
    }
    take(ctx, &flow);
}

static void take_unsent(const struct ruler_webhook *unsent, flow_fn take, void *ctx)
{
    struct flow flow;

    flow_init(&flow, FLOW_WEBHOOK, "", unsent->name);
    (void)snprintf(flow.part, sizeof flow.part, "unsent");
    flow.state = FLOW_IDLE;
    flow.lost = unsent->lost > 0 ? unsent->lost : 1; /* The file may be unreadable. */
    flow_set_text(flow.loss, "%s", unsent->loss);
    take(ctx, &flow);
}

static void warn_of_clock(struct flow *flow, int64_t shift_ms)
{
    flow_set_text(flow->warning,
                  "the site's clock is %lld s %s this Alertmanager's; alerts make up for that, but "
                  "the times of rows may be wrong",
                  llabs(shift_ms) / 1000, shift_ms > 0 ? "behind" : "ahead of");
    if (!flow_has_stopped(flow))
        flow_set_text(flow->remedy, "set the clock that is wrong, best with NTP");
}

void notifier_flows(flow_fn take, void *ctx)
{
    struct rule_set *set = ruler_status_take_set();
    char load_error[ERR_DETAIL_MAX];
    struct ruler_status status;

    ruler_status_read(&status, load_error);
    for (uint32_t i = 0; i < status.webhook_count; i++)
        take_webhook(&status.webhooks[i], take, ctx);
    if (status.unsent.loss[0] != '\0')
        take_unsent(&status.unsent, take, ctx);
    for (uint32_t i = 0; i < status.receiver_count; i++) {
        const struct ruler_receiver *each = &status.receivers[i];
        struct flow flow;

        flow_init(&flow, FLOW_ALERTMANAGER, set != NULL ? set->options.database : "", each->url);
        flow_set_text(flow.remedy, "check that Alertmanager, and the settings alertmanager.*");
        set_state(&flow, &each->progress, each->error);
        flow.has_succeeded = each->sent > 0;
        if (llabs(each->shift_ms) > NOTIFIER_CLOCK_WARNING_MS)
            warn_of_clock(&flow, each->shift_ms);
        take(ctx, &flow);
    }
    rule_set_unref(set);
}

/* When a webhook or an Alertmanager is a problem. */
#include "node/rules/schedule/notifier_flows.h"

#include <criterion/criterion.h>

#include "node/rules/schedule/ruler_status.h"
#include "node/worker/worker.h"

static struct flow flows[3];
static unsigned count;

static void take(void *ctx, const struct flow *flow)
{
    (void)ctx;
    cr_assert_lt(count, 3);
    flows[count++] = *flow;
}

static void collect(const struct ruler_status *status)
{
    ruler_status_publish(status);
    count = 0;
    notifier_flows(take, NULL);
}

static bool have_stopped(struct ruler_progress progress, const char *error)
{
    struct ruler_status status = {.webhook_count = 1, .receiver_count = 1};

    status.webhooks[0].progress = status.receivers[0].progress = progress;
    memcpy(status.webhooks[0].error, error, strlen(error));
    memcpy(status.receivers[0].error, error, strlen(error));
    collect(&status);
    cr_assert(count == 2 && flows[0].kind == FLOW_WEBHOOK && flows[1].kind == FLOW_ALERTMANAGER);
    for (unsigned i = 0; i < count; i++) {
        cr_assert_eq(flow_has_stopped(&flows[i]), flow_has_stopped(&flows[0]));
        cr_assert_eq(flow_has_stopped(&flows[i]), flows[i].cause[0] != '\0');
    }
    return flow_has_stopped(&flows[0]);
}

Test(notifier_flows, a_receiver_must_prove_its_progress)
{
    uint64_t now_ms = worker_now_ms();

    cr_assert_not(have_stopped((struct ruler_progress){.at_ms = now_ms, .is_idle = true}, ""));
    cr_assert_eq(flows[0].state, FLOW_IDLE);
    cr_assert_not(have_stopped((struct ruler_progress){.at_ms = now_ms}, ""));
    cr_assert(have_stopped((struct ruler_progress){.at_ms = now_ms, .is_idle = true}, "no secret"));
    if (now_ms < 60000) /* The machine has just started. */
        return;
    cr_assert(have_stopped((struct ruler_progress){.at_ms = 1}, ""));
    cr_assert(have_stopped((struct ruler_progress){.at_ms = 1, .is_idle = true}, ""));
    cr_assert_not(
        have_stopped((struct ruler_progress){.at_ms = now_ms - 50000, .timeout_ms = 120000}, ""));
}

Test(notifier_flows, both_kinds_of_loss_are_reported)
{
    collect(&(struct ruler_status){.webhook_count = 1,
                                   .webhooks = {{.name = "w", .lost = 3, .loss = "full"}},
                                   .unsent = {.name = "w", .lost = 2, .loss = "a file"}});
    cr_assert(count == 2 && flows[0].lost == 3 && flows[1].lost == 2);
    cr_assert_str_eq(flows[0].loss, "full; then run millrace webhook dismiss w");
    cr_assert_str_eq(flows[1].part, "unsent");
}

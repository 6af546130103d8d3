#include "client/common/protocol/gateway_flows.h"

#include <criterion/criterion.h>
#include <stdio.h>

static struct gateway_flows_list list;
static struct bytes records, payload;
static struct flow found[GATEWAY_FLOWS_MAX];
static uint32_t found_count;

static void free_all(void)
{
    bytes_fini(&records);
    bytes_fini(&payload);
}

TestSuite(gateway_flows, .fini = free_all);

static void add(enum flow_kind kind, const char *name, unsigned part, enum flow_state state)
{
    struct flow flow;

    flow_init(&flow, kind, "plant", name);
    if (part > 0)
        (void)snprintf(flow.part, sizeof flow.part, "p%u", part);
    flow.state = state;
    flow.patience_ms = 30000;
    flow_set_text(flow.cause, "%s", state == FLOW_FAILING ? "timeout" : "");
    gateway_flows_add(&list, &flow);
}

static void keep(void *ctx, const struct flow *flow)
{
    (void)ctx;
    found[found_count++] = *flow;
}

static enum err deliver(uint64_t age_ms)
{
    struct gateway_flows flows;
    enum err err;

    gateway_flows_finish(&list, "host", &records);
    bytes_clear(&payload);
    gateway_flows_put(&(struct gateway_flows){{"", 0}, {"host", 4}, bytes_text(&records)},
                      &payload);
    err = gateway_flows_get(bytes_text(&payload), &flows);
    found_count = 0;
    if (err == ERR_OK)
        gateway_flows_each(flows.records, age_ms, keep, NULL);
    return err;
}

Test(gateway_flows, a_record_arrives_whole_and_ages)
{
    struct flow flow = {FLOW_COAP, "plant",   "name", "", FLOW_WORKING, true, 7, 10, 3, "cause",
                        "remedy",  "warning", 5,      1,  "loss"};

    gateway_flows_add(&list, &flow);
    cr_assert_eq(deliver(0), ERR_OK);
    cr_assert(found_count == 1 && found->kind == FLOW_COAP && found->has_succeeded &&
              found->failing == 3 && found->lost == 5);
    cr_assert_str_eq(found->warning, "warning");
    cr_assert_not(flow_has_stopped(found));
    cr_assert_eq(deliver(60000), ERR_OK);
    cr_assert(flow_has_stopped(found) && found->loss_age_ms == 60001);
}

Test(gateway_flows, a_client_cannot_report_the_kinds_of_a_node)
{
    add(FLOW_RULE, "rule", 0, FLOW_FAILING);
    cr_assert_eq(deliver(0), ERR_INVALID);
}

Test(gateway_flows, many_failing_parts_do_not_crowd_out_another_flow)
{
    for (unsigned i = 1; i <= 2000; i++)
        add(FLOW_SCRAPE, "job", i, FLOW_FAILING);
    add(FLOW_BUS, "line", 1, FLOW_FAILING);
    cr_assert_eq(deliver(0), ERR_OK);
    cr_assert_eq(found_count, GATEWAY_FLOWS_PARTS_MAX + 2);
    cr_assert_eq(found[GATEWAY_FLOWS_PARTS_MAX].failing, 2000 - GATEWAY_FLOWS_PARTS_MAX);
    cr_assert_str_eq(found[GATEWAY_FLOWS_PARTS_MAX + 1].name, "line");
}

Test(gateway_flows, a_full_report_keeps_problems_first_and_says_what_is_missing)
{
    const struct flow *last = &found[GATEWAY_FLOWS_MAX - 1];

    for (int i = 0; i < 2 * GATEWAY_FLOWS_MAX; i++)
        add(FLOW_BUS, "healthy", 0, FLOW_STANDBY);
    add(FLOW_BUS, "dead", 0, FLOW_FAILING);
    cr_assert_eq(deliver(0), ERR_OK);
    cr_assert_str_eq(found->name, "dead");
    cr_assert(found_count == GATEWAY_FLOWS_MAX && last->warning[0] != '\0');

    bytes_clear(&records);
    for (int i = 0; i < GATEWAY_FLOWS_MAX + 9; i++)
        add(FLOW_BUS, "dead", 0, FLOW_FAILING);
    cr_assert_eq(deliver(0), ERR_OK);
    cr_assert(last->kind == FLOW_GATEWAY && flow_has_stopped(last) && last->failing == 10);
}

#include <criterion/criterion.h>

#include "node/api/status/problem_flow.h"

static struct problem_origin origin;

static void set_up(void)
{
    origin = (struct problem_origin){.list = json_array(), .now_s = 1000};
}

static void tear_down(void)
{
    json_decref(origin.list);
}

TestSuite(problem_flow, .init = set_up, .fini = tear_down);

/* The first finding of a record, or NULL. */
static const json_t *find(const struct flow *flow)
{
    json_array_clear(origin.list);
    problem_flow_add(&origin, flow);
    return json_array_get(origin.list, 0);
}

Test(problem_flow, a_record_of_any_kind_is_a_problem_until_it_proves_progress)
{
    for (enum flow_kind kind = 0; kind < FLOW_KINDS; kind++) {
        struct flow flow;

        flow_init(&flow, kind, "plant", "a");
        cr_assert(problem_is(find(&flow), PROBLEM_FLOW_STOPPED));
        cr_assert(problem_fails(find(&flow)));
        cr_assert_str_neq(problem_string(find(&flow), "remedy"), "");
        flow.quiet_ms = flow.patience_ms = 30000;
        cr_assert_null(find(&flow));
        flow.quiet_ms++;
        cr_assert_eq(problem_integer(find(&flow), "since_unix_s"), 970);
        flow.state = FLOW_IDLE;
        cr_assert_null(find(&flow));
        flow_set_text(flow.warning, "a stray message");
        cr_assert(problem_is(find(&flow), PROBLEM_FLOW_WARNING));
        cr_assert_not(problem_fails(find(&flow)));
        flow.lost = 1;
        cr_assert(problem_is(find(&flow), PROBLEM_FLOW_LOSS));
        cr_assert(problem_fails(find(&flow)));
    }
}

Test(problem_flow, the_id_depends_on_the_part_and_not_on_the_cause)
{
    struct flow flow;
    json_t *first;

    flow_init(&flow, FLOW_BUS, "plant", "a");
    first = json_deep_copy(find(&flow));
    flow_set_text(flow.cause, "line\nforged \xff");
    cr_assert_str_eq(problem_string(find(&flow), "cause"), "line forged \xef\xbf\xbd");
    cr_assert_not_null(problem_find(origin.list, problem_string(first, "id")));
    flow.part[0] = 'b';
    cr_assert_not_null(find(&flow));
    cr_assert_null(problem_find(origin.list, problem_string(first, "id")));
    json_decref(first);
}

Test(problem_flow, an_uplink_with_an_error_has_stopped_and_its_losses_count_once_all_shards_report)
{
    static const struct mark_status uplinks[] = {
        {"a", .sender = "gw"},
        {"b", .sender = "gw", .error = "refused"},
        {"c", .sender = "gw", .lost.count = 2, .shards_missing = 1},
        {"d", .sender = "gw", .refused.count = 3}};

    for (size_t i = 0; i < sizeof uplinks / sizeof *uplinks; i++)
        problem_flow_add_uplink(origin, &uplinks[i]);
    cr_assert_eq(json_array_size(origin.list), 2);
    cr_assert_str_eq(problem_string(json_array_get(origin.list, 0), "subject"), "uplink b");
    cr_assert_str_eq(problem_string(json_array_get(origin.list, 1), "subject"), "uplink d");
    cr_assert_eq(problem_integer(json_array_get(origin.list, 1), "count"), 3);
}

/* Who gets memory when many want it. */
#include <criterion/criterion.h>

#include "node/query/executor/query_memory.h"
#include "node/worker/memory.h"

/* How many sixteenths of the budget it gets. */
static unsigned take(struct job_env *env, unsigned most)
{
    unsigned count = 0;

    while (count < most &&
           job_memory_charge(&env->memory, memory_budget(BUDGET_RESULTS) / 16, "it") == ERR_OK)
        count++;
    return count;
}

Test(query_memory, streams_leave_memory_for_panels_and_both_for_responses_that_have_begun)
{
    struct job_request rows = {.query.slice = {.on = true, .bytes = 4 << 20}};
    struct job_env begun = {.taken = 1}, panel = {0};
    struct job_env stream = {.shards = 1, .requests = &rows, .request_count = 1};

    memory_open(BUDGET_LIMIT_MIN);
    begun.memory = panel.memory = stream.memory = query_memory_account(UINT64_MAX);
    for (int i = 0; i < 3; i++)
        query_memory_enter();
    cr_assert_eq(take(&panel, 16), 14, "alone");
    job_memory_refund(&panel.memory, panel.memory.used);
    cr_assert_eq(query_memory_hold(&panel.memory.held, 0), ERR_OK);

    query_memory_share(&stream);
    cr_assert_lt(rows.query.slice.bytes, memory_budget(BUDGET_RESULTS) / 10);
    cr_assert_eq(take(&begun, 3), 3);
    cr_assert_eq(take(&stream, 16), 5);
    cr_assert_eq(take(&panel, 16), 4);
    cr_assert_eq(take(&begun, 16), 4);
}

Test(query_memory, a_query_that_is_alone_never_waits_for_its_own_memory)
{
    struct job_env env = {0};
    uint64_t undecoded = 0;

    memory_open(BUDGET_LIMIT_MIN);
    env.memory = query_memory_account(UINT64_MAX);
    query_memory_enter();
    memory_hold(BUDGET_RESULTS, &undecoded, memory_budget(BUDGET_RESULTS) / 2);
    query_memory_own(&env, true, undecoded);
    cr_assert_eq(take(&env, 16), 14);
    cr_assert_eq(job_memory_charge(&env.memory, 1, "it"), ERR_LIMIT);
    query_memory_own(&env, true, undecoded + env.memory.held);
    cr_assert(memory_fits(BUDGET_RESULTS, memory_budget(BUDGET_RESULTS)), "for its shards");

    query_memory_enter();
    query_memory_own(&env, true, undecoded + env.memory.held);
    cr_assert_not(memory_fits(BUDGET_RESULTS, 1), "with company, the budget holds");
}

Test(query_memory, a_favored_query_gets_what_it_would_alone_and_others_get_little)
{
    struct job_env first = {0}, second = {0};
    uint64_t undecoded = 0;

    memory_open(BUDGET_LIMIT_MIN);
    first.memory = second.memory = query_memory_account(UINT64_MAX);
    query_memory_enter();
    query_memory_enter();
    cr_assert_not(query_memory_favor(&first), "nobody has lacked memory");
    memory_hold(BUDGET_RESULTS, &undecoded, memory_budget(BUDGET_RESULTS) / 2);
    cr_assert_eq(take(&first, 16), 4);

    cr_assert(query_memory_favor(&first));
    cr_assert_not(query_memory_favor(&second));
    query_memory_own(&first, true, undecoded + first.memory.held);
    query_memory_enter();
    cr_assert(query_memory_must_yield(&second) && !query_memory_must_yield(&first));
    cr_assert_eq(take(&second, 16), 2);
    cr_assert_eq(take(&first, 16), 10);

    query_memory_end_favor(&second);
    cr_assert(query_memory_must_yield(&second));
    query_memory_end_favor(&first);
    cr_assert_not(query_memory_must_yield(&second));
    cr_assert_not(memory_fits(BUDGET_RESULTS, 1), "the budget holds again");
}

Test(query_memory, a_drop_gets_memory_while_the_node_is_short_of_it)
{
    struct job_env drop = {.changes = true}, panel = {0};

    memory_open(BUDGET_LIMIT_MIN);
    memory_set_pressure(MEMORY_SHORT);
    drop.memory = panel.memory = query_memory_account(UINT64_MAX);
    cr_assert_eq(take(&panel, 4), 0);
    cr_assert_eq(take(&drop, 4), 4);
}

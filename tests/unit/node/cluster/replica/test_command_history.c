/*
 * What a replica remembers of commands, and that it knows what it has forgotten.
 */
#include <criterion/criterion.h>

#include "client/common/protocol/time_limits.h"
#include "node/cluster/replica/command_history.h"
#include "tests/support/seed.h"

enum { START_MS = 1000 };

static struct command_history history;
static uint64_t now_ms = START_MS;

static void restart(void)
{
    command_history_reset(&history, now_ms++);
}

TestSuite(command_history, .init = restart, .fini = restart);

static enum command_fate fate(uint64_t id, uint64_t since_ms)
{
    return command_history_find(&history, &(struct command){.id = id, .since_ms = since_ms},
                                now_ms);
}

Test(command_history, a_command_is_pending_until_all_nodes_can_know_of_it)
{
    cr_assert_eq(fate(7, 0), COMMAND_FATE_NEW);
    command_history_propose(&history, 7, now_ms);
    now_ms += TIME_LIMIT_REQUEST_MS;
    cr_assert_eq(fate(7, 0), COMMAND_FATE_PENDING);
    command_history_apply(&history, 7, true, now_ms);
    now_ms += TIME_LIMIT_SPREAD_MS - 1;
    cr_assert_eq(fate(7, 0), COMMAND_FATE_PENDING);
    now_ms++;
    cr_assert_eq(fate(7, 0), COMMAND_FATE_APPLIED);
    cr_assert_eq(fate(8, 0), COMMAND_FATE_NEW);
}

Test(command_history, a_command_without_an_effect_may_be_executed_again)
{
    command_history_propose(&history, 7, now_ms);
    command_history_apply(&history, 7, false, now_ms);
    command_history_apply(&history, 8, false, now_ms);
    cr_assert(fate(7, 0) == COMMAND_FATE_NEW && fate(8, 0) == COMMAND_FATE_NEW);
}

Test(command_history, a_leader_that_steps_down_keeps_only_what_is_applied)
{
    for (uint64_t id = 1; id <= 3; id++)
        command_history_propose(&history, id, now_ms);
    command_history_apply(&history, 1, true, now_ms);
    command_history_step_down(&history);
    command_history_apply(&history, 2, true, now_ms); /* The next leader has committed it. */
    now_ms += TIME_LIMIT_SPREAD_MS;
    cr_assert(fate(1, 0) == COMMAND_FATE_APPLIED && fate(2, 0) == COMMAND_FATE_APPLIED);
    cr_assert_eq(fate(3, 0), COMMAND_FATE_NEW);
}

Test(command_history, it_reaches_back_to_its_start_or_to_the_last_record_that_it_replaced)
{
    uint64_t first_ms = now_ms;

    cr_assert_eq(fate(1, START_MS), COMMAND_FATE_FORGOTTEN);
    cr_assert_eq(fate(1, START_MS + 1), COMMAND_FATE_NEW);
    for (uint64_t id = 1; id <= COMMAND_HISTORY_MAX; id++)
        command_history_apply(&history, id, true, now_ms++);
    cr_assert_eq(fate(1, first_ms), COMMAND_FATE_APPLIED);
    command_history_propose(&history, UINT64_MAX, now_ms);
    cr_assert_eq(fate(1, first_ms), COMMAND_FATE_FORGOTTEN);
    cr_assert_eq(fate(2, first_ms), COMMAND_FATE_APPLIED);
    cr_assert_eq(fate(UINT64_MAX - 1, first_ms + 1), COMMAND_FATE_NEW);
}

Test(command_history, a_command_that_is_applied_or_in_the_log_is_never_new)
{
    enum { COUNT = 6 * COMMAND_HISTORY_MAX };
    static uint64_t sent_ms[COUNT + 1];
    static bool is_logged[COUNT + 1];
    uint64_t seed = seed_of_run("command history"), next = 1;
    unsigned seen[COMMAND_FATE_FORGOTTEN + 1] = {0};

    for (uint64_t id = 1; id <= COUNT; id++) {
        uint64_t probe = 1 + seed_below(&seed, id);
        bool steps_down = seed_below(&seed, 500) == 0, restarts = seed_below(&seed, 3000) == 0;
        bool is_stalled = id / (COUNT / 4) == 1; /* So that proposals are replaced too. */

        sent_ms[id] = now_ms;
        now_ms += seed_below(&seed, 3);
        is_logged[id] = true;
        command_history_propose(&history, id, now_ms);
        steps_down = (steps_down || restarts) && !is_stalled;
        if (steps_down)
            command_history_step_down(&history);
        for (; next <= id && (steps_down || (!is_stalled && seed_below(&seed, 3) != 0)); next++) {
            is_logged[next] = seed_below(&seed, 8) != 0;
            if (is_logged[next] || !steps_down) /* Otherwise its entry is lost. */
                command_history_apply(&history, next, is_logged[next], now_ms);
        }
        if (steps_down && restarts)
            restart();
        seen[fate(probe, sent_ms[probe])]++;
        cr_assert_neq(fate(probe, sent_ms[probe]),
                      is_logged[probe] ? COMMAND_FATE_NEW : COMMAND_FATE_APPLIED);
    }
    for (size_t i = 0; i < sizeof seen / sizeof *seen; i++)
        cr_assert_gt(seen[i], 0, "fate %zu", i);
}

#include <criterion/criterion.h>

#include "node/api/status/status_hold.h"

static struct status_hold hold;
static uint64_t now_ms = 1000000;

static void tear_down(void)
{
    status_hold_fini(&hold);
}

TestSuite(status_hold, .fini = tear_down);

enum record { NONE, FAILING, STANDBY, UNPROVEN, SUCCEEDED, IDLE };

/* One second, in which a flow has this record. Returns whether it is listed. */
static bool run_round(uint64_t term, bool leads, enum record record)
{
    static const enum flow_state states[IDLE + 1] = {
        [FAILING] = FLOW_FAILING, [STANDBY] = FLOW_STANDBY, [IDLE] = FLOW_IDLE};
    struct problem_origin origin = {.list = json_array()};
    struct flow flow;
    bool is_listed;

    now_ms += 1000;
    status_hold_begin(&hold, term, now_ms);
    flow_init(&flow, FLOW_OPCUA, "plant", "press");
    flow.state = states[record];
    flow.patience_ms = 30000;
    flow.has_succeeded = record == SUCCEEDED;
    if (record != NONE) {
        status_hold_note(&hold, &flow);
        problem_flow_add(&origin, &flow);
    }
    if (leads)
        status_hold_add(&hold, origin.list, now_ms);
    status_hold_end(&hold, origin.list, now_ms);
    cr_assert_leq(json_array_size(origin.list), 1);
    is_listed = json_array_size(origin.list) == 1;
    json_decref(origin.list);
    return is_listed;
}

Test(status_hold, a_problem_ends_with_progress_and_not_with_a_new_holder)
{
    cr_assert_not(run_round(1, true, UNPROVEN));
    for (enum record end = SUCCEEDED; end <= IDLE; end++) {
        cr_assert(run_round(1, true, FAILING));
        cr_assert(run_round(1, true, STANDBY));
        cr_assert(run_round(1, true, UNPROVEN));
        cr_assert_not(run_round(1, true, end));
        cr_assert_not(run_round(1, true, UNPROVEN));
    }
}

Test(status_hold, a_flow_that_was_removed_is_no_problem)
{
    cr_assert(run_round(1, true, FAILING));
    cr_assert_not(run_round(1, true, NONE));
}

Test(status_hold, a_new_leader_lists_what_the_last_one_did_until_it_knows_better)
{
    cr_assert(run_round(1, false, FAILING));
    cr_assert(run_round(2, false, FAILING), "the last leader's report is still valid");
    cr_assert_not(run_round(0, false, NONE));
    for (int second = 0; second < STATUS_HOLD_ELECTION_MS / 1000; second++)
        cr_assert(run_round(3, true, NONE));
    cr_assert_not(run_round(3, true, NONE));
}

Test(status_hold, a_problem_that_had_ended_does_not_return_with_a_new_leader)
{
    cr_assert(run_round(1, false, FAILING));
    cr_assert_not(run_round(1, false, NONE));
    cr_assert_not(run_round(2, true, UNPROVEN));
}

Test(status_hold, a_holder_that_reports_no_progress_does_not_keep_it_forever)
{
    cr_assert(run_round(1, true, FAILING));
    for (int second = 0; second < STATUS_HOLD_MS / 1000; second++)
        cr_assert(run_round(1, true, STANDBY));
    cr_assert_not(run_round(1, true, STANDBY));
}

/* One second, in which a late backup is found or not. Returns the listed problem's grace, or -1. */
static int64_t run_backup_round(uint64_t term, bool leads, bool is_found)
{
    json_t *list = json_array(), *saved = status_hold_save(&hold);
    struct problem late = {.kind = PROBLEM_BACKUP, .server = 2, .remedy = "take one"};
    int64_t grace_s;

    now_ms += 1000;
    status_hold_begin(&hold, term, now_ms);
    if (is_found)
        problem_set(problem_add(list, late, "it is late"), "grace_s", 900);
    if (leads)
        status_hold_add(&hold, list, now_ms);
    status_hold_bridge(saved, term, list, now_ms);
    status_hold_end(&hold, list, now_ms);
    cr_assert_leq(json_array_size(list), 1);
    grace_s = json_array_size(list) > 0 ? problem_integer(json_array_get(list, 0), "grace_s") : -1;
    json_decref(saved);
    json_decref(list);
    return grace_s;
}

Test(status_hold, every_node_lists_the_last_leaders_problems_during_an_election)
{
    cr_assert_eq(run_backup_round(1, false, true), 900);
    cr_assert_eq(run_backup_round(0, false, false), 0);
    for (int second = 0; second < STATUS_HOLD_LEARN_MS / 1000; second++)
        cr_assert_eq(run_backup_round(2, false, false), 0);
    cr_assert_eq(run_backup_round(2, false, false), -1);
}

Test(status_hold, a_site_without_a_leader_does_not_list_them_for_long)
{
    cr_assert_eq(run_backup_round(1, false, true), 900);
    for (int second = 1; second < STATUS_HOLD_ELECTION_MS / 1000; second++)
        cr_assert_eq(run_backup_round(0, false, false), 0);
    cr_assert_eq(run_backup_round(0, false, false), -1);
}

Test(status_hold, without_an_election_a_problem_ends_at_once)
{
    cr_assert_eq(run_backup_round(1, true, true), 900);
    cr_assert_eq(run_backup_round(1, true, true), 900);
    cr_assert_eq(run_backup_round(1, true, false), -1);
    cr_assert_eq(run_backup_round(2, true, false), -1);
}

Test(status_hold, a_listed_problem_is_not_routine_again_for_a_new_leader)
{
    cr_assert_eq(run_backup_round(1, false, true), 900);
    for (int second = 0; second < 2 * STATUS_HOLD_ELECTION_MS / 1000; second++)
        cr_assert_eq(run_backup_round(2, true, true), 0);
    cr_assert_eq(run_backup_round(2, true, false), -1);
    cr_assert_eq(run_backup_round(2, true, true), 900);
}

Test(status_hold, a_problem_from_the_last_report_of_a_failed_leader_stays_listed)
{
    cr_assert_eq(run_backup_round(1, false, false), -1);
    cr_assert_eq(run_backup_round(2, false, true), 900);
    cr_assert_eq(run_backup_round(2, false, false), 0);
    cr_assert_eq(run_backup_round(2, true, true), 0);
}

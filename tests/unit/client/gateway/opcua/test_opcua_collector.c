/*
 * What a collector stores and reports, through lost messages, restarts and gaps.
 */
#include "client/gateway/opcua/opcua_collector.h"

#include "tests/unit/client/gateway/opcua/collector_rig.h"

TestSuite(opcua_collector, .init = start, .fini = finish);

Test(opcua_collector, lost_messages_are_republished_and_taken_once)
{
    plc.keeps_messages = true;
    run_until(2);
    plc.lose = 3;
    run_until(8);
    for (int tick = 1; tick <= 8; tick++)
        cr_assert_eq(stored[tick], VARIABLES, "tick %d", tick);
    cr_assert_eq(collector->series.counters[OPCUA_REPUBLISHED], 3);
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 0);
    cr_assert_geq(plc.acked, 7);
}

Test(opcua_collector, a_message_that_is_gone_is_counted)
{
    run_until(2);
    plc.lose = 1;
    run_until(8);
    cr_assert_eq(stored[3], 0);
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 1);
    cr_assert_not_null(strstr(collector->series.loss, "standby: true"));
}

Test(opcua_collector, an_overflow_is_a_loss_with_a_remedy)
{
    run_until(2);
    cr_assert_str_empty(collector->series.loss);
    plc.status = UA_STATUSCODE_INFOTYPE_DATAVALUE | UA_STATUSCODE_INFOBITS_OVERFLOW;
    run_until(3);
    cr_assert_eq(collector->series.counters[OPCUA_OVERFLOWS], VARIABLES);
    cr_assert_eq(collector->series.lost, VARIABLES);
    cr_assert_not_null(
        strstr(collector->series.loss, "v4: its queue on the server overflowed; raise every"));
}

Test(opcua_collector, a_value_whose_change_was_lost_is_not_repeated)
{
    server.repeat_ns = NS_PER_S;
    plc.last_change = 3;
    run_until(2);
    plc.lose = 1;
    run_until(12);
    cr_assert_eq(stored[2], VARIABLES);
    cr_assert_gt(stored[3], 5 * VARIABLES);
}

/* All variables stay at 3. Returns the rows that they have after the repeats until `tick`. */
static uint32_t repeat_until(uint32_t tick)
{
    server.repeat_ns = NS_PER_S;
    plc.last_change = 3;
    run_until(tick);
    return stored[3];
}

Test(opcua_collector, a_node_that_is_deleted_in_silence_does_not_repeat)
{
    uint32_t before = repeat_until(10);

    plc.untold_status = UA_STATUSCODE_BADNODEIDUNKNOWN;
    cr_assert_eq(repeat_until(30) - before, 20 * (VARIABLES - 1));
    cr_assert_eq(markers, 1);
    cr_assert_eq(plc.deleted, 0);
}

Test(opcua_collector, a_value_that_turns_bad_in_silence_does_not_repeat)
{
    uint32_t before = repeat_until(10);

    plc.untold_status = UA_STATUSCODE_BADSENSORFAILURE;
    cr_assert_eq(repeat_until(15) - before, 5 * (VARIABLES - 1));
    before = stored[3];
    plc.untold_status = UA_STATUSCODE_GOOD;
    cr_assert_eq(repeat_until(30) - before, 15 * VARIABLES);
    cr_assert_eq(plc.deleted, 0);
}

Test(opcua_collector, an_item_that_misses_a_change_is_replaced)
{
    uint32_t before = repeat_until(10);

    plc.untold = 9;
    cr_assert_eq(repeat_until(20) - before, 10 * (VARIABLES - 1));
    cr_assert_eq(plc.deleted, 0);
    run_until(30);
    cr_assert_eq(plc.deleted, 1);
    cr_assert_eq(plc.created, VARIABLES + 1);
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 1);
}

Test(opcua_collector, a_slowly_sampled_change_keeps_its_time_and_ends_the_old_repeats)
{
    uint32_t before;

    plc.sampling_ms = 60000;
    before = repeat_until(10);
    plc.untold = 9;
    cr_assert_eq(repeat_until(20) - before, 10 * (VARIABLES - 1));
    cr_assert_eq(collector->series.variables[0].last.time_ns, (START_S + 9) * NS_PER_S);
    cr_assert_gt(stored[9], 5);
}

Test(opcua_collector, a_change_within_the_deadband_still_repeats)
{
    uint32_t before;

    server.deadband = 1;
    before = repeat_until(10);
    plc.untold = 4;
    cr_assert_eq(repeat_until(30) - before, 20 * VARIABLES);
}

Test(opcua_collector, values_that_cannot_be_read_are_named_and_do_not_repeat)
{
    uint32_t before = repeat_until(10);

    plc.read_error = ERR_UNAVAILABLE;
    cr_assert_eq(repeat_until(15), before);
    expect_survey(VARIABLES, "v4: " OPCUA_UNREADABLE);
    plc.read_error = ERR_INVALID;
    cr_assert_eq(repeat_until(20), before);
    plc.read_error = ERR_OK;
    cr_assert_gt(repeat_until(25), before);
    expect_survey(VARIABLES, "");
}

Test(opcua_collector, a_sample_that_is_sent_again_keeps_its_time_but_a_change_does_not)
{
    struct opcua_series *series = &collector->series;
    UA_DataValue sample = {0};

    run_until(3);
    set_value(&sample, 3);
    plc.tick = 5;
    cr_assert_eq(opcua_series_put(series, series->variables, &sample, 0, 0),
                 (START_S + 3) * NS_PER_S);
    *(uint32_t *)sample.value.data = 4;
    cr_assert_eq(opcua_series_put(series, series->variables, &sample, 0, 0),
                 (START_S + 5) * NS_PER_S);
    UA_DataValue_clear(&sample);
}

Test(opcua_collector, history_fills_what_a_message_or_a_restart_lost)
{
    plc.has_history = true;
    run_until(2);
    plc.lose = 1;
    run_until(8);
    cr_assert_eq(stored[3], VARIABLES);
    plc.has_restarted = true;
    plc.first_id += 7;
    plc.tick = 40;
    run_until(41);
    cr_assert_leq(opcua_collector_collected(collector), (START_S + 8) * NS_PER_S);
    run_until(44);
    cr_assert_eq(stored[20], VARIABLES);
    cr_assert_gt(opcua_collector_collected(collector), (START_S + 40) * NS_PER_S);
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 0);
    cr_assert_eq(collector->series.count, VARIABLES);
}

/* The gateway is away from tick 5 to tick 40. Returns the ticks that it misses. */
static uint32_t miss_and_refill(void)
{
    uint32_t missing = 0;

    plc.has_history = true;
    run_until(5);
    opcua_collector_close(collector);
    plc.tick = 40;
    run_until(45);
    for (int tick = 1; tick <= 45; tick++)
        missing += stored[tick] < VARIABLES;
    return missing;
}

static void expect_loss(const char *cause)
{
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 1);
    cr_assert_eq(collector->series.lost, 1);
    cr_assert_not_null(strstr(collector->series.loss, cause), "%s", collector->series.loss);
}

Test(opcua_collector, history_continues_without_a_continuation_point)
{
    plc.omits_continuations = true;
    cr_assert_eq(miss_and_refill(), 0);
    cr_assert_eq(collector->series.lost, 0, "%s", collector->series.loss);
}

Test(opcua_collector, a_history_that_begins_in_the_gap_is_stored_and_is_a_loss)
{
    plc.oldest = 30;
    cr_assert_eq(miss_and_refill(), 24);
    expect_loss("does not reach back");
    cr_assert_eq(collector->series.missed, 1);
}

Test(opcua_collector, a_history_that_ends_in_the_gap_is_a_loss)
{
    plc.newest = 20;
    cr_assert_eq(miss_and_refill(), 20);
    expect_loss("ends before its last change");
}

Test(opcua_collector, history_is_placed_by_the_clock_of_its_variable)
{
    plc.skew_s = -3600;
    cr_assert_eq(miss_and_refill(), 0);
    cr_assert_eq(collector->series.lost, 0, "%s", collector->series.loss);
    cr_assert_eq(opcua_collector_health(collector).mistimed.count, VARIABLES);
}

Test(opcua_collector, a_gap_that_was_filled_by_a_wrong_clock_becomes_a_loss)
{
    plc.skew_s = -3600;
    plc.has_history = true;
    plc.tick = 40;
    opcua_collector_succeed(collector, (START_S + 5) * NS_PER_S, 0);
    run_until(45);
    cr_assert_gt(collector->series.lost, 0);
    cr_assert_not_null(strstr(collector->series.loss, "has proven wrong"), "%s",
                       collector->series.loss);
}

/* Replace the gateway by one that knows where the first has stopped, and its last rows. */
static void restart_gateway(uint32_t tick)
{
    int64_t collected_ns = opcua_collector_collected(collector);
    struct opcua_stored rows = {0};

    for (uint32_t i = 0; i < VARIABLES; i++) {
        const struct opcua_variable *variable = &collector->series.variables[i];
        const char *path = opcua_series_path(&collector->series, variable);
        struct opcua_stored_row row = {.path = key_hash(path, strlen(path)),
                                       .time_ns = variable->last.time_ns,
                                       .number = plc.tick};

        cr_assert_eq(opcua_stored_add(&rows, row), ERR_OK);
    }
    opcua_collector_free(collector);
    collector = opcua_collector_new(&server, (struct opcua_host){.now_ns = now_ns, .put = put});
    collector->is_active = true;
    plc.tick = tick;
    opcua_collector_succeed(collector, collected_ns, 0);
    opcua_series_recall(&collector->series, &rows, false);
}

/* The source lags, and the gateway is away from tick 5 to tick 40. Returns the missing ticks. */
static uint32_t lag_and_refill(int64_t lag_s, bool restarts, bool hides_arrival, uint32_t oldest)
{
    uint32_t missing = 0;

    finish();
    memset(&plc, 0, sizeof plc);
    memset(stored, 0, sizeof stored);
    start();
    server.time = lag_s > 60 ? OPCUA_TIME_SOURCE : OPCUA_TIME_CHECKED;
    plc.skew_s = -lag_s;
    plc.has_history = true;
    plc.hides_arrival = hides_arrival;
    plc.oldest = oldest;
    run_until(5);
    if (restarts)
        restart_gateway(40);
    opcua_collector_close(collector);
    plc.tick = 40;
    run_until(45);
    for (int tick = 1; tick <= 45; tick++)
        missing += stored[tick] < VARIABLES;
    cr_assert_eq(collector->series.variables[0].last.clock, OPCUA_TIME_SOURCE);
    return missing;
}

Test(opcua_collector, the_gap_of_a_source_that_lags_is_filled_or_is_a_loss)
{
    const int64_t lags_s[] = {0, 5, 15, 45, 120, 7200};

    for (size_t i = 0; i < 4 * sizeof lags_s / sizeof *lags_s; i++) {
        cr_assert_eq(lag_and_refill(lags_s[i / 4], i & 1, i & 2, 1), 0, "case %zu", i);
        cr_assert_eq(collector->series.lost, 0, "case %zu: %s", i, collector->series.loss);
        cr_assert_eq(lag_and_refill(lags_s[i / 4], i & 1, i & 2, 8), 2, "case %zu", i);
        expect_loss("does not reach back");
    }
}

Test(opcua_collector, a_lag_is_found_in_the_history_if_no_row_tells_it)
{
    plc.skew_s = -45;
    plc.has_history = true;
    plc.tick = 40;
    opcua_collector_succeed(collector, (START_S + 5) * NS_PER_S, 0);
    run_until(45);
    for (int tick = 6; tick <= 45; tick++)
        cr_assert_geq(stored[tick], VARIABLES, "tick %d", tick);
    cr_assert_eq(collector->series.lost, 0, "%s", collector->series.loss);
}

Test(opcua_collector, a_wrong_clock_is_not_used_for_the_history_after_a_restart)
{
    plc.skew_s = -3600;
    plc.has_history = true;
    run_until(5);
    restart_gateway(40);
    run_until(41);
    cr_assert_eq(collector->series.variables[0].last.time_ns, (START_S + 41) * NS_PER_S);
    run_until(45);
    cr_assert_eq(stored[20], VARIABLES);
    cr_assert_eq(collector->series.lost, 0, "%s", collector->series.loss);
}

Test(opcua_collector, samples_on_slots_are_stored_once_after_a_failover)
{
    server.repeat_ns = 2 * NS_PER_S;
    plc.has_history = true;
    run_until(13);
    restart_gateway(16);
    run_until(19);
    cr_assert_eq(stored[10], 2 * VARIABLES, "the history must overlap the live samples");
    cr_assert_eq(moved, 0);
}

Test(opcua_collector, a_sample_before_a_repeat_is_stored_once_after_a_reconnection)
{
    server.repeat_ns = 2 * NS_PER_S;
    plc.has_history = true;
    plc.last_change = plc.newest = 9;
    run_until(15);
    cr_assert_gt(stored[9], VARIABLES, "the last value must have repeated");
    opcua_collector_close(collector);
    plc.last_change = 0;
    run_until(19);
    cr_assert_eq(stored[8], 2 * VARIABLES, "the history must overlap the live samples");
    cr_assert_eq(moved, 0);
}

/* The value 3 repeats at tick 10. The history then turns out to have a sample at that time. */
static void contradict_a_repeat(void)
{
    server.repeat_ns = 10 * NS_PER_S;
    plc.has_history = true;
    plc.last_change = 3;
    run_until(15);
    cr_assert_eq(on_slots, VARIABLES);
    opcua_collector_close(collector);
    plc.last_change = 0;
    run_until(19);
}

Test(opcua_collector, a_value_of_the_history_replaces_the_repeat_at_its_time)
{
    contradict_a_repeat();
    cr_assert_eq(stored[10], VARIABLES);
    cr_assert_eq(on_slots, 2 * VARIABLES);
    cr_assert_eq(moved, 0);
}

Test(opcua_collector, a_failure_in_the_history_follows_the_repeat_at_its_time)
{
    plc.failure = 10;
    contradict_a_repeat();
    cr_assert_eq(markers, VARIABLES);
    cr_assert_eq(on_slots, VARIABLES);
    cr_assert_eq(moved, VARIABLES);
}

Test(opcua_collector, a_constant_needs_no_sample_in_the_history)
{
    struct opcua_series *series = &collector->series;
    struct opcua_history history = {0};

    plc.has_history = true;
    plc.oldest = 60;
    plc.skew_s = -15;
    (void)repeat_until(30);
    opcua_history_restart(&history, (START_S + 25) * NS_PER_S, true);
    while (opcua_history_step(&history, series) == ERR_OK)
        continue;
    cr_assert_eq(history.since_ns, 0);
    cr_assert_eq(series->lost, 0, "%s", series->loss);
}

static void interrupt(uint32_t backlog)
{
    plc.tick += 10;
    plc.backlog = backlog;
    run_until(plc.tick + 3);
}

Test(opcua_collector, a_queue_that_arrives_full_after_an_interruption_is_a_gap)
{
    plc.queue_size = 8;
    run_until(3);
    interrupt(7);
    cr_assert_eq(collector->series.lost, 0);
    interrupt(8);
    expect_loss("keeps no history");
}

Test(opcua_collector, a_message_that_breaks_the_link_is_skipped_and_the_next_are_smaller)
{
    plc.keeps_messages = true;
    run_until(2);
    cr_assert_eq(plc.samples_max, 2000);
    plc.lose = 1;
    plc.too_large = 3;
    run_until(10);
    for (int tick = 1; tick <= 10; tick++)
        cr_assert_eq(stored[tick] >= VARIABLES, tick != 3, "tick %d", tick);
    expect_loss("keeps no history");
    cr_assert_lt(plc.samples_max, 500);
    run_until(60);
    cr_assert_eq(plc.samples_max, 2000);
}

Test(opcua_collector, a_message_has_no_more_texts_than_fit)
{
    plc.type = OPCUA_TYPE(STRING);
    server.paths = (struct opcua_patterns){(const char *[]){"+"}, 1};
    run_until(2);
    cr_assert_lt(plc.samples_max * OPCUA_TEXT_MAX, OPCUA_MESSAGE_MAX);
}

static void expect_health(uint32_t tick, uint32_t stopped, uint32_t unused)
{
    run_until(tick);
    cr_assert_eq(opcua_collector_health(collector).stopped.count, stopped, "tick %d", tick);
    cr_assert_eq(opcua_collector_health(collector).unused.count, unused, "tick %d", tick);
}

Test(opcua_collector, a_variable_has_stopped_if_it_has_had_a_value)
{
    plc.v0_status = UA_STATUSCODE_BADSENSORFAILURE;
    expect_health(25, 0, 1);
    plc.v0_status = 0;
    expect_health(26, 0, 0);
    plc.v0_status = UA_STATUSCODE_UNCERTAINLASTUSABLEVALUE;
    expect_health(40, 0, 0);
    expect_health(50, 1, 0);
}

static struct opcua_tally removed_after_renaming(uint32_t first_name, uint32_t tick)
{
    plc.first_name = first_name;
    collector->browse_ms = 0;
    run_until(tick);
    return opcua_collector_health(collector).removed;
}

Test(opcua_collector, a_removed_variable_is_missed_until_it_returns)
{
    struct opcua_tally first, second;

    cr_assert_eq(removed_after_renaming(0, 2).count, 0);
    first = removed_after_renaming(1, 5);
    cr_assert_eq(first.count, 1);
    cr_assert_str_eq(opcua_series_path(&collector->series, first.first), "v0");
    second = removed_after_renaming(0, 8);
    cr_assert_eq(second.count, 1);
    cr_assert_str_eq(opcua_series_path(&collector->series, second.first), "v5");
    cr_assert_neq(first.digest, second.digest);
}

Test(opcua_collector, a_variable_has_stopped_if_its_source_cannot_be_reached)
{
    plc.v0_status = UA_STATUSCODE_BADNOCOMMUNICATION;
    expect_health(25, 1, 0);
}

Test(opcua_collector, variables_have_stopped_if_none_has_a_value)
{
    plc.status = UA_STATUSCODE_BAD;
    expect_health(25, VARIABLES, 0);
    plc.status = UA_STATUSCODE_GOOD;
    plc.last_change = 26;
    expect_health(60, 0, 0);
}

Test(opcua_collector, a_successor_has_a_gap_unless_it_stood_by)
{
    collector->is_active = false;
    run_until(5);
    cr_assert_eq(collector->series.counters[OPCUA_SAMPLES], 0);
    opcua_collector_succeed(collector, (START_S + 3) * NS_PER_S, 0);
    collector->is_active = true;
    run_until(8);
    cr_assert_eq(stored[6], VARIABLES);
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 0);
    opcua_collector_close(collector);
    plc.tick = 20;
    opcua_collector_succeed(collector, (START_S + 15) * NS_PER_S, 0);
    run_until(23);
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 1);
}

Test(opcua_collector, only_a_standby_pauses_after_a_message)
{
    collector->is_active = false;
    run_until(3);
    cr_assert_eq(opcua_collector_step(collector), ERR_END);
    cr_assert_eq(plc.tick, 4);
    collector->is_active = true;
    cr_assert_eq(opcua_collector_step(collector), ERR_OK);
    cr_assert_eq(plc.tick, 5);
}

Test(opcua_collector, unstated_limits_and_an_unknown_node_stop_nothing_else)
{
    plc.operations_max = 1;
    plc.items_max = 3;
    plc.unknown_id = FIRST_ID + 1;
    run_until(3);
    cr_assert_eq(plc.subscriptions, 2);
    cr_assert_eq(stored[2], VARIABLES - 1);
    expect_survey(VARIABLES - 1, "v1: BadNodeIdUnknown");
}

Test(opcua_collector, browsing_again_touches_only_what_has_changed)
{
    plc.unknown_id = FIRST_ID + 1;
    run_until(2);
    plc.unknown_id = 0;
    collector->browse_ms = 0;
    run_until(4);
    expect_survey(VARIABLES, "");
    cr_assert_eq(plc.created, VARIABLES);
    cr_assert_eq(plc.deleted, 0);
    plc.first_id += 100;
    collector->browse_ms = 0;
    run_until(6);
    cr_assert_eq(plc.deleted, VARIABLES);
    cr_assert_eq(stored[6], VARIABLES);
}

Test(opcua_collector, variables_beyond_the_limit_are_named)
{
    server.series_max = VARIABLES - 1;
    run_until(2);
    expect_survey(VARIABLES - 1, "v4: " OPCUA_SERIES_FULL);
}

Test(opcua_collector, a_pattern_that_matches_nothing_is_named)
{
    /* The last one is no problem, although an earlier one has its variable too. */
    const char *patterns[] = {"+", "w1/#", "v1"};

    server.paths = (struct opcua_patterns){patterns, 3};
    run_until(2);
    expect_survey(VARIABLES, "w1/#: " OPCUA_NO_MATCH);
}

static void expect_collected(const UA_DataType *type, uint32_t variables)
{
    static const char *patterns[] = {"v0", "v0/+"};

    plc.type = type;
    server.paths = (struct opcua_patterns){patterns, 2};
    run_until(3);
    cr_assert_eq(stored[2], variables);
}

Test(opcua_collector, a_structure_whose_fields_are_all_variables_is_not_collected_twice)
{
    expect_collected(OPCUA_TYPE(RANGE), 2);
}

Test(opcua_collector, a_structure_with_more_fields_than_variables_is_collected_too)
{
    expect_collected(OPCUA_TYPE(EUINFORMATION), 3);
}

Test(opcua_collector, a_number_with_variables_below_it_is_collected_too)
{
    expect_collected(OPCUA_TYPE(UINT32), 3);
}

Test(opcua_collector, a_structure_with_other_variables_below_it_is_collected_too)
{
    plc.members[1] = "Comment";
    expect_collected(OPCUA_TYPE(RANGE), 3);
}

static void expect_array(const char *second, uint32_t length, uint32_t variables)
{
    plc.members[0] = "[0]";
    plc.members[1] = second;
    plc.length = length;
    expect_collected(OPCUA_TYPE(UINT32), variables);
}

Test(opcua_collector, an_array_whose_elements_are_all_variables_is_not_collected_twice)
{
    expect_array("[1]", 2, 2);
}

Test(opcua_collector, an_array_with_more_elements_than_variables_is_collected_too)
{
    expect_array("[1]", 3, 3);
}

Test(opcua_collector, an_array_with_other_variables_below_it_is_collected_too)
{
    expect_array("Length", 2, 3);
}

/* Evaluates alarms with the real job against real stores, with failovers and outages. */
#include "node/api/http/alarm_preview.h"
#include "tests/support/seed.h"
#include "tests/unit/node/rules/evaluate/alarm_rig.h"

TestSuite(alarm_state, .init = set_up, .fini = tear_down);

/* ---- Cases --------------------------------------------------------------------------------- */

Test(alarm_state, a_value_holds_for_months_and_is_seldom_searched_for)
{
    store_alarm("\"field\":\"state\",\"condition\":\"equal\",\"limit\":\"FAULT\"");
    write_at("a", -90 * DAY, "state=\"FAULT\"");
    query_rig_seal(site.rig);
    cr_assert_eq(phase_at(0), RULE_FIRING);
    cr_assert_str_eq(annotation("summary"), "state of oven (id=a) is FAULT. Its sensor has been "
                                            "silent since 2025-09-30T09:20:00Z.");
    site.requests = 0;
    for (int i = 1; i <= 120; i++) {
        cr_assert_eq(phase_at(i * 10 * SECOND), RULE_FIRING);
        cr_assert_str_eq(site.outcome.no_data, "");
        cr_assert_gt(site.oldest_ns, (START - 2 * DAY) * NS_PER_MS);
    }
    cr_assert_eq(site.requests, 2 * 2 * 120); /* For each shard, its changes and newest values. */
    write_at("new", 20 * MINUTE, "state=\"OK\"");
    site.restores = true;
    cr_assert_eq(phase_at(21 * MINUTE), RULE_FIRING);
    cr_assert_gt(site.oldest_ns, (START - 2 * DAY) * NS_PER_MS);
    cr_assert_str_eq(site.outcome.warnings, "");

    write_at("a", -80 * DAY, "state=\"OK\"");
    site.searches = true;
    cr_assert_eq(phase_at(30 * MINUTE), RULE_INACTIVE);
    site.searches = false;
    (void)phase_at(31 * MINUTE);
    cr_assert_not_null(strstr(site.outcome.warnings, "oven (id=a) gets rows that are over a day"));
    write_at("a", 32 * MINUTE, "state=\"OK\"");
    (void)phase_at(32 * MINUTE);
    cr_assert_str_eq(site.outcome.warnings, "");
}

Test(alarm_state, the_rows_of_one_device_are_read_from_its_shard_in_brief_steps)
{
    store_alarm(HOT ",\"tags\":{\"id\":\"a\"}");
    for (int i = 0; i <= 10; i++) {
        for (char id[] = "a"; id[0] <= 'h'; id[0]++)
            write_at(id, i * 10 * SECOND, "temp=20");
        site.requests = 0;
        cr_assert_eq(phase_at(i * 10 * SECOND), RULE_INACTIVE);
        cr_assert_eq(site.was_brief, i > 0, "only the first one reads checkpoints");
        cr_assert(i == 0 || site.requests == 2 * 2 + 1);
    }
    for (int i = 1; i <= 300; i++)
        write_at("a", 100 * SECOND + i, i == 7 ? "temp=300" : "temp=20");
    cr_assert_eq(phase_at(110 * SECOND), RULE_FIRING);
    cr_assert_not(site.was_brief);
}

/* A spike shows only in the reads that skip shards. Each series is new at some time, and most
 * shards then have no other. Some spikes are followed by a row that is ahead of the evaluation. */
Test(alarm_state, no_spike_is_missed_on_any_shard)
{
    uint64_t seed = seed_of_run("alarm_state shards");

    for (int round = 0; round < seed_rounds(4); round++) {
        query_rig_free(site.rig);
        site.rig = query_rig_new(1 + (uint32_t)seed_below(&seed, 8));
        fail_over();
        write_at("other", 0, "temp=20");
        store_alarm(HOT);
        for (int64_t time_ms = 20 * SECOND; time_ms < 10 * MINUTE; time_ms += 20 * SECOND) {
            char id[] = {(char)('a' + seed_below(&seed, 12)), '\0'};
            struct rule_alert alert;

            write_at(id, time_ms - 2 * SECOND, "temp=300");
            write_at(id, time_ms - SECOND, "temp=20");
            if (seed_below(&seed, 3) == 0)
                write_at(id, time_ms + SECOND, "temp=20");
            if (seed_below(&seed, 8) == 0)
                query_rig_seal(site.rig);
            if (seed_below(&seed, 8) == 0)
                fail_over();
            for (int later = 0; later <= 1; later++) {
                (void)phase_at(time_ms + later * 10 * SECOND);
                alert = alert_of(id);
                cr_assert_eq(rule_state_phase(&alert), later ? RULE_INACTIVE : RULE_FIRING,
                             "round %d at %" PRId64, round, time_ms);
            }
        }
    }
}

Test(alarm_state, rows_from_the_future_are_reported_and_hide_nothing)
{
    store_alarm(HOT);
    write_at("a", 10 * MINUTE, "temp=300");
    cr_assert_eq(phase_at(0), RULE_INACTIVE);
    cr_assert_not_null(strstr(site.outcome.no_data, "check the sensor's clock"));
    write_at("b", 0, "temp=20");
    cr_assert_eq(phase_at(MINUTE), RULE_INACTIVE);
    cr_assert_not_null(strstr(site.outcome.warnings, "oven (id=a) has rows from the future"));
    write_at("b", 10 * MINUTE + SECOND, "temp=20"); /* A second is no fault. */
    cr_assert_eq(phase_at(10 * MINUTE), RULE_FIRING);
    cr_assert_str_eq(site.outcome.warnings, "");

    write_at("a", 3650 * DAY, "temp=20");
    cr_assert_eq(phase_at(11 * MINUTE), RULE_FIRING);
    write_at("a", 12 * MINUTE, "temp=20");
    cr_assert_eq(phase_at(12 * MINUTE), RULE_INACTIVE);
    write_at("a", 13 * MINUTE, "temp=300");
    cr_assert_eq(phase_at(13 * MINUTE), RULE_FIRING);
    cr_assert_not_null(strstr(site.outcome.warnings, "from the future"));
}

Test(alarm_state, an_overwritten_value_is_compared_again)
{
    store_alarm(HOT);
    for (int i = 1; i < 5; i++) {
        write_at("a", 0, i % 2 ? "temp=20" : "temp=300");
        cr_assert_eq(phase_at(i * 20 * MINUTE), i % 2 ? RULE_INACTIVE : RULE_FIRING);
    }
}

Test(alarm_state, a_fault_within_a_backlog_fires_once)
{
    store_alarm(HOT ",\"duration_ms\":60000");
    write_at("a", 0, "temp=20");
    write_at("b", -400 * DAY, "temp=20");
    cr_assert_eq(phase_at(300 * MINUTE), RULE_INACTIVE);
    write_at("a", 10 * MINUTE, "temp=300");
    write_at("a", 12 * MINUTE, "temp=20");
    write_at("a", 300 * MINUTE, "temp=20");
    write_at("b", -399 * DAY, "temp=300"); /* This one is too brief. */
    write_at("b", -399 * DAY + SECOND, "temp=20");
    site.searches = true;
    cr_assert_eq(phase_at(301 * MINUTE), RULE_FIRING);
    cr_assert_eq(alert_of("b").ms[RULE_FIRED], 0);
    for (int minute = 302; minute < 340; minute += 6) {
        cr_assert_eq(phase_at(minute * MINUTE), RULE_INACTIVE);
        fail_over();
    }
}

Test(alarm_state, spikes_of_devices_that_are_hours_behind_fire)
{
    store_alarm(HOT);
    for (int minute = 0; minute < 6; minute++) {
        for (int i = 0; i < 2; i++) {
            int64_t time_ms = (minute - 120 - 300 * i) * MINUTE;

            write_at(i ? "b" : "a", time_ms, minute == 2 + i ? "temp=300" : "temp=20");
            write_at(i ? "b" : "a", time_ms + SECOND, "temp=20");
        }
        cr_assert_eq(phase_at(minute * MINUTE), minute == 2 ? RULE_FIRING : RULE_INACTIVE);
        cr_assert_eq(alert_of("b").ms[RULE_ACTIVE] != 0, minute == 3);
    }
}

Test(alarm_state, of_too_many_backlogs_the_newest_values_count_with_a_warning)
{
    char id[16];

    store_alarm(HOT);
    for (int minute = 0; minute < 2; minute++) {
        for (int i = 1; i <= 40; i++) {
            (void)snprintf(id, sizeof id, "%d", i);
            write_at(i == 1 ? "a" : id, (minute - 20 * i) * MINUTE,
                     minute ? "temp=300" : "temp=20");
        }
        cr_assert_eq(phase_at(minute * MINUTE), minute ? RULE_FIRING : RULE_INACTIVE);
    }
    cr_assert_not_null(strstr(site.outcome.warnings, "too many rows came late"));
}

Test(alarm_state, an_alarm_that_fails_after_a_failover_still_has_its_alerts)
{
    struct rule_alert alert;

    store_alarm(HOT);
    write_at("a", 0, "temp=300");
    cr_assert_eq(phase_at(0), RULE_FIRING);
    write_at("b,x.y=1", 1, "temp=20");
    write_at("b,x_y=1", 1, "temp=20");
    fail_over();
    evaluate(MINUTE);
    cr_assert_not_null(strstr(site.outcome.error.detail, "the same labels"));
    alert = alert_of("a");
    cr_assert_eq(rule_state_phase(&alert), RULE_FIRING);
}

Test(alarm_state, a_resolved_alert_stays_while_it_is_owed_to_any_alertmanager)
{
    store_alarm(HOT);
    site.receivers.count = 3;
    write_at("a", 1, "temp=300");
    write_at("a", 2, "temp=20");
    cr_assert_eq(phase_at(10 * SECOND), RULE_FIRING);
    cr_assert_eq(phase_at(20 * SECOND), RULE_INACTIVE);
    site.receivers.released_ms[1] = START + 10 * SECOND;
    cr_assert(phase_at(DAY) == RULE_INACTIVE && site.outcome.has_transition);
    site.receivers.released_ms[1] = 0;
    fail_over();
    cr_assert_eq(phase_at(30 * DAY), RULE_INACTIVE);
    cr_assert(alert_of("a").owed == 5 && alert_of("a").ms[RULE_FIRED] == START + 10 * SECOND);
    cr_assert_str_eq(annotation("summary"), "temp of oven (id=a) is 300, above 250.");

    site.receivers = (struct alarm_receivers){.count = 2, .released_ms = {START + DAY}};
    (void)phase_at(31 * DAY);
    cr_assert(alert_of("a").owed == 0 && alert_of("a").ms[RULE_RESOLVED] == START + 20 * SECOND);
    fail_over();
    (void)phase_at(32 * DAY);
    cr_assert_eq(alert_of("a").ms[RULE_FIRED], 0);
}

Test(alarm_state, tags_in_other_scripts_keep_their_names)
{
    store_alarm(HOT);
    write_at("a,Größe=1,x.y=2", 0, "temp=300");
    write_at("b,цех=1", 0, "temp=20");
    write_at("b,зал=1", 0, "temp=20");
    cr_assert_eq(phase_at(0), RULE_FIRING);
    cr_assert_str_eq(annotation("summary"),
                     "temp of oven (Größe=1, id=a, x_y=2) is 300, above 250.");
}

/* Make the state that a checkpoint with the converted name gives. */
static void convert_names(void)
{
    struct bytes state = {0}, labels = {0};
    struct slice rest = bytes_slice(&site.state);

    for (struct rule_alert alert; rule_state_next(&rest, &alert); bytes_clear(&labels)) {
        for (struct tag each; promql_labels_next(&alert.labels, &each);)
            rule_set_label(&labels, slice_is(each.name, "цех") ? slice_from_text("___") : each.name,
                           each.value);
        alert.labels = bytes_text(&labels);
        rule_state_put(&state, &alert);
    }
    cr_assert_eq(rule_state_sort(&state), ERR_OK);
    bytes_fini(&labels);
    bytes_fini(&site.state);
    site.state = state;
}

Test(alarm_state, an_alert_with_a_converted_name_hands_over_to_the_own_name)
{
    struct slice rest;
    uint32_t firing = 0;

    store_alarm(HOT ",\"deadband\":10");
    write_at("a,цех=1", 0, "temp=300");
    write_at("a,цех=1", 1, "temp=245");
    cr_assert_eq(phase_at(SECOND), RULE_FIRING);
    convert_names();
    cr_assert_eq(phase_at(60 * MINUTE), RULE_INACTIVE); /* The old name is sorted first. */
    rest = bytes_slice(&site.state);
    for (struct rule_alert alert; rule_state_next(&rest, &alert);)
        firing += rule_state_phase(&alert) == RULE_FIRING;
    cr_assert_eq(firing, 1);
}

Test(alarm_state, a_dismissal_with_a_converted_name_still_applies)
{
    store_alarm(HOT ",\"dismissed\":[{\"labels\":{\"___\":\"1\",\"id\":\"a\"},\"time_ms\":%" PRId64
                    "}]",
                START + SECOND);
    write_at("a,цех=1", 0, "temp=300");
    for (int minute = 1; minute < 3; minute++) {
        (void)phase_at(minute * MINUTE);
        cr_assert_not(site.outcome.has_transition);
    }
    write_at("a,цех=1", 3 * MINUTE, "temp=300");
    (void)phase_at(3 * MINUTE);
    cr_assert(site.outcome.has_transition);
}

static void fire_and_lose(void (*lose)(void))
{
    store_alarm(HOT);
    write_at("a", 1, "temp=20");
    write_at("a", 2, "temp=281");
    cr_assert_eq(phase_at(10 * SECOND), RULE_FIRING);
    cr_assert_str_eq(annotation("summary"), "temp of oven (id=a) is 281, above 250.");
    lose();
    for (int64_t time_ms = 6 * MINUTE; time_ms < 900 * DAY; time_ms *= 20) {
        cr_assert_eq(phase_at(time_ms), RULE_FIRING);
        cr_assert(!site.outcome.has_transition);
        cr_assert_eq(alert_of("a").ms[RULE_FIRED], START + 10 * SECOND);
        cr_assert_str_eq(annotation("sensor"), "silent");
        fail_over();
    }
    write_at("a", 900 * DAY, "temp=290");
    cr_assert_eq(phase_at(900 * DAY), RULE_FIRING);
    cr_assert_str_eq(annotation("sensor"), "");
    write_at("a", 900 * DAY + 1, "temp=20");
    cr_assert_eq(phase_at(900 * DAY + 10 * SECOND), RULE_INACTIVE);
    cr_assert(site.outcome.has_transition);
}

static void fall_silent(void)
{
}

static void get_marker(void)
{
    write_marker("a", 11 * SECOND, "temp");
}

static void expire(void)
{
    for (uint32_t shard = 0; shard < 2; shard++)
        query_rig_cut(site.rig, shard, "plant", (START + SECOND) * NS_PER_MS, false);
}

Test(alarm_state, a_sensor_that_falls_silent_resolves_nothing)
{
    fire_and_lose(fall_silent);
}

Test(alarm_state, a_marker_resolves_nothing)
{
    fire_and_lose(get_marker);
}

Test(alarm_state, retention_resolves_nothing)
{
    fire_and_lose(expire);
    cr_assert_str_eq(site.outcome.no_data, "");
}

Test(alarm_state, a_text_field_has_its_markers_in_the_field_value)
{
    store_alarm("\"field\":\"value_string\",\"condition\":\"equal\",\"limit\":\"FAULT\","
                "\"duration_ms\":60000");
    write_at("a", 0, "value_string=\"FAULT\"");
    write_at("a", 1, "value=3"); /* This is no marker. */
    cr_assert_eq(phase_at(10 * SECOND), RULE_PENDING);
    write_marker("a", 11 * SECOND, "value");
    cr_assert_eq(phase_at(2 * MINUTE), RULE_INACTIVE);
    write_at("a", 3 * MINUTE, "value_string=\"FAULT\"");
    write_marker("a", 3 * MINUTE, "value"); /* The text of the same row counts. */
    write_marker("a", 5 * MINUTE, "value");
    cr_assert_eq(phase_at(5 * MINUTE), RULE_FIRING);
    cr_assert_str_eq(annotation("sensor"), "silent");
}

/* The alarm fires at each odd row, and resolves at each even one. */
static void expect_turns(const char *const *rows)
{
    for (int i = 0; rows[i] != NULL; i++) {
        write_at("a,topic=t", i * MINUTE, rows[i]);
        cr_assert_eq(phase_at(i * MINUTE), i % 2 ? RULE_FIRING : RULE_INACTIVE, "%s", rows[i]);
    }
}

Test(alarm_state, values_of_other_types_count_once_their_fields_appear)
{
    static const struct {
        const char *alarm, *rows[8];
    } cases[] = {
        {HOT, {"temp=20", "temp_string=\"300\"", "temp=20", "temp=300", "temp_string=\"20\""}},
        {HOT, {"temp=100i", "temp_float=300.5", "temp_boolean=false", "temp_unsigned=300u"}},
        {HOT, {"temp=\"20\"", "temp_float=300", "temp=\"20\""}},
        {HOT, {"temp_string=\"N/A\"", "temp_string=\"300\"", "temp=20"}},
        {HOT, {"temp=20,temp_string=1", "temp_string_string=\"300\""}},
        {"\"field\":\"on\",\"condition\":\"equal\",\"limit\":true", {"on=false", "on_float=1"}},
        {"\"field\":\"s\",\"condition\":\"equal\",\"limit\":17", {"s=\"RUN\"", "s_float=17"}},
        {"\"field\":\"s\",\"condition\":\"equal\",\"limit\":\"FAULT\"",
         {"s=0", "s_string=\"FAULT \"", "s=0"}},
        {"\"field\":\"value_boolean\",\"tags\":{\"topic\":\"t\"},\"condition\":\"equal\","
         "\"limit\":true",
         {"value_boolean=false", "value=1", "value_boolean=false"}},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        tear_down();
        set_up();
        store_alarm("%s", cases[i].alarm);
        expect_turns(cases[i].rows);
    }
}

Test(alarm_state, unrelated_fields_and_complaints_resolve_nothing)
{
    static const char *const rows[] = {"temp=1,temp_integer=0i", "temp_float=0", "temp_boolean=0",
                                       "temp_string=\"sensor broken\""};

    store_alarm("\"field\":\"temp\",\"condition\":\"equal\",\"limit\":1");
    for (int i = 0; i < 4; i++) {
        write_at("a", i * MINUTE, rows[i]);
        cr_assert_eq(phase_at(i * MINUTE), RULE_FIRING, "%s", rows[i]);
    }
    write_marker("a", 5 * MINUTE, "temp");
    write_at("a", 5 * MINUTE, "temp_integer=0i");
    cr_assert_eq(phase_at(5 * MINUTE), RULE_FIRING);
}

Test(alarm_state, the_bare_values_of_other_topics_do_not_count)
{
    write_at("a", 0, "value_boolean=false");
    write_at("b", 0, "value=0");
    store_alarm("\"field\":\"value\",\"condition\":\"below\",\"limit\":5");
    cr_assert(phase_at(0) == RULE_INACTIVE && alert_of("b").ms[RULE_FIRED] != 0);
    store_alarm("\"field\":\"value_boolean\",\"condition\":\"equal\",\"limit\":false");
    fail_over();
    cr_assert(phase_at(MINUTE) == RULE_FIRING && alert_of("b").ms[RULE_FIRED] == 0);
}

static const char *const no_values[] = {"temp=\"offline\"",
                                        "temp=\"unavailable\"",
                                        "temp=\"NaN\"",
                                        "temp=\"?\"",
                                        "temp=\"None\"",
                                        "temp=\"--.-\"",
                                        "temp=\"Connection Lost \"",
                                        "temp=\" N/A\t\""};

Test(alarm_state, a_text_that_means_no_value_resolves_nothing)
{
    store_alarm("\"field\":\"temp\",\"condition\":\"equal\",\"limit\":\"FAULT\"");
    write_at("a", 0, "temp=\"FAULT\"");
    for (int i = 0; i < 8; i++) {
        write_at("a", i * MINUTE + 1, no_values[i]);
        cr_assert_eq(phase_at(i * MINUTE + 1), RULE_FIRING, "%s", no_values[i]);
        cr_assert_str_eq(annotation("sensor"), "silent");
        cr_assert_str_eq(site.outcome.no_data, "");
    }
    write_at("a", 9 * MINUTE, "temp=\"\"");
    cr_assert_eq(phase_at(9 * MINUTE), RULE_INACTIVE);
}

Test(alarm_state, a_text_that_means_no_value_is_silence_also_for_a_successor)
{
    static const char *const signs_of_life[] = {"temp=\"\"", "temp=\"not offline\"", "temp_float=0",
                                                "temp_boolean=false"};

    store_alarm("\"field\":\"temp\",\"condition\":\"silent\",\"duration_ms\":%" PRId64, DAY);
    for (int round = 0; round < 4; round++) {
        int64_t time_ms = round * 2 * DAY;

        write_at("a", time_ms, signs_of_life[round]);
        cr_assert_eq(phase_at(time_ms), RULE_INACTIVE, "%s", signs_of_life[round]);
        for (int i = 0; i < 8; i++)
            write_at("a", time_ms + (i + 1) * MINUTE, no_values[i]);
        if (round == 3)
            write_marker("a", time_ms + 9 * MINUTE, "temp_float");
        if (round % 2 == 0)
            query_rig_seal(site.rig);
        fail_over();
        cr_assert_eq(phase_at(time_ms + DAY - 1), RULE_INACTIVE);
        cr_assert_eq(phase_at(time_ms + DAY), RULE_FIRING);
    }
}

Test(alarm_state, a_spike_fires_once_even_if_it_is_brief_and_late)
{
    store_alarm(HOT);
    write_at("a", -2, "temp=900"); /* It was over before the alarm was created. */
    write_at("a", -1, "temp=20");
    cr_assert_eq(phase_at(5 * MINUTE), RULE_INACTIVE);
    write_ns("a", 1000, "temp=300");
    write_ns("a", 1001, "temp=20");
    cr_assert_eq(phase_at(6 * MINUTE), RULE_FIRING);
    cr_assert_str_eq(annotation("summary"), "temp of oven (id=a) is 300, above 250.");
    for (int minute = 7; minute < 12; minute++) {
        fail_over();
        cr_assert_eq(phase_at(minute * MINUTE), RULE_INACTIVE);
    }
}

/* The series "a" is too hot for the first minute, and webhooks learn of that. */
static void report_episode(void)
{
    store_alarm(HOT);
    write_at("a", 0, "temp=300");
    evaluate(10 * SECOND);
    write_at("a", MINUTE, "temp=20");
    evaluate(MINUTE);
    cr_assert_eq(alert_of("a").ms[RULE_RESOLVED], START + MINUTE);
    site.resolved_ms = START + MINUTE;
}

static void expect_only_unreported_episodes(void)
{
    write_at("b", MINUTE + 1, "temp=300");
    write_at("b", MINUTE + 2, "temp=20");
    fail_over();
    cr_assert_eq(phase_at(2 * MINUTE), RULE_INACTIVE);
    cr_assert_eq(alert_of("b").ms[RULE_FIRED], START + 2 * MINUTE);
    cr_assert_eq(phase_at(3 * MINUTE), RULE_INACTIVE);
    site.resolved_ms = alert_of("b").ms[RULE_RESOLVED];
    fail_over();
    cr_assert(phase_at(4 * MINUTE) == RULE_INACTIVE && !site.outcome.has_transition);
}

Test(alarm_state, a_restored_site_reports_only_what_nobody_has)
{
    report_episode();
    site.name++;
    expect_only_unreported_episodes();
}

Test(alarm_state, an_episode_on_a_full_disk_is_not_repeated)
{
    site.is_full = true;
    report_episode();
    cr_assert_eq(site.writes, 0);
    site.is_full = false;
    expect_only_unreported_episodes();
}

Test(alarm_state, a_second_episode_is_not_hidden_by_a_reported_one)
{
    report_episode();
    write_at("a", 2 * MINUTE, "temp=400");
    write_at("a", 3 * MINUTE, "temp=20");
    site.name++;
    fail_over();
    cr_assert(phase_at(4 * MINUTE) == RULE_FIRING && alert_of("a").value == 400);
}

Test(alarm_state, a_late_spike_fires_after_a_failover_that_has_lost_no_checkpoint)
{
    report_episode();
    write_at("b", 1, "temp=300");
    write_at("b", 2, "temp=20");
    fail_over();
    cr_assert_eq(phase_at(2 * MINUTE), RULE_INACTIVE);
    cr_assert_eq(alert_of("b").ms[RULE_FIRED], START + 2 * MINUTE);
}

Test(alarm_state, an_alert_from_a_queue_outweighs_a_checkpoint_from_before_it_fired)
{
    struct bytes queued = {0};
    struct rule_alert alert;

    report_episode();
    write_at("a", 2 * MINUTE, "temp=300");
    site.is_full = true;
    evaluate(2 * MINUTE);
    site.is_full = false;
    alert = alert_of("a");
    alert.ms[RULE_EVALUATED] = 1;
    alert.track.seen_ns = ALARM_SEEN_LOST;
    rule_state_put(&queued, &alert);
    fail_over();
    site.state = queued;
    cr_assert_eq(phase_at(3 * MINUTE), RULE_FIRING);
    cr_assert_eq(alert_of("a").ms[RULE_FIRED], START + 2 * MINUTE);
}

Test(alarm_state, a_device_whose_clock_is_far_behind_still_fires_and_resolves)
{
    store_alarm(HOT ",\"duration_ms\":3600000");
    for (int minute = 0; minute < 50; minute++) {
        write_at("a", (minute - 20) * MINUTE, "temp=300");
        cr_assert_eq(phase_at(minute * MINUTE), minute < 40 ? RULE_PENDING : RULE_FIRING);
    }
    write_at("a", 30 * MINUTE, "temp=20");
    cr_assert_eq(phase_at(50 * MINUTE), RULE_INACTIVE);
}

Test(alarm_state, a_new_limit_applies_to_the_value_that_holds)
{
    store_alarm(HOT);
    write_at("a", 0, "temp=281");
    cr_assert_eq(phase_at(DAY), RULE_FIRING);
    store_alarm("\"field\":\"temp\",\"condition\":\"above\",\"limit\":280");
    cr_assert(phase_at(2 * DAY) == RULE_FIRING && !site.outcome.has_transition);
    store_alarm("\"field\":\"temp\",\"condition\":\"above\",\"limit\":290");
    cr_assert_eq(phase_at(2 * DAY + 1), RULE_INACTIVE);
    store_alarm(HOT);
    cr_assert_eq(phase_at(2 * DAY + 2), RULE_FIRING);
}

Test(alarm_state, silence_fires_until_a_value_or_a_dismissal)
{
    store_alarm(SILENT);
    write_at("a", 0, "temp=1");
    write_marker("a", 30 * SECOND, "temp");
    cr_assert_eq(phase_at(50 * SECOND), RULE_INACTIVE);
    cr_assert_eq(site.writes, 1); /* Its progress. */
    cr_assert_eq(phase_at(60 * SECOND), RULE_FIRING);
    write_marker("a", DAY, "temp");
    fail_over();
    cr_assert(phase_at(400 * DAY) == RULE_FIRING && !site.outcome.has_transition);

    store_alarm(SILENT ",\"dismissed\":[{\"labels\":{\"id\":\"a\"},\"time_ms\":%" PRId64 "}]",
                START + 400 * DAY);
    cr_assert(phase_at(401 * DAY) == RULE_INACTIVE && site.outcome.has_transition);
    fail_over();
    cr_assert_eq(phase_at(402 * DAY), RULE_INACTIVE);
    write_at("a", 403 * DAY, "temp=1");
    cr_assert_eq(phase_at(403 * DAY), RULE_INACTIVE);
    cr_assert_eq(phase_at(404 * DAY), RULE_FIRING);
}

Test(alarm_state, an_alert_that_does_not_change_is_stored_once_a_minute)
{
    store_alarm(HOT);
    for (int64_t time_ms = 0; time_ms < 20 * MINUTE; time_ms += 10 * SECOND) {
        write_at("a", time_ms, time_ms < 10 * MINUTE ? "temp=20" : "temp=300");
        evaluate(time_ms);
    }
    cr_assert_eq(site.writes, 10 + 10 * MINUTE / ALARM_PROGRESS_MS);
}

Test(alarm_state, an_alarm_that_can_see_nothing_says_why)
{
    static const char *const cases[][2] = {
        {"\"field\":\"tmp\",\"condition\":\"above\",\"limit\":1", "did you mean \"temp\"?"},
        {HOT ",\"table\":\"ovens\"", "there is no table \"ovens\""},
        {HOT ",\"tags\":{\"id\":\"b\"}", "no series with these tags"},
        {"\"field\":\"temp\",\"condition\":\"equal\",\"limit\":\"FAULT\"", "has no text"},
        {"\"field\":\"state\",\"condition\":\"above\",\"limit\":1", "not a number"},
    };

    write_at("a", 0, "temp=1,state=\"OK\"");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        store_alarm("%s", cases[i][0]);
        fail_over();
        cr_assert_eq(phase_at(SECOND), RULE_INACTIVE);
        cr_expect_not_null(strstr(site.outcome.no_data, cases[i][1]), "%s", site.outcome.no_data);
    }
    query_rig_write(site.rig, "plant/own", slice_from_text("oven,id=a temp=300 1"));
    store_alarm(HOT ",\"policy\":\"own\""); /* That is a separate database. */
    evaluate(2 * SECOND);
    cr_assert_str_eq(site.outcome.error.detail, "retention policy not found: own");
}

Test(alarm_state, tags_cannot_replace_the_labels_of_the_rule)
{
    struct bytes text = {0};

    store_alarm(HOT);
    write_at("a,alarm=x,alertname=y,if.name={{z}},rule_database=w", 0, "temp=300");
    cr_assert_eq(phase_at(0), RULE_FIRING);
    promql_labels_print(&text, alert_of("a").labels);
    bytes_put_u8(&text, 0);
    cr_assert_str_eq((char *)text.data,
                     "{alarm=\"a\", alarm_=\"x\", alertname=\"A {{ 1 }}\", alertname_=\"y\", "
                     "id=\"a\", if_name=\"{{z}}\", rule_database_=\"w\"}");
    cr_assert_str_eq(annotation("rule_database"), "plant");
    bytes_fini(&text);
}

Test(alarm_state, a_deadband_keeps_an_alert_firing_but_raises_none)
{
    static const struct {
        double tenths; /* Beyond the limit. */
        enum rule_phase phase;
    } steps[] = {{-0.5, RULE_INACTIVE}, {1, RULE_FIRING},    {0, RULE_FIRING},
                 {-0.9, RULE_FIRING},   {-1, RULE_INACTIVE}, {0, RULE_INACTIVE}};

    for (int sign = -1; sign <= 1; sign += 2) {
        tear_down();
        set_up();
        store_alarm("\"field\":\"temp\",\"condition\":\"%s\",\"limit\":0.3,\"deadband\":0.1",
                    sign > 0 ? "above" : "below");
        for (int i = 0; i < 6; i++) {
            char field[32];

            (void)snprintf(field, sizeof field, "temp=%.2f", 0.3 + sign * steps[i].tenths / 10);
            write_at("a", i * MINUTE, field);
            fail_over();
            cr_assert_eq(phase_at(i * MINUTE), steps[i].phase, "%s", field);
        }
    }
}

Test(alarm_state, a_summary_has_the_present_value_within_the_deadband)
{
    store_alarm(HOT ",\"deadband\":10");
    write_at("a", SECOND, "temp=300");
    write_at("a", 2 * SECOND, "temp=245");
    cr_assert_eq(phase_at(10 * SECOND), RULE_FIRING);
    cr_assert_str_eq(annotation("summary"), "temp of oven (id=a) is 300, above 250.");
    cr_assert_eq(phase_at(20 * SECOND), RULE_FIRING);
    cr_assert_str_eq(annotation("summary"),
                     "temp of oven (id=a) is 245, within the deadband after it was above 250.");
}

Test(alarm_state, a_list_selects_exactly_its_values_also_among_late_rows)
{
    store_alarm(HOT ",\"tags\":{\"id\":[\"a\",\"b.\"]}");
    for (int i = 0; i < 4; i++)
        write_at((const char *[]){"a", "b.", "bb", "aa"}[i], 5 * MINUTE, "temp=20");
    cr_assert_eq(phase_at(5 * MINUTE), RULE_INACTIVE);
    for (int i = 0; i < 2; i++) {
        write_at((const char *[]){"bb", "aa"}[i], MINUTE, "temp=300");
        write_at((const char *[]){"bb", "aa"}[i], 6 * MINUTE, "temp=300");
    }
    evaluate(6 * MINUTE);
    cr_assert(!site.outcome.has_transition);
    write_at("a", 2 * MINUTE, "temp=300");
    write_at("b.", 7 * MINUTE, "temp=300");
    evaluate(7 * MINUTE);
    cr_assert_neq(find_alert("a", true).ms[RULE_FIRED], 0);
    cr_assert_neq(alert_of("b.").ms[RULE_FIRED], 0);
}

/* ---- Outages ------------------------------------------------------------------------------- */

Test(alarm_state, an_outage_is_no_silence)
{
    store_alarm(SILENT);
    write_at("a", 0, "temp=1");
    write_at("b", 0, "temp=1");
    cr_assert_eq(phase_at(20 * SECOND), RULE_INACTIVE);
    cut_power();
    cr_assert_eq(phase_at(3 * MINUTE), RULE_INACTIVE);
    write_at("b", 3 * MINUTE + 30 * SECOND, "temp=1");
    cr_assert_eq(phase_at(3 * MINUTE + 40 * SECOND - 1), RULE_INACTIVE);
    cr_assert_eq(phase_at(3 * MINUTE + 40 * SECOND), RULE_FIRING);
    cr_assert_eq(phase_at(4 * MINUTE), RULE_FIRING);
    cut_power(); /* The successor reads the gap of "b" again. */
    cr_assert(phase_at(6 * MINUTE) == RULE_FIRING && !site.outcome.has_transition);
    cr_assert_eq(alert_of("b").ms[RULE_FIRED], 0);
}

Test(alarm_state, a_long_silence_adds_up_across_outages)
{
    store_alarm("\"field\":\"temp\",\"condition\":\"silent\",\"duration_ms\":%" PRId64, DAY);
    write_at("a", 0, "temp=1");
    for (int day = 0; day < 3; day++) { /* The site is on for eight hours a day. */
        cut_power();
        cr_assert_eq(phase_at(day * DAY), RULE_INACTIVE);
        cr_assert_eq(phase_at(day * DAY + DAY / 3 - 1), RULE_INACTIVE);
    }
    cr_assert_eq(phase_at(2 * DAY + DAY / 3 + 2), RULE_FIRING);
}

Test(alarm_state, an_outage_counts_toward_a_duration_only_with_its_rows)
{
    store_alarm(HOT ",\"duration_ms\":45000");
    write_at("a", 0, "temp=300");
    write_at("b", 0, "temp=300");
    write_at("c", 0, "temp=300");
    cr_assert_eq(phase_at(2 * SECOND), RULE_PENDING);
    cut_power();
    cr_assert_eq(phase_at(72 * SECOND), RULE_PENDING);
    write_at("a", 73 * SECOND, "temp=300");
    write_at("b", 50 * SECOND, "temp=300");
    write_at("c", 73 * SECOND, "temp=20");
    cr_assert_eq(phase_at(74 * SECOND), RULE_PENDING);
    cr_assert(alert_of("b").ms[RULE_FIRED] != 0 && alert_of("c").ms[RULE_FIRED] == 0);
    cut_power();
    cr_assert_eq(phase_at(174 * SECOND), RULE_PENDING);
    cr_assert_eq(phase_at(215 * SECOND - 1), RULE_PENDING);
    cr_assert_eq(phase_at(215 * SECOND), RULE_FIRING);
    cr_assert_eq(alert_of("c").ms[RULE_FIRED], 0);
}

Test(alarm_state, a_row_between_the_return_and_the_first_evaluation_proves_nothing)
{
    store_alarm(HOT ",\"duration_ms\":45000");
    write_at("a", 0, "temp=300");
    write_at("b", 0, "temp=300");
    write_at("c", 0, "temp=300");
    cr_assert_eq(phase_at(2 * SECOND), RULE_PENDING);
    cut_power();
    site.returned_ms = START + 70 * SECOND;
    write_at("a", 71 * SECOND, "temp=300");
    write_at("b", 50 * SECOND, "temp=300");
    write_at("c", 69 * SECOND, "temp=20"); /* Its timestamp is rounded down. */
    cr_assert_eq(phase_at(72 * SECOND), RULE_PENDING);
    cr_assert(alert_of("b").ms[RULE_FIRED] != 0 && alert_of("c").ms[RULE_FIRED] == 0);
    cr_assert_eq(phase_at(113 * SECOND - 1), RULE_PENDING);
    cr_assert_eq(phase_at(113 * SECOND), RULE_FIRING);
}

/* ---- Random histories ---------------------------------------------------------------------- */

enum { SERIES = 2, ROWS = 40, HISTORY_S = 1800 };

static const char *const ids[SERIES] = {"a", "b"};

struct history {
    struct {
        int64_t time_ms;
        enum alarm_reading reading;
    } rows[ROWS];
    uint32_t written;
    struct {
        int64_t start_ms, end_ms;
    } episodes[ROWS + 1]; /* From the preview. */
    uint32_t episode_count;
};

static void make_history(uint64_t *seed, struct history *history)
{
    static const int64_t gaps_s[] = {1, 3, 20, 60, 400};
    int64_t time_ms = 0;

    *history = (struct history){.written = 0};
    for (uint32_t i = 0; i < ROWS; i++) {
        /* Whole seconds make rows meet deadlines and evaluations exactly. */
        time_ms += SECOND * (1 + (int64_t)seed_below(seed, (uint64_t)gaps_s[seed_below(seed, 5)]));
        history->rows[i].time_ms = time_ms;
        history->rows[i].reading = seed_below(seed, 6) == 0 ? ALARM_UNKNOWN : seed_below(seed, 2);
    }
}

static void write_until(struct history *history, const char *id, int64_t time_ms)
{
    static const char *const texts[] = {[ALARM_GOOD] = "temp_string=\"20\"",
                                        [ALARM_BAD] = "temp_string=\"300\"",
                                        [ALARM_UNKNOWN] = "temp_string=\"offline\""};

    for (; history->written < ROWS && history->rows[history->written].time_ms <= time_ms;
         history->written++) {
        int64_t own_ms = history->rows[history->written].time_ms;
        enum alarm_reading reading = history->rows[history->written].reading;
        bool is_text = own_ms / SECOND % 3 == 0;

        if (is_text)
            write_at(id, own_ms, texts[reading]);
        else if (reading == ALARM_UNKNOWN)
            write_marker(id, own_ms, "temp");
        else
            write_at(id, own_ms, reading == ALARM_BAD ? "temp=300" : "temp=20");
    }
}

/* The definition: whether an alarm fires at a time, by looking back from there. */
static bool fires_at(const struct history *history, bool is_silence, int64_t for_ms,
                     int64_t time_ms)
{
    int64_t held_until_ms = time_ms;

    for (uint32_t i = ROWS; i-- > 0;) {
        int64_t own_ms = history->rows[i].time_ms;

        if (own_ms > time_ms)
            continue;
        if (history->rows[i].reading == ALARM_UNKNOWN)
            held_until_ms = is_silence ? time_ms : own_ms - 1;
        else if (is_silence || history->rows[i].reading == ALARM_GOOD)
            return is_silence && time_ms - own_ms >= for_ms;
        else if (held_until_ms - own_ms >= for_ms)
            return true;
    }
    return false;
}

static void preview(struct history *histories)
{
    int64_t end_ms = START + HISTORY_S * SECOND;
    struct bytes out = {0};
    struct job *job;
    uint64_t bytes;

    cr_assert_eq(alarm_preview_new(slice_from_text(site.json), START, end_ms, &bytes, &job),
                 ERR_OK);
    cr_assert_eq(query_rig_run(site.rig, job, end_ms * NS_PER_MS, &out), ERR_OK, "%s",
                 err_detail());
    bytes_put_u8(&out, 0);
    for (char *at = (char *)out.data; (at = strstr(at, "\"id\":\"")) != NULL; at++) {
        struct history *history = &histories[at[6] - 'a'];
        int64_t ended_ms = strtoll(strstr(at, "end_ms") + 8, NULL, 10);

        history->episodes[history->episode_count].start_ms =
            strtoll(strstr(at, "start_ms") + 10, NULL, 10) - START;
        history->episodes[history->episode_count++].end_ms =
            ended_ms != 0 ? ended_ms - START : INT64_MAX;
    }
    bytes_fini(&out);
}

/* Whether the preview has an episode at a time, or one that began since the time before. */
static bool is_previewed(const struct history *history, int64_t before_ms, int64_t time_ms)
{
    for (uint32_t i = 0; i < history->episode_count; i++) {
        if (history->episodes[i].start_ms <= time_ms &&
            (history->episodes[i].end_ms > time_ms || history->episodes[i].start_ms > before_ms))
            return true;
    }
    return false;
}

struct evaluation {
    int64_t time_ms, fired_ms[SERIES]; /* 0: the alert does not fire. */
};

/* Evaluators fail before and after they have stored their alerts, and are away for minutes. */
static uint32_t evaluate_history(uint64_t *seed, struct history *histories, struct evaluation *all)
{
    uint32_t count = 0;

    for (int64_t time_ms = 0; time_ms <= HISTORY_S * SECOND;
         time_ms +=
         10 * SECOND * (seed_below(seed, 12) == 0 ? (int64_t)seed_below(seed, 50) + 1 : 1)) {
        for (int i = 0; i < SERIES; i++)
            write_until(&histories[i], ids[i], time_ms);
        if (seed_below(seed, 30) == 0)
            query_rig_seal(site.rig);
        while (seed_below(seed, 6) == 0) {
            site.fails_writes = seed_below(seed, 2) == 0;
            evaluate(time_ms);
            site.fails_writes = false;
            fail_over();
        }
        (void)phase_at(time_ms);
        all[count].time_ms = time_ms;
        for (int i = 0; i < SERIES; i++) {
            struct rule_alert alert = alert_of(ids[i]);

            all[count].fired_ms[i] =
                rule_state_phase(&alert) == RULE_FIRING ? alert.ms[RULE_FIRED] : 0;
        }
        count++;
    }
    for (int i = 0; i < SERIES; i++)
        write_until(&histories[i], ids[i], INT64_MAX);
    return count;
}

Test(alarm_state, the_definition_the_preview_and_evaluations_with_failovers_agree)
{
    static const int64_t durations_ms[] = {0, 2 * SECOND, 20 * SECOND, 90 * SECOND};
    static struct evaluation all[HISTORY_S / 10 + 1];
    uint64_t seed = seed_of_run("alarm_state");
    uint32_t episodes = 0;

    for (int round = 0; round < 7 * seed_rounds(2); round++) {
        bool is_silence = round % 7 >= 4;
        int64_t for_ms = durations_ms[round % 7 - 3 * is_silence];
        struct history histories[SERIES];
        uint32_t count;

        tear_down();
        set_up();
        store_alarm("%s,\"duration_ms\":%" PRId64, is_silence ? SILENT : HOT, for_ms);
        for (int i = 0; i < SERIES; i++)
            make_history(&seed, &histories[i]);
        count = evaluate_history(&seed, histories, all);
        preview(histories);
        for (int i = 0; i < SERIES; i++) {
            episodes += histories[i].episode_count;
            for (int64_t ms = 0; ms <= HISTORY_S * SECOND; ms += SECOND / 2) {
                if (is_previewed(&histories[i], ms, ms) !=
                    fires_at(&histories[i], is_silence, for_ms, ms))
                    cr_assert_fail("round %d: the preview is wrong at %" PRId64, round, ms);
            }
            for (uint32_t at = 1; at < count; at++) {
                int64_t was_ms = all[at - 1].fired_ms[i];
                bool fires = is_previewed(&histories[i], all[at - 1].time_ms, all[at].time_ms);

                cr_assert_eq(all[at].fired_ms[i],
                             !fires        ? 0
                             : was_ms != 0 ? was_ms
                                           : START + all[at].time_ms,
                             "round %d, series %d at %" PRId64, round, i, all[at].time_ms);
            }
        }
    }
    cr_assert_gt(episodes, 100);
}

#include "tests/support/seed.h"
#include "tests/unit/node/rules/evaluate/alarm_rig.h"

TestSuite(alarm_late, .init = set_up, .fini = tear_down);

/* A row a minute, which is too hot between two minutes. */
static void write_backlog(int from, int to, int hot_from, int hot_to)
{
    for (int minute = from; minute <= to; minute++)
        write_at("a", minute * MINUTE,
                 minute >= hot_from && minute <= hot_to ? "temp=300" : "temp=20");
}

Test(alarm_late, a_late_excursion_fires_once_and_says_when_it_happened)
{
    store_alarm(HOT ",\"duration_ms\":120000");
    write_at("a", 0, "temp=20");
    write_at("a", 60 * MINUTE, "temp=20");
    cr_assert_eq(phase_at(60 * MINUTE), RULE_INACTIVE);
    write_backlog(1, 19, 5, 5); /* This one is too brief. */
    cr_assert_str_eq(late_news_at(61 * MINUTE), "");
    write_backlog(20, 30, 25, 30);
    cr_assert_str_eq(late_news_at(62 * MINUTE),
                     "temp of oven (id=a) is 300, above 250 for 2m. This happened between "
                     "2025-12-29T09:45:00Z and 2025-12-29T09:50:00Z, and its rows came late.");
    write_backlog(31, 59, 31, 35); /* It continues. */
    cr_assert_str_eq(late_news_at(62 * MINUTE + 10 * SECOND), "");
    cr_assert_neq(find_alert("a", true).ms[RULE_RESOLVED], 0);
    write_backlog(50, 59, 54, 57); /* A successor reads these rows again. */
    cr_assert_not_null(strstr(late_news_at(62 * MINUTE + 20 * SECOND), "between 2025-12-29T10:14"));
    for (int minute = 63; minute < 120; minute += 8) {
        cut_power();
        cr_assert_str_eq(late_news_at(minute * MINUTE), "");
        write_backlog(20, 40, 25, 35);
        query_rig_seal(site.rig);
        cr_assert_str_eq(late_news_at((minute + 1) * MINUTE), "");
        cr_assert_eq(alert_of("a").ms[RULE_FIRED], 0);
        cr_assert_str_eq(site.outcome.warnings, "");
    }
}

Test(alarm_late, late_rows_outlast_a_failover_and_a_failed_write)
{
    store_alarm(HOT);
    write_at("a", 0, "temp=20");
    cr_assert_eq(phase_at(0), RULE_INACTIVE);
    write_backlog(-60, -1, -30, -30);
    cut_power();
    site.fails_writes = true;
    evaluate(MINUTE);
    site.fails_writes = false;
    cut_power();
    cr_assert_not_null(strstr(late_news_at(2 * MINUTE), "happened at 2025-12-29T08:50:00Z"));
}

Test(alarm_late, rows_that_have_fired_or_were_paused_do_not_fire_when_they_come_again)
{
    store_alarm(HOT ",\"duration_ms\":120000");
    cr_assert_eq(phase_at(0), RULE_INACTIVE);
    write_backlog(0, 10, 2, 6);
    cr_assert_eq(phase_at(10 * MINUTE), RULE_FIRING);
    write_at("a", 11 * MINUTE, "temp=300");
    cr_assert_eq(phase_at(11 * MINUTE), RULE_PENDING);
    write_at("a", 30 * MINUTE, "temp=20");
    cut_power();
    cr_assert_str_eq(late_news_at(30 * MINUTE), "");
    write_backlog(5, 10, 2, 6);
    write_at("a", 11 * MINUTE, "temp=300");
    cr_assert_str_eq(late_news_at(31 * MINUTE), "");
    write_backlog(12, 29, 12, 20); /* Now it is known to have lasted. */
    cr_assert_str_neq(late_news_at(32 * MINUTE), "");
}

Test(alarm_late, late_rows_that_lead_up_to_the_newest_one_shorten_its_wait)
{
    store_alarm(HOT ",\"duration_ms\":600000");
    write_at("a", 20 * MINUTE, "temp=300");
    cr_assert_eq(phase_at(20 * MINUTE), RULE_PENDING);
    write_backlog(0, 19, 5, 19);
    cr_assert_str_eq(late_news_at(21 * MINUTE), "");
    cr_assert_eq(alert_of("a").ms[RULE_FIRED], START + 21 * MINUTE);
}

Test(alarm_late, a_clock_that_steps_back_fires_once_until_a_good_value)
{
    for (int64_t for_ms = 0; for_ms <= MINUTE; for_ms += MINUTE) {
        int notifications = 0;

        tear_down();
        set_up();
        store_alarm(HOT ",\"duration_ms\":%" PRId64, for_ms);
        for (int64_t time_ms = -61 * MINUTE; time_ms <= 0; time_ms += 10 * SECOND)
            write_at("a", time_ms, "temp=20");
        cr_assert_eq(phase_at(0), RULE_INACTIVE);
        for (int i = 1; i <= 30; i++) {
            write_at("a", i * 10 * SECOND - 60 * MINUTE + 1, i < 30 ? "temp=300" : "temp=20");
            if (i == 20)
                cut_power();
            notifications += late_news_at(i * 10 * SECOND)[0] != '\0';
            cr_assert_eq(find_alert("a", true).ms[RULE_RESOLVED] != 0, i == 30, "%d", i);
        }
        cr_assert_eq(notifications, 1);
    }
}

Test(alarm_late, a_clock_that_steps_back_by_years_fires_with_its_value)
{
    store_alarm(HOT);
    write_at("a", 0, "temp=20");
    cr_assert_eq(phase_at(0), RULE_INACTIVE);
    write_at("a", 10 * SECOND - 9000 * DAY, "temp=20");
    cr_assert_str_eq(late_news_at(10 * SECOND), "");
    write_at("a", 20 * SECOND - 9000 * DAY, "temp=300");
    cr_assert_not_null(strstr(late_news_at(20 * SECOND), "is 300, above 250"));
}

/* The seal has no cuts, so its segment has rows on both sides of the stored position. */
Test(alarm_late, a_successor_does_not_report_the_past_of_a_new_or_edited_alarm)
{
    for (int is_edited = 0; is_edited < 2; is_edited++) {
        tear_down();
        set_up();
        store_alarm("\"field\":\"temp\",\"condition\":\"above\",\"limit\":%d",
                    is_edited ? 400 : 250);
        if (is_edited)
            cr_assert_eq(phase_at(0), RULE_INACTIVE);
        write_backlog(1, 20, 5, 6);
        cr_assert_eq(phase_at(20 * MINUTE), RULE_INACTIVE);
        cr_assert_eq(phase_at(21 * MINUTE), RULE_INACTIVE);
        store_alarm(HOT);
        cr_assert_eq(phase_at(22 * MINUTE), RULE_INACTIVE);
        write_backlog(23, 23, 0, 0);
        cr_assert_eq(phase_at(23 * MINUTE), RULE_INACTIVE);
        query_rig_seal(site.rig);
        cut_power();
        cr_assert_str_eq(late_news_at(24 * MINUTE), "");

        /* Rows of that time that do come late count, even if they come during an outage. */
        write_backlog(12, 12, 12, 12);
        cut_power();
        cr_assert_not_null(strstr(late_news_at(25 * MINUTE), "2025-12-29T09:32:00Z"));
    }
}

/* An uplink can deliver its backlog, and a seal can follow, before a successor evaluates. */
Test(alarm_late, a_successor_reports_unread_rows_in_a_segment_that_has_the_past)
{
    store_alarm(HOT);
    write_backlog(1, 20, 5, 6);
    cr_assert_eq(phase_at(20 * MINUTE), RULE_INACTIVE);
    write_backlog(21, 60, 40, 40);
    query_rig_seal(site.rig);
    cut_power();
    cr_assert_not_null(strstr(late_news_at(60 * MINUTE), "happened at 2025-12-29T10:00:00Z"));
}

/* Each hour has one excursion, and its rows arrive in any order and any number of times. */
Test(alarm_late, hours_in_any_order_fire_once_each)
{
    uint64_t seed = seed_of_run("alarm_late");
    bool is_sent[12] = {false};

    store_alarm(HOT ",\"duration_ms\":120000");
    write_at("a", 0, "temp=20");
    cr_assert_eq(phase_at(0), RULE_INACTIVE);
    for (int i = 1; i <= 40; i++) {
        int hour = (int)seed_below(&seed, 12), from = -60 * (hour + 1);

        write_backlog(from, from + 9, from + 3, from + 6);
        if (seed_below(&seed, 4) == 0)
            query_rig_seal(site.rig);
        if (seed_below(&seed, 3) == 0)
            cut_power();
        cr_assert_eq(late_news_at(i * MINUTE)[0] == '\0', is_sent[hour], "step %d", i);
        is_sent[hour] = true;
    }
}

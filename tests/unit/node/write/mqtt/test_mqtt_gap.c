/*
 * How a lost session and a backlog without timestamps are reported.
 */
#include "node/write/mqtt/mqtt_gap.h"

#include <criterion/criterion.h>
#include <string.h>

enum { NEW_YEAR_S = 1798761600 };

static struct mqtt_gaps gaps;
static struct flow flow;

Test(mqtt_gap, each_lost_session_counts_and_the_period_covers_them_all)
{
    cr_assert(!mqtt_gap_report_lost(&gaps, 1000, &flow));
    mqtt_gap_note_lost(&gaps, (struct mqtt_gap){0, NEW_YEAR_S}, 1000);
    cr_assert(mqtt_gap_report_lost(&gaps, 1000, &flow) && strstr(flow.loss, "an unknown time and"));
    mqtt_gap_note_lost(&gaps, (struct mqtt_gap){NEW_YEAR_S, NEW_YEAR_S + 2}, 2000);
    cr_assert(mqtt_gap_report_lost(&gaps, 5000, &flow) && !flow_has_stopped(&flow));
    cr_assert(flow.lost == 2 && flow.loss_age_ms == 3000);
    cr_assert(strstr(flow.loss, "between an unknown time and 2027-01-01T00:00:02Z"));
    cr_assert(strstr(flow.loss, "the last one began at 2027-01-01T00:00:00Z"));
}

Test(mqtt_gap, the_period_covers_the_losses_of_earlier_processes_however_old)
{
    int64_t later_s = NEW_YEAR_S + 8 * 86400;

    mqtt_gap_resume_series(&gaps, (struct mqtt_gap){NEW_YEAR_S, NEW_YEAR_S + 2});
    mqtt_gap_resume_series(&gaps, (struct mqtt_gap){0, 0});
    cr_assert(!mqtt_gap_report_lost(&gaps, 1000, &flow));
    mqtt_gap_note_lost(&gaps, (struct mqtt_gap){NEW_YEAR_S + 5, NEW_YEAR_S + 9}, 1000);
    cr_assert(mqtt_gap_report_lost(&gaps, 1000, &flow) && flow.lost == 1);
    cr_assert(strstr(flow.loss, "between 2027-01-01T00:00:00Z and 2027-01-01T00:00:09Z"));
    mqtt_gap_note_lost(&gaps, (struct mqtt_gap){later_s, later_s + 1}, 2000);
    cr_assert(mqtt_gap_report_lost(&gaps, 2000, &flow) && strstr(flow.loss, "several"));
    cr_assert(strstr(flow.loss, "between 2027-01-01T00:00:00Z and 2027-01-09T00:00:01Z"));
}

Test(mqtt_gap, the_period_of_copies_grows_while_its_warning_lasts)
{
    cr_assert(!mqtt_gap_report_doubled(&gaps, 1000, &flow));
    mqtt_gap_note_doubled(&gaps, (struct mqtt_gap){NEW_YEAR_S, NEW_YEAR_S + 1}, 1000);
    mqtt_gap_note_doubled(&gaps, (struct mqtt_gap){NEW_YEAR_S + 5, NEW_YEAR_S + 9}, 2000);
    cr_assert(mqtt_gap_report_doubled(&gaps, 2000, &flow));
    cr_assert(strstr(flow.warning, "between 2027-01-01T00:00:00Z and 2027-01-01T00:00:09Z"));
    cr_assert(!mqtt_gap_report_doubled(&gaps, 2000 + MQTT_GAP_WARNING_MS, &flow));
}

Test(mqtt_gap, only_a_long_backlog_is_a_warning_and_that_ends)
{
    struct mqtt_gap gap = {NEW_YEAR_S, NEW_YEAR_S + MQTT_GAP_HARMLESS_S};

    cr_assert(!mqtt_gap_note_undated(&gaps, (struct mqtt_gap){0, NEW_YEAR_S}, 1000));
    cr_assert(!mqtt_gap_note_undated(&gaps, gap, 1000));
    cr_assert(!mqtt_gap_report_undated(&gaps, 1000, &flow));
    gap.until_s++;
    cr_assert(mqtt_gap_note_undated(&gaps, gap, 1000));
    cr_assert(mqtt_gap_report_undated(&gaps, MQTT_GAP_WARNING_MS, &flow) && flow.lost == 0);
    cr_assert(strstr(flow.warning, "between 2027-01-01T00:00:00Z and 2027-01-01T00:00:16Z"));
    cr_assert(!mqtt_gap_report_undated(&gaps, 1000 + MQTT_GAP_WARNING_MS, &flow));
}

Test(mqtt_gap, qos_0_after_a_long_gap_is_a_loss_with_its_own_remedy)
{
    struct mqtt_gap gap = {NEW_YEAR_S, NEW_YEAR_S + MQTT_GAP_HARMLESS_S};

    cr_assert(!mqtt_gap_note_qos_0(&gaps, gap, "hall/oven", 1000) && gaps.losses == 0);
    gap.until_s++;
    cr_assert(mqtt_gap_note_qos_0(&gaps, gap, "hall/oven", 1000));
    cr_assert(mqtt_gap_report_lost(&gaps, 1000, &flow) && flow.lost == 1);
    cr_assert(strstr(flow.loss, "\"hall/oven\" is published with QoS 0"), "%s", flow.loss);
    cr_assert(strstr(flow.loss, "and 2027-01-01T00:00:16Z") && strstr(flow.remedy, "QoS 1"));
    mqtt_gap_note_lost(&gaps, gap, 2000);
    cr_assert(mqtt_gap_report_lost(&gaps, 2000, &flow) && strstr(flow.loss, "lost the session"));
}

Test(mqtt_gap, a_removal_is_a_warning_only_soon_after_a_long_gap)
{
    struct mqtt_gap hour = {NEW_YEAR_S, NEW_YEAR_S + 3600};

    cr_assert(
        !mqtt_gap_note_removed(&gaps, (struct mqtt_gap){NEW_YEAR_S, NEW_YEAR_S + 2}, 0, 1000));
    cr_assert(!mqtt_gap_note_removed(&gaps, hour, 3601, 1000));
    cr_assert(!mqtt_gap_report_removed(&gaps, 1000, &flow));
    cr_assert(mqtt_gap_note_removed(&gaps, hour, 3600, 1000));
    cr_assert(mqtt_gap_report_removed(&gaps, 1000, &flow) && strstr(flow.warning, "T01:00:00Z"));
    cr_assert(!mqtt_gap_report_removed(&gaps, 1000 + MQTT_GAP_WARNING_MS, &flow));
}

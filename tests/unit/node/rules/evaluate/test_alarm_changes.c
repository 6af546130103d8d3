#include "node/rules/template/template_value.h"
#include "tests/unit/node/rules/evaluate/alarm_rig.h"

TestSuite(alarm_changes, .init = set_up, .fini = tear_down);

Test(alarm_changes, an_import_of_years_fires_once_and_says_what_is_not_checked)
{
    struct bytes lines = {0};

    store_alarm(HOT);
    write_at("a", 0, "temp=20");
    cr_assert_eq(phase_at(0), RULE_INACTIVE);
    for (int64_t hour = 10 * 365 * 24; hour > 0; hour -= 3)
        template_value_put(&lines, "oven,id=a temp=%d %" PRId64 "\n", hour % 2 ? 20 : 300,
                           (START - hour * 60 * MINUTE) * NS_PER_MS);
    query_rig_write(site.rig, "plant", bytes_text(&lines));
    bytes_fini(&lines);
    write_at("b", MINUTE, "temp=300");
    cr_assert_not_null(strstr(late_news_at(MINUTE), "between 2025-11-28T"));
    cr_assert_neq(alert_of("b").ms[RULE_FIRED], 0);
    cr_assert_str_eq(late_news_at(30 * MINUTE), "");
    cr_assert_not_null(strstr(site.outcome.warnings, "were not checked"));
    cr_assert_str_eq(late_news_at(62 * MINUTE), "");
    cr_assert_str_eq(site.outcome.warnings, "");
}

Test(alarm_changes, the_first_rows_of_a_table_are_all_checked)
{
    store_alarm(HOT);
    cr_assert_eq(phase_at(0), RULE_INACTIVE);
    write_at("a", -DAY, "temp_string=\"300\"");
    write_at("a,hall=b", -DAY, "temp=20");
    write_at("a", -DAY + MINUTE, "temp=20");
    cr_assert_not_null(strstr(late_news_at(MINUTE), "temp of oven (id=a) is 300"));
    cr_assert_str_eq(site.outcome.warnings, "");
}

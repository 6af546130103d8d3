#include "node/rules/schedule/ruler_status.h"

#include <criterion/criterion.h>

Test(ruler_status, a_failed_load_keeps_the_rules_and_is_reported_until_one_succeeds)
{
    static const struct options_rules options = {.database = "default", .interval_ms = 1000};
    static struct ruler_status status;
    char error[ERR_DETAIL_MAX];
    struct rule_set *set;

    cr_assert_eq(rule_set_new(&options, &set), ERR_OK);
    ruler_status_put_set(set);
    ruler_status_put_load_error("out of memory");
    ruler_status_read(&status, error);
    cr_assert_str_eq(error, "out of memory");
    cr_assert_eq(ruler_status_take_set(), set);
    ruler_status_put_set(set);
    ruler_status_read(&status, error);
    cr_assert_str_empty(error);
    ruler_status_put_set(NULL);
}

/*
 * The rules of the site's time that the simulator does not cover: operators and drift.
 */
#include <criterion/criterion.h>

#include "node/cluster/membership/site_clock.h"

#define HOUR_NS (3600 * NS_PER_S)
#define NOW_NS  (SITE_CLOCK_FIRST_NS + 9000 * HOUR_NS)

static struct site_clock site;

Test(site_clock, clocks_that_have_drifted_apart_stamp_by_the_median_and_drop_nothing)
{
    site_clock_init(&site, 3, 0, 0, 0);
    site_clock_receive(&site, 1, NOW_NS, true, 0, 0);
    site_clock_update(&site, NOW_NS + HOUR_NS, false, 0);
    cr_assert_eq(site.source, SITE_CLOCK_UNHEARD);
    site_clock_receive(&site, 2, NOW_NS - HOUR_NS, true, 0, 0);
    site_clock_update(&site, NOW_NS + HOUR_NS, false, 0);
    cr_assert_eq(site.source, SITE_CLOCK_MEDIAN);
    cr_assert_eq(site.offset_ns, NOW_NS);
    cr_assert_eq(site.passed_ns, 0);
}

Test(site_clock, a_majority_overrules_what_one_node_has_persisted)
{
    site_clock_init(&site, 3, 0, NOW_NS + 9000 * HOUR_NS, 0);
    site_clock_receive(&site, 1, NOW_NS, true, 0, 0);
    site_clock_receive(&site, 2, NOW_NS, true, 0, 0);
    site_clock_update(&site, NOW_NS, false, 0);
    cr_assert_eq(site.written_ns, NOW_NS);
}

Test(site_clock, a_confirmation_holds_until_the_clock_jumps)
{
    site_clock_init(&site, 1, 0, NOW_NS + HOUR_NS, 0);
    site_clock_update(&site, NOW_NS, false, 0);
    cr_assert_eq(site.source, SITE_CLOCK_UNKNOWN);
    site.confirmed = true;
    site_clock_update(&site, NOW_NS + 1, false, 1);
    cr_assert_eq(site.passed_ns, NOW_NS + 1);
    site_clock_update(&site, NOW_NS + HOUR_NS, false, 2);
    cr_assert_eq(site.passed_ns, NOW_NS + 2);
}

Test(site_clock, no_time_overflows)
{
    site_clock_init(&site, 3, 0, INT64_MAX, 1);
    site_clock_receive(&site, 1, INT64_MAX, true, INT64_MIN, 1);
    site_clock_receive(&site, 1, INT64_MAX, true, 1, 1);
    site_clock_receive(&site, 2, INT64_MIN, true, 1, 1);
    site_clock_update(&site, INT64_MIN, false, 1);
    cr_assert_eq(site.source, SITE_CLOCK_UNKNOWN);
}

Test(site_clock, only_polled_clocks_count_and_ours_need_not_be_one)
{
    site_clock_init(&site, SITE_CLOCK_NODES_MAX, 0, 0, 0);
    site_clock_poll(&site, UINT64_C(1) << 32 | 1 << 5 | 1 << 4);
    for (uint32_t slot = 1; slot <= 4; slot++)
        site_clock_receive(&site, slot, NOW_NS + (slot == 4 ? 0 : HOUR_NS), true, 0, 0);
    site_clock_update(&site, NOW_NS + HOUR_NS, true, 0);
    cr_assert_eq(site.source, SITE_CLOCK_UNHEARD);
    site_clock_receive(&site, 32, NOW_NS, true, 0, 0);
    site_clock_update(&site, NOW_NS + HOUR_NS, true, 0);
    cr_assert_eq(site.source, SITE_CLOCK_AGREED);
    cr_assert_eq(site.passed_ns, NOW_NS);
}

Test(site_clock, a_site_of_one_keeps_its_time_when_a_node_with_a_wrong_clock_joins)
{
    site_clock_init(&site, 3, 2, NOW_NS, 0);
    site_clock_poll(&site, 1 << 2);
    site_clock_update(&site, NOW_NS, true, 0);
    cr_assert_eq(site.source, SITE_CLOCK_OWN);
    site_clock_poll(&site, 1 << 2 | 1 << 0);
    site_clock_receive(&site, 0, NOW_NS + HOUR_NS, true, 0, 0);
    site_clock_update(&site, NOW_NS, true, 0);
    cr_assert_eq(site.source, SITE_CLOCK_COUNTED);
    cr_assert_eq(site.offset_ns, NOW_NS);
    cr_assert_eq(site.passed_ns, 0);
}

Test(site_clock, the_clock_of_a_sole_other_voter_must_agree_with_ours)
{
    site_clock_init(&site, 2, 1, NOW_NS, 0);
    site_clock_poll(&site, 1 << 0);
    site_clock_receive(&site, 0, NOW_NS + HOUR_NS, true, 0, 0);
    site_clock_update(&site, NOW_NS, true, 0);
    cr_assert_eq(site.passed_ns, 0);
    site_clock_update(&site, NOW_NS + HOUR_NS, true, 0);
    cr_assert_eq(site.passed_ns, NOW_NS + HOUR_NS);
}

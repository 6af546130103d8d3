#include "node/site/config/config_roster.h"

#include <criterion/criterion.h>
#include <stdio.h>

static struct config_roster roster;

static void report(uint64_t process, const char *host, uint32_t sources, const char *example,
                   uint64_t now_s)
{
    struct gateway_report sent = {process, true, sources, .database = "plant"};

    (void)snprintf(sent.host, sizeof sent.host, "%s", host);
    (void)snprintf(sent.example, sizeof sent.example, "%s", example);
    config_roster_note(&roster, &sent, now_s * 1000);
}

/* Returns the sum of the processes that count as stopped. */
static uint64_t stopped(uint64_t now_s)
{
    uint64_t sum = 0;

    config_roster_sweep(&roster, now_s * 1000);
    for (uint32_t i = 0; i < roster.count; i++)
        sum += config_roster_is_silent(&roster.all[i], now_s * 1000) ? roster.all[i].process : 0;
    return sum;
}

static void start(void)
{
    report(1, "a", 7, "bus x", 100);
    report(1, "a", 7, "bus x", 1000);
}

TestSuite(config_roster, .init = start);

Test(config_roster, a_silent_gateway_is_missed_for_a_day)
{
    cr_assert_eq(stopped(1009), 0);
    cr_assert_eq(stopped(1010), 1);
    cr_assert_eq(stopped(1000 + 86399), 1);
    cr_assert_eq(stopped(1000 + 86400), 0);
}

Test(config_roster, a_gateway_that_gives_up_its_sources_is_not_missed)
{
    config_roster_note(&roster, &(struct gateway_report){.process = 1}, 1002000);
    cr_assert_eq(stopped(2000), 0);
}

Test(config_roster, a_standby_stands_in_until_it_stops_too)
{
    report(2, "b", 7, "bus x", 50);
    report(2, "b", 7, "bus x", 1010);
    cr_assert_eq(stopped(1010), 0);
    cr_assert_eq(stopped(1020), 2);
}

Test(config_roster, two_that_stop_together_are_missed_once)
{
    report(2, "b", 7, "bus x", 1000);
    cr_assert_eq(stopped(1010), 1);
}

Test(config_roster, a_restart_with_other_sources_replaces_it)
{
    report(2, "a", 8, "bus y", 1005);
    cr_assert_eq(stopped(1010), 0);
}

Test(config_roster, a_new_container_with_other_sources_replaces_it)
{
    report(2, "b", 8, "bus x", 990);
    report(2, "b", 8, "bus x", 1010);
    cr_assert_eq(stopped(1010), 0);
}

Test(config_roster, neighbors_with_other_sources_do_not_hide_it)
{
    report(2, "a", 8, "bus y", 500);
    report(4, "b", 9, "bus x", 500);
    report(2, "a", 8, "bus y", 1010);
    report(4, "b", 9, "bus x", 1010);
    report(8, "c", 10, "bus z", 1010);
    cr_assert_eq(stopped(1010), 1);
}

Test(config_roster, the_restart_of_a_neighbor_does_not_hide_it)
{
    report(2, "a", 8, "bus y", 500);
    report(2, "a", 8, "bus y", 1004);
    report(4, "a", 8, "bus y", 1005);
    for (uint64_t now_s = 1010; now_s < 1030; now_s++) {
        report(4, "a", 8, "bus y", now_s);
        cr_assert_eq(stopped(now_s), 1);
    }
}

Test(config_roster, a_new_gateway_replaces_only_the_likeliest_one)
{
    report(2, "a", 8, "bus y", 1000);
    report(4, "a", 9, "bus x", 1005);
    for (uint64_t now_s = 1010; now_s < 1013; now_s++) {
        report(4, "a", 9, "bus x", now_s);
        cr_assert_eq(stopped(now_s), 2);
    }
}

Test(config_roster, a_full_roster_drops_the_longest_silent)
{
    for (uint32_t i = 0; i < CONFIG_ROSTER_MAX; i++)
        report(2 + i, "b", 8, "bus y", 1010);
    cr_assert_eq(roster.count, CONFIG_ROSTER_MAX);
    cr_assert_eq(stopped(1010), 0);
}

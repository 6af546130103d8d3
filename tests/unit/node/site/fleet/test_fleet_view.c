/* The pages of a fleet, and its silent sites as problems. */
#include <stdlib.h>
#include <string.h>

#include "node/site/fleet/fleet_view.h"
#include "tests/unit/node/site/fleet/fleet_rig.h"

TestSuite(fleet_view, .fini = finish);

static json_t *page_after(uint64_t after)
{
    struct bytes text = {0};
    json_t *page;

    fleet_view_put_page(&table, after, now_ms, &text);
    cr_assert_lt(text.size, FLEET_VIEW_PAGE_BYTES + 4 * FLEET_SUMMARY_MAX);
    page = json_loadb((const char *)text.data, text.size, 0, NULL);
    cr_assert_not_null(page);
    bytes_fini(&text);
    return page;
}

static void report(uint64_t id, struct slice cause, uint32_t count)
{
    struct fleet_summary summary = {.version = cause, .count = count};
    struct bytes bytes = {0};

    for (uint32_t i = 0; i < count; i++)
        summary.problems[i] = (struct fleet_problem){.kind = cause, .cause = cause};
    fleet_wire_put_summary(&summary, FLEET_SUMMARY_MAX, &bytes);
    note(id, FLEET_REPORTED, bytes_text(&bytes));
    bytes_fini(&bytes);
}

Test(fleet_view, a_text_loses_what_controls_a_terminal_and_stays_text)
{
    static const char text[] = "<b>\"\\\x1b[2J\n\0\x7f\xc2\x9b\xff\xe2\x80\xae\xc3\xa4\xe2\x82";
    json_t *page, *site;

    add_source(1);
    fail_over();
    report(1, (struct slice){text, sizeof text - 1}, 1);
    page = page_after(0);
    site = json_array_get(json_object_get(page, "sites"), 0);
    cr_assert_str_eq(problem_string(json_array_get(json_object_get(site, "problems"), 0), "cause"),
                     "<b>\"\\?[2J??????\xc3\xa4??");
    cr_assert_str_eq(problem_string(site, "site"), "ship-1");
    cr_assert_str_eq(problem_string(site, "state"), "connected");
    cr_assert_eq(problem_integer(site, "lag_s"), 7);
    json_decref(page);
}

Test(fleet_view, the_pages_are_bounded_and_have_each_site_once)
{
    enum { SITES = 200 };
    char quotes[FLEET_CAUSE_MAX];
    uint64_t after = 0, expected = 1;
    uint32_t pages = 0;

    memset(quotes, '"', sizeof quotes);
    for (uint32_t id = 1; id <= SITES; id++)
        add_source(id);
    fail_over();
    for (uint32_t id = 1; id <= SITES; id++)
        report(id, (struct slice){quotes, sizeof quotes}, FLEET_PROBLEMS_MAX);
    do {
        json_t *page = page_after(after), *sites = json_object_get(page, "sites");

        for (size_t at = 0; at < json_array_size(sites); at++) {
            const json_t *site = json_array_get(sites, at);

            cr_assert_eq(strtoull(problem_string(site, "id"), NULL, 16), expected++);
            cr_assert_eq((int64_t)json_array_size(json_object_get(site, "problems")) +
                             problem_integer(site, "problems_omitted"),
                         FLEET_PROBLEMS_MAX);
        }
        after = strtoull(problem_string(page, "next"), NULL, 16);
        pages++;
        json_decref(page);
    } while (after != 0);
    cr_assert(expected == SITES + 1 && pages > 3);
}

Test(fleet_view, names_the_sites_that_fell_silent_last_and_counts_the_others)
{
    json_t *list = json_array(), *first;

    for (uint32_t id = 1; id <= 100; id++)
        add_source(id);
    fail_over();
    for (uint32_t connected = 100; connected > 0; connected--)
        run(1, 1, connected);
    run(HOUR_S, 10, 0);
    fleet_view_add_findings(&table, list);
    first = json_array_get(list, 0);
    cr_assert_eq(json_array_size(list), FLEET_VIEW_SILENT_MAX + 1);
    cr_assert_not_null(strstr(problem_string(first, "cause"), "site ship-1 is silent"));
    cr_assert_str_eq(problem_string(first, "subject"), "source 0000000000000001");
    cr_assert(problem_flag(first, "private") && problem_fails(first));
    cr_assert_eq(problem_integer(json_array_get(list, FLEET_VIEW_SILENT_MAX), "count"),
                 100 - FLEET_VIEW_SILENT_MAX);
    json_decref(list);
}

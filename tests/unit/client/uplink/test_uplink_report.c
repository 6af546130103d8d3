/* What an uplink discloses of its site, and what that costs its link. */
#include <criterion/criterion.h>
#include <string.h>

#include "client/common/monitoring/problem.h"
#include "client/uplink/uplink_report.h"

enum { DAY_MS = 86400 * 1000 };

static struct uplink_config config = {.target = {.name = "hq", .database = "plant"}};
static struct uplink_report state;
static json_t *status;
static struct bytes sent;
static struct fleet_report report;
static struct fleet_summary summary;
static uint64_t now_ms = 1;

static void set_status(double lag_s)
{
    json_decref(status);
    status = json_pack("{s:s, s:[], s:[{s:s, s:s, s:f}]}", "version", "0.11.0", "problems",
                       "uplinks", "name", "hq", "database", "plant", "lag_s", lag_s);
}

static void add(enum problem_kind kind, const char *database, const char *subject, uint64_t number)
{
    cr_assert_not_null(problem_add(
        json_object_get(status, "problems"),
        (struct problem){.kind = kind, .database = database, .subject = subject, .remedy = subject},
        "%s for %200u s", subject, (unsigned)number));
}

/* Returns the bytes that the link has carried. */
static size_t poll_status(void)
{
    now_ms += UPLINK_REPORT_POLL_MS;
    bytes_clear(&sent);
    if (!uplink_report_next(&state, &config, "plant", status, now_ms, &sent))
        return 0;
    cr_assert_eq(fleet_wire_get_report(bytes_text(&sent), &report), ERR_OK);
    if (report.summary.size > 0)
        cr_assert_eq(fleet_wire_get_summary(report.summary, &summary), ERR_OK);
    return sent.size + UPLINK_REPORT_OVERHEAD;
}

static bool discloses(const char *text)
{
    return memmem(sent.data, sent.size, text, strlen(text)) != NULL;
}

static void finish(void)
{
    json_decref(status);
    bytes_fini(&sent);
}

TestSuite(uplink_report, .fini = finish);

Test(uplink_report, carries_no_text_about_what_the_uplink_does_not_send)
{
    static const char *tables[] = {"pump"};

    set_status(0);
    add(PROBLEM_DISK, "", "the disk", 1);
    add(PROBLEM_FLOW_WARNING, "plant", "uplink hq", 1);
    add(PROBLEM_FLOW_LOSS, "plant", "rollup recipes", 1);
    add(PROBLEM_FLOW_LOSS, "payroll", "opcua secret", 1);
    add(PROBLEM_FLOW_WARNING, "payroll", "uplink hq", 777);
    add(PROBLEM_FLOW_LOSS, "plant/raw", "rollup secret", 1);
    add(PROBLEM_LIMIT, "", "quota secret", 1);
    add(PROBLEM_SITE_SILENT, "", "source secret", 1);
    cr_assert_gt(poll_status(), 0);
    cr_assert(discloses("the disk") && discloses("uplink hq") && discloses("recipes"));
    cr_assert_not(discloses("secret") || discloses("payroll") || discloses("777"));
    cr_assert(summary.count == 8 && slice_is(summary.problems[3].kind, "flow_loss"));

    config.tables = tables;
    config.table_count = 1;
    uplink_report_reset(&state);
    cr_assert_gt(poll_status(), 0);
    cr_assert(discloses("the disk") && discloses("uplink hq"));
    cr_assert_not(discloses("recipes") || discloses("secret") || discloses("777"));
}

Test(uplink_report, a_healthy_site_reports_once_and_a_lasting_problem_hourly)
{
    uint32_t reports = 0;

    for (uint32_t i = 0; i < 1000; i++) {
        set_status(i % 4);
        reports += poll_status() > 0;
    }
    cr_assert_eq(reports, 1);
    for (uint64_t end_ms = now_ms + DAY_MS; now_ms < end_ms;) {
        set_status(0);
        add(PROBLEM_DISK, "", "disk", now_ms);
        reports += poll_status() > 0;
    }
    cr_assert_eq(reports, 1 + 24);
    set_status(600);
    cr_assert_gt(poll_status(), 0);
    cr_assert(report.lag_s == 600 && summary.count == 0);
}

Test(uplink_report, restless_problems_and_a_breaking_link_stay_within_the_budget)
{
    size_t total = 0;

    for (uint32_t i = 0; i < 360; i++) {
        set_status(i % 2 * 1000);
        for (uint32_t k = 0; k < 40 + i % 2; k++)
            add(PROBLEM_DISK, "", "disk", k);
        uplink_report_reset(&state);
        total += poll_status();
    }
    cr_assert_leq(total, UPLINK_REPORT_BURST + 3600 * UPLINK_REPORT_BYTES_PER_S);
    cr_assert_gt(total, UPLINK_REPORT_BURST);
    cr_assert_geq(summary.count + summary.omitted, 40);
}

Test(uplink_report, a_restless_lag_leaves_budget_for_a_problem_that_fits_the_cap)
{
    config.target.bytes_per_second = 100;
    for (uint32_t i = 0; i < 1000; i++) {
        set_status(i % 2 * 1000);
        (void)poll_status();
    }
    for (uint32_t k = 0; k < 10; k++)
        add(PROBLEM_DISK, "", "disk", k);
    cr_assert_gt(poll_status(), 0);
    cr_assert(report.summary.size <= 512 && summary.count + summary.omitted == 10);
}

Test(uplink_report, a_site_that_cannot_be_read_does_not_look_healthy)
{
    cr_assert_gt(poll_status(), 0);
    cr_assert(summary.count == 1 && discloses("cannot read"));
}

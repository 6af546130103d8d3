/*
 * The verdict, against a site that stands in for libmillrace: rows that arrive while it is read are
 * no fault, and hide none.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "loadgen/run.h"
#include "storage/base/clk.h"

enum { SENT = 100, ACKNOWLEDGED = 50 };

static struct run_writer writer = {.sent = SENT};
static struct run run = {
    .plan = {.workload = WORKLOAD_ROWS, .series = 1, .fields = 1, .writers = 1},
    .slots = SENT,
    .writers = &writer};

static struct site {
    unsigned stored;         /* It has the rows below this number. */
    unsigned twice;          /* So many were applied twice, or are another client's. */
    unsigned returned_twice; /* A scan returns so many of its rows again. */
    unsigned arrivals;       /* After each of so many scans five more rows arrive. */
    unsigned silences;       /* No node responds to this many requests for the status. */
    const char *other;       /* It lists another one of these: "databases", "tables", or NULL. */
    bool hides_lists;
} site;
static bool is_listing; /* The last query was for a list. */
static unsigned returned;

/* The rows of one independent device, which a scan returns. */
static const struct device_row {
    uint64_t after_ms;
    int64_t moved_ns, value_error;
} * scanned;

enum millrace_code millrace_scan(struct millrace *m, const struct millrace_query *query,
                                 millrace_part_cb on_part, void *ctx)
{
    (void)m, (void)query;
    is_listing = false;
    returned = site.stored + site.returned_twice;
    if (site.arrivals > 0) {
        site.arrivals--;
        site.stored += 5;
    }
    cr_assert_eq(on_part(ctx, NULL), 0);
    return MILLRACE_OK;
}

enum millrace_code millrace_status(struct millrace *m, int all, char **ret_json)
{
    (void)m, (void)all;
    if (site.silences > 0) {
        site.silences--;
        *ret_json = strdup("{\"nodes\": [], \"unreachable\": [1]}");
        return MILLRACE_OK;
    }
    cr_assert_gt(asprintf(ret_json,
                          "{\"nodes\": [{\"shards\": [{\"ready\": true, \"rows\": %u}]}]}",
                          site.stored + site.twice),
                 0);
    return MILLRACE_OK;
}

enum millrace_code millrace_query(struct millrace *m, const struct millrace_query *query,
                                  struct millrace_result **ret_result)
{
    (void)m, (void)ret_result;
    cr_assert_not_null(query->about);
    is_listing = true;
    returned = site.other != NULL && strcmp(site.other, query->about) == 0 ? 4 : 3;
    return site.hides_lists ? MILLRACE_DENIED : MILLRACE_OK;
}

const char *millrace_last_error(const struct millrace *m)
{
    (void)m;
    return "";
}

void millrace_result_free(struct millrace_result *result)
{
    (void)result;
}

size_t millrace_result_rows(const struct millrace_result *result)
{
    (void)result;
    return returned;
}

size_t millrace_result_columns(const struct millrace_result *result)
{
    (void)result;
    return 3;
}

const char *millrace_result_name(const struct millrace_result *result, size_t column)
{
    (void)result;
    if (scanned != NULL)
        return (const char *[]){"time", "topic", "temp"}[column];
    return (const char *[]){"time", "device", "value"}[column];
}

enum millrace_kind millrace_result_kind(const struct millrace_result *result, size_t column)
{
    (void)result;
    return (enum millrace_kind)(MILLRACE_TIME + column);
}

int millrace_result_get(const struct millrace_result *result, size_t row, size_t column,
                        struct millrace_value *ret_value)
{
    static const char *const names[] = {"_millrace_audit", "own", "own", "other"};
    struct device_row own = scanned != NULL ? scanned[row] : (struct device_row){0};
    uint64_t number = scanned != NULL ? workload_device_row(0, own.after_ms)
                                      : row % (returned - site.returned_twice);
    int64_t value = workload_value(&run.workload, 0, number, 0) + own.value_error;
    const struct millrace_value values[] = {
        millrace_int("time", workload_time(&run.workload, 0, number) + own.moved_ns),
        millrace_string("device", scanned != NULL ? "load_devices/d0" : "d0"),
        millrace_double("value", (double)value / 100)};

    (void)result;
    *ret_value = is_listing ? millrace_string("name", names[row]) : values[column];
    return 1;
}

static void expect(struct site given, uint64_t lost, uint64_t doubled, uint64_t surplus)
{
    struct run_verdict verdict;

    site = given;
    workload_init(&run.workload, &run.plan, 1000);
    cr_assert_eq(ledger_reserve(&writer.ledger, SENT), ERR_OK);
    for (uint64_t row = 0; row < ACKNOWLEDGED; row++)
        ledger_acknowledge(&writer.ledger, row);
    cr_assert(verify_run(&run, &verdict));
    cr_assert_eq(verdict.lost, lost, "%s", verdict.first);
    cr_assert_eq(verdict.doubled, doubled, "%s", verdict.first);
    cr_assert_eq(verdict.surplus, surplus);
    cr_assert_eq(verdict.first[0] != '\0', lost + doubled > 0, "%s", verdict.first);
    cr_assert_eq(verdict.invented, 0);
    ledger_fini(&writer.ledger);
}

Test(verify, rows_that_arrive_meanwhile_are_not_doubled)
{
    expect((struct site){.stored = ACKNOWLEDGED, .arrivals = 9}, 0, 0, 0);
}

Test(verify, a_row_that_is_returned_twice_is_a_fault_also_beside_another_client)
{
    expect(
        (struct site){.stored = ACKNOWLEDGED, .twice = 7, .returned_twice = 2, .other = "tables"},
        0, 2, 0);
}

Test(verify, rows_that_another_table_may_hold_are_only_noted)
{
    expect((struct site){.stored = ACKNOWLEDGED, .twice = 3, .other = "databases"}, 0, 0, 3);
    expect((struct site){.stored = ACKNOWLEDGED, .twice = 3, .other = "tables"}, 0, 0, 3);
    expect((struct site){.stored = ACKNOWLEDGED, .twice = 3, .hides_lists = true}, 0, 0, 3);
}

Test(verify, finds_a_doubled_row_among_those_that_arrive)
{
    expect((struct site){.stored = ACKNOWLEDGED, .twice = 1, .arrivals = 1}, 0, 1, 0);
}

Test(verify, only_a_message_that_was_sent_again_may_be_applied_again)
{
    writer.messages.sent_again = 3;
    expect((struct site){.stored = ACKNOWLEDGED, .twice = 4}, 0, 1, 0);
}

Test(verify, an_acknowledged_row_that_arrives_meanwhile_was_lost)
{
    expect((struct site){.stored = ACKNOWLEDGED - 2, .arrivals = 1}, 2, 0, 0);
}

Test(verify, says_that_no_node_responds)
{
    struct run_verdict verdict;

    site.silences = 1;
    workload_init(&run.workload, &run.plan, 1000);
    cr_assert_not(verify_run(&run, &verdict));
    cr_assert_not_null(strstr(verdict.first, "no node responds"), "%s", verdict.first);
}

/* ---- Independent devices ---- */

static void prepare_device(const struct device_row *rows, unsigned count)
{
    run.plan.workload = WORKLOAD_DEVICES;
    run.plan.protocol = PLAN_MQTT;
    workload_init(&run.workload, &run.plan, 0);
    scanned = rows;
    site.stored = count;
    cr_assert(verify_prepare(&run));
}

Test(verify, devices_begin_after_the_rows_of_an_earlier_run)
{
    static const struct device_row rows[] = {{7, 0, 0}};

    prepare_device(rows, 1);
    cr_assert_eq(run.workload.start_ns, 9 * NS_PER_MS);
    census_fini(&run.census);
}

Test(verify, finds_each_fault_among_the_rows_of_a_device)
{
    /* Row 1 has a copy, 2 is missing, 3 is changed, 4 is moved, and 6 was never sent. */
    static const struct device_row rows[] = {{0, 0, 0},    {1, 0, 0}, {1, 1234, 0}, {3, 0, 1},
                                             {4, 1234, 0}, {5, 0, 0}, {6, 0, 0}};
    struct run_verdict verdict;

    prepare_device(rows, 0);
    for (int64_t ms = 0; ms <= 5; ms++) {
        census_send(&run.census, 0, run.workload.start_ns + ms * NS_PER_MS);
        census_acknowledge(&run.census, 0, run.workload.start_ns + ms * NS_PER_MS);
    }
    site.stored = sizeof rows / sizeof *rows;
    cr_assert(verify_run(&run, &verdict));
    cr_assert_eq(verdict.read, 4);
    cr_assert_eq(verdict.doubled, 1);
    cr_assert_eq(verdict.lost, 2);
    cr_assert_eq(verdict.invented, 3);
    census_fini(&run.census);
}

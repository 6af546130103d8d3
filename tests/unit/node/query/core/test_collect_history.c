/* An increase in a continuous query, after the readings before its windows have been removed. */
#include "node/rollups/compute/influxql_round.h"
#include "tests/support/influxql_rig.h"

static void open_with_meters(void)
{
    influxql_rig_open();
    influxql_rig_write("long", "");
    influxql_rig_write("d", "m,id=a v=100 0\nm,id=a v=110 100\nm,id=a v=150 500\n"
                            "m,id=b v=1 0\nm,id=b v=2 400\nm,id=b v=4 510");
    query_rig_seal(rig); /* A round would otherwise read these rows again with later ones. */
}

TestSuite(collect_history, .init = open_with_meters, .fini = influxql_rig_close);

/* Run rounds until there is no backlog. Returns how many windows the query has lost so far. */
static uint64_t settle(void)
{
    struct influxql_round_report report;

    do {
        struct influxql_round_request request = {.source = slice_from_text("d"), .epoch = 1};
        struct bytes out = {0};
        struct job *job;

        cr_assert_eq(influxql_round_new(&request, &job), ERR_OK);
        cr_assert_eq(query_rig_run(rig, job, 1000, &out), ERR_OK);
        cr_assert_eq(out.size, sizeof(struct influxql_round_outcome) + sizeof report);
        memcpy(&report, out.data + sizeof(struct influxql_round_outcome), sizeof report);
        bytes_fini(&out);
        cr_assert_eq(report.error.code, ERR_OK, "%s", report.error.detail);
    } while (!report.is_complete);
    return report.lost.count;
}

static void roll_up(const char *groups)
{
    cr_assert_null(strstr(influxql_rig_run("CREATE CONTINUOUS QUERY q ON d BEGIN SELECT count(v), "
                                           "increase(v) AS i INTO long..h FROM m GROUP BY "
                                           "time(100ns)%s END",
                                           groups),
                          "error"));
    cr_assert_eq(settle(), 0);
}

static void expire(void)
{
    for (uint32_t shard = 0; shard < 3; shard++)
        query_rig_cut(rig, shard, "d", 300, false);
}

#define LATEST "SELECT i FROM long..h WHERE time >= 500 GROUP BY *"

Test(collect_history, a_window_keeps_its_result_when_its_previous_reading_has_expired)
{
    roll_up(", *");
    expire();
    influxql_rig_write("d", "m,id=b v=7 520");
    cr_expect_eq(settle(), 1);
    influxql_rig_expect(LATEST, "[500,40.0] [500,5.0]");
}

Test(collect_history, a_window_keeps_its_result_when_its_previous_reading_was_pruned)
{
    roll_up(", *");
    influxql_rig_expect("DELETE WHERE time < 300ns", "");
    (void)settle();
    influxql_rig_write("d", "m,id=b v=7 520");
    cr_expect_gt(settle(), 0);
    influxql_rig_expect(LATEST, "[500,40.0] [500,5.0]");
}

Test(collect_history, a_new_meter_loses_nothing_even_if_it_began_with_zeros)
{
    roll_up(", *");
    expire();
    influxql_rig_write("d", "m,id=c v=0 600");
    query_rig_seal(rig);
    cr_expect_eq(settle(), 0);
    influxql_rig_write("d", "m,id=c v=7 700\nm,id=c v=9 710");
    cr_expect_eq(settle(), 0);
    influxql_rig_expect(LATEST, "[500,40.0] [500,2.0] [600,0.0],[700,9.0]");
}

Test(collect_history, a_change_revises_the_windows_that_it_decides)
{
    const char *steps = "SELECT i FROM long..h WHERE id = 'c'";

    roll_up(", *");
    influxql_rig_write("d", "m,id=c v=9000 600\nm,id=c v=9002 700\nm,id=c v=3 800");
    query_rig_seal(rig);
    cr_expect_eq(settle(), 0);
    influxql_rig_expect(steps, "[600,0.0],[700,2.0],[800,3.0]");
    influxql_rig_write("d", "m,id=c v=4 900\nm,id=c v=9007 1000");
    query_rig_seal(rig);
    cr_expect_eq(settle(), 0);
    influxql_rig_expect(steps, "[600,0.0],[700,2.0],[800,0.0],[900,0.0],[1000,5.0]");
    influxql_rig_write("d", "m,id=c v=9003 710");
    cr_expect_eq(settle(), 0);
    influxql_rig_expect(steps, "[600,0.0],[700,3.0],[800,0.0],[900,0.0],[1000,4.0]");
}

Test(collect_history, a_meter_may_join_a_group)
{
    roll_up("");
    expire();
    influxql_rig_write("d", "m,id=c v=7 600\nm,id=c v=9 610");
    cr_expect_eq(settle(), 0);
    influxql_rig_expect(LATEST, "[500,42.0],[600,2.0]");
}

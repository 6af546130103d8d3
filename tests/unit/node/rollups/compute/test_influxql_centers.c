/*
 * What a statement says about the rows that centers keep, on real stores (query_rig.h).
 */
#include <stdio.h>

#include "client/common/protocol/frame.h"
#include "tests/support/centers_rig.h"

#define FINISH "to finish, run at the center of uplink \"hq\": "
#define DELETE "millrace query \"DELETE FROM fleet.."

static struct query_rig *rig;
static struct uplink_destination fleet;

static void open_rig(void)
{
    rig = query_rig_new(2);
    fleet = centers_fleet();
    query_rig_write(rig, "raw",
                    slice_from_text("t,id=1 v=1i 1000000000\nt,id=1 v=1i 500000000000\n"
                                    "t,id=2 v=1i 500000000000\nu v=1i 500000000000"));
}

static void close_rig(void)
{
    query_rig_free(rig);
}

TestSuite(influxql_centers, .init = open_rig, .fini = close_rig);

static const char *run(const char *text)
{
    return centers_run(rig, "raw", text, NULL);
}

static void expect(const char *response, const char *part, bool is_there)
{
    cr_assert_eq(strstr(response, part) != NULL, is_there, "%s in %s", part, response);
}

Test(influxql_centers, the_center_keeps_what_any_shard_has_lost_and_the_command_takes_only_that)
{
    centers_add_uplink(rig, "raw", true, &fleet);
    cr_assert_str_eq(run("DROP MEASUREMENT u"),
                     "uplink \"hq\" forwards this delete to its center; the center keeps only rows "
                     "that this site lacks or has with other values\n");
    query_rig_cut(rig, 0, "raw", 60 * NS_PER_S, false);
    query_rig_cut(rig, 1, "raw", 120 * NS_PER_S, false);
    cr_assert_str_eq(run("DROP SERIES WHERE id = '1'"),
                     "uplink \"hq\" forwards this delete to its center, but the center keeps any "
                     "rows before 1970-01-01T00:02:00Z that this site no longer has\n" FINISH DELETE
                     "/.*/ WHERE site::tag = '7' AND id::tag = '1' AND "
                     "time < '1970-01-01T00:02:00Z'\"\n");
    expect(run("DELETE FROM t WHERE time >= now() - 15m AND time <= now() - 890s"),
           "time >= '1970-01-01T00:01:40Z' AND time < '1970-01-01T00:01:50.000000001Z'\"\n", true);
    expect(run("DELETE FROM t WHERE time >= now() - 880s"), "millrace", false);
    expect(run("EXPLAIN DELETE FROM t WHERE time >= now() - 880s"), "hq\nfleet\nsite=7\nnone\n",
           true);
}

Test(influxql_centers, a_table_that_only_the_center_has_is_reported_too)
{
    fleet.guarded_ns = 60 * NS_PER_S;
    centers_add_uplink(rig, "raw", true, &fleet);
    expect(run("DELETE FROM gone WHERE s != 'ok'"),
           "gone WHERE site::tag = '\\''7'\\'' AND s != ", true);
    expect(run("EXPLAIN DROP MEASUREMENT gone"),
           "older\n" DELETE "gone WHERE site::tag = '7' AND time < '1970-01-01T00:01:00Z'\"\n",
           true);
}

Test(influxql_centers, an_uplink_that_ignores_the_statement_leaves_all_rows)
{
    centers_add_uplink(rig, "raw", false, &fleet);
    expect(run("DROP SERIES FROM t WHERE id = '1'"),
           "uplink \"hq\" ignores deletes, so the center keeps all of these rows\n" FINISH DELETE
           "t WHERE site::tag = '7' AND id::tag = '1'\"\n",
           true);
    centers_add_uplink(rig, "raw", true, NULL);
    expect(run("EXPLAIN DROP DATABASE raw"), "does not forward a drop", true);
    expect(run("EXPLAIN DROP RETENTION POLICY autogen ON raw"),
           "all\n" DELETE "/.*/ WHERE site::tag = '7'\"\n", true);
}

Test(influxql_centers, rows_that_are_meant_to_stay_at_the_center_get_no_command)
{
    static const char *const statements[] = {"DELETE WHERE time < now() - 1m",
                                             "DELETE LOCAL FROM t WHERE id = '1'"};

    centers_add_uplink(rig, "raw", true, &fleet);
    for (size_t i = 0; i < 2; i++) {
        const char *response = run(statements[i]);

        expect(response, "the center of uplink \"hq\" keeps the rows that it has received", true);
        expect(response, "millrace", false);
    }
    expect(run("EXPLAIN ALTER RETENTION POLICY autogen ON raw DURATION 1h"), "center", false);
}

Test(influxql_centers, no_command_is_given_unless_it_takes_only_the_rows_of_this_uplink)
{
    centers_add_uplink(rig, "raw", false, NULL);
    expect(run("EXPLAIN DROP MEASUREMENT t"), "rows; repeat the delete there, with the site's tag",
           true);
    fleet.tag.size = 0;
    centers_add_uplink(rig, "raw", false, &fleet);
    expect(run("EXPLAIN DROP MEASUREMENT t"), "the uplink adds no tag", true);
    expect(run("EXPLAIN DROP MEASUREMENT t"), "millrace", false);
    fleet = centers_fleet();
    fleet.is_site = false;
    centers_add_uplink(rig, "raw", false, &fleet);
    expect(run("EXPLAIN DROP MEASUREMENT t"), "not a Millrace site", true);
    fleet = centers_fleet();
    fleet.tables = slice_from_text("\1t\2tt\1w");
    centers_add_uplink(rig, "raw", false, &fleet);
    expect(run("EXPLAIN DELETE FROM /t|u/"), DELETE "t, fleet..tt WHERE", true);
    expect(run("EXPLAIN DROP SERIES WHERE id = '1'"), DELETE "t, fleet..tt, fleet..w WHERE", true);
    expect(run("EXPLAIN DROP MEASUREMENT u"), "center", false);
    query_rig_write(rig, "other", slice_from_text("t v=1i 1"));
    expect(run("EXPLAIN DELETE FROM other..t"), "center", false);
    expect(run("EXPLAIN DELETE FROM other..t, raw..w"), DELETE "w WHERE", true);
}

Test(influxql_centers, a_warning_has_the_whole_command_or_none_of_it)
{
    char text[400];
    bool fitted = false, overflowed = false;

    centers_add_uplink(rig, "raw", false, &fleet);
    for (int size = 120; size < 150; size++) {
        const char *response;

        (void)snprintf(text, sizeof text, "DELETE FROM t WHERE id = '%0*d'", size, 1);
        response = run(text);
        fitted |= strstr(response, FINISH) != NULL;
        overflowed |= strstr(response, FINISH) == NULL;
        expect(response, strstr(response, FINISH) != NULL ? "01'\"\n" : "EXPLAIN of this", true);
    }
    cr_assert(fitted && overflowed);
}

static enum err lose_meta(void *ctx, struct job_env *env, enum job_next request)
{
    (void)ctx;
    return request == JOB_COMMAND && env->command.frame == FRAME_REGISTRY
               ? err_set(ERR_TIMEOUT, "no leader")
               : ERR_OK;
}

Test(influxql_centers, a_failed_check_is_reported_and_does_not_fail_the_delete)
{
    centers_add_uplink(rig, "raw", true, &fleet);
    cr_assert_str_eq(centers_run(rig, "raw", "DROP SERIES WHERE id = '1'", lose_meta),
                     "failed to check which rows the centers of uplinks keep: no leader\n");
    cr_assert_str_eq(run("SHOW TAG VALUES WITH KEY = id"), "id\n2\n");
}

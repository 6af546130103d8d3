/* Increases and integrals in small examples, from the parts of shards and from rows alike. */
#include "client/common/protocol/level.h"
#include "tests/support/influxql_rig.h"

TestSuite(collect_series, .init = influxql_rig_open, .fini = influxql_rig_close);

static void expect(const char *statement, const char *rows)
{
    influxql_rig_expect(statement, rows);
    query_rig_without("rule.summaries");
    influxql_rig_expect(statement, rows);
    query_rig_without(NULL);
}

Test(collect_series, an_increase_survives_restarts_jitter_and_false_zeros)
{
    influxql_rig_write("d", "m,id=restart v=100 1\nm,id=restart v=110 11\nm,id=restart v=4 21\n"
                            "m,id=jitter v=100 1\nm,id=jitter v=90 11\nm,id=jitter v=105 21\n"
                            "m,id=zero v=100 1\nm,id=zero v=0 11\nm,id=zero v=103 21\n"
                            "m,id=stale v=100 1\nm,id=stale v=-999.25 11\nm,id=stale v=107 21");
    expect("SELECT increase(v) FROM m WHERE time < 30 GROUP BY time(10ns), id",
           "[0,0.0],[10,0.0],[20,5.0] [0,0.0],[10,10.0],[20,4.0] [0,0.0],[10,null],[20,7.0] "
           "[0,0.0],[10,0.0],[20,3.0]");
    expect("SELECT increase(v) FROM m", "[0,29.0]");
    expect("SELECT increase(v) FROM m WHERE time >= 20", "[20,19.0]");
}

Test(collect_series, the_readings_around_the_range_decide_a_fall)
{
    influxql_rig_write("d", "m,id=back v=900 1\nm,id=back v=902 2\nm,id=back v=3 3\n"
                            "m,id=back v=4 4\nm,id=back v=907 5\n"
                            "m,id=new v=0 2\nm,id=new v=5 3\nm,id=new v=10 4\n"
                            "m,id=restart v=900 1\nm,id=restart v=902 2\nm,id=restart v=3 3\n"
                            "m,id=restart v=4 4\nm,id=restart v=6 5");
    expect("SELECT increase(v) FROM m WHERE time < 4 GROUP BY id", "[0,2.0] [0,5.0] [0,5.0]");
    expect("SELECT increase(v) FROM m WHERE time = 4 GROUP BY id", "[4,0.0] [4,5.0] [4,1.0]");
    expect("SELECT increase(v) FROM m WHERE time >= 5 GROUP BY id", "[5,5.0] [5,2.0]");
    expect("SELECT increase(v) FROM m WHERE time < 6 AND id = 'restart' GROUP BY run(v < 4)",
           "[1,false,2.0],[3,true,3.0],[4,false,3.0]");
}

Test(collect_series, a_long_dropout_is_read_to_its_ends)
{
    char line[64];

    for (int id = 0; id < 6; id++) {
        for (int at = 0; at < 4000; at += id % 3 == 1 ? 1 : 100) {
            bool is_false = id % 3 == 1 && at > 100 && at < 3900;

            (void)snprintf(line, sizeof line, "m,id=%d v=%d %d", id, is_false ? 7 : 900000 + at,
                           at);
            influxql_rig_write("d", line);
        }
    }
    expect("SELECT increase(v) FROM m WHERE time < 200 GROUP BY id",
           "[0,100.0] [0,100.0] [0,100.0] [0,100.0] [0,100.0] [0,100.0]");
    expect("SELECT increase(v) FROM m WHERE time = 3900 GROUP BY id",
           "[3900,100.0] [3900,3800.0] [3900,100.0] [3900,100.0] [3900,3800.0] [3900,100.0]");
}

Test(collect_series, a_refusal_names_the_series_and_spares_other_times)
{
    influxql_rig_write("d", "m,id=a v=5000 1\nm,id=a v=5001 2\nm,id=a v=40 3\nm,id=a v=41 4");
    influxql_rig_expect_error("SELECT increase(v) FROM m",
                              "of m,id=a cannot tell if the change from 5001 to 40 at 1970-");
    expect("SELECT increase(v) FROM m WHERE time < 3", "[0,1.0]");
}

Test(collect_series, a_small_spike_is_corrected_only_within_its_window)
{
    influxql_rig_write("d", "m v=979 1\nm v=1000 2\nm v=980 3\nm v=981 4\nm v=982 5\nm v=983 6\n"
                            "m v=984 7\nm v=985 8\nm v=986 9\nm v=987 10");
    expect("SELECT increase(v) FROM m WHERE time < 12 GROUP BY time(4ns)",
           "[0,1.0],[4,4.0],[8,3.0]");
    influxql_rig_expect_error("SELECT increase(v) FROM m WHERE time < 12 GROUP BY time(3ns)",
                              "from 979 to 1000");
}

Test(collect_series, a_fall_from_near_the_modulus_is_a_rollover)
{
    influxql_rig_write("d", "m,id=a v=65530i 1\nm,id=a v=0i 2\nm,id=a v=4i 3\n"
                            "m,id=b v=30000i 1\nm,id=b v=4i 2\n"
                            "big v=18446744073709551610u 1\nbig v=4u 2\n"
                            "scaled v=6553.5 1\nscaled v=0.1 2");
    expect("SELECT increase(v, 65536) FROM m GROUP BY id", "[0,10] [0,4]");
    expect("SELECT increase(v, 18446744073709551616.0) FROM big", "[0,10]");
    expect("SELECT increase(v, 6553.6) FROM scaled", "[0,0.2]");
    influxql_rig_expect_error("SELECT increase(v, 1000) FROM m", "not between 0 and the modulus");
    influxql_rig_expect_error("SELECT increase(v, 0.5) FROM m", "must be a whole number");
    influxql_rig_expect_error("SELECT increase(v, 0) FROM m", "such as 65536");
    influxql_rig_expect_error("SELECT increase(v, 1h) FROM m", "such as 65536");
}

Test(collect_series, an_increase_is_exact)
{
    influxql_rig_write("d", "m i=9007199254740993i,u=100u,f=13000.1 1\n"
                            "m i=9007199254740996i,u=99u,f=13000.3 2\n"
                            "over v=1u 1\nover v=18446744073709551615u 2");
    expect("SELECT increase(i), increase(u), increase(f) FROM m", "[0,3,0,0.2]");
    expect("SELECT increase(v) / 9223372036854775808.0 FROM over", "[0,2.0]");
}

Test(collect_series, an_increase_may_drop_its_own_spikes_but_no_other_rows)
{
    influxql_rig_write("d", "m v=10,on=true 1\nm v=9999999 2\nm v=12 3");
    expect("SELECT increase(v) FROM m WHERE v < 1000 AND time >= 3", "[3,2.0]");
    influxql_rig_expect_error("SELECT increase(v) FROM m WHERE \"on\" = true", "GROUP BY run(on)");
    influxql_rig_expect_error("SELECT increase(v) FROM (SELECT v FROM m)", "must read a table");
    influxql_rig_expect_error("SELECT increase(v) FROM m WHERE time < 2 OR time > 5",
                              "a single time range");
}

Test(collect_series, equal_tags_in_two_databases_are_two_series)
{
    influxql_rig_write("d", "m v=10 0\nm v=12 20");
    influxql_rig_write("e", "m v=500 10\nm v=503 30");
    expect("SELECT increase(v), integral(v, 1ns) FROM d..m, e..m", "[0,5.0,10250.0]");
}

Test(collect_series, a_counter_continues_in_its_sibling)
{
    influxql_rig_write("d", "m v=1i 1\nm v_float=2.5 2\nm v=4i 3");
    expect("SELECT increase(v) FROM m WHERE time >= 3", "[3,1.5]");
}

static enum err act_as_level_13(void *summaries, struct job_env *env, enum job_next next)
{
    env->level = LEVEL_OLDEST;
    for (uint32_t i = 0; next == JOB_REQUEST && i < env->request_count; i++)
        *(uint32_t *)summaries += env->requests[i].query.functions.size > 0;
    return ERR_OK;
}

Test(collect_series, shards_of_the_previous_release_send_only_rows)
{
    struct influxql_request request = {
        .text = slice_from_text("SELECT increase(v), integral(v, 1ns) FROM m"),
        .database = slice_from_text("d"),
        .style = {.form = &influxql_text_json, .epoch_ns = 1}};
    uint32_t summaries = 0;
    struct job *job;

    influxql_rig_write("d", "m v=10 0\nm v=12 20");
    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run_with(rig, job, 1000, act_as_level_13, &summaries, responses),
                 ERR_OK);
    bytes_put_u8(responses, 0);
    cr_expect_not_null(strstr((const char *)responses->data, "[[0,2.0,220.0]]"));
    cr_expect_eq(summaries, 0);
}

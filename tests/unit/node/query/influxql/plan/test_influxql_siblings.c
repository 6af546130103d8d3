/* Fields whose values lie partly in siblings such as NAME_float. */
#include "storage/base/rand.h"
#include "tests/support/influxql_rig.h"

static void open_rig(void)
{
    influxql_rig_open();
    influxql_rig_write("d",
                       "rain,at=a mm=1i 1\nrain,at=a mm_float=2.5 2\nrain,at=a mm_float=3.5 3\n"
                       "rain,at=b mm=7i 2\n");
}

TestSuite(influxql_siblings, .init = open_rig, .fini = influxql_rig_close);

/* The table `split` has each value in one of three fields, and `whole` has all in one. */
static void write_pairs(bool are_counters)
{
    for (unsigned i = 0; i < 240; i++) {
        unsigned kind = (unsigned)(rand_mix(i) % 3),
                 value = are_counters ? i : (unsigned)(rand_mix(i + 999) % 20);
        unsigned time = 4 * i + (i > 100 ? 40 : 0);
        char field[32], lines[128];

        (void)snprintf(field, sizeof field,
                       kind == 0   ? "v=%ui"
                       : kind == 1 ? "v_float=%u.5"
                                   : "v_unsigned=%uu",
                       value);
        (void)snprintf(lines, sizeof lines, "split,k=%u %s,n=%ui %u\nwhole,k=%u v=%u%s,n=%ui %u\n",
                       i % 4, field, i, time, i % 4, value, kind == 1 ? ".5" : "", i, time);
        influxql_rig_write("d", lines);
        if (i == 120)
            query_rig_seal(rig);
    }
}

static void compare_tables(const char *before, const char *after)
{
    const char *found = influxql_rig_run("%s split %s", before, after);

    influxql_rig_expect_same(found, influxql_rig_run("%s whole %s", before, after), before);
}

Test(influxql_siblings, every_function_sees_the_values_of_the_siblings)
{
    static const char *const functions[] = {"count(v)",
                                            "sum(v), sum(n)",
                                            "mean(v)",
                                            "min(v), n",
                                            "max(v)",
                                            "first(v)",
                                            "last(v), k",
                                            "spread(v)",
                                            "median(v)",
                                            "mode(v)",
                                            "percentile(v, 90)",
                                            "distinct(v)",
                                            "top(v, 3)",
                                            "count(distinct(v))",
                                            "integral(v, 1ns)",
                                            "time_weighted_mean(v)",
                                            "time_in_state(v, 3, 1ns)"};
    static const char *const clauses[] = {
        "GROUP BY k", "WHERE time >= 300 AND time < 600 GROUP BY time(25ns), k",
        "WHERE time >= 410 AND time < 700 GROUP BY time(10ns), k fill(previous, 1s)"};

    write_pairs(false);
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        char select[64];

        (void)snprintf(select, sizeof select, "SELECT %s FROM", functions[i]);
        for (size_t k = 0; k < sizeof clauses / sizeof *clauses; k++)
            compare_tables(select, clauses[k]);
    }
    compare_tables("SELECT difference(v), moving_average(v, 2) FROM", "GROUP BY k");
    compare_tables("SELECT derivative(max(v)) FROM", "WHERE time >= 100 GROUP BY time(50ns)");
    compare_tables("SELECT v * 2, round(v) FROM", "ORDER BY time DESC LIMIT 9");
    compare_tables("SELECT n FROM", "WHERE v > 9 AND (v != 12.5 OR n < v * v)");
    compare_tables("SELECT sum(x) FROM (SELECT v AS x FROM", ")");
    compare_tables("SELECT sum(v) FROM (SELECT * FROM", ") WHERE v > 3");
    write_pairs(true);
    for (size_t k = 0; k < sizeof clauses / sizeof *clauses; k++)
        compare_tables("SELECT increase(v) FROM", clauses[k]);
}

Test(influxql_siblings, a_statement_can_still_read_the_stored_fields)
{
    influxql_rig_expect("SELECT sum(mm) FROM rain", "[0,14.0]");
    influxql_rig_expect("SELECT sum(mm::field), sum(mm::integer), sum(mm) FROM rain",
                        "[0,8,8,14.0]");
    influxql_rig_expect("SELECT sum(mm) + sum(mm_float) FROM rain", "[0,14.0]");
    influxql_rig_expect("SELECT sum(*) FROM rain", "[0,8,6.0]");
    influxql_rig_expect("SELECT mm FROM rain", "[1,1],[2,7]");
    influxql_rig_expect("SELECT count(mm_float) FROM rain WHERE mm::field > 0", "");
    influxql_rig_expect("SELECT sum(mm::float) FROM rain WHERE mm::float > 0", "[0,14.0]");
}

Test(influxql_siblings, a_sibling_without_selected_values_changes_nothing)
{
    influxql_rig_expect("SELECT sum(mm), exact_sum(mm) FROM rain WHERE at = 'b'", "[0,7,\"7\"]");
    influxql_rig_expect("SELECT sum(mm) FROM rain WHERE time < 2", "[0,1]");
}

Test(influxql_siblings, other_tables_and_policies_are_read_beside_it)
{
    influxql_rig_write("d", "dew mm=1i 1\nfog mm=2i 1\nsnow mm=3i 1\n");
    influxql_rig_write("e", "rain mm=10i 9\n");
    influxql_rig_expect("SELECT sum(mm) FROM /.*/", "[0,1] [0,2] [0,14.0] [0,3]");
    influxql_rig_expect("SELECT sum(mm) FROM d..rain, e..rain", "[0,24.0]");
    influxql_rig_expect("SELECT sum(mm) INTO e..:MEASUREMENT FROM /.*/", "[0,4]");
    influxql_rig_expect("SELECT sum FROM e..rain, e..snow", "[0,14.0] [0,3]");
}

Test(influxql_siblings, a_marker_in_a_sibling_ends_the_value)
{
    influxql_rig_write("d", "rain,at=a mm_float=-999.25 5\n");
    influxql_rig_expect("SELECT time_in_state(mm, 3.5, 1ns) FROM rain "
                        "WHERE at = 'a' AND time >= 0 AND time < 50",
                        "[0,2.0]");
}

Test(influxql_siblings, what_cannot_be_united_is_refused)
{
    influxql_rig_write("d",
                       "twice v=9007199254740992,v_integer=9007199254740993i 1\n"
                       "both v=1i,v_float=1.5 1\nhuge v=9007199254740993i 1\nhuge v_float=1 2\n");
    influxql_rig_expect("SELECT count(v) FROM twice", "[0,1]");
    influxql_rig_expect_error("SELECT sum(v) FROM both", "differs from another in its row");
    influxql_rig_expect_error("SELECT max(v) FROM huge", "would be rounded");
    influxql_rig_expect_error("SELECT exact_sum(mm), last_time(mm) FROM rain", "exact_sum");
    influxql_rig_expect_error("SELECT last_time(mm) FROM rain", "siblings");
}

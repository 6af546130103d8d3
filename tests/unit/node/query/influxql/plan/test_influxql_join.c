/* Arithmetic on aggregates of fields that lie in different tables. */
#include "storage/base/rand.h"
#include "tests/support/influxql_rig.h"

static void open_rig(void)
{
    influxql_rig_open();
    influxql_rig_write("d", "energy,machine=a,meter=1 kwh=2 1\nenergy,machine=b,meter=2 kwh=9 1\n"
                            "parts,machine=a good=4i 2\nparts,machine=c good=1i 2\n");
}

TestSuite(influxql_join, .init = open_rig, .fini = influxql_rig_close);

/* The table `one` has the rows of `x` and of `y`. Each lacks a group, and some windows. */
static void write_pairs(bool are_counters)
{
    for (unsigned i = 0; i < 300; i++) {
        bool is_y = rand_mix(i) % 2;
        unsigned time = 3 * i + (is_y && i > 150 ? 60 : 0);
        char row[64], lines[160];

        (void)snprintf(row, sizeof row, ",k=%u %s=%u%s %u", i % 3 + is_y, is_y ? "b" : "a",
                       are_counters ? i : (unsigned)(rand_mix(i + 999) % 20), is_y ? "i" : ".5",
                       time);
        (void)snprintf(lines, sizeof lines, "%s%s\none%s\n", is_y ? "y" : "x", row, row);
        influxql_rig_write("d", lines);
        if (i == 200)
            query_rig_seal(rig);
    }
}

Test(influxql_join, two_tables_give_what_one_table_with_both_fields_gives)
{
    static const char *const functions[] = {"count",
                                            "sum",
                                            "mean",
                                            "min",
                                            "max",
                                            "first",
                                            "last",
                                            "spread",
                                            "median",
                                            "mode",
                                            "integral",
                                            "last_time",
                                            "time_weighted_mean",
                                            "increase"};
    static const char *const clauses[] = {
        "GROUP BY k",
        "GROUP BY time(100ns), k fill(none)",
        "GROUP BY time(20ns), * fill(1)",
        "AND k != '1' GROUP BY time(20ns), k fill(previous)",
        "GROUP BY time(20ns), k fill(linear)",
        "GROUP BY time(20ns), k fill(previous, 1s)",
        "GROUP BY time(10ns), k LIMIT 3 OFFSET 2 SLIMIT 2 SOFFSET 1",
        "GROUP BY time(10ns), k ORDER BY time DESC LIMIT 2 SLIMIT 3"};
    static const char *const sources[][2] = {
        {"x, y", "one"},
        {"/^[xy]/", "one"},
        {"(SELECT a FROM x GROUP BY k), (SELECT b FROM y GROUP BY k)",
         "(SELECT a, b FROM one GROUP BY k)"}};

    write_pairs(false);
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        if (strcmp(functions[i], "increase") == 0)
            write_pairs(true);
        for (size_t k = 0; k < sizeof clauses / sizeof *clauses; k++) {
            const char *found[2], *name = functions[i];
            bool needs_table = !strcmp(name, "time_weighted_mean") || !strcmp(name, "increase") ||
                               strstr(clauses[k], "1s)");
            size_t source = (i + k) % (needs_table ? 2 : 3);

            for (size_t side = 0; side < 2; side++)
                found[side] = influxql_rig_run("SELECT %s(a) / (%s(b) + 1), sum(b) FROM %s WHERE "
                                               "time >= 100 AND time < 900 %s",
                                               name, name, sources[source][side], clauses[k]);
            influxql_rig_expect_same(found[0], found[1], name);
        }
    }
}

Test(influxql_join, the_result_is_one_table_for_subqueries_and_targets)
{
    cr_expect(
        strstr(influxql_rig_run("SELECT sum(kwh) / sum(good) FROM /.*/"), "\"energy_parts\""));
    influxql_rig_expect("SELECT sum(kwh) / sum(good) FROM energy, parts GROUP BY machine",
                        "[0,0.5] [0,null] [0,null]");
    influxql_rig_expect("SELECT max(r) FROM (SELECT sum(kwh) / sum(good) AS r FROM energy, parts "
                        "GROUP BY machine)",
                        "[0,0.5]");
    influxql_rig_expect("SELECT sum(kwh) - sum(good) AS r INTO t FROM energy, parts", "[0,1]");
    influxql_rig_expect("SELECT r FROM t", "[0,6.0]");
    influxql_rig_expect("SELECT cumulative_sum(sum(kwh)) * max(good), max(good) "
                        "FROM energy, parts WHERE time >= 0 AND time < 5 GROUP BY time(5ns)",
                        "[0,44.0,4]");
    influxql_rig_expect("SELECT sum(a) / sum(b) FROM (SELECT kwh AS a FROM energy WHERE kwh > 5), "
                        "(SELECT good AS b FROM parts)",
                        "[0,1.8]");
    influxql_rig_write("d", "parts,machine=a good_float=0.5 3\n");
    influxql_rig_expect("SELECT sum(kwh) / sum(good) FROM energy, parts", "[0,2.0]");
}

Test(influxql_join, tables_that_have_results_of_their_own_are_not_joined)
{
    influxql_rig_write("d", "line kwh=3,good=2i 1\n");
    influxql_rig_expect("SELECT sum(kwh) / sum(good) FROM energy, line", "[0,null] [0,1.5]");
    influxql_rig_expect("SELECT sum(kwh), sum(good) FROM energy, parts",
                        "[0,11.0,null] [0,null,5]");
}

Test(influxql_join, a_number_as_the_fill_does_not_prevent_a_join)
{
    influxql_rig_expect("SELECT sum(kwh) - sum(good) FROM energy, parts fill(0)", "[0,6.0]");
}

Test(influxql_join, what_cannot_be_joined_is_refused)
{
    influxql_rig_write("d", "gas kwh=3 1\n");
    influxql_rig_expect_error("SELECT kwh / good FROM energy, parts", "do not pair up");
    influxql_rig_expect_error("SELECT max(kwh) / good FROM energy, parts", "do not pair up");
    influxql_rig_expect_error("SELECT sum(kwh) / sum(good) FROM /.*/", "name fewer tables");
    influxql_rig_expect_error("SELECT sum(kwh) / sum(good) FROM energy, parts WHERE kwh > 0",
                              "has no field");
    influxql_rig_expect_error("SELECT sum(kwh) / sum(good) FROM energy, parts WHERE meter = '1'",
                              "has no tag");
    influxql_rig_expect_error("SELECT sum(kwh) / sum(good) FROM energy, parts GROUP BY *",
                              "never meet");
    influxql_rig_expect_error("SELECT sum(kwh) / sum(good) INTO d..:MEASUREMENT FROM energy, parts",
                              "name the target");
}

/*
 * Options of the load generator: what a run is without them, what each may be, and that nothing is
 * taken that cannot be done.
 */
#include "loadgen/plan.h"

#include <criterion/criterion.h>
#include <getopt.h>
#include <stdlib.h>
#include <string.h>

enum { ARGUMENTS_MAX = 16, USAGE = 2 };

static struct plan plan;

static void set_up(void)
{
    (void)unsetenv("MILLRACE_NODE");
}

TestSuite(plan, .init = set_up);

/* `line` is words with spaces between; returns what plan_parse() does. */
static int parse(const char *line)
{
    static char copy[512];
    char *arguments[ARGUMENTS_MAX + 1] = {(char *)(uintptr_t) "millrace-loadgen"};
    int count = 1;

    cr_assert_lt(strlen(line), sizeof copy);
    (void)snprintf(copy, sizeof copy, "%s", line);
    for (char *word = copy; *word != '\0';) {
        size_t size = strcspn(word, " ");

        arguments[count++] = word;
        word += size;
        if (*word != '\0')
            *word++ = '\0';
    }
    cr_assert_leq(count, ARGUMENTS_MAX);
    arguments[count] = NULL;
    optind = 0; /* From the start again. */
    memset(&plan, 0x55, sizeof plan);
    return plan_parse(count, arguments, &plan);
}

Test(plan, needs_no_options)
{
    cr_assert_eq(parse(""), -1);
    cr_assert_null(plan.nodes);
    cr_assert(plan.duration_s == 10 && plan.queries == 0);
    cr_assert_str_eq(plan.database, "load");
    cr_assert_eq(plan.workload, WORKLOAD_ROWS);
    cr_assert_eq(plan.series, 100000);
    cr_assert_eq(plan.fields, 10);
    cr_assert_eq(plan.batch, 10000);
    cr_assert_eq(plan.connections, 2);
    cr_assert_eq(plan.rate, 0);
    cr_assert_eq(plan.seed, 1);
    cr_assert_not(plan.protocol != PLAN_NATIVE || plan.verify || plan.quiet);
    cr_assert_null(plan.json);
}

Test(plan, lets_a_low_rate_fill_its_requests)
{
    static const struct {
        const char *line;
        uint32_t batch;
    } cases[] = {{"--protocol http --rate 1", 1},
                 {"--protocol http --rate 4000 --connections 4", 100},
                 {"--protocol remote-write --workload metrics --rate 2000", 100},
                 {"--protocol http --rate 1000000", 10000},
                 {"--protocol http --rate 100 --batch 500", 500},
                 {"--protocol http --rate 100 --workload bursts", 10000},
                 {"--protocol http --rate 100 --find-max 5", 10000},
                 {"--protocol native --rate 100", 10000}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_eq(parse(cases[i].line), -1, "%s", cases[i].line);
        cr_assert_eq(plan.batch, cases[i].batch, "%s", cases[i].line);
    }
    cr_assert_eq(parse("--protocol http --rate 100 --batch 501"), USAGE);
}

Test(plan, takes_the_nodes_from_the_environment_unless_they_are_given)
{
    (void)setenv("MILLRACE_NODE", "a:1,b:2", 1);
    cr_assert_eq(parse(""), -1);
    cr_assert_str_eq(plan.nodes, "a:1,b:2");
    cr_assert_eq(parse("--nodes c:3"), -1);
    cr_assert_str_eq(plan.nodes, "c:3");
    (void)setenv("MILLRACE_NODE", "", 1);
    cr_assert_eq(parse(""), -1);
    cr_assert_str_eq(plan.nodes, "127.0.0.1:7400");
}

Test(plan, takes_what_is_allowed_up_to_its_limits)
{
    static const char *const good[] = {"--series 1 --connections 1",
                                       "--series 100000000",
                                       "--fields 1",
                                       "--fields 256",
                                       "--batch 1",
                                       "--batch 1000000",
                                       "--connections 256",
                                       "--rate 1000000000",
                                       "--duration 0.001",
                                       "--duration 86400",
                                       "--seed 18446744073709551615",
                                       "--protocol http",
                                       "--protocol native",
                                       "--workload random",
                                       "--workload tsbs",
                                       "--json -",
                                       "--protocol messages --connections 100000 --threads 2",
                                       "--protocol http --target [::1]:80",
                                       "--find-max 0.5 --warmup 0",
                                       "--verify --quiet"};
    static const char *const bad[] = {"--series 0",
                                      "--series 100000001",
                                      "--series x",
                                      "--series 1k",
                                      "--series -1",
                                      "--fields 257",
                                      "--fields 0",
                                      "--batch 0",
                                      "--batch 1000001",
                                      "--connections 257",
                                      "--connections 0",
                                      "--rate 1000000001",
                                      "--rate -1",
                                      "--duration 0",
                                      "--duration -1",
                                      "--duration nan",
                                      "--duration inf",
                                      "--duration 86401",
                                      "--duration 25h",
                                      "--seed -1",
                                      "--seed 18446744073709551616",
                                      "--protocol tcp",
                                      "--workload rowss",
                                      "--what",
                                      "--in-flight 2",
                                      "--threads 2",
                                      "--find-max 0",
                                      "--target a:1",
                                      "--protocol http --target a",
                                      "--protocol http --target a:1 --verify",
                                      "--protocol messages --connections 100001",
                                      "--protocol messages --batch 3 --in-flight 2",
                                      "--protocol messages --workload replay f",
                                      "--workload single --batch 2",
                                      "word",
                                      "--workload replay",
                                      "--workload replay f --verify",
                                      "--workload replay f g",
                                      "--series"};

    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        cr_assert_eq(parse(good[i]), -1, "%s", good[i]);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        cr_assert_eq(parse(bad[i]), USAGE, "%s", bad[i]);
}

Test(plan, a_refusal_leaves_the_plan_alone)
{
    struct plan before;

    memset(&before, 0x55, sizeof before);
    cr_assert_eq(parse("--series 5 --fields 0"), USAGE);
    cr_assert_eq(memcmp(&plan, &before, sizeof plan), 0);
    cr_assert_eq(parse("--help"), 0);
    cr_assert_eq(parse("--version"), 0);
}

Test(plan, every_connection_has_a_series_and_tsbs_its_ten_fields)
{
    cr_assert_eq(parse("--series 3 --connections 8"), -1);
    cr_assert_eq(plan.series, 8);
    cr_assert_eq(parse("--workload tsbs --fields 3"), -1);
    cr_assert_eq(plan.fields, 10);
    cr_assert_eq(parse("--workload replay lines.txt"), -1);
    cr_assert_str_eq(plan.replay, "lines.txt");
}

Test(plan, independent_devices_get_series_and_batches_for_their_window)
{
    cr_assert_eq(parse("--protocol mqtt --workload devices --connections 64 --in-flight 1000"), -1);
    cr_assert(plan.series == 6400 && plan.batch == 1000 && plan.fields == 1);
    cr_assert_eq(parse("--protocol mqtt --workload idle --connections 200"), -1);
    cr_assert(plan.series == 200 && plan.batch == 1 && plan.in_flight == 1);
}

Test(plan, options_of_devices_need_their_protocol)
{
    cr_assert_eq(parse("--workload devices"), USAGE);
    cr_assert_eq(parse("--protocol mqtt --workload idle --rate 1"), USAGE);
    cr_assert_eq(parse("--logins f"), USAGE);
    cr_assert_eq(parse("--protocol mqtt --logins f --target a:1"), USAGE);
    cr_assert_eq(parse("--protocol mqtt --on-node 0"), USAGE);
}

Test(plan, workloads_are_called_what_they_are_asked_for_by)
{
    for (int i = WORKLOAD_RANDOM; i < WORKLOAD_REPLAY; i++) {
        char line[64];

        (void)snprintf(line, sizeof line, "--workload %s",
                       plan_workload_name((enum plan_workload)i));
        cr_assert_eq(parse(line), -1);
        cr_assert_eq(plan.workload, (enum plan_workload)i);
    }
}

Test(plan, a_duration_keeps_the_unit_of_its_option_unless_it_has_its_own)
{
    cr_assert_eq(parse("--duration 90 --warmup 0.5 --find-max 50"), -1);
    cr_assert(plan.duration_s == 90 && plan.warmup_s == 0.5 && plan.p99_ms == 50);
    cr_assert_eq(parse("--duration 1m30s --warmup 500ms --find-max 0.05s"), -1);
    cr_assert(plan.duration_s == 90 && plan.warmup_s == 0.5 && plan.p99_ms == 50);
}

Test(plan, the_benchmark_is_the_published_load)
{
    cr_assert_eq(parse("--benchmark"), -1);
    cr_assert(plan.protocol == PLAN_MESSAGES && plan.workload == WORKLOAD_SENSORS);
    cr_assert(plan.series == 10000 && plan.fields == 1);
    cr_assert(plan.connections == 64 && plan.in_flight == 500 && plan.batch == 500);
    cr_assert(plan.follows_leader && plan.failed_max == 0);
    cr_assert(plan.warmup_s == 12 && plan.duration_s == 20);
    cr_assert_eq(parse("--benchmark --protocol mqtt"), -1);
    cr_assert(plan.workload == WORKLOAD_DEVICES && plan.series == 10000);
    cr_assert(plan.connections == 64 && plan.in_flight == 1000 && plan.batch == 1000);
    cr_assert_eq(parse("--protocol library-messages --benchmark"), -1);
    cr_assert(plan.writers == 1 && plan.in_flight == 32000 && plan.batch == 100);
}

Test(plan, options_override_the_benchmark_in_any_order)
{
    cr_assert_eq(parse("--duration 300 --benchmark --in-flight 20 --warmup 0"), -1);
    cr_assert(plan.duration_s == 300 && plan.warmup_s == 0);
    cr_assert(plan.connections == 64 && plan.in_flight == 20 && plan.batch == 20);
    cr_assert_eq(parse("--benchmark --protocol native"), USAGE, "its rows are no transactions");
}

Test(plan, only_the_benchmark_follows_the_leader_and_tolerates_no_failure_by_default)
{
    cr_assert_eq(parse("--protocol messages"), -1);
    cr_assert(!plan.follows_leader && plan.failed_max == UINT64_MAX);
    cr_assert_eq(parse("--protocol messages --placement leader --max-failed 7"), -1);
    cr_assert(plan.follows_leader && plan.failed_max == 7);
    cr_assert_eq(parse("--placement spread --max-failed all --rate 10 --benchmark"), -1);
    cr_assert(!plan.follows_leader && plan.failed_max == UINT64_MAX && plan.batch == 100);
    cr_assert_eq(parse("--benchmark --on-node 2"), -1);
    cr_assert_not(plan.follows_leader);
    cr_assert_eq(parse("--protocol mqtt --placement leader"), USAGE);
    cr_assert_eq(parse("--benchmark --placement leader --on-node 2"), USAGE);
    cr_assert_eq(parse("--benchmark --placement near"), USAGE);
    cr_assert_eq(parse("--max-failed -1"), USAGE);
}

Test(plan, only_native_messages_have_a_choice_of_frames)
{
    cr_assert_eq(parse("--benchmark --text-rows"), -1);
    cr_assert(plan.text_rows);
    cr_assert_eq(parse("--protocol mqtt --text-rows"), USAGE);
}

Test(plan, the_library_has_a_thread_for_each_client_and_finds_the_nodes_itself)
{
    cr_assert_eq(parse("--protocol library-messages --connections 3 --in-flight 9"), -1);
    cr_assert_eq(plan.writers, 3);
    cr_assert_eq(parse("--protocol library-messages --threads 2"), USAGE);
    cr_assert_eq(parse("--protocol library-messages --connections 257"), USAGE);
    cr_assert_eq(parse("--protocol library-messages --on-node 1"), USAGE);
    cr_assert_eq(parse("--protocol library-messages --target localhost:1"), USAGE);
}

Test(plan, a_paced_replay_lasts_to_the_end_of_its_file_unless_it_has_a_duration)
{
    cr_assert_eq(parse("--rate 5 --workload replay rows.lp"), -1);
    cr_assert(plan.duration_s == PLAN_SECONDS_MAX);
    cr_assert_eq(parse("--rate 5 --duration 3 --workload replay rows.lp"), -1);
    cr_assert(plan.duration_s == 3);
}

Test(plan, queries_need_a_site_and_generated_rows)
{
    cr_assert_eq(parse("--queries 30"), -1);
    cr_assert_eq(plan.queries, 30);
    cr_assert_eq(parse("--queries 0"), USAGE);
    cr_assert_eq(parse("--queries 1 --workload replay rows.lp"), USAGE);
    cr_assert_eq(parse("--queries 1 --protocol http --target localhost:1"), USAGE);
}

Test(plan, metrics_and_sparse_rows_have_defaults_and_limits_of_their_own)
{
    cr_assert_eq(parse("--protocol remote-write --workload metrics"), -1);
    cr_assert(plan.metrics == 50 && plan.fields == 1 && plan.batch == 2000);
    cr_assert_eq(parse("--protocol http --workload metrics --series 101"), -1);
    cr_assert_eq(plan.batch, 50, "a request has each series at most once");
    cr_assert_eq(parse("--protocol http --workload sparse"), -1);
    cr_assert(plan.metrics == 500 && plan.fields == 3 && plan.series == 10);
    cr_assert_eq(parse("--protocol http --workload sparse-shared --series 132"), -1);
    cr_assert_eq(parse("--protocol http --workload sparse --series 132"), USAGE);
    cr_assert_eq(parse("--protocol http --workload sparse --metrics 2 --fields 3"), USAGE);
    cr_assert_eq(parse("--protocol http --workload sparse --queries 1"), USAGE);
    cr_assert_eq(parse("--protocol http --workload metrics --series 49"), USAGE);
    cr_assert_eq(parse("--protocol http --workload metrics --fields 2"), USAGE);
    cr_assert_eq(parse("--protocol remote-write"), USAGE);
    cr_assert_eq(parse("--workload metrics"), USAGE);
    cr_assert_eq(parse("--workload sparse"), USAGE);
    cr_assert_eq(parse("--metrics 5"), USAGE);
}

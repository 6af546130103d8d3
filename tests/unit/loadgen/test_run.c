/*
 * What the writers of one run share: errors are counted by code, rows are due at the rate that was
 * asked for, and each line of a replayed file goes to one writer.
 */
#include "loadgen/run.h"

#include <criterion/criterion.h>
#include <string.h>

enum { SECOND_NS = 1000000000 };

static struct run run = {.plan = {.writers = 2, .batch = 2},
                         .replay_lock = PTHREAD_MUTEX_INITIALIZER};
static struct run_writer writer = {.run = &run, .text_lock = PTHREAD_MUTEX_INITIALIZER};

Test(run, counts_errors_by_code_and_keeps_the_last_text)
{
    run_error(&writer, MILLRACE_BUSY, "first");
    run_error(&writer, MILLRACE_BUSY, "second");
    cr_assert_eq(writer.errors[MILLRACE_BUSY], 2);
    cr_assert_str_eq(writer.text, "second");
}

Test(run, counts_codes_that_it_does_not_know_together)
{
    run_error(&writer, (enum millrace_code)RUN_CODES, "one");
    run_error(&writer, (enum millrace_code)(RUN_CODES + 100), "another");
    cr_assert_eq(writer.errors[RUN_CODES - 1], 2);
}

Test(run, has_rows_due_at_the_rate_of_all_connections_together)
{
    run.start_ns = 5;
    cr_assert_eq(run_due_ns(&writer, 1000), 0, "no rate: nothing is due");
    run.plan.rate = 100; /* Of two connections: 50 rows/s each. */
    cr_assert_eq(run_due_ns(&writer, 0), 5);
    cr_assert_eq(run_due_ns(&writer, 100), 2ull * SECOND_NS + 5);
}

Test(run, has_all_rows_of_a_second_due_at_once_in_bursts)
{
    run.plan.workload = WORKLOAD_BURSTS;
    run.plan.rate = 100;
    cr_assert_eq(run_due_ns(&writer, 49), 0);
    cr_assert_eq(run_due_ns(&writer, 50), SECOND_NS);
}

Test(run, stops_pacing_when_it_is_interrupted)
{
    run.end_ns = UINT64_MAX;
    cr_assert(run_pace(&writer, 0));
    run.stop = true;
    cr_assert_not(run_pace(&writer, 0));
}

Test(run, hands_out_each_line_of_a_replayed_file_once)
{
    const char *text;
    uint64_t last_row;

    run.end_ns = UINT64_MAX;
    run.replay = "a\nbb\nccc"; /* The last line lacks its end. */
    run.replay_size = strlen(run.replay);
    cr_assert_eq(run_replay(&writer, &text, &last_row), 5, "two lines: a batch");
    cr_assert_eq(strncmp(text, "a\nbb\n", 5), 0);
    cr_assert_eq(run_replay(&writer, &text, &last_row), 3);
    cr_assert_eq(strncmp(text, "ccc", 3), 0);
    cr_assert_eq(run_replay(&writer, &text, &last_row), 0);
    cr_assert_eq(run.replay_sent, run.replay_size);
}

Test(run, hands_out_only_the_replayed_rows_that_are_due_before_the_end)
{
    const char *text;
    uint64_t last_row;

    run.plan.batch = 1000;
    run.plan.rate = 20; /* Three lines at a time. */
    run.replay = "# A comment.\n\na\nb\nc\nd\ne\nf\ng\n";
    run.replay_size = strlen(run.replay);
    run.end_ns = UINT64_MAX;
    cr_assert_eq(run_replay(&writer, &text, &last_row), 16);
    cr_assert_eq(last_row, 0);
    cr_assert_eq(run_replay(&writer, &text, &last_row), 6);
    cr_assert_eq(run_due_ns(&writer, last_row), 3 * (SECOND_NS / 20));
    run.start_ns = UINT64_MAX / 2;
    run.end_ns = run.start_ns + 6 * (SECOND_NS / 20);
    cr_assert_eq(run_replay(&writer, &text, &last_row), 0);
    cr_assert_eq(run.replay_size - run.replay_sent, 6);
}

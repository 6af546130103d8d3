/*
 * When a block leaves, as a table. The first row of each case came at 1,003 ms.
 */
#include <criterion/criterion.h>

#include "node/write/ingest/block_due.h"
#include "replication/log/write_budget.h"
#include "storage/base/clk.h"

#define NEVER       UINT64_MAX
#define ROWS(count) .since_ms = 1003, .rows = (count), .points = (count)
#define PATIENT(ms) .patience_ms = (ms), .deadline_ms = 1003 + (ms)
#define MANY        .patient_per_s = 1000
#define WAVE        .has_prompt = true, .flight_end_ms = 1020
#define PACED       .paced_ms = 96, .released_ms = 1000

enum { LARGE = BLOCK_DUE_POINTS_SMALL, BULK = WRITE_BUDGET_BULK_ROWS };

static const struct {
    const char *name;
    struct block_pending pending;
    struct block_expected expected;
    struct block_limits limits;
    uint64_t due_ms;
} cases[] = {
    {"a lone write", {ROWS(1)}, {0}, {0}, 0},
    {"behind a block", {ROWS(LARGE - 1), .follows_block = true}, {0}, {0}, NEVER},
    {"many points", {ROWS(LARGE), PATIENT(100), .follows_block = true}, {WAVE, MANY}, {0}, 0},
    {"many bytes", {ROWS(1), .bytes = BLOCK_DUE_BYTES_SMALL}, {WAVE}, {0}, 0},

    {"a body", {ROWS(1), .awaits_bodies = true}, {0}, {0}, 1103},
    {"a large body", {ROWS(LARGE), .awaits_bodies = true, .follows_block = true}, {0}, {0}, 1103},
    {"a patient body", {ROWS(1), PATIENT(25), .awaits_bodies = true}, {MANY}, {0}, 1103},

    {"a wave in flight", {ROWS(1)}, {WAVE}, {0}, 1020},
    {"its writers", {ROWS(1)}, {.has_prompt = true, .prompt_end_ms = 1005}, {0}, 1005},
    {"no prompt writers", {ROWS(1)}, {.flight_end_ms = 1020}, {0}, 0},

    {"a window that refills", {ROWS(LARGE)}, {.refill_end_ms = 1008}, {0}, 1008},
    {"not in a shutdown", {ROWS(LARGE)}, {.refill_end_ms = 1008}, {.is_stopping = true}, 0},
    {"a refilled window", {ROWS(1), .follows_block = true}, {.is_refilled = true}, {0}, 0},

    {"patient", {ROWS(1), PATIENT(100)}, {MANY}, {0}, 1056},
    {"the time of day", {ROWS(1), PATIENT(100)}, {MANY}, {.wall_offset_ms = 30}, 1026},
    {"another owner", {ROWS(1), PATIENT(100), .goes_to_owner = true}, {MANY}, {0}, 1052},
    {"few patient writes", {ROWS(1), PATIENT(100)}, {.patient_per_s = 10}, {0}, 0},
    {"just enough", {ROWS(1), PATIENT(100)}, {.patient_per_s = 11}, {0}, 1056},
    {"a fast schedule", {ROWS(1), PATIENT(10)}, {MANY}, {0}, 1008},
    {"the same elsewhere", {ROWS(1), PATIENT(10), .goes_to_owner = true}, {MANY}, {0}, 1006},
    {"too few for it", {ROWS(1), PATIENT(10)}, {.patient_per_s = 100}, {0}, 0},
    {"a faster schedule", {ROWS(1), PATIENT(5)}, {MANY}, {0}, 1008},
    {"an older deadline", {ROWS(2), .patience_ms = 10, .deadline_ms = 1103}, {MANY}, {0}, 1096},
    {"patient, in a wave", {ROWS(1), PATIENT(12)}, {MANY, WAVE}, {0}, 1020},
    {"a shutdown", {ROWS(1), PATIENT(100)}, {MANY}, {.is_stopping = true}, 0},

    {"paced", {ROWS(LARGE), PATIENT(12)}, {MANY}, {PACED}, 1096},
    {"released",
     {ROWS(1), .follows_block = true},
     {WAVE},
     {.paced_ms = 96, .released_ms = 1003},
     0},
    {"a paced body", {ROWS(1), .awaits_bodies = true}, {0}, {PACED}, 1103},
    {"after a bulk request", {ROWS(1)}, {0}, {PACED, .bulk_ms = 1002}, 1096},
    {"with a bulk request", {ROWS(1), PATIENT(100)}, {MANY}, {PACED, .bulk_ms = 1003}, 0},
    {"its end", {ROWS(BULK - 1), .follows_block = true}, {0}, {PACED, .bulk_ms = 1003}, NEVER},
    {"its bulk", {ROWS(BULK), .follows_block = true}, {WAVE}, {PACED, .bulk_ms = 1003}, 0},
};

Test(block_due, follows_the_table)
{
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint64_t due_ms = block_due_ms(&cases[i].pending, &cases[i].expected, &cases[i].limits);

        cr_expect_eq(due_ms, cases[i].due_ms, "%s: %llu", cases[i].name,
                     (unsigned long long)due_ms);
    }
}

static uint64_t window;

static struct block_expected follow(uint64_t points, uint64_t shares, uint64_t in_flight,
                                    uint64_t now_ms)
{
    struct block_expected expected = {0};

    block_due_follow_window(&(struct block_load){points, shares, 1003, in_flight}, now_ms, &window,
                            &expected);
    return expected;
}

Test(block_due, pipelined_rows_wait_for_half_of_their_window_unless_its_writers_have_left)
{
    cr_assert_eq(follow(500, 8, 7000, 1003).refill_end_ms, 0, "the load is light");
    cr_assert_eq(follow(500, 8, 15500, 1003).refill_end_ms, 1008);
    cr_assert_eq(follow(1, 1, 0, 1003).refill_end_ms, 0, "a lone write");
    cr_assert_eq(follow(5000, 4, 0, 1003).refill_end_ms, 0, "a client's batch");
    cr_assert_eq(follow(7999, 128, 0, 1007).refill_end_ms, 1008);
    cr_assert(follow(8000, 128, 0, 1007).is_refilled);
    cr_assert_not(follow(500, 8, 0, 1008).is_refilled);
    cr_assert_eq(follow(500, 8, 0, 1003).refill_end_ms, 0, "they did not come back");
}

/* A row that missed the commit of the others would need one of its own. */
Test(block_due, patient_rows_of_any_worker_join_the_same_commits_within_their_patience)
{
    const struct block_expected expected = {MANY};
    const struct block_limits limits = {.wall_offset_ms = UINT64_MAX / NS_PER_MS};

    for (uint32_t patience_ms = BLOCK_DUE_PATIENCE_MS_MIN; patience_ms <= 100; patience_ms++) {
        uint64_t last_ms = 0;
        unsigned commits = 0;

        for (uint64_t since_ms = 1000; since_ms < 2000; since_ms++) {
            struct block_pending pending = BLOCK_PENDING_NONE;
            uint64_t commit_ms, pass_ms;

            block_due_add(&pending, since_ms, since_ms + patience_ms, patience_ms);
            commit_ms = block_due_ms(&pending, &expected, &limits);
            pending.goes_to_owner = true;
            pass_ms = block_due_ms(&pending, &expected, &limits);
            cr_assert(since_ms < pass_ms && pass_ms < commit_ms &&
                      commit_ms <= since_ms + patience_ms);
            commits += commit_ms != last_ms;
            last_ms = commit_ms;
        }
        cr_assert_leq(commits, 2000 / patience_ms + 1, "a patience of %u ms", patience_ms);
    }
}

/*
 * A census tells acknowledged rows from missing, repeated and foreign ones.
 */
#include "loadgen/census.h"

#include <criterion/criterion.h>

static struct census census;

/* Series 1 has sent the times 10 to 50, of which those up to 30 are acknowledged. */
static void set_up(void)
{
    cr_assert(census_init(&census, 2));
    for (int64_t time_ns = 10; time_ns <= 50; time_ns += 10) {
        census_send(&census, 1, time_ns);
        if (time_ns <= 30)
            census_acknowledge(&census, 1, time_ns);
    }
}

static void tear_down(void)
{
    census_fini(&census);
}

TestSuite(census, .init = set_up, .fini = tear_down);

/* The list of times ends with 0. */
static struct run_verdict expect(const int64_t *times, uint64_t lost, uint64_t invented)
{
    struct run_verdict verdict = {0};

    for (; *times != 0; times++)
        cr_assert_eq(census_read(&census, 1, *times, &verdict), CENSUS_EXPECTED);
    census_conclude(&census, &verdict);
    cr_assert_eq(verdict.acknowledged, 3);
    cr_assert_eq(verdict.lost, lost);
    cr_assert_eq(verdict.invented, invented);
    cr_assert_eq(verdict.first[0] != '\0', lost + invented > 0);
    return verdict;
}

Test(census, an_unacknowledged_row_may_be_stored_or_not)
{
    cr_assert_eq(expect((int64_t[]){10, 20, 30, 0}, 0, 0).read, 3);
    cr_assert_eq(expect((int64_t[]){10, 20, 30, 50, 0}, 0, 0).unknown, 1);
}

Test(census, no_other_row_makes_up_for_a_lost_one)
{
    expect((int64_t[]){0}, 3, 0);
    expect((int64_t[]){10, 30, 40, 0}, 1, 0);
    expect((int64_t[]){11, 19, 30, 0}, 1, 1);
}

Test(census, finds_repeated_and_foreign_rows)
{
    struct run_verdict verdict = {0};

    expect((int64_t[]){10, 15, 20, 30, 0}, 0, 1);
    for (int64_t time_ns = 30; time_ns <= 40; time_ns += 10) {
        cr_assert_eq(census_read(&census, 1, time_ns, &verdict), CENSUS_EXPECTED);
        cr_assert_eq(census_read(&census, 1, time_ns, &verdict), CENSUS_DUPLICATE);
    }
    cr_assert_eq(census_read(&census, 1, 51, &verdict), CENSUS_NEVER_SENT);
    cr_assert_eq(census_read(&census, 0, 10, &verdict), CENSUS_NEVER_SENT);
    cr_assert_eq(verdict.read, 2);
}

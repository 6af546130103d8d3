#include <criterion/criterion.h>

#include "storage/base/clk.h"
#include "storage/base/huge_kept.h"

enum { MIB = 1 << 20 };

/* Run a job that leaves a mark in its memory. Returns the mark that it found; new pages have 0. */
static char run_job(size_t size, char mark)
{
    struct huge_scratch scratch = {0};
    char *bytes, found;

    cr_assert(huge_kept_reserve(&scratch, size));
    cr_assert_geq(scratch.size, size);
    bytes = scratch.bytes;
    found = bytes[0];
    bytes[0] = bytes[size - 1] = mark;
    huge_kept_release(&scratch);
    cr_assert_null(scratch.bytes);
    return found;
}

Test(huge_kept, keeps_nothing_until_it_is_allowed)
{
    (void)run_job(4 * MIB, 'a');
    cr_assert_eq(run_job(4 * MIB, 'b'), 0);
}

Test(huge_kept, gives_the_memory_to_a_job_of_about_the_same_size)
{
    cr_assert_eq(huge_kept_tidy(true, 0), 0);
    (void)run_job(16 * MIB, 'a');
    cr_assert_eq(run_job(20 * MIB, 'b'), 'a');
    cr_assert_eq(run_job(3 * MIB, 'c'), 0);
    cr_assert_eq(run_job(12 * MIB, 'd'), 'b');
    cr_assert_eq(run_job(40 * MIB, 'e'), 0);
    cr_assert_eq(run_job(40 * MIB, 'f'), 'e');
}

Test(huge_kept, frees_the_memory_when_idle)
{
    uint64_t before_ms = clk_coarse_ms();

    (void)huge_kept_tidy(true, before_ms);
    (void)run_job(4 * MIB, 'a');
    cr_assert_geq(huge_kept_tidy(true, before_ms + HUGE_KEPT_MS - 1), 4 * MIB);
    cr_assert_eq(huge_kept_tidy(true, clk_coarse_ms() + HUGE_KEPT_MS), 0);
    cr_assert_eq(run_job(4 * MIB, 'b'), 0);
}

Test(huge_kept, frees_the_memory_and_keeps_none_while_memory_is_short)
{
    (void)huge_kept_tidy(true, 0);
    (void)run_job(4 * MIB, 'a');
    cr_assert_eq(huge_kept_tidy(false, 0), 0);
    cr_assert_eq(run_job(4 * MIB, 'b'), 0);
    cr_assert_eq(run_job(4 * MIB, 'c'), 0);
}

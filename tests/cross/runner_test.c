/*
 * Each way in which a test can fail. CMakeLists.txt checks that the runner counts all of them.
 */
#include <criterion/criterion.h>
#include <signal.h>

static int prepared;

static void prepare(void)
{
    prepared++;
}

static void fail(void)
{
    cr_assert_fail();
}

TestSuite(runner, .init = prepare);

Test(runner, passes, .init = prepare)
{
    cr_assert_eq(prepared, 2);
}

Test(runner, passes_with_its_signal, .signal = SIGABRT)
{
    abort();
}

Test(runner, is_not_counted)
{
    cr_skip_test("it cannot run here");
}

Test(runner, fails_an_assertion)
{
    cr_assert_eq(prepared, 0, "it is %d", prepared);
}

Test(runner, fails_an_expectation)
{
    cr_expect_str_eq("one", "other");
}

Test(runner, fails_in_fini, .fini = fail)
{
    cr_assert(prepared);
}

Test(runner, fails_by_crashing)
{
    abort();
}

Test(runner, fails_by_leaving_early)
{
    exit(0);
}

Test(runner, fails_without_its_signal, .signal = SIGABRT)
{
    cr_assert(prepared);
}

Test(runner, fails_without_its_exit_code, .exit_code = 3)
{
    cr_assert(prepared);
}

/* Each assertion of assertions.h can fail. The build compares the output with what is planted. */
#include "tests/support/assertions.h"

static int one = 1;

Test(planted, a_nothing)
{
    int calls = 0;

    cr_assert(++calls);
    cr_assert_not(++calls == 0);
    cr_assert_null(NULL);
    cr_assert_not_null(&one);
    cr_assert_eq(++calls, 3, "%d", ++calls);
    cr_assert_eq(calls, 3);
    cr_assert_neq(one, 2);
    cr_assert_lt(one, 2);
    cr_assert_leq(one, 1);
    cr_assert_gt(one, 0);
    cr_assert_geq(one, 1);
    cr_assert_str_eq("a", "a");
}

Test(planted, b_true)
{
    cr_assert(one == 2);
    abort();
}

Test(planted, c_not)
{
    cr_assert_not(one);
}

Test(planted, d_null)
{
    cr_assert_null(&one);
}

Test(planted, e_not_null)
{
    cr_assert_not_null(NULL);
}

Test(planted, f_equal)
{
    cr_assert_eq(one, 2, "it is %d", one);
}

Test(planted, g_different)
{
    cr_assert_neq(one, 1);
}

Test(planted, h_less)
{
    cr_assert_lt(one, 1);
}

Test(planted, i_at_most)
{
    cr_assert_leq(one, 0);
}

Test(planted, j_greater)
{
    cr_assert_gt(one, 1);
}

Test(planted, k_at_least)
{
    cr_assert_geq(one, 2);
}

Test(planted, l_strings)
{
    cr_assert_str_eq("a", "b");
}

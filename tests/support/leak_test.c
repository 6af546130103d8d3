/* A planted leak. The test unit.leak.self_test shows that CTest counts it as a failure. */
#include <criterion/criterion.h>
#include <stdlib.h>

static void *volatile block;

Test(planted, leak)
{
    /* A stale copy of a pointer on the stack can hide one block from the sanitizer, but not all. */
    for (int i = 0; i < 100; i++) {
        block = malloc(1000);
        cr_assert_not_null(block);
    }
}

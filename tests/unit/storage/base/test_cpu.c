/*
 * Levels of CPU: only those that are there can be chosen.
 */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdlib.h>

#include "storage/base/cpu.h"

/* The processors that have AVX-512 and lower their clock for it, by their model names. */
static bool is_before_ice_lake(void)
{
#if defined(__x86_64__)
    return __builtin_cpu_is("skylake-avx512") || __builtin_cpu_is("cascadelake") ||
           __builtin_cpu_is("cooperlake") || __builtin_cpu_is("cannonlake");
#else
    return false;
#endif
}

Test(cpu, uses_the_fastest_level_unless_told_otherwise)
{
    bool avoids_avx512 = cpu_level_max() == CPU_AVX512 && is_before_ice_lake();

    if (getenv("MILLRACE_SIMD") == NULL)
        cr_assert_eq(cpu_level(), avoids_avx512 ? CPU_AVX2 : cpu_level_max());
    cr_assert_eq(cpu_use("scalar"), ERR_OK);
    cr_assert_eq(cpu_level(), CPU_SCALAR);
    cr_assert_eq(cpu_use(cpu_level_name(cpu_level_max())), ERR_OK);
    cr_assert_eq(cpu_level(), cpu_level_max());
}

static void *prefer_highest(void *ret_level)
{
    cpu_prefer_highest();
    *(enum cpu_level *)ret_level = cpu_level();
    return NULL;
}

static enum cpu_level level_of_a_query_thread(void)
{
    enum cpu_level level;
    pthread_t thread;

    cr_assert_eq(pthread_create(&thread, NULL, prefer_highest, &level), 0);
    cr_assert_eq(pthread_join(thread, NULL), 0);
    return level;
}

Test(cpu, one_thread_may_prefer_the_highest_level_unless_told_otherwise)
{
    enum cpu_level before = cpu_level();

    cr_assert_eq(level_of_a_query_thread(),
                 getenv("MILLRACE_SIMD") == NULL ? cpu_level_max() : before);
    cr_assert_eq(cpu_level(), before);
    cr_assert_eq(cpu_use("scalar"), ERR_OK);
    cr_assert_eq(level_of_a_query_thread(), CPU_SCALAR);
}

Test(cpu, use_refuses_what_is_unknown_or_not_there)
{
    enum cpu_level before = cpu_level();

    cr_assert_eq(cpu_use("sse9"), ERR_INVALID);
    cr_assert_eq(cpu_use(""), ERR_INVALID);
    for (enum cpu_level level = cpu_level_max() + 1; level < CPU_LEVELS; level++)
        cr_assert_eq(cpu_use(cpu_level_name(level)), ERR_INVALID);
    cr_assert_eq(cpu_level(), before);
}

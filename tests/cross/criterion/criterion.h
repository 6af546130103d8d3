/*
 * criterion.h - the part of Criterion's interface that the unit tests use, for cross builds.
 *
 * Debian does not package Criterion for 32-bit ARM. runner.c runs each test in a process of its
 * own, as Criterion does, and a failed cr_assert ends that process. A failed cr_expect lets the
 * test continue and fails it at the end. Each assertion takes an optional printf() message.
 *
 * Thread   Assertions may fail on any thread.
 */
#ifndef TESTS_CROSS_CRITERION_CRITERION_H
#define TESTS_CROSS_CRITERION_CRITERION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/** A test, or the settings of a suite if `run` is NULL. */
struct runner_test {
    const char *suite, *name;
    void (*run)(void);
    void (*init)(void), (*fini)(void);
    int signal, exit_code; /* How the test must end. */
    unsigned timeout;      /* Ignored: emulation is slow, and CTest limits the whole program. */
    struct runner_test *next;
};

void runner_add(struct runner_test *test);
/** Report a failed assertion. The format starts with a space, so that it is never empty. */
void runner_report(const char *file, int line, const char *condition, const char *format, ...);
/** Run the test's `fini` functions, and end its process as failed. */
_Noreturn void runner_abort(void);
/** End the test, which counts as neither passed nor failed unless an expectation has failed. */
_Noreturn void cr_skip_test(const char *reason);

#define RUNNER_ADD(id, ...)                                 \
    __attribute__((constructor)) static void id##_add(void) \
    {                                                       \
        static struct runner_test test = {__VA_ARGS__};     \
        runner_add(&test);                                  \
    }

#define TestSuite(id, ...) RUNNER_ADD(id##_suite, .suite = #id, __VA_ARGS__) struct runner_test

#define Test(suite_id, id, ...)                                                                \
    static void suite_id##_##id##_run(void);                                                   \
    RUNNER_ADD(suite_id##_##id, .suite = #suite_id, .name = #id, .run = suite_id##_##id##_run, \
               __VA_ARGS__)                                                                    \
    static void suite_id##_##id##_run(void)

#define RUNNER_CHECK(condition, then, ...)                                  \
    do {                                                                    \
        if (!(condition)) {                                                 \
            runner_report(__FILE__, __LINE__, #condition, " " __VA_ARGS__); \
            then;                                                           \
        }                                                                   \
    } while (0)

#define cr_assert(a, ...)                  RUNNER_CHECK(a, runner_abort(), __VA_ARGS__)
#define cr_assert_not(a, ...)              cr_assert(!(a), __VA_ARGS__)
#define cr_assert_fail(...)                cr_assert(false, __VA_ARGS__)
#define cr_assert_null(a, ...)             cr_assert((a) == NULL, __VA_ARGS__)
#define cr_assert_not_null(a, ...)         cr_assert((a) != NULL, __VA_ARGS__)
#define cr_assert_eq(a, b, ...)            cr_assert((a) == (b), __VA_ARGS__)
#define cr_assert_neq(a, b, ...)           cr_assert((a) != (b), __VA_ARGS__)
#define cr_assert_lt(a, b, ...)            cr_assert((a) < (b), __VA_ARGS__)
#define cr_assert_leq(a, b, ...)           cr_assert((a) <= (b), __VA_ARGS__)
#define cr_assert_gt(a, b, ...)            cr_assert((a) > (b), __VA_ARGS__)
#define cr_assert_geq(a, b, ...)           cr_assert((a) >= (b), __VA_ARGS__)
#define cr_assert_str_eq(a, b, ...)        cr_assert(strcmp(a, b) == 0, __VA_ARGS__)
#define cr_assert_str_neq(a, b, ...)       cr_assert(strcmp(a, b) != 0, __VA_ARGS__)
#define cr_assert_str_empty(a, ...)        cr_assert_str_eq(a, "", __VA_ARGS__)
#define cr_assert_str_not_empty(a, ...)    cr_assert_str_neq(a, "", __VA_ARGS__)
#define cr_assert_arr_eq(a, b, size, ...)  cr_assert(memcmp(a, b, size) == 0, __VA_ARGS__)
#define cr_assert_arr_neq(a, b, size, ...) cr_assert(memcmp(a, b, size) != 0, __VA_ARGS__)
#define cr_assert_float_eq(a, b, margin, ...) \
    cr_assert(__builtin_fabs((a) - (b)) <= (margin), __VA_ARGS__)

#define cr_expect(a, ...)            RUNNER_CHECK(a, (void)0, __VA_ARGS__)
#define cr_expect_not(a, ...)        cr_expect(!(a), __VA_ARGS__)
#define cr_expect_fail(...)          cr_expect(false, __VA_ARGS__)
#define cr_expect_null(a, ...)       cr_expect((a) == NULL, __VA_ARGS__)
#define cr_expect_not_null(a, ...)   cr_expect((a) != NULL, __VA_ARGS__)
#define cr_expect_eq(a, b, ...)      cr_expect((a) == (b), __VA_ARGS__)
#define cr_expect_neq(a, b, ...)     cr_expect((a) != (b), __VA_ARGS__)
#define cr_expect_lt(a, b, ...)      cr_expect((a) < (b), __VA_ARGS__)
#define cr_expect_leq(a, b, ...)     cr_expect((a) <= (b), __VA_ARGS__)
#define cr_expect_gt(a, b, ...)      cr_expect((a) > (b), __VA_ARGS__)
#define cr_expect_geq(a, b, ...)     cr_expect((a) >= (b), __VA_ARGS__)
#define cr_expect_str_eq(a, b, ...)  cr_expect(strcmp(a, b) == 0, __VA_ARGS__)
#define cr_expect_str_neq(a, b, ...) cr_expect(strcmp(a, b) != 0, __VA_ARGS__)
#define cr_expect_str_empty(a, ...)  cr_expect_str_eq(a, "", __VA_ARGS__)

#define cr_log_info(...) ((void)fprintf(stderr, __VA_ARGS__))

#endif

/*
 * assertions.h - Criterion's most used assertions, in a form that compiles faster.
 *
 * Criterion expands each assertion to the whole code of a report, which takes most of the time to
 * compile a unit test. These have the same arguments and print the same report through one call.
 * The build includes this header before each unit test, so a test does not name it.
 */
#ifndef TESTS_SUPPORT_ASSERTIONS_H
#define TESTS_SUPPORT_ASSERTIONS_H

/* The message may be left out, as with Criterion. */
#pragma GCC system_header
#ifdef __clang__
#pragma clang diagnostic ignored "-Wgnu-zero-variadic-macro-arguments"
#if __has_warning("-Wc23-extensions") /* This is that warning's name in clang 19. */
#pragma clang diagnostic ignored "-Wc23-extensions"
#endif
#endif

#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/** Report a failure and end the test. The format starts with a space, so that it is never empty. */
__attribute__((noreturn, format(printf, 4, 5))) static inline void
assertion_failed(const char *file, unsigned line, const char *condition, const char *format, ...)
{
    struct criterion_assert_stats report = {.file = file, .line = line};
    va_list arguments;
    char *message;
    int size;

    va_start(arguments, format);
    size = vasprintf(&message, format, arguments);
    va_end(arguments);
    report.message = size > 1 ? message + 1 : condition;
    criterion_send_assert(&report);
    if (size >= 0)
        free(message);
    criterion_abort_test();
}

/** The report for two different strings. It is never freed, since the test ends. */
static inline const char *assertion_strings(const char *name, const char *found,
                                            const char *expected)
{
    char *text;

    return asprintf(&text, "%s is \"%s\", not \"%s\".", name, found ? found : "(null)",
                    expected ? expected : "(null)") < 0
               ? name
               : text;
}

#define ASSERTION(condition, text, ...)                                               \
    do {                                                                              \
        if (!(condition))                                                             \
            assertion_failed(__FILE__, __LINE__, "The expression " text " is false.", \
                             " " __VA_ARGS__);                                        \
    } while (0)

#undef cr_assert
#undef cr_assert_not
#undef cr_assert_null
#undef cr_assert_not_null
#undef cr_assert_eq
#undef cr_assert_neq
#undef cr_assert_lt
#undef cr_assert_leq
#undef cr_assert_gt
#undef cr_assert_geq
#undef cr_assert_str_eq

#define cr_assert(a, ...)          ASSERTION(a, #a, __VA_ARGS__)
#define cr_assert_not(a, ...)      ASSERTION(!(a), "!(" #a ")", __VA_ARGS__)
#define cr_assert_null(a, ...)     ASSERTION((a) == NULL, "(" #a ") == NULL", __VA_ARGS__)
#define cr_assert_not_null(a, ...) ASSERTION((a) != NULL, "(" #a ") != NULL", __VA_ARGS__)
#define cr_assert_eq(a, b, ...)    ASSERTION((a) == (b), "(" #a ") == (" #b ")", __VA_ARGS__)
#define cr_assert_neq(a, b, ...)   ASSERTION((a) != (b), "(" #a ") != (" #b ")", __VA_ARGS__)
#define cr_assert_lt(a, b, ...)    ASSERTION((a) < (b), "(" #a ") < (" #b ")", __VA_ARGS__)
#define cr_assert_leq(a, b, ...)   ASSERTION((a) <= (b), "(" #a ") <= (" #b ")", __VA_ARGS__)
#define cr_assert_gt(a, b, ...)    ASSERTION((a) > (b), "(" #a ") > (" #b ")", __VA_ARGS__)
#define cr_assert_geq(a, b, ...)   ASSERTION((a) >= (b), "(" #a ") >= (" #b ")", __VA_ARGS__)

#define cr_assert_str_eq(a, b, ...)                                                        \
    do {                                                                                   \
        const char *found_ = (a), *expected_ = (b);                                        \
        if (found_ == NULL || expected_ == NULL || strcmp(found_, expected_) != 0)         \
            assertion_failed(__FILE__, __LINE__, assertion_strings(#a, found_, expected_), \
                             " " __VA_ARGS__);                                             \
    } while (0)

#endif

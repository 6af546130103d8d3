/*
 * redirect.h - the part of Criterion's capture of output that the unit tests use, for cross builds.
 */
#ifndef TESTS_CROSS_CRITERION_REDIRECT_H
#define TESTS_CROSS_CRITERION_REDIRECT_H

#include <criterion/criterion.h>

/** Send a standard stream to a temporary file for the rest of the test. */
void runner_redirect(FILE *stream);
/** Whether exactly this text, of at most 4 KiB, was written to a redirected stream. */
bool runner_wrote(FILE *stream, const char *text);

/* Functions, so that a test can name them as its `.init`. */
static inline void cr_redirect_stdout(void)
{
    runner_redirect(stdout);
}

static inline void cr_redirect_stderr(void)
{
    runner_redirect(stderr);
}

#define cr_assert_stdout_eq_str(text) cr_assert(runner_wrote(stdout, text))
#define cr_assert_stderr_eq_str(text) cr_assert(runner_wrote(stderr, text))

#endif

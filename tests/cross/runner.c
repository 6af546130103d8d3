/*
 * The main() of a cross-built unit test: PROGRAM [TEST]
 *
 * Runs all tests, or those of this name, one at a time and each in a child process. Prints the
 * names of those that fail. The exit code is 0 only if at least one ran and none failed.
 */
#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

static struct runner_test *tests, **tests_end = &tests;
static const struct runner_test *current, *current_suite;
static unsigned crashed;

/* Shared with the child, whose exit code is the test's own to choose. */
static struct outcome {
    atomic_bool failed, returned, skipped;
} * outcome;

void runner_add(struct runner_test *test)
{
    *tests_end = test;
    tests_end = &test->next;
}

__attribute__((format(printf, 4, 5))) void
runner_report(const char *file, int line, const char *condition, const char *format, ...)
{
    va_list arguments;

    outcome->failed = true;
    (void)fprintf(stderr, "%s:%d: failed: %s", file, line, condition);
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    (void)fputc('\n', stderr);
}

void runner_redirect(FILE *stream)
{
    FILE *file = tmpfile();

    cr_assert(file != NULL && dup2(fileno(file), fileno(stream)) >= 0);
}

bool runner_wrote(FILE *stream, const char *text)
{
    char written[4097];
    ssize_t size = fflush(stream) == 0 ? pread(fileno(stream), written, sizeof written, 0) : -1;

    return size == (ssize_t)strlen(text) && memcmp(written, text, (size_t)size) == 0;
}

static void call(void (*function)(void))
{
    if (function != NULL)
        function();
}

static _Noreturn void finish(void)
{
    static atomic_flag finishing = ATOMIC_FLAG_INIT; /* An assertion can fail in `fini`, too. */

    if (!atomic_flag_test_and_set(&finishing)) {
        call(current->fini);
        call(current_suite->fini);
    }
    (void)fflush(NULL);
    _exit(0);
}

void runner_abort(void)
{
    finish();
}

void cr_skip_test(const char *reason)
{
    (void)printf("[SKIP] %s::%s: %s\n", current->suite, current->name, reason);
    outcome->skipped = outcome->returned = true;
    finish();
}

static const struct runner_test *suite_of(const struct runner_test *test)
{
    static const struct runner_test plain;

    for (const struct runner_test *suite = tests; suite != NULL; suite = suite->next)
        if (suite->run == NULL && strcmp(suite->suite, test->suite) == 0)
            return suite;
    return &plain;
}

static bool passes(const struct runner_test *test)
{
    pid_t child;
    int status;

    current = test;
    current_suite = suite_of(test);
    outcome->failed = outcome->returned = outcome->skipped = false;
    (void)fflush(NULL);
    child = fork();
    if (child == 0) {
        call(current_suite->init);
        call(test->init);
        test->run();
        outcome->returned = true;
        finish();
    }
    if (child < 0 || waitpid(child, &status, 0) != child || outcome->failed)
        return false;
    if (test->signal != 0)
        return WIFSIGNALED(status) && WTERMSIG(status) == test->signal;
    crashed += WIFSIGNALED(status);
    return WIFEXITED(status) && WEXITSTATUS(status) == test->exit_code &&
           (outcome->returned || test->exit_code != 0);
}

int main(int argc, char **argv)
{
    unsigned tested = 0, failed = 0;

    outcome =
        mmap(NULL, sizeof *outcome, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (outcome == MAP_FAILED) {
        perror("mmap");
        return 2;
    }
    for (const struct runner_test *test = tests; test != NULL; test = test->next) {
        if (test->run == NULL || (argc > 1 && strcmp(argv[1], test->name) != 0))
            continue;
        tested++;
        if (!passes(test)) {
            (void)printf("[FAIL] %s::%s\n", test->suite, test->name);
            failed++;
        } else if (outcome->skipped) {
            tested--;
        }
    }
    (void)printf("Synthesis: Tested: %u | Passing: %u | Failing: %u | Crashing: %u\n", tested,
                 tested - failed, failed, crashed);
    return tested == 0 || failed > 0;
}

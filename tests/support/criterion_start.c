/*
 * Criterion starts a process for each test. That process loads libgit2 with a dozen libraries that
 * it depends on, and parses all of the system's CA certificates, which takes longer than most
 * tests. Criterion needs libgit2 only to print the differences in its newer style of assertions,
 * which no test uses, so the tests load this file in place of the library.
 */
int git_libgit2_init(void);
int git_libgit2_shutdown(void);
int git_diff_buffers(void);

int git_libgit2_init(void)
{
    return 1;
}

int git_libgit2_shutdown(void)
{
    return 0;
}

/** Fail, whatever the arguments are. */
int git_diff_buffers(void)
{
    return -1;
}

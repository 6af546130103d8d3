/*
 * Criterion starts a process for each test, and initializes libgit2 in it, which parses all of the
 * system's CA certificates. That takes longer than most tests. Criterion needs the library only to
 * print the differences in its newer style of assertions, which no test uses, so these definitions
 * take the place of the library's.
 */
int git_libgit2_init(void);
int git_libgit2_shutdown(void);

int git_libgit2_init(void)
{
    return 1;
}

int git_libgit2_shutdown(void)
{
    return 0;
}

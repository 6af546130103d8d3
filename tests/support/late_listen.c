/*
 * An LD_PRELOAD library that delays the start of one thread. If the thread that is named
 * $LATE_LISTEN_THREAD calls listen(), it says so, and waits until $LATE_LISTEN_FILE is removed.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { NAME_SIZE = 16, STEP_NS = 5000000 };

int listen(int fd, int backlog);

int listen(int fd, int backlog)
{
    const char *thread = getenv("LATE_LISTEN_THREAD"), *file = getenv("LATE_LISTEN_FILE");
    char name[NAME_SIZE];

    if (thread == NULL || file == NULL || prctl(PR_GET_NAME, name) != 0)
        abort();
    if (strcmp(name, thread) == 0) {
        (void)fprintf(stderr, "%s listens late\n", name);
        while (access(file, F_OK) == 0)
            (void)nanosleep(&(struct timespec){.tv_nsec = STEP_NS}, NULL);
    }
    return (int)syscall(SYS_listen, fd, backlog);
}

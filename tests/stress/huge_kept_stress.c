/*
 * Jobs that pass scratch memory to each other while another thread frees it: no two have the same
 * memory, none loses it, and ThreadSanitizer reports nothing.
 */
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "storage/base/huge_kept.h"

enum { ALARM_S = 240, THREADS = 3, JOBS = 200 };

static atomic_int running = THREADS;

static void *run_jobs(void *arg)
{
    for (size_t job = 0; job < JOBS; job++) {
        struct huge_scratch scratch = {0};
        void *volatile *owner;

        if (!huge_kept_reserve(&scratch, HUGE_KEPT_SIZE_MIN * (1 + job % 3)))
            abort();
        owner = scratch.bytes;
        *owner = arg;
        (void)sched_yield();
        if (*owner != arg)
            abort();
        huge_kept_release(&scratch);
    }
    (void)atomic_fetch_sub(&running, 1);
    return NULL;
}

int main(void)
{
    pthread_t threads[THREADS];
    char names[THREADS] = {0}; /* Only their addresses are used. */

    (void)alarm(ALARM_S);
    for (int i = 0; i < THREADS; i++)
        if (pthread_create(&threads[i], NULL, run_jobs, &names[i]) != 0)
            return 1;
    for (unsigned turn = 1; atomic_load(&running) > 0; turn++) {
        (void)huge_kept_tidy(turn % 8 != 0, 0);
        (void)usleep(100);
    }
    for (int i = 0; i < THREADS; i++)
        (void)pthread_join(threads[i], NULL);
    return huge_kept_tidy(false, 0) == 0 ? 0 : 1;
}

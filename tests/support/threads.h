/*
 * threads.h - runs one function on several threads at once, for the programs in tests/stress.
 *
 * ThreadSanitizer misses a race if some other lock happens to order the two accesses. So give each
 * structure a call of its own, instead of using several in one function.
 */
#ifndef TESTS_SUPPORT_THREADS_H
#define TESTS_SUPPORT_THREADS_H

#include "storage/base/thread.h"

enum { THREADS = 4 };

struct threads_member {
    struct thread thread;
    pthread_barrier_t *started; /* Borrowed. */
    void (*run)(uint32_t number);
    uint32_t number;
};

static inline void threads_enter(void *arg)
{
    const struct threads_member *member = arg;

    (void)pthread_barrier_wait(member->started);
    member->run(member->number);
}

/** Call `run` with each number below THREADS, all at the same time, and wait for all to return. */
static inline void threads_run(void (*run)(uint32_t number))
{
    struct threads_member members[THREADS];
    pthread_barrier_t started;

    CHECK(pthread_barrier_init(&started, NULL, THREADS) == 0);
    for (uint32_t i = 0; i < THREADS; i++) {
        members[i] = (struct threads_member){.started = &started, .run = run, .number = i};
        CHECK(thread_start(&members[i].thread, "stress", 0, threads_enter, &members[i]) == ERR_OK);
    }
    for (uint32_t i = 0; i < THREADS; i++)
        thread_join(&members[i].thread);
    (void)pthread_barrier_destroy(&started);
}

#endif

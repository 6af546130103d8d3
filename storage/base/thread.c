#include "storage/base/thread.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "storage/base/check.h"
#include "storage/base/huge.h"

enum { FRAMES_BYTES = 16 << 10 }; /* More than thread_begin() and its calls take of the stack. */

struct start {
    char name[THREAD_NAME_MAX];
    int nice;
    void (*run)(void *arg);
    void *arg;
};

/* Before Linux 6.7, a stack gets huge pages like any other memory. Its top may have one already,
 * since the C library writes there first, so the part below this frame is given back. */
void thread_begin(const char *name)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE), size, unused;
    pthread_attr_t attributes;
    void *stack;

    (void)pthread_setname_np(pthread_self(), name);
    if (pthread_getattr_np(pthread_self(), &attributes) != 0)
        return;
    if (pthread_attr_getstack(&attributes, &stack, &size) == 0) {
        huge_avoid(stack, size);
        unused = (uintptr_t)__builtin_frame_address(0) - FRAMES_BYTES - (uintptr_t)stack;
        if (unused < size)
            (void)madvise(stack, unused / page * page, MADV_DONTNEED);
    }
    (void)pthread_attr_destroy(&attributes);
}

static void *run_named(void *arg)
{
    struct start start = *(struct start *)arg;

    free(arg);
    thread_begin(start.name);
    /* On Linux each thread has its own niceness. Raising it is always allowed. */
    if (start.nice > 0)
        (void)setpriority(PRIO_PROCESS, (id_t)gettid(), getpriority(PRIO_PROCESS, 0) + start.nice);
    start.run(start.arg);
    return NULL;
}

enum err thread_start(struct thread *thread, const char *name, int nice, void (*run)(void *arg),
                      void *arg)
{
    struct start *start = malloc(sizeof *start);
    sigset_t all;
    sigset_t before;
    char room[128];
    int error;

    CHECK(nice >= 0);
    CHECK(nice <= 19);
    if (start == NULL)
        return err_set(ERR_NO_MEMORY, "start thread %s", name);
    *start = (struct start){.nice = nice, .run = run, .arg = arg};
    (void)snprintf(start->name, sizeof start->name, "%s", name);

    /* A thread inherits the signal mask. Blocked here, no signal can reach it as it starts. */
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_BLOCK, &all, &before);
    error = pthread_create(&thread->id, NULL, run_named, start);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (error != 0) {
        free(start);
        return err_set(ERR_UNAVAILABLE, "start thread %s: %s; see ulimit -u and TasksMax", name,
                       strerror_r(error, room, sizeof room));
    }
    return ERR_OK;
}

void thread_cond_init(pthread_cond_t *ret_cond)
{
    pthread_condattr_t monotonic;

    (void)pthread_condattr_init(&monotonic);
    (void)pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    (void)pthread_cond_init(ret_cond, &monotonic);
    (void)pthread_condattr_destroy(&monotonic);
}

void thread_wait(pthread_cond_t *cond, pthread_mutex_t *lock, uint64_t ms)
{
    struct timespec until;

    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += (time_t)(ms / 1000);
    until.tv_nsec += (long)(ms % 1000) * 1000000;
    if (until.tv_nsec >= 1000000000) {
        until.tv_sec++;
        until.tv_nsec -= 1000000000;
    }
    (void)pthread_cond_timedwait(cond, lock, &until);
}

void thread_join(struct thread *thread)
{
    CHECK(pthread_join(thread->id, NULL) == 0);
}

/* Relaxed: whatever hands the object over from one thread to the next orders the memory. */
bool thread_owns(const struct thread_owner *owner)
{
    _Atomic uintptr_t *thread = &((struct thread_owner *)owner)->thread;
    uintptr_t self = (uintptr_t)pthread_self();
    uintptr_t before = 0;

    return atomic_compare_exchange_strong_explicit(thread, &before, self, memory_order_relaxed,
                                                   memory_order_relaxed) ||
           before == self;
}

void thread_hand_over(struct thread_owner *owner)
{
    atomic_store_explicit(&owner->thread, 0, memory_order_relaxed);
}

/* Starting and joining threads. The launcher notices when one ends. */
#include <linux/futex.h>

#include "tests/sitesim/runtime/core/kernel.h"
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/self.h"

struct start {
    void *(*run)(void *);
    void *argument;
    int thread;
};

static void *run_thread(void *creators)
{
    const struct start start = *(const struct start *)creators;

    self_start(start.thread);
    return start.run(start.argument);
}

HOOK(int, pthread_create, pthread_t *ret_handle, const pthread_attr_t *attributes,
     void *(*run)(void *), void *argument)
{
    const struct thread *creator = self_thread();
    struct start start = {run, argument, scheduler_add_thread(creator->process, creator->host)};
    struct thread *thread = &simulation->scheduler.threads[start.thread];
    int error;

    self_forbid_preemption(1);
    error = HOOK_NEXT(pthread_create)(ret_handle, attributes, run_thread, &start);
    self_forbid_preemption(-1);
    if (error != 0) {
        scheduler_remove_thread(start.thread);
        return error;
    }
    /* libc and a sanitizer run code of their own in the new thread, and none may run beside it. */
    while (__atomic_load_n(&thread->tid, __ATOMIC_SEQ_CST) == 0)
        (void)KERNEL(futex, &thread->tid, FUTEX_WAIT, 0);
    thread->handle = *ret_handle;
    scheduler_wake(thread);
    return 0;
}

static bool is_running(pthread_t handle)
{
    const int process = self_thread()->process;

    for (int at = 1; at < simulation->scheduler.thread_end; at++) {
        const struct thread *thread = &simulation->scheduler.threads[at];

        if (thread->process == process && thread->handle == handle)
            return true;
    }
    return false;
}

HOOK(int, pthread_join, pthread_t handle, void **ret_result)
{
    while (is_running(handle))
        (void)self_wait(KEY_KERNEL, NEVER);
    return HOOK_NEXT(pthread_join)(handle, ret_result);
}

/* The constructors of a library take mutexes while the loader holds its own, real lock. */
HOOK(void *, dlopen, const char *path, int flags)
{
    void *library;

    self_forbid_preemption(1);
    library = HOOK_NEXT(dlopen)(path, flags);
    self_forbid_preemption(-1);
    return library;
}

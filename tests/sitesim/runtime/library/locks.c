/*
 * Locks of the threads of one process. Only one thread runs at a time, so each is a few integers in
 * the memory of libc's type, and its address is the key of its waiters.
 */
#include <semaphore.h>
#include <string.h>

#include "tests/sitesim/runtime/library/clocks.h"
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/self.h"

/* Zero bytes, which all static initializers give, are a free lock. */
struct lock {
    int waiter_count;
    int value;
    int parameter;
    int arrived_count; /* Of a barrier, in this round. */
};

enum { WRITER = -1, MUTEX_TYPE_MASK = 3, ONCE_RUNNING = 1, ONCE_DONE = 2 };

_Static_assert(offsetof(pthread_mutex_t, __data.__kind) >= sizeof(struct lock),
               "a mutex must keep the type that pthread_mutex_init() gives it");

static enum self_wake wait_for(struct lock *lock, int64_t deadline_ns)
{
    enum self_wake wake;

    lock->waiter_count++;
    wake = self_wait((uintptr_t)lock, deadline_ns);
    lock->waiter_count--;
    return wake;
}

static void wake_waiters(const struct lock *lock)
{
    if (lock->waiter_count > 0)
        scheduler_wake_all((uintptr_t)lock, self_thread()->process);
}

/* ---- Mutexes: `value` is the depth, and `parameter` the owner ---- */

HOOK(int, pthread_mutex_trylock, struct lock *mutex)
{
    int type = ((const pthread_mutex_t *)(void *)mutex)->__data.__kind & MUTEX_TYPE_MASK;
    int tid = self_thread()->tid;

    if (mutex->value > 0 && (type != PTHREAD_MUTEX_RECURSIVE || mutex->parameter != tid))
        return EBUSY;
    mutex->value++;
    mutex->parameter = tid;
    return 0;
}

HOOK(int, pthread_mutex_lock, struct lock *mutex)
{
    self_maybe_preempt();
    while (hook_pthread_mutex_trylock(mutex) != 0)
        (void)wait_for(mutex, NEVER);
    return 0;
}

HOOK(int, pthread_mutex_unlock, struct lock *mutex)
{
    if (--mutex->value == 0)
        wake_waiters(mutex);
    return 0;
}

/* ---- Conditions: `parameter` is the clock ---- */

HOOK(int, pthread_cond_init, struct lock *condition, const pthread_condattr_t *attributes)
{
    *condition = (struct lock){.parameter = CLOCK_REALTIME};
    return attributes != NULL ? pthread_condattr_getclock(attributes, &condition->parameter) : 0;
}

HOOK(int, pthread_cond_destroy, struct lock *condition)
{
    (void)condition;
    return 0;
}

/* A condition may be freed as soon as it is signaled, so its waiters are not counted in it. */
HOOK(int, pthread_cond_clockwait, struct lock *condition, struct lock *mutex, clockid_t clock,
     const struct timespec *deadline)
{
    enum self_wake wake;

    (void)hook_pthread_mutex_unlock(mutex);
    wake = self_wait((uintptr_t)condition, clocks_deadline_ns(clock, deadline));
    (void)hook_pthread_mutex_lock(mutex);
    return wake == SELF_TIMED_OUT ? ETIMEDOUT : 0;
}

HOOK(int, pthread_cond_timedwait, struct lock *condition, struct lock *mutex,
     const struct timespec *deadline)
{
    return hook_pthread_cond_clockwait(condition, mutex, condition->parameter, deadline);
}

HOOK(int, pthread_cond_wait, struct lock *condition, struct lock *mutex)
{
    return hook_pthread_cond_timedwait(condition, mutex, NULL);
}

HOOK(int, pthread_cond_signal, struct lock *condition)
{
    scheduler_wake_one((uintptr_t)condition, self_thread()->process);
    return 0;
}

HOOK(int, pthread_cond_broadcast, struct lock *condition)
{
    scheduler_wake_all((uintptr_t)condition, self_thread()->process);
    return 0;
}

/* ---- Read-write locks: `value` is the number of readers, or WRITER ---- */

HOOK(int, pthread_rwlock_tryrdlock, struct lock *lock)
{
    if (lock->value == WRITER)
        return EBUSY;
    lock->value++;
    return 0;
}

HOOK(int, pthread_rwlock_trywrlock, struct lock *lock)
{
    if (lock->value != 0)
        return EBUSY;
    lock->value = WRITER;
    return 0;
}

HOOK(int, pthread_rwlock_rdlock, struct lock *lock)
{
    while (hook_pthread_rwlock_tryrdlock(lock) != 0)
        (void)wait_for(lock, NEVER);
    return 0;
}

HOOK(int, pthread_rwlock_wrlock, struct lock *lock)
{
    while (hook_pthread_rwlock_trywrlock(lock) != 0)
        (void)wait_for(lock, NEVER);
    return 0;
}

HOOK(int, pthread_rwlock_unlock, struct lock *lock)
{
    lock->value = lock->value == WRITER ? 0 : lock->value - 1;
    wake_waiters(lock);
    return 0;
}

/* ---- Semaphores ---- */

HOOK(int, sem_init, struct lock *semaphore, int is_shared, unsigned value)
{
    (void)self_thread();
    if (is_shared)
        simulation_fail("semaphores between processes are not simulated");
    *semaphore = (struct lock){.value = (int)value};
    return 0;
}

HOOK(int, sem_post, struct lock *semaphore)
{
    (void)self_thread();
    semaphore->value++;
    wake_waiters(semaphore);
    self_maybe_preempt();
    return 0;
}

HOOK(int, sem_trywait, struct lock *semaphore)
{
    if (semaphore->value == 0)
        return hook_status(-EAGAIN);
    semaphore->value--;
    return 0;
}

HOOK(int, sem_clockwait, struct lock *semaphore, clockid_t clock, const struct timespec *deadline)
{
    while (semaphore->value == 0) {
        enum self_wake wake = wait_for(semaphore, clocks_deadline_ns(clock, deadline));

        if (semaphore->value == 0 && (wake == SELF_TIMED_OUT || wake == SELF_INTERRUPTED))
            return hook_status(wake == SELF_TIMED_OUT ? -ETIMEDOUT : -EINTR);
    }
    return hook_sem_trywait(semaphore);
}

HOOK(int, sem_timedwait, struct lock *semaphore, const struct timespec *deadline)
{
    return hook_sem_clockwait(semaphore, CLOCK_REALTIME, deadline);
}

HOOK(int, sem_wait, struct lock *semaphore)
{
    return hook_sem_timedwait(semaphore, NULL);
}

/* ---- Barriers: `value` is the number of the round, and `parameter` that of the threads ---- */

HOOK(int, pthread_barrier_init, struct lock *barrier, const void *attributes, unsigned count)
{
    (void)attributes;
    *barrier = (struct lock){.parameter = (int)count};
    return 0;
}

HOOK(int, pthread_barrier_wait, struct lock *barrier)
{
    const int round = barrier->value;

    if (++barrier->arrived_count == barrier->parameter) {
        barrier->arrived_count = 0;
        barrier->value++;
        wake_waiters(barrier);
        return PTHREAD_BARRIER_SERIAL_THREAD;
    }
    while (barrier->value == round)
        (void)wait_for(barrier, NEVER);
    return 0;
}

/* As in glibc, this waits until the other threads have left the last round. */
HOOK(int, pthread_barrier_destroy, struct lock *barrier)
{
    while (barrier->waiter_count > 0)
        self_sleep_until(self_after(0));
    return 0;
}

/* ---- Once ---- */

HOOK(int, pthread_once, pthread_once_t *state, void (*run)(void))
{
    if (*state == PTHREAD_ONCE_INIT) {
        *state = ONCE_RUNNING;
        run();
        *state = ONCE_DONE;
    }
    while (*state == ONCE_RUNNING)
        self_sleep_until(self_after(NS_PER_MS));
    return 0;
}

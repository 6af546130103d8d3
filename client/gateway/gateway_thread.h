/*
 * gateway_thread.h - a thread that sleeps between its steps, until another one stops it.
 *
 * Thread   One starts and stops it. Only the thread itself sleeps.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_THREAD_H
#define CLIENT_GATEWAY_GATEWAY_THREAD_H

#include "storage/base/thread.h"

/** A zeroed struct is stopped. It must not move while it runs. */
struct gateway_thread {
    struct thread thread;
    bool is_started;
    pthread_mutex_t mutex;
    pthread_cond_t wake;
    bool is_stopping; /* Guarded by the mutex. */
};

/** Errors: those of thread_start(). */
MUST_CHECK enum err gateway_thread_start(struct gateway_thread *thread, const char *name,
                                         void (*run)(void *arg), void *arg);

/** Returns false, and does so at once, if the thread has to end. */
bool gateway_thread_sleep(struct gateway_thread *thread, uint64_t duration_ns);

/** Tell it to end, without waiting, so that several can end at the same time. */
void gateway_thread_interrupt(struct gateway_thread *thread);
/** Tell it to end, and wait for that. Like the above, it does nothing to a stopped one. */
void gateway_thread_stop(struct gateway_thread *thread);

#endif

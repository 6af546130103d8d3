/*
 * thread.h - start a thread with a name, a niceness and no signals, join it, and wait for a
 * condition with a timeout; hold an object to the one thread that may use it.
 *
 * `top -H`, gdb and perf show the name. Only the main thread gets signals, because it knows the
 * order in which to stop the others. A niceness above 0 is for work that may wait (merges, large
 * queries): if it ran at equal priority, the log's sync would wait 1 to 2 ms instead of 0.1 ms.
 *
 * OWNERS   Where a header says that one thread uses an object, debug and asan builds check it:
 *
 *              struct port {
 *                  struct thread_owner owner; // Zeroed: the first caller becomes the owner.
 *                  ...
 *              void port_put(struct port *port)
 *              {
 *                  THREAD_OWNED(&port->owner);
 *
 *          Call thread_hand_over() where another thread goes on with the object: a worker with what
 *          was opened before it ran, the main thread with what a worker left. Functions that make
 *          or free the object need no check. In release builds an owner is a word that is not read.
 */
#ifndef STORAGE_BASE_THREAD_H
#define STORAGE_BASE_THREAD_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/check.h"
#include "storage/base/err.h"

enum { THREAD_NAME_MAX = 16 }; /* Bytes with the final NUL; longer names are cut. */

struct thread {
    pthread_t id;
};

/**
 * Run run(arg) in a new thread.
 *
 * name    such as "worker-1"; copied
 * nice    0 to 19, which is added to that of the calling thread
 * Errors  ERR_UNAVAILABLE: the system allows no more threads
 */
MUST_CHECK enum err thread_start(struct thread *thread, const char *name, int nice,
                                 void (*run)(void *arg), void *arg);

/** Name the calling thread, and keep huge pages out of its stack. A thread that thread_start() has
 * not started calls this first. It is not for the main thread. */
void thread_begin(const char *name);

/** A condition that thread_wait() can wait for. */
void thread_cond_init(pthread_cond_t *ret_cond);

/** With `lock` held: wait for a signal, at most `ms`. May also return early for no reason. */
void thread_wait(pthread_cond_t *cond, pthread_mutex_t *lock, uint64_t ms);

/** Wait until the thread's function has returned. Once for each thread_start(). */
void thread_join(struct thread *thread);

/* ---- Owners -------------------------------------------------------------------------------- */

struct thread_owner {
    /** The owner's pthread_self(); 0: the next caller becomes the owner. */
    _Atomic uintptr_t thread;
};

/** At the top of a function that only the owner may call. Release builds leave it out. */
#define THREAD_OWNED(owner) DCHECK(thread_owns(owner))

/** The calling thread is the owner, or has just become it. `owner` is const for the sake of
 * functions that only look at the object, but has to be writable memory. */
bool thread_owns(const struct thread_owner *owner);

/** Whichever thread uses the object next becomes its owner. */
void thread_hand_over(struct thread_owner *owner);

#endif

/*
 * self.h - the calling thread: its token, its waits and its signals.
 *
 * Each hook calls one of these functions before it touches any state, and then holds the token.
 * Since only one thread runs at a time, the library's own static variables need no lock either.
 */
#ifndef TESTS_SITESIM_RUNTIME_LIBRARY_SELF_H
#define TESTS_SITESIM_RUNTIME_LIBRARY_SELF_H

#include <signal.h>

#include "tests/sitesim/runtime/core/simulation.h"

enum self_wake {
    SELF_WOKEN,
    SELF_TIMED_OUT,
    SELF_RESTARTED,   /* A signal's handler with SA_RESTART has run. */
    SELF_INTERRUPTED, /* Another handler has run. */
};

/** Return the calling thread, once it holds the token. */
struct thread *self_thread(void);

/** Return its process. */
struct process *self_process(void);

/** Return its host. */
struct host *self_host(void);

/** Return the monotonic time after a duration. A negative one means NEVER. */
int64_t self_after(int64_t duration_ns);

/** Make a new thread the one with this index, tell its creator, and wait for the token. */
void self_start(int thread);

/** Announce that a child which the caller forks is this thread. 0 ends the announcement. */
void self_expect_child(int thread);

/** Give up the token until `key` is woken, or until the deadline. */
enum self_wake self_wait(uintptr_t key, int64_t deadline_ns);

/** Give up the token until the deadline, whatever happens. */
void self_sleep_until(int64_t deadline_ns);

/** Let others run, and perhaps stall, as often as the host's switches say. */
void self_maybe_preempt(void);

/** Forbid preemption with 1, and undo that with -1. For code that holds a lock inside libc. */
void self_forbid_preemption(int change);

/** Raise a pending signal that this thread does not block. Returns SELF_WOKEN if none has run. */
enum self_wake self_take_signal(void);

#endif

/*
 * scheduler.h - which thread runs, and how time passes.
 *
 * One thread of all processes holds the token, and the others sleep in the kernel. A thread that
 * has to wait draws its successor from those that are ready. If none is, the clock jumps to the
 * next deadline. A thread that ends keeps the token, and the launcher passes it on.
 *
 * A wait has a key and a deadline. Any wait may end early, so the caller checks its condition
 * again. Only the holder of the token may call these functions.
 */
#ifndef TESTS_SITESIM_RUNTIME_CORE_SCHEDULER_H
#define TESTS_SITESIM_RUNTIME_CORE_SCHEDULER_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "storage/base/clk.h"

#define NEVER INT64_MAX

enum { THREADS = 2048, PROCESSES = 256 };

/* What a thread waits for. Any other key is the address of a lock in its process. */
enum {
    KEY_WOKEN,       /* nothing any more */
    KEY_TIME,        /* only its deadline */
    KEY_SWITCH,      /* a change of a host's switches */
    KEY_DESCRIPTORS, /* simulated descriptors, among whose waiters it is */
    KEY_KERNEL,      /* those, and also any pipe, Unix socket, signal, or end of a thread */
};

struct thread {
    int64_t wake_ns;  /* When it is ready, at the latest. NEVER in an unused entry. */
    uintptr_t key;    /* What wakes it earlier. */
    int process;      /* 0 in an unused entry. */
    int host;         /* Whose clock and network it uses. */
    int tid;          /* The kernel's ID, or 0 until the thread has started. */
    atomic_uint turn; /* A futex, which changes whenever the thread gets the token. */
    int64_t cpu_ns;   /* The simulated CPU time. */
    pthread_t handle;
};

struct process {
    bool is_used;
    bool is_paused;       /* Between SIGSTOP and SIGCONT. */
    bool main_has_masked; /* The main thread blocks the pending signals, so any may take them. */
    int pid;              /* 0 until fork() has returned. */
    int host;             /* Whose disk and power it uses. */
    uint64_t signals;     /* Pending signals; signal n is bit n - 1. */
    int64_t cpu_ns;       /* The simulated CPU time. */
};

struct scheduler {
    atomic_int current;     /* The thread that holds the token. */
    atomic_ulong switches;  /* How often a thread was chosen. */
    uint64_t kernel_events; /* Changes whenever a real descriptor may have become ready. */
    int thread_end;         /* No thread from this index on is used. */
    struct thread threads[THREADS];
    struct process processes[PROCESSES];
};

/* The threads that wait for a simulated descriptor. Thread n is bit n % 64, so a few others wake
 * with it. */
struct waiters {
    uint64_t bits;
};

/** Return the thread that holds the token. */
struct thread *scheduler_current(void);

/** Return the process of a thread. */
struct process *scheduler_process_of(const struct thread *thread);

/** Add a process without threads, and return its index. */
int scheduler_add_process(int host);

/** Add a thread that is not ready, and return its index. */
int scheduler_add_thread(int process, int host);

/** Remove a thread that has ended, or was never started. */
void scheduler_remove_thread(int thread);

/** Do what the kernel does at an exec: remove all threads but `kept`, and close the sockets. */
void scheduler_clear_process(int process, int kept);

/** Wait until the kernel has ended a process that is exiting or was killed, and remove it. */
void scheduler_remove_process(int process);

/** Whether the kernel has ended a process, after waiting for up to `wait_ms`; -1 is no limit. */
bool scheduler_has_ended(int pid, int wait_ms);

/** Choose the next thread, advance the clock to its turn, and give it the token. */
void scheduler_pass_token(void);

/** Make a thread ready. */
void scheduler_wake(struct thread *thread);

/** Make the threads ready that wait with `key` in `process`, or in any process for 0. */
void scheduler_wake_all(uintptr_t key, int process);

/** Make one of the threads ready that wait with `key` in `process`, if there is any. */
void scheduler_wake_one(uintptr_t key, int process);

/** Announce that a pipe, a Unix socket or a child may have changed. */
void scheduler_wake_kernel(void);

/** Add the current thread to the waiters of a descriptor. */
void scheduler_enlist(struct waiters *waiters);

/** Make the waiters of a descriptor ready, and forget them. */
void scheduler_notify(struct waiters *waiters);

#endif

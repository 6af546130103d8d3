#include "tests/sitesim/runtime/core/scheduler.h"

#include <errno.h>
#include <linux/futex.h>
#include <poll.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "tests/sitesim/runtime/core/kernel.h"
#include "tests/sitesim/runtime/core/simulation.h"

/* Computing takes no time, but each switch does. So threads that only wake each other reach their
 * deadlines too. */
#define SWITCH_NS        (2 * NS_PER_US)
#define SWITCH_JITTER_NS (8 * NS_PER_US)

enum { WAITER_BITS = 64 };

/* ---- Threads and processes ---- */

struct thread *scheduler_current(void)
{
    return &simulation->scheduler.threads[simulation->scheduler.current];
}

struct process *scheduler_process_of(const struct thread *thread)
{
    return &simulation->scheduler.processes[thread->process];
}

int scheduler_add_process(int host)
{
    struct process *processes = simulation->scheduler.processes;

    for (int at = 1; at < PROCESSES; at++) {
        if (!processes[at].is_used) {
            processes[at] = (struct process){.is_used = true, .host = host};
            return at;
        }
    }
    simulation_fail("a simulation has at most %d processes", PROCESSES - 1);
}

int scheduler_add_thread(int process, int host)
{
    struct scheduler *scheduler = &simulation->scheduler;

    for (int at = 1; at < THREADS; at++) {
        if (scheduler->threads[at].process != 0)
            continue;
        scheduler->threads[at] =
            (struct thread){.wake_ns = NEVER, .process = process, .host = host};
        if (at >= scheduler->thread_end)
            scheduler->thread_end = at + 1;
        return at;
    }
    simulation_fail("a simulation has at most %d threads", THREADS - 1);
}

void scheduler_remove_thread(int thread)
{
    struct scheduler *scheduler = &simulation->scheduler;

    scheduler->threads[thread] = (struct thread){.wake_ns = NEVER};
    while (scheduler->thread_end > 1 && scheduler->threads[scheduler->thread_end - 1].process == 0)
        scheduler->thread_end--;
}

void scheduler_clear_process(int process, int kept)
{
    struct scheduler *scheduler = &simulation->scheduler;

    for (int at = 1; at < scheduler->thread_end; at++) {
        if (scheduler->threads[at].process == process && at != kept)
            scheduler_remove_thread(at);
    }
    tcp_close_all(process);
    network_unbind_all(process);
    scheduler_wake_kernel();
}

void scheduler_remove_process(int process)
{
    struct process *ended = &simulation->scheduler.processes[process];

    CHECK(scheduler_has_ended(ended->pid, -1));
    scheduler_clear_process(process, 0);
    *ended = (struct process){0};
}

bool scheduler_has_ended(int pid, int wait_ms)
{
    struct pollfd process = {.fd = (int)KERNEL(pidfd_open, pid), .events = POLLIN};
    long ready;

    if (process.fd < 0)
        return true;
    do {
        ready = KERNEL(poll, &process, 1, wait_ms);
    } while (ready == -EINTR);
    (void)KERNEL(close, process.fd);
    return ready > 0;
}

/* ---- The token ---- */

/* Return a thread that is ready. Without one, return 0, and lower `next_ns` to the next deadline.
 */
static int draw_ready(int64_t *next_ns)
{
    const struct scheduler *scheduler = &simulation->scheduler;
    const int64_t now_ns = simulation->now_ns;
    static int ready[THREADS];
    int count = 0;

    for (int at = 1; at < scheduler->thread_end; at++) {
        const struct thread *thread = &scheduler->threads[at];

        if (thread->wake_ns >= *next_ns || scheduler_process_of(thread)->is_paused)
            continue;
        if (thread->wake_ns <= now_ns)
            ready[count++] = at;
        else
            *next_ns = thread->wake_ns;
    }
    return count > 0 ? ready[simulation_draw(count)] : 0;
}

static int choose(void)
{
    for (;;) {
        int64_t next_ns = tcp_run();
        int chosen = draw_ready(&next_ns);

        if (chosen != 0)
            return chosen;
        if (next_ns == NEVER)
            simulation_fail("deadlock: every thread waits without a deadline");
        simulation->now_ns = next_ns;
    }
}

void scheduler_pass_token(void)
{
    struct scheduler *scheduler = &simulation->scheduler;
    int chosen = choose();
    atomic_uint *turn = &scheduler->threads[chosen].turn;

    simulation->now_ns += SWITCH_NS + simulation_draw(SWITCH_JITTER_NS);
    scheduler->switches++;
    if (atomic_exchange(&scheduler->current, chosen) == chosen)
        return;
    atomic_fetch_add(turn, 1);
    (void)KERNEL(futex, turn, FUTEX_WAKE, 1);
}

/* ---- Waking ---- */

void scheduler_wake(struct thread *thread)
{
    thread->wake_ns = min_i64(thread->wake_ns, simulation->now_ns);
    thread->key = KEY_WOKEN;
}

static bool waits_with(const struct thread *thread, uintptr_t key, int process)
{
    return thread->key == key && (process == 0 || thread->process == process);
}

void scheduler_wake_all(uintptr_t key, int process)
{
    struct scheduler *scheduler = &simulation->scheduler;

    for (int at = 1; at < scheduler->thread_end; at++) {
        if (waits_with(&scheduler->threads[at], key, process))
            scheduler_wake(&scheduler->threads[at]);
    }
}

void scheduler_wake_one(uintptr_t key, int process)
{
    struct scheduler *scheduler = &simulation->scheduler;
    struct thread *chosen = NULL;
    int count = 0;

    for (int at = 1; at < scheduler->thread_end; at++) {
        if (waits_with(&scheduler->threads[at], key, process) && simulation_draw(++count) == 0)
            chosen = &scheduler->threads[at];
    }
    if (chosen != NULL)
        scheduler_wake(chosen);
}

void scheduler_wake_kernel(void)
{
    simulation->scheduler.kernel_events++;
    scheduler_wake_all(KEY_KERNEL, 0);
}

void scheduler_enlist(struct waiters *waiters)
{
    waiters->bits |= UINT64_C(1) << (simulation->scheduler.current % WAITER_BITS);
}

void scheduler_notify(struct waiters *waiters)
{
    struct scheduler *scheduler = &simulation->scheduler;

    for (; waiters->bits != 0; waiters->bits &= waiters->bits - 1) {
        for (int at = __builtin_ctzll(waiters->bits); at < scheduler->thread_end;
             at += WAITER_BITS) {
            struct thread *thread = &scheduler->threads[at];

            if (thread->key == KEY_DESCRIPTORS || thread->key == KEY_KERNEL)
                scheduler_wake(thread);
        }
    }
}

#include "tests/sitesim/runtime/library/self.h"

#include <linux/futex.h>

#include "storage/base/check.h"
#include "tests/sitesim/runtime/core/kernel.h"

#define CPU_PER_WAIT_NS (5 * NS_PER_US)

enum { STALL_ONE_IN = 20 /* preemptions */ };

static _Thread_local int own_index; /* 0 until the thread's first hook. */
static _Thread_local int child_index;
static _Thread_local int preemption_bans;

/* ---- The token ---- */

static void await_token(void)
{
    atomic_uint *turn = &simulation->scheduler.threads[own_index].turn;

    for (unsigned seen = *turn; simulation->scheduler.current != own_index; seen = *turn)
        (void)KERNEL(futex, turn, FUTEX_WAIT, seen);
}

/* A program that has just been executed holds the token, so it is the current thread. */
static void attach(void)
{
    struct thread *thread;

    if (simulation != NULL)
        simulation_fail("a thread was not started with pthread_create()");
    simulation_attach();
    own_index = simulation->scheduler.current;
    thread = scheduler_current();
    if (scheduler_process_of(thread)->pid != KERNEL(getpid))
        simulation_fail("a process was not started with fork()");
    thread->tid = scheduler_process_of(thread)->pid;
    scheduler_clear_process(thread->process, own_index);
}

struct thread *self_thread(void)
{
    if (own_index == 0)
        attach();
    /* A child reaches its first hook in the handlers of pthread_atfork(). */
    if (child_index != 0 && KERNEL(gettid) != simulation->scheduler.threads[own_index].tid) {
        own_index = child_index;
        child_index = 0;
    }
    /* A handler of a signal from the kernel, such as SIGCHLD, can run at any time. */
    if (simulation->scheduler.current != own_index)
        await_token();
    return &simulation->scheduler.threads[own_index];
}

struct process *self_process(void)
{
    return scheduler_process_of(self_thread());
}

struct host *self_host(void)
{
    int host = self_thread()->host;

    return &simulation->hosts[host];
}

void self_start(int thread)
{
    int *tid = &simulation->scheduler.threads[thread].tid;

    own_index = thread;
    __atomic_store_n(tid, (int)KERNEL(gettid), __ATOMIC_SEQ_CST);
    (void)KERNEL(futex, tid, FUTEX_WAKE, 1);
    await_token();
}

void self_expect_child(int thread)
{
    (void)self_thread();
    child_index = thread;
}

/* ---- Signals ---- */

/* sigaction as the kernel has it. */
struct action {
    void (*handler)(int);
    unsigned long flags;
    void (*restorer)(void);
    uint64_t mask;
};

static void offer_signals(struct process *process)
{
    struct scheduler *scheduler = &simulation->scheduler;

    process->main_has_masked = true;
    for (int at = 1; at < scheduler->thread_end; at++) {
        if (at != own_index && scheduler_process_of(&scheduler->threads[at]) == process)
            scheduler_wake(&scheduler->threads[at]);
    }
}

/* As in Linux, the main thread gets a signal unless it blocks it. */
enum self_wake self_take_signal(void)
{
    const struct thread *thread = self_thread();
    struct process *process = scheduler_process_of(thread);
    struct action action = {0};
    uint64_t mask = 0;
    int number;

    if (process->signals == 0 || (thread->tid != process->pid && !process->main_has_masked))
        return SELF_WOKEN;
    (void)KERNEL(rt_sigprocmask, SIG_BLOCK, NULL, &mask, sizeof mask);
    if ((process->signals & ~mask) == 0) {
        if (!process->main_has_masked)
            offer_signals(process);
        return SELF_WOKEN;
    }
    number = __builtin_ctzll(process->signals & ~mask) + 1;
    process->signals &= ~(UINT64_C(1) << (number - 1));
    (void)KERNEL(rt_sigaction, number, NULL, &action, sizeof mask);
    (void)KERNEL(tgkill, process->pid, thread->tid, number);
    if (action.handler == SIG_IGN || action.handler == SIG_DFL)
        return SELF_WOKEN;
    return action.flags & SA_RESTART ? SELF_RESTARTED : SELF_INTERRUPTED;
}

/* ---- Waiting ---- */

int64_t self_after(int64_t duration_ns)
{
    (void)self_thread();
    if (duration_ns < 0 || duration_ns > NEVER - simulation->now_ns)
        return NEVER;
    return simulation->now_ns + duration_ns;
}

enum self_wake self_wait(uintptr_t key, int64_t deadline_ns)
{
    enum self_wake signaled = self_take_signal();
    struct thread *thread = self_thread();
    bool is_woken;

    CHECK(key != KEY_WOKEN);
    if (signaled != SELF_WOKEN)
        return signaled;
    thread->key = key;
    thread->wake_ns = deadline_ns;
    thread->cpu_ns += CPU_PER_WAIT_NS;
    scheduler_process_of(thread)->cpu_ns += CPU_PER_WAIT_NS;
    scheduler_pass_token();
    await_token();
    simulation_record("runs", 0, NULL, 0);
    is_woken = thread->key == KEY_WOKEN;
    thread->key = KEY_WOKEN;
    signaled = self_take_signal();
    return signaled != SELF_WOKEN || is_woken ? signaled : SELF_TIMED_OUT;
}

void self_sleep_until(int64_t deadline_ns)
{
    do {
        (void)self_wait(KEY_TIME, deadline_ns);
    } while (simulation->now_ns < deadline_ns);
}

void self_maybe_preempt(void)
{
    const struct host *host = self_host();
    bool stalls;

    if (host->preempt_one_in <= 0 || preemption_bans > 0 ||
        simulation_draw(host->preempt_one_in) != 0)
        return;
    stalls = host->stall_ns > 0 && simulation_draw(STALL_ONE_IN) == 0;
    self_sleep_until(self_after(stalls ? simulation_draw(host->stall_ns) : 0));
}

void self_forbid_preemption(int change)
{
    preemption_bans += change;
}

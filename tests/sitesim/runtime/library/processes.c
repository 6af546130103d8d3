#include "tests/sitesim/runtime/library/processes.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "storage/base/check.h"
#include "tests/sitesim/runtime/core/kernel.h"
#include "tests/sitesim/runtime/library/descriptors.h"
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/self.h"

#define LOADING_NS (2 * NS_PER_MS)

enum { VARIABLES_MAX = 1000 };

/* ---- Starting ---- */

HOOK(pid_t, fork, void)
{
    const int host = self_thread()->host;
    const int process = scheduler_add_process(host);
    const int child = scheduler_add_thread(process, host);
    pid_t pid;

    self_forbid_preemption(1);
    self_expect_child(child);
    pid = HOOK_NEXT(fork)();
    self_expect_child(0);
    self_forbid_preemption(-1);
    if (pid < 0)
        simulation_fail("fork() has failed: %s", strerror(errno));
    if (pid == 0) {
        descriptors_forget_all();
        return 0;
    }
    simulation->scheduler.processes[process].pid = pid;
    simulation->scheduler.threads[child].tid = pid;
    scheduler_wake(&simulation->scheduler.threads[child]);
    return pid;
}
HOOK_ALIAS(vfork, fork);

static bool has_name(const char *variable, const char *name)
{
    return strncmp(variable, name, strlen(name)) == 0 && variable[strlen(name)] == '=';
}

/* A child stays in the simulation, whatever environment it is given. */
HOOK(int, execve, const char *path, char *const arguments[], char *const variables[])
{
    static char preload[PATH_MAX];
    static const char *all[VARIABLES_MAX];
    size_t count = 0;
    Dl_info library;

    (void)self_thread();
    CHECK(dladdr(preload, &library) != 0);
    (void)snprintf(preload, sizeof preload, "LD_PRELOAD=%s", library.dli_fname);
    all[count++] = preload;
    all[count++] = "MALLOC_CONF=" SIMULATION_MALLOC_CONF;
    for (; *variables != NULL; variables++) {
        CHECK(count < VARIABLES_MAX - 1);
        if (has_name(*variables, "LD_PRELOAD") && strcmp(*variables, preload) != 0)
            simulation_fail("%s cannot run with a further library: %s", path, *variables);
        if (!has_name(*variables, "LD_PRELOAD") && !has_name(*variables, "MALLOC_CONF"))
            all[count++] = *variables;
    }
    all[count] = NULL;
    return hook_status(KERNEL(execve, path, arguments, all));
}

HOOK(int, execv, const char *path, char *const arguments[])
{
    return hook_execve(path, arguments, environ);
}

HOOK(int, execvp, const char *name, char *const arguments[])
{
    const char *folders = getenv("PATH") != NULL ? getenv("PATH") : "/usr/bin:/bin";

    if (strchr(name, '/') != NULL)
        return hook_execve(name, arguments, environ);
    while (*folders != '\0') {
        const int size = (int)strcspn(folders, ":");
        char path[PATH_MAX];

        (void)snprintf(path, sizeof path, "%.*s/%s", size, folders, name);
        if (KERNEL(access, path, X_OK) == 0)
            return hook_execve(path, arguments, environ);
        folders += size + (folders[size] == ':');
    }
    return hook_status(-ENOENT);
}

/* This library comes before ASan's runtime. The check for leaks would stop all threads through
 * ptrace, and releasing memory would read the real clock. */
HOOK(const char *, __asan_default_options, void)
{
    return "verify_asan_link_order=0:detect_leaks=0:allocator_release_to_os_interval_ms=-1";
}

__attribute__((constructor)) static void take_time_to_load(void)
{
    self_sleep_until(self_after(LOADING_NS));
}

/* ---- Signals ---- */

static void wake_main_thread(const struct process *process)
{
    for (int at = 1; at < simulation->scheduler.thread_end; at++) {
        if (simulation->scheduler.threads[at].tid == process->pid)
            scheduler_wake(&simulation->scheduler.threads[at]);
    }
}

static void send_signal(int index, int number)
{
    struct process *process = &simulation->scheduler.processes[index];

    simulation_record("signals", number, NULL, 0);
    if (number == SIGKILL) {
        (void)KERNEL(kill, process->pid, SIGKILL);
        scheduler_remove_process(index);
    } else if (number == SIGSTOP || number == SIGCONT) {
        process->is_paused = number == SIGSTOP;
        scheduler_wake_kernel();
    } else {
        process->signals |= UINT64_C(1) << (number - 1);
        process->main_has_masked = false;
        wake_main_thread(process);
    }
}

/* The caller comes last, since it may not survive. */
static void signal_those(bool (*is_chosen)(const struct process *, int), int which, int number)
{
    const int own = self_thread()->process;

    for (int step = 1; step <= PROCESSES; step++) {
        int at = (own + step) % PROCESSES;
        const struct process *process = &simulation->scheduler.processes[at];

        if (process->pid != 0 && is_chosen(process, which))
            send_signal(at, number);
    }
    (void)self_take_signal();
}

static bool is_target(const struct process *process, int target)
{
    if (target > 0)
        return process->pid == target;
    return KERNEL(getpgid, process->pid) == (target == 0 ? KERNEL(getpgid, 0) : -target);
}

static bool is_on_host(const struct process *process, int host)
{
    return process->host == host;
}

HOOK(int, kill, pid_t target, int number)
{
    long found = KERNEL(kill, target, 0);

    if (found == 0 && number != 0)
        signal_those(is_target, target, number);
    return hook_status(found);
}

HOOK(int, killpg, pid_t group, int number)
{
    return hook_kill(-group, number);
}

void processes_power_off(int host)
{
    (void)self_thread();
    simulation->hosts[host].is_off = true;
    signal_those(is_on_host, host, SIGKILL);
}

bool processes_is_paused(int pid)
{
    (void)self_thread();
    for (int at = 1; at < PROCESSES; at++) {
        if (simulation->scheduler.processes[at].pid == pid)
            return simulation->scheduler.processes[at].is_paused;
    }
    return false;
}

HOOK(int, sigwait, const sigset_t *set, int *ret_number)
{
    struct process *process = self_process();
    uint64_t wanted;

    memcpy(&wanted, set, sizeof wanted);
    for (;;) {
        long number = KERNEL(rt_sigtimedwait, set, NULL, &(struct timespec){0}, sizeof wanted);

        if (number < 0 && (process->signals & wanted) != 0) {
            number = __builtin_ctzll(process->signals & wanted) + 1;
            process->signals &= ~(UINT64_C(1) << (number - 1));
        }
        if (number > 0) {
            *ret_number = (int)number;
            return 0;
        }
        (void)self_wait(KEY_KERNEL, NEVER);
    }
}

/* A shell waits for SIGCHLD in this way, and checks its children after each return. */
HOOK(int, sigsuspend, const sigset_t *mask)
{
    sigset_t old;

    (void)pthread_sigmask(SIG_SETMASK, mask, &old);
    (void)self_wait(KEY_KERNEL, NEVER);
    (void)pthread_sigmask(SIG_SETMASK, &old, NULL);
    return hook_status(-EINTR);
}

/* ---- Waiting ---- */

HOOK(pid_t, wait4, pid_t pid, int *ret_status, int flags, struct rusage *ret_usage)
{
    (void)self_thread();
    if (ret_usage != NULL)
        *ret_usage = (struct rusage){0};
    for (;;) {
        long result = KERNEL(wait4, pid, ret_status, flags | WNOHANG);

        if (result != 0 || (flags & WNOHANG))
            return hook_status(result);
        if (self_wait(KEY_KERNEL, NEVER) == SELF_INTERRUPTED)
            return hook_status(-EINTR);
    }
}

HOOK(pid_t, wait3, int *ret_status, int flags, struct rusage *ret_usage)
{
    return hook_wait4(-1, ret_status, flags, ret_usage);
}

HOOK(pid_t, waitpid, pid_t pid, int *ret_status, int flags)
{
    return hook_wait4(pid, ret_status, flags, NULL);
}

HOOK(pid_t, wait, int *ret_status)
{
    return hook_waitpid(-1, ret_status, 0);
}

HOOK(int, waitid, idtype_t type, id_t id, siginfo_t *ret_info, int flags)
{
    for (;;) {
        long result;

        if (type == P_PID && (flags & WSTOPPED) && processes_is_paused((int)id)) {
            *ret_info = (siginfo_t){.si_signo = SIGCHLD, .si_code = CLD_STOPPED};
            ret_info->si_pid = (pid_t)id;
            return 0;
        }
        result = KERNEL(waitid, type, id, ret_info, flags | WNOHANG);
        if (result != 0 || ret_info->si_pid != 0 || (flags & WNOHANG))
            return hook_status(result);
        if (self_wait(KEY_KERNEL, NEVER) == SELF_INTERRUPTED)
            return hook_status(-EINTR);
    }
}

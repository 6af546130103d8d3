#include "tests/sitesim/runtime/launcher/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sitesim/runtime/core/kernel.h"
#include "tests/sitesim/runtime/core/simulation.h"
#include "tests/sitesim/runtime/launcher/filter.h"

enum {
    TICK_MS = 10,       /* A process that a signal has killed is noticed within this time. */
    STALL_TICKS = 6000, /* After so many without a switch, a thread has kept the token too long. */
};

struct supervisor {
    int notifications;
    pid_t command;
    int status;             /* Of the command, from wait(). */
    bool has_ended;         /* The command has been reaped. */
    unsigned long switches; /* At the last tick. */
    int stalled_ticks;      /* How many ticks have seen that number. */
};

/* ---- Failures ---- */

/* Read the first line or word of a file in /proc. stdio would start malloc(), whose getrandom()
 * the filter would hold for this very thread. */
static void read_about(int tid, const char *file, char *text, size_t size)
{
    char path[64];
    long fd;

    (void)snprintf(path, sizeof path, "/proc/%d/%s", tid, file);
    fd = KERNEL(open, path, O_RDONLY);
    text[max_i64(KERNEL(read, fd, text, size - 1), 0)] = '\0';
    text[strcspn(text, "\n")] = '\0';
    (void)KERNEL(close, fd);
}

static void fail_for_thread(int tid, const char *what, const char *detail, const char *remedy)
{
    char program[128], name[32];

    read_about(tid, "cmdline", program, sizeof program);
    read_about(tid, "comm", name, sizeof name);
    (void)snprintf(simulation->failure, sizeof simulation->failure,
                   "the thread \"%s\" of %s %s %s. %s", name, program, what, detail, remedy);
}

/* ---- Threads that end ---- */

static void reap(struct supervisor *supervisor)
{
    int status = 0;

    for (long pid; (pid = KERNEL(wait4, -1, &status, WNOHANG)) > 0;) {
        if (pid == supervisor->command) {
            supervisor->status = status;
            supervisor->has_ended = true;
        }
    }
}

static void end_process(struct supervisor *supervisor)
{
    scheduler_remove_process(scheduler_current()->process);
    reap(supervisor);
    if (!supervisor->has_ended && simulation->failure[0] == '\0')
        scheduler_pass_token();
}

static void end_thread(void)
{
    const struct thread *thread = scheduler_current();

    while (KERNEL(tgkill, scheduler_process_of(thread)->pid, thread->tid, 0) == 0)
        (void)KERNEL(sched_yield);
    scheduler_remove_thread(simulation->scheduler.current);
    scheduler_wake_kernel();
    scheduler_pass_token();
}

/* ---- Calls that the filter holds ---- */

/* glibc's malloc() and mkstemp() get a word in this way, which the library cannot intercept. */
static bool serve_random_word(const struct seccomp_notif *call)
{
    uint64_t word;

    if (call->data.nr != SYS_getrandom || call->data.args[1] != sizeof word ||
        call->data.args[2] != GRND_NONBLOCK)
        return false;
    simulation_fill_random(&word, sizeof word);
    return process_vm_writev((pid_t)call->pid, &(struct iovec){&word, sizeof word}, 1,
                             &(struct iovec){(void *)call->data.args[0], sizeof word}, 1, 0) > 0;
}

static void serve(struct supervisor *supervisor)
{
    struct seccomp_notif call = {0};
    struct seccomp_notif_resp response = {0};
    int tid;

    if (ioctl(supervisor->notifications, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0)
        return; /* The caller was killed meanwhile. */
    tid = (int)call.pid;
    response.id = call.id;
    if (tid != scheduler_current()->tid) {
        fail_for_thread(tid, "has run without the token, and called", filter_name_of(call.data.nr),
                        "Start threads with pthread_create(), and processes with fork().");
    } else if (call.data.nr == SYS_exit || call.data.nr == SYS_exit_group) {
        response.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
        if (ioctl(supervisor->notifications, SECCOMP_IOCTL_NOTIF_SEND, &response) != 0)
            return; /* A signal has interrupted the call, which comes again. */
        if (call.data.nr == SYS_exit)
            end_thread();
        else
            end_process(supervisor);
    } else if (serve_random_word(&call)) {
        response.val = sizeof(uint64_t);
        (void)ioctl(supervisor->notifications, SECCOMP_IOCTL_NOTIF_SEND, &response);
    } else {
        fail_for_thread(
            tid, "has bypassed the simulation with the system call", filter_name_of(call.data.nr),
            "Add a hook for the function that made it to tests/sitesim/runtime/library.");
    }
}

/* ---- Watching the token ---- */

/* The holder runs meanwhile, so what is read here counts only if no switch has come between. */
static void tick(struct supervisor *supervisor)
{
    const unsigned long switches = simulation->scheduler.switches;
    const struct thread *holder = scheduler_current();
    const int tid = holder->tid, pid = scheduler_process_of(holder)->pid;
    bool has_ended = pid != 0 && scheduler_has_ended(pid, 0);
    char call[128];

    if (holder != scheduler_current() || switches != simulation->scheduler.switches)
        return;
    if (has_ended) {
        end_process(supervisor);
        return;
    }
    supervisor->stalled_ticks =
        switches == supervisor->switches ? supervisor->stalled_ticks + 1 : 0;
    supervisor->switches = switches;
    if (supervisor->stalled_ticks == STALL_TICKS) {
        read_about(tid, "syscall", call, sizeof call);
        fail_for_thread(tid, "has kept the token for a minute. Its system call is:", call,
                        "It spins, or waits in a call that has no hook.");
    }
}

/* ---- Starting and ending ---- */

static _Noreturn void exit_with(int code)
{
    (void)KERNEL(exit_group, code);
    __builtin_unreachable();
}

static pid_t start_command(const char *library, char *const command[])
{
    int process = scheduler_add_process(DRIVER_HOST);
    pid_t pid;

    simulation->scheduler.current = scheduler_add_thread(process, DRIVER_HOST);
    pid = fork();
    if (pid < 0) {
        perror("sitesim: cannot start the command");
        exit_with(SUPERVISOR_FAILED);
    }
    if (pid == 0) {
        scheduler_current()->tid = getpid();
        simulation->scheduler.processes[process].pid = getpid();
        if (setenv("LD_PRELOAD", library, 1) == 0 &&
            setenv("MALLOC_CONF", SIMULATION_MALLOC_CONF, 1) == 0)
            (void)execvp(command[0], command);
        simulation_fail("cannot run %s: %s", command[0], strerror(errno));
    }
    return pid;
}

static double cpu_s(int who)
{
    struct rusage usage = {0};

    (void)KERNEL(getrusage, who, &usage);
    return (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
           (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

static _Noreturn void finish(const struct supervisor *supervisor)
{
    const int status = supervisor->status;

    (void)KERNEL(kill, -1, SIGKILL); /* This reaches only the processes of this namespace. */
    while (KERNEL(wait4, -1, NULL, 0) > 0)
        continue;
    if (simulation->failure[0] != '\0')
        fprintf(stderr, "sitesim: %s\n", simulation->failure);
    fprintf(stderr, "sitesim: hash %016" PRIx64 ", %.3f s simulated, %.3f s of CPU, %lu switches\n",
            simulation->hash, (double)(simulation->now_ns - SIMULATION_START_NS) / NS_PER_S,
            cpu_s(RUSAGE_CHILDREN) + cpu_s(RUSAGE_SELF), simulation->scheduler.switches);
    if (simulation->failure[0] != '\0')
        exit_with(SUPERVISOR_FAILED);
    exit_with(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

void supervisor_run(const char *library, char *const command[])
{
    struct supervisor supervisor = {.notifications = filter_install()};

    if (supervisor.notifications < 0) {
        perror("sitesim: cannot install a seccomp filter");
        exit_with(SUPERVISOR_UNAVAILABLE);
    }
    supervisor.command = start_command(library, command);
    while (!supervisor.has_ended && simulation->failure[0] == '\0') {
        struct pollfd held = {.fd = supervisor.notifications, .events = POLLIN};

        if (KERNEL(poll, &held, 1, TICK_MS) > 0)
            serve(&supervisor);
        else
            tick(&supervisor);
    }
    finish(&supervisor);
}

/* millrace-sitesim runs a command, and all that it starts, in one simulation. */
#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "tests/sitesim/runtime/core/simulation.h"
#include "tests/sitesim/runtime/launcher/isolation.h"
#include "tests/sitesim/runtime/launcher/supervisor.h"

static const char usage[] =
    "Usage: millrace-sitesim [--trace FILE] [--bind FOLDER TARGET]... SEED LIBRARY COMMAND...\n"
    "Start it through `python3 -m sitesim`, which tests/sitesim/README.md describes.\n";

struct arguments {
    const char *trace_path;
    struct isolation_bind binds[ISOLATION_BINDS_MAX];
    size_t bind_count;
    uint64_t seed;
    const char *library;
    char **command;
};

static bool parse(int count, char **words, struct arguments *arguments)
{
    int at = 1;
    char *end;

    while (at + 2 < count && words[at][0] == '-') {
        if (strcmp(words[at], "--trace") == 0) {
            arguments->trace_path = words[at + 1];
            at += 2;
        } else if (strcmp(words[at], "--bind") == 0 &&
                   arguments->bind_count < ISOLATION_BINDS_MAX) {
            arguments->binds[arguments->bind_count++] =
                (struct isolation_bind){words[at + 1], words[at + 2]};
            at += 3;
        } else {
            return false;
        }
    }
    if (at + 2 >= count)
        return false;
    errno = 0;
    arguments->seed = strtoull(words[at], &end, 10);
    arguments->library = words[at + 1];
    arguments->command = words + at + 2;
    return errno == 0 && end != words[at] && *end == '\0';
}

/* Only one thread runs at a time, and a switch is cheapest on one core, if the woken thread does
 * not preempt its predecessor. The run is the same where the machine refuses this. */
static void stay_on_one_core(void)
{
    cpu_set_t cores;

    CPU_ZERO(&cores);
    CPU_SET((size_t)sched_getcpu(), &cores);
    (void)sched_setaffinity(0, sizeof cores, &cores);
    (void)sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0});
}

static int run_as_process_1(const struct arguments *arguments)
{
    struct stat status;

    if (!isolation_mount(arguments->binds, arguments->bind_count))
        return SUPERVISOR_UNAVAILABLE;
    /* Programs sort and hash by addresses, so those must be the same in each run. */
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || personality(ADDR_NO_RANDOMIZE) < 0 ||
        !simulation_create(arguments->seed)) {
        perror("sitesim: cannot prepare the simulation");
        return SUPERVISOR_UNAVAILABLE;
    }
    stay_on_one_core();
    simulation->real_start_s = time(NULL);
    (void)snprintf(simulation->trace_path, sizeof simulation->trace_path, "%s",
                   arguments->trace_path);
    if (stat(SIMULATION_DIR, &status) == 0)
        simulation->disk_device = status.st_dev;
    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fstat(fd, &status) == 0)
            simulation->outputs[fd - STDOUT_FILENO] = status.st_ino;
    }
    supervisor_run(arguments->library, arguments->command);
}

int main(int count, char **words)
{
    struct arguments arguments = {.trace_path = ""};
    pid_t child;
    int status;

    if (!parse(count, words, &arguments)) {
        fputs(usage, stderr);
        return SUPERVISOR_FAILED;
    }
    if (!isolation_enter())
        return SUPERVISOR_UNAVAILABLE;
    child = fork();
    if (child == 0)
        return run_as_process_1(&arguments);
    if (child < 0 || waitpid(child, &status, 0) != child) {
        perror("sitesim: cannot run process 1");
        return SUPERVISOR_FAILED;
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : SUPERVISOR_FAILED;
}

/*
 * millrace-sim - run clusters of the product's Raft groups through simulated faults.
 *
 * Each seed is a run of 20 simulated seconds: 8 with faults, then 12 of calm. After that everything
 * has to be in place. Seeds are spread over processes, so that a crash is a finding like any other.
 */
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "replication/raft/guards.h"
#include "replication/restart/restart_history.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_clock.h"
#include "tests/sim/sim_files.h"
#include "tests/sim/sim_leaders.h"
#include "tests/sim/sim_members.h"
#include "tests/sim/sim_settings.h"

enum { JOBS_MAX = 64, KINDS_MAX = 32, SHOWN_MAX = 3 };

/* The seeds of one process, and what it found. In shared memory, so that it survives a crash. */
struct job {
    uint64_t next; /* The seed that is running. The one after it is job_count higher. */
    uint64_t end;  /* All seeds are below it. */
    struct sim_counters counters;
    uint64_t findings;
    uint32_t kinds;
    struct {
        char what[SIM_FINDING_MAX];
        uint64_t count;
    } kind[KINDS_MAX];
    pid_t pid;
};

static struct sim_options options;
static uint64_t first = 1, count = 200;
static uint32_t job_count = 2;
static bool stops;       /* A process ends at its first finding. */
static char faults[256]; /* The options that chose them, for the command that repeats a seed. */

/* ---- Options ------------------------------------------------------------------------------- */

static const struct {
    const char *name;
    uint64_t bit;
} guard_names[] = {
#define GUARD_NAME(name, bit) {#name, UINT64_C(1) << (bit)},
    GUARD_TABLE(GUARD_NAME)};
enum { GUARD_COUNT = sizeof guard_names / sizeof guard_names[0] };

/* `rule`: the one to switch off; NULL: none. */
static bool take_copies(const char *rule)
{
    options.rejoin = options.copies = true;
    if (rule == NULL)
        return true;
#define RULE_IF_NAMED(name, bit) | (uint32_t)(strcmp(rule, #name) == 0) << (bit)
    options.witness_off = 0 RESTART_RULE_TABLE(RULE_IF_NAMED);
    return options.witness_off != 0;
}

/* `rule`: the one to switch off; NULL: none. */
static bool take_disks(const char *rule)
{
    options.disks = true;
    if (rule == NULL)
        return true;
    options.disks_off = sim_disk_rule(rule);
    return options.disks_off != SIM_DISK_ALL_ON;
}

static void usage(FILE *out)
{
    (void)fprintf(
        out, "usage: millrace-sim [--seeds FROM COUNT] [--jobs N] [--store] [--hot] [--rejoin]\n"
             "                    [--leader-alone] [--verbose] [--guards-off NAME,...]\n\n"
             "Runs COUNT seeds from FROM on (default 1 200). Exits with 1 if there was a\n"
             "finding, and prints the command that repeats it.\n\n"
             "  --stop          each process ends at its first finding\n"
             "  --store         the product's store and clients that send again, instead of\n"
             "                  a running hash\n"
             "  --hot           more crashes, more load\n"
             "  --idle          work comes in bursts, and groups are idle in between\n"
             "  --paced         logs have write budgets that are used up\n"
             "  --rejoin        nodes lose their logs, or fall behind, and begin again\n"
             "  --leader-alone  and ask only who leads, not all voters: a fault\n"
             "  --copies        as --rejoin, with old copies and sites that go on from one node\n"
             "  --witness-off   and without this rule of replication/restart/restart_history.h\n"
             "  --days          as --store, with rows of many days, and forecasts\n"
             "  --files         as --store, with descriptors that run out\n"
             "  --files-off     and without this rule of tests/sim/sim_files.h\n"
             "  --disks         disks are slow, hang or are full\n"
             "  --disks-off     and without this rule of tests/sim/sim_disk.h\n"
             "  --leaders       nodes are drained, and then one stays sick\n"
             "  --leaders-off   and without this rule of tests/sim/sim_leaders.h\n"
             "  --members       up to 12 nodes are added and removed, and replicas move;\n"
             "                  not with --store, --rejoin or --disks, or what implies them\n"
             "  --members-off   and without this rule of tests/sim/sim_members.h\n"
             "  --settings      as --store, with nodes that are started with wrong settings\n"
             "  --charter-off   and without NODES, SHARDS, PRODUCERS, START, LEARN or PEERS\n"
             "  --clock-off     leave this rule of tests/sim/sim_clock.h out\n"
             "  --guards-off    leave guards of replication/raft/guards.h out:\n               ");
    for (int i = 0; i < GUARD_COUNT; i++)
        (void)fprintf(out, " %s%s", guard_names[i].name, i % 8 == 7 ? "\n               " : "");
    (void)fprintf(out, "\n\nExample: millrace-sim --seeds 1 2000 --guards-off COMMIT\n");
}

static bool parse_number(const char *text, uint64_t *ret_number)
{
    char *end;

    if (text == NULL || *text < '0' || *text > '9')
        return false;
    *ret_number = strtoull(text, &end, 10);
    return *end == '\0';
}

static bool parse_guards(const char *names)
{
    char text[512];
    char *rest = NULL;

    (void)snprintf(text, sizeof text, "%s", names);
    for (char *name = strtok_r(text, ",", &rest); name != NULL; name = strtok_r(NULL, ",", &rest)) {
        int i = 0;

        while (i < GUARD_COUNT && strcmp(guard_names[i].name, name) != 0)
            i++;
        if (i == GUARD_COUNT)
            return false;
        options.guards_off |= guard_names[i].bit;
    }
    return true;
}

static const struct option longs[] = {{"seeds", required_argument, NULL, 's'},
                                      {"jobs", required_argument, NULL, 'j'},
                                      {"store", no_argument, NULL, 'S'},
                                      {"days", no_argument, NULL, 'Y'},
                                      {"hot", no_argument, NULL, 'h'},
                                      {"idle", no_argument, NULL, 'i'},
                                      {"paced", no_argument, NULL, 'B'},
                                      {"rejoin", no_argument, NULL, 'r'},
                                      {"leader-alone", no_argument, NULL, 'a'},
                                      {"copies", no_argument, NULL, 'C'},
                                      {"witness-off", required_argument, NULL, 'W'},
                                      {"files", no_argument, NULL, 'F'},
                                      {"files-off", required_argument, NULL, 'F'},
                                      {"disks", no_argument, NULL, 'D'},
                                      {"disks-off", required_argument, NULL, 'D'},
                                      {"leaders", no_argument, NULL, 'L'},
                                      {"leaders-off", required_argument, NULL, 'L'},
                                      {"members", no_argument, NULL, 'M'},
                                      {"members-off", required_argument, NULL, 'M'},
                                      {"settings", no_argument, NULL, 'T'},
                                      {"charter-off", required_argument, NULL, 'T'},
                                      {"clock-off", required_argument, NULL, 'k'},
                                      {"guards-off", required_argument, NULL, 'g'},
                                      {"stop", no_argument, NULL, '1'},
                                      {"verbose", no_argument, NULL, 'v'},
                                      {"help", no_argument, NULL, '?'},
                                      {NULL, 0, NULL, 0}};

static void note_fault(const char *option, const char *value)
{
    size_t used = strlen(faults);

    (void)snprintf(faults + used, sizeof faults - used, " --%s%s%s", option,
                   value != NULL ? " " : "", value != NULL ? value : "");
}

/* An option that chooses faults. False: it is none, or has a wrong value. */
static bool take_fault(int option)
{
    bool good = true;

    switch (option) {
    case 'h':
        options.hot = true;
        break;
    case 'B':
        options.paced = true;
        break;
    case 'i':
        options.idle = true;
        break;
    case 'Y':
        options.store = options.days = true;
        break;
    case 'S':
        options.store = true;
        break;
    case 'r':
        options.rejoin = true;
        break;
    case 'a':
        options.rejoin = options.leader_alone = true;
        break;
    case 'W':
    case 'C':
        good = take_copies(optarg);
        break;
    case 'F':
        good = options.store = sim_files_choose(optarg);
        break;
    case 'D':
        good = take_disks(optarg);
        break;
    case 'L':
        good = sim_leaders_choose(optarg);
        break;
    case 'M':
        good = sim_members_choose(&options, optarg);
        break;
    case 'T':
        good = sim_settings_take(&options, optarg);
        break;
    case 'k':
        good = sim_clock_switch_off(optarg);
        break;
    case 'g':
        good = parse_guards(optarg);
        break;
    default:
        good = false;
    }
    return good;
}

static bool parse(int argc, char **argv)
{
    uint64_t jobs = job_count;
    bool good = true;

    for (int option, at = 0; good && (option = getopt_long(argc, argv, "", longs, &at)) != -1;) {
        switch (option) {
        case 's':
            good =
                parse_number(optarg, &first) && optind < argc && parse_number(argv[optind], &count);
            optind++;
            break;
        case 'j':
            good = parse_number(optarg, &jobs) && jobs >= 1 && jobs <= JOBS_MAX;
            job_count = (uint32_t)jobs;
            break;
        case '1':
            stops = true;
            break;
        case 'v':
            options.verbose = true;
            break;
        default:
            note_fault(longs[at].name, optarg);
            good = take_fault(option);
        }
    }
    return good && optind == argc &&
           !(options.members && (options.store || options.rejoin || options.disks));
}

/* ---- Running ------------------------------------------------------------------------------- */

static void note_finding(struct job *job, uint64_t seed, const char *what)
{
    uint32_t i = 0;

    job->findings++;
    if (stops)
        job->end = 0;
    while (i < job->kinds && strcmp(job->kind[i].what, what) != 0)
        i++;
    if (i == KINDS_MAX)
        return;
    if (i == job->kinds)
        (void)snprintf(job->kind[job->kinds++].what, SIM_FINDING_MAX, "%s", what);
    if (job->kind[i].count++ < SHOWN_MAX) {
        (void)printf("seed %" PRIu64 ": %s\n  again: millrace-sim --seeds %" PRIu64
                     " 1 --verbose%s\n",
                     seed, what, seed, faults);
        (void)fflush(stdout);
    }
}

static _Noreturn void run_job(struct job *job)
{
    while (job->next < job->end) {
        char finding[SIM_FINDING_MAX];
        uint64_t seed = job->next;

        sim_run(seed, &options, &job->counters, finding);
        if (finding[0] != '\0')
            note_finding(job, seed, finding);
        job->next += job_count;
    }
    exit(0);
}

static void start_job(struct job *job)
{
    pid_t pid;

    (void)fflush(NULL);
    pid = fork();
    CHECK(pid >= 0);
    if (pid == 0)
        run_job(job);
    job->pid = pid; /* Only the parent sets it, since the memory is shared. */
}

/* A seed that kills its process is a finding. A new process goes on with the next seed. */
static void wait_for_jobs(struct job *jobs)
{
    uint32_t running = job_count;

    while (running > 0) {
        int status;
        pid_t pid = wait(&status);

        CHECK(pid > 0);
        for (uint32_t i = 0; i < job_count; i++) {
            char what[SIM_FINDING_MAX];

            if (jobs[i].pid != pid)
                continue;
            if (WIFEXITED(status) && WEXITSTATUS(status) == 0) {
                running--;
                break;
            }
            if (WIFSIGNALED(status))
                (void)snprintf(what, sizeof what, "died of signal %d", WTERMSIG(status));
            else
                (void)snprintf(what, sizeof what, "ended with code %d", WEXITSTATUS(status));
            note_finding(&jobs[i], jobs[i].next, what);
            jobs[i].next += job_count;
            start_job(&jobs[i]);
        }
    }
}

/* ---- Report -------------------------------------------------------------------------------- */

static void add_job(struct job *all, const struct job *job)
{
#define ADD(name) all->counters.name += job->counters.name;
    SIM_COUNTERS(ADD)
    all->findings += job->findings;
    for (uint32_t i = 0; i < job->kinds; i++) {
        uint32_t k = 0;

        while (k < all->kinds && strcmp(all->kind[k].what, job->kind[i].what) != 0)
            k++;
        if (k == KINDS_MAX)
            continue;
        if (k == all->kinds)
            all->kind[all->kinds++] = job->kind[i];
        else
            all->kind[k].count += job->kind[i].count;
    }
}

static void report(const struct job *all)
{
    (void)printf("seeds %" PRIu64 " to %" PRIu64 "%s: %" PRIu64 " findings\n ", first,
                 first + count - 1, faults, all->findings);
#define SHOW(name) (void)printf(" %s=%" PRIu64, #name, all->counters.name);
    SIM_COUNTERS(SHOW)
    (void)printf("\n");
    for (uint32_t i = 0; i < all->kinds; i++)
        (void)printf("  %6" PRIu64 " x %s\n", all->kind[i].count, all->kind[i].what);
}

int main(int argc, char **argv)
{
    struct job *jobs, all = {0};

    if (!parse(argc, argv)) {
        usage(stderr);
        return 64;
    }
    log_line_set_level(options.verbose ? LOG_INFO : LOG_ERROR);
    jobs = mmap(NULL, job_count * sizeof *jobs, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS,
                -1, 0);
    CHECK(jobs != MAP_FAILED);
    for (uint32_t i = 0; i < job_count; i++) {
        jobs[i].next = first + i;
        jobs[i].end = first + count;
        start_job(&jobs[i]);
    }
    wait_for_jobs(jobs);
    for (uint32_t i = 0; i < job_count; i++)
        add_job(&all, &jobs[i]);
    report(&all);
    return all.findings != 0;
}

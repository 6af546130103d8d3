#include "loadgen/machine.h"

#include <sched.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

uint32_t machine_cores(void)
{
    cpu_set_t set;
    long count = sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set)
                                                             : sysconf(_SC_NPROCESSORS_ONLN);

    return count < 1 ? 1 : (uint32_t)count;
}

double machine_own_cpu_s(void)
{
    struct timespec used = {0};

    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
    return (double)used.tv_sec + (double)used.tv_nsec / 1e9;
}

uint64_t machine_raise_descriptors(void)
{
    struct rlimit limit = {0};

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 &&
        setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0)
        return limit.rlim_max;
    return limit.rlim_cur;
}

void machine_describe(char *room, size_t size)
{
    double bytes = (double)sysconf(_SC_PHYS_PAGES) * (double)sysconf(_SC_PAGESIZE);
    FILE *info = fopen("/proc/cpuinfo", "re");
    struct utsname names = {0};
    char line[256], model[128] = "";

    while (info != NULL && model[0] == '\0' && fgets(line, sizeof line, info) != NULL)
        (void)sscanf(line, "model name : %127[^\n]", model);
    if (info != NULL)
        (void)fclose(info);
    (void)uname(&names);
    (void)snprintf(room, size, "%s: %u cores (%s), %.1f GiB, %s %s", names.nodename,
                   machine_cores(), model[0] != '\0' ? model : names.machine, bytes / (1 << 30),
                   names.sysname, names.release);
}

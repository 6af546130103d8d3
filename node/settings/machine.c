#include "node/settings/machine.h"

#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include "node/settings/budget.h"
#include "storage/base/cgroup.h"
#include "storage/base/ram.h"

enum { MIB = 1 << 20 };

uint64_t machine_memory_limit(const char *root)
{
    uint64_t limit = ram_total_bytes(root) / 4 * 3;

    if (limit > BUDGET_LIMIT_MAX)
        limit = BUDGET_LIMIT_MAX;
    limit = cgroup_memory_bytes(root, limit);
    return limit < BUDGET_LIMIT_MIN ? BUDGET_LIMIT_MIN : limit / MIB * MIB;
}

uint32_t machine_cores(const char *root)
{
    cpu_set_t allowed;
    /* The call fails on a machine with more cores than a cpu_set_t has bits. */
    long count = sched_getaffinity(0, sizeof allowed, &allowed) == 0
                     ? CPU_COUNT(&allowed)
                     : sysconf(_SC_NPROCESSORS_ONLN);

    return (uint32_t)cgroup_cores(root, count < 1 ? 1 : (uint64_t)count);
}

uint64_t machine_open_files(void)
{
    struct rlimit limit = {0};

    (void)getrlimit(RLIMIT_NOFILE, &limit);
    return limit.rlim_max;
}

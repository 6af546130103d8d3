/* The files of /proc and /sys are played by a folder. */
#include <criterion/criterion.h>
#include <ftw.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/settings/budget.h"
#include "node/settings/machine.h"

static char root[] = "/tmp/millrace-machine.XXXXXX";

static void set_up(void)
{
    cr_assert_not_null(mkdtemp(root));
}

static int remove_one(const char *path, const struct stat *stat, int kind, struct FTW *walk)
{
    (void)stat;
    (void)kind;
    (void)walk;
    return remove(path);
}

static void tear_down(void)
{
    (void)nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

TestSuite(machine, .init = set_up, .fini = tear_down);

static void put(const char *name, const char *text)
{
    char path[256];
    FILE *file;

    (void)snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *at = path + strlen(root); (at = strchr(at + 1, '/')) != NULL; *at = '/') {
        *at = '\0';
        (void)mkdir(path, 0700);
    }
    file = fopen(path, "w");
    cr_assert_not_null(file);
    (void)fputs(text, file);
    cr_assert_eq(fclose(file), 0);
}

static uint64_t limit_mib(void)
{
    return machine_memory_limit(root) >> 20;
}

Test(machine, without_a_limit_it_is_three_quarters_of_the_machine)
{
    uint64_t all = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);

    if (SIZE_MAX == UINT32_MAX && all > UINT64_C(2) << 30)
        all = UINT64_C(2) << 30; /* A 32-bit node uses no more. */
    cr_assert_eq(limit_mib(), all / 4 * 3 >> 20);
    put("proc/self/cgroup", "nonsense\n:\n0::/\n");
    put("proc/self/mountinfo", " - cgroup2 \n30 23 0:26 / /cg rw - cgroup2 cgroup2 rw\n");
    put("cg/memory.max", "max\n");
    if (SIZE_MAX == UINT32_MAX && all > UINT64_C(2) << 30)
        all = UINT64_C(2) << 30; /* A 32-bit node uses no more. */
    cr_assert_eq(limit_mib(), all / 4 * 3 >> 20);
}

Test(machine, a_system_container_gets_three_quarters_of_its_own_memory)
{
    put("proc/meminfo", "MemTotal:         524288 kB\n");
    cr_assert_eq(limit_mib(), 384);
}

Test(machine, version_2_has_the_lowest_limit_on_the_way_up)
{
    put("proc/self/cgroup", "0::/a.slice/b.service\n");
    put("proc/self/mountinfo", "30 23 0:26 / /cg rw shared:4 - cgroup2 cgroup2 rw,nsdelegate\n");
    put("cg/a.slice/b.service/memory.max", "268435456\n");
    put("cg/a.slice/other.service/memory.max", "1\n");
    cr_assert_eq(limit_mib(), 256);
    put("cg/a.slice/memory.high", "134217728\n");
    cr_assert_eq(limit_mib(), 128);
    put("cg/memory.max", "4096\n");
    cr_assert_eq(machine_memory_limit(root), BUDGET_LIMIT_MIN);
}

Test(machine, version_1_in_a_container_has_its_own_group_mounted)
{
    put("proc/self/cgroup", "5:cpu:/other\n4:memory:/box\\x2d1/in\n0::/\n");
    put("proc/self/mountinfo", "31 23 0:27 /box /wrong rw - cgroup cgroup rw,memory\n"
                               "32 23 0:27 /box\\134x2d1 /c\\040g rw - cgroup cgroup rw,memory\n");
    put("wrong/memory.limit_in_bytes", "1\n");
    put("c g/memory.limit_in_bytes", "9223372036854771712\n");
    put("c g/in/memory.limit_in_bytes", "268435456\n");
    cr_assert_eq(limit_mib(), 256);
    put("c g/in/memory.stat", "cache 0\nhierarchical_memory_limit 104857600\n");
    cr_assert_eq(limit_mib(), 100);
}

static uint32_t allowed_cores(void)
{
    cpu_set_t allowed;

    cr_assert_eq(sched_getaffinity(0, sizeof allowed, &allowed), 0);
    return (uint32_t)CPU_COUNT(&allowed);
}

Test(machine, cores_follow_the_affinity_mask)
{
    cpu_set_t one;

    cr_assert_eq(machine_cores(root), allowed_cores());
    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    cr_assert_eq(sched_setaffinity(0, sizeof one, &one), 0);
    cr_assert_eq(machine_cores(root), 1);
}

Test(machine, the_lowest_cpu_quota_of_version_2_is_rounded_up)
{
    put("proc/self/cgroup", "0::/pod/node\n");
    put("proc/self/mountinfo", "30 23 0:26 / /cg rw - cgroup2 cgroup2 rw\n");
    put("cg/pod/node/cpu.max", "max 100000\n");
    put("cg/cpu.max", "5 0\n");
    cr_assert_eq(machine_cores(root), allowed_cores());
    put("cg/pod/node/cpu.max", "100001 100000\n");
    cr_assert_eq(machine_cores(root), allowed_cores() < 2 ? 1 : 2);
    put("cg/pod/cpu.max", "25000 100000\n");
    cr_assert_eq(machine_cores(root), 1);
}

Test(machine, the_cpu_quota_of_version_1_is_that_of_the_cpu_controller)
{
    put("proc/self/cgroup", "5:cpuset:/other\n4:cpu,cpuacct:/node\n");
    put("proc/self/mountinfo", "30 23 0:26 / /cg rw - cgroup cgroup rw,cpu,cpuacct\n");
    put("cg/other/cpu.cfs_quota_us", "1000\n");
    put("cg/other/cpu.cfs_period_us", "100000\n");
    put("cg/node/cpu.cfs_quota_us", "-1\n");
    put("cg/node/cpu.cfs_period_us", "100000\n");
    cr_assert_eq(machine_cores(root), allowed_cores());
    put("cg/node/cpu.cfs_quota_us", "100000\n");
    cr_assert_eq(machine_cores(root), 1);
}

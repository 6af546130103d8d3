/* A folder stands in for /proc. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/base/ram.h"

static char root[] = "/tmp/millrace-ram.XXXXXX", proc[64], meminfo[64];

static void set_up(void)
{
    cr_assert_not_null(mkdtemp(root));
    (void)snprintf(proc, sizeof proc, "%s/proc", root);
    (void)snprintf(meminfo, sizeof meminfo, "%s/proc/meminfo", root);
    cr_assert_eq(mkdir(proc, 0700), 0);
}

static void tear_down(void)
{
    (void)unlink(meminfo);
    (void)rmdir(proc);
    (void)rmdir(root);
}

TestSuite(ram, .init = set_up, .fini = tear_down);

static uint64_t total_with(const char *text)
{
    FILE *file = fopen(meminfo, "we");

    cr_assert_not_null(file);
    (void)fputs(text, file);
    cr_assert_eq(fclose(file), 0);
    return ram_total_bytes(root);
}

Test(ram, a_container_has_its_own_total)
{
    cr_assert_eq(total_with("MemTotal:         524288 kB\nMemFree:           1024 kB\n"),
                 UINT64_C(512) << 20);
}

Test(ram, a_missing_or_larger_total_gives_the_memory_of_the_host)
{
    uint64_t host = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);

    cr_assert_eq(ram_total_bytes(root), host);
    cr_assert_eq(total_with(""), host);
    cr_assert_eq(total_with("MemTotal: 0 kB\n"), host);
    cr_assert_eq(total_with("MemFree: 1024 kB\nMemTotal: unknown\n"), host);
    cr_assert_eq(total_with("MemTotal: 18014398509481984 kB\n"), host);
}

#include "storage/base/ram.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char LABEL[] = "MemTotal:";

/* Return MemTotal in KiB, or 0 if it is missing. Some versions of lxcfs serve an empty file. */
static uint64_t read_total_kib(const char *root)
{
    char path[PATH_MAX], line[128];
    uint64_t kib = 0;
    FILE *file;

    (void)snprintf(path, sizeof path, "%s/proc/meminfo", root);
    file = fopen(path, "re");
    if (file == NULL)
        return 0;
    while (kib == 0 && fgets(line, sizeof line, file) != NULL)
        if (strncmp(line, LABEL, strlen(LABEL)) == 0)
            kib = strtoull(line + strlen(LABEL), NULL, 10);
    (void)fclose(file);
    return kib;
}

uint64_t ram_total_bytes(const char *root)
{
    long pages = sysconf(_SC_PHYS_PAGES);
    uint64_t bytes = pages > 0 ? (uint64_t)pages * (uint64_t)sysconf(_SC_PAGESIZE) : UINT64_MAX;
    uint64_t kib = read_total_kib(root);

    return kib != 0 && kib < bytes / 1024 ? kib * 1024 : bytes;
}

#include "storage/base/cgroup.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TEXT_SIZE = 4096 };

/* A controller of control groups. `read` lowers *least to the limit of the group in `dir`. */
struct controller {
    const char *name;
    void (*read)(const char *dir, uint64_t *least);
};

static FILE *open_in(const char *dir, const char *name)
{
    char path[TEXT_SIZE];

    return snprintf(path, sizeof path, "%s/%s", dir, name) < TEXT_SIZE ? fopen(path, "re") : NULL;
}

/* Lower *least to the number that follows `label` at the start of a line. "max" means no limit. */
static void read_limit(const char *dir, const char *name, const char *label, uint64_t *least)
{
    FILE *file = open_in(dir, name);
    size_t skip = strlen(label);
    char line[128], *end;

    if (file == NULL)
        return;
    while (fgets(line, sizeof line, file) != NULL) {
        uint64_t number;

        if (strncmp(line, label, skip) != 0)
            continue;
        number = strtoull(line + skip, &end, 10);
        if (end != line + skip && number < *least)
            *least = number;
    }
    (void)fclose(file);
}

static void read_memory(const char *dir, uint64_t *least)
{
    read_limit(dir, "memory.max", "", least);
    read_limit(dir, "memory.high", "", least);
    read_limit(dir, "memory.limit_in_bytes", "", least);
    read_limit(dir, "memory.stat", "hierarchical_memory_limit ", least);
}

/* A group may run for a quota of microseconds in each period, which is rounded up to whole cores.
 * Without a quota, version 2 has "max PERIOD". Version 1 has -1, which is read as UINT64_MAX. */
static void read_cores(const char *dir, uint64_t *least)
{
    uint64_t quota = UINT64_MAX, period = UINT64_MAX;
    FILE *file = open_in(dir, "cpu.max");
    char line[128], *end;

    if (file != NULL && fgets(line, sizeof line, file) != NULL) {
        quota = strtoull(line, &end, 10);
        period = strtoull(end, NULL, 10);
    }
    if (file != NULL)
        (void)fclose(file);
    read_limit(dir, "cpu.cfs_quota_us", "", &quota);
    read_limit(dir, "cpu.cfs_period_us", "", &period);
    if (quota == 0 || quota == UINT64_MAX || period == 0 || period == UINT64_MAX)
        return;
    if ((quota - 1) / period < *least)
        *least = (quota - 1) / period + 1;
}

/* Read the limits of a control group and of its ancestors. `dir` is the group's directory, and its
 * first `top` bytes are the mount point. */
static void read_upwards(const struct controller *controller, char *dir, size_t top,
                         uint64_t *least)
{
    for (char *end = dir + strlen(dir); end != NULL; end = strrchr(dir + top, '/')) {
        *end = '\0';
        controller->read(dir, least);
    }
}

/* Return a group's path relative to the mounted group, or NULL if it is not below that group. */
static const char *below(const char *group, const char *mounted)
{
    size_t size = strcmp(mounted, "/") == 0 ? 0 : strlen(mounted);

    if (strncmp(group, mounted, size) != 0 || (group[size] != '/' && group[size] != '\0'))
        return NULL;
    return group + size;
}

void cgroup_unescape_mount(char *text)
{
    char *out = text;

    for (const char *at = text; *at != '\0'; at++, out++) {
        *out = *at;
        if (*at == '\\' && strspn(at + 1, "01234567") >= 3) {
            *out = (char)((at[1] - '0') * 64 + (at[2] - '0') * 8 + (at[3] - '0'));
            at += 3;
        }
    }
    *out = '\0';
}

static void read_group(const struct controller *controller, const char *root, const char *type,
                       const char *group, uint64_t *least)
{
    FILE *mounts = open_in(root, "proc/self/mountinfo");
    char line[TEXT_SIZE], mounted[TEXT_SIZE], point[TEXT_SIZE], dir[TEXT_SIZE];

    if (mounts == NULL)
        return;
    while (fgets(line, sizeof line, mounts) != NULL) {
        const char *rest;

        if (strstr(line, type) == NULL ||
            sscanf(line, "%*s %*s %*s %4095s %4095s", mounted, point) != 2)
            continue;
        cgroup_unescape_mount(mounted);
        cgroup_unescape_mount(point);
        rest = below(group, mounted);
        if (rest != NULL && snprintf(dir, sizeof dir, "%s%s%s", root, point, rest) < TEXT_SIZE)
            read_upwards(controller, dir, strlen(root) + strlen(point), least);
    }
    (void)fclose(mounts);
}

/* Whether a list such as "cpu,cpuacct" has this name. The list is overwritten. */
static bool is_listed(char *list, const char *name)
{
    while (list != NULL)
        if (strcmp(strsep(&list, ","), name) == 0)
            return true;
    return false;
}

/* Each line has the form NUMBER:CONTROLLERS:PATH. In version 2, the controllers are empty. */
static void read_groups(const struct controller *controller, const char *root, uint64_t *least)
{
    FILE *groups = open_in(root, "proc/self/cgroup");
    char line[TEXT_SIZE];

    if (groups == NULL)
        return;
    while (fgets(line, sizeof line, groups) != NULL) {
        char *controllers = strchr(line, ':');
        char *path = controllers == NULL ? NULL : strchr(++controllers, ':');

        if (path == NULL)
            continue;
        *path++ = '\0';
        path[strcspn(path, "\n")] = '\0';
        if (controllers[0] == '\0')
            read_group(controller, root, " - cgroup2 ", path, least);
        else if (is_listed(controllers, controller->name))
            read_group(controller, root, " - cgroup ", path, least);
    }
    (void)fclose(groups);
}

uint64_t cgroup_memory_bytes(const char *root, uint64_t most)
{
    read_groups(&(struct controller){"memory", read_memory}, root, &most);
    return most;
}

uint64_t cgroup_cores(const char *root, uint64_t most)
{
    read_groups(&(struct controller){"cpu", read_cores}, root, &most);
    return most;
}

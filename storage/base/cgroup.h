/*
 * cgroup.h - the limits that control groups set for this process, as in a container.
 *
 *     /proc/self/cgroup: the group's path --> /proc/self/mountinfo: where that is mounted
 *         --> the lowest limit of the group and of all above it that can be seen
 *
 * Version 2 has memory.max and memory.high. Version 1 has memory.limit_in_bytes, and memory.stat
 * reports the limit of ancestors that a container cannot see. A file that cannot be read sets no
 * limit. The CPU quota is in cpu.max, or in cpu.cfs_quota_us and cpu.cfs_period_us.
 *
 * Thread   Any.
 */
#ifndef STORAGE_BASE_CGROUP_H
#define STORAGE_BASE_CGROUP_H

#include <stdint.h>

/** Return the limit on memory in bytes, or `most` if that is less. `root` is a prefix for all
 * paths, and is "" except in tests. */
uint64_t cgroup_memory_bytes(const char *root, uint64_t most);

/** Return the CPU quota in cores, rounded up, or `most` if that is less. */
uint64_t cgroup_cores(const char *root, uint64_t most);

/** Decode a path of /proc/self/mountinfo in place. The kernel writes white space and backslashes as
 * three octal digits, such as \040, and systemd's names have backslashes. */
void cgroup_unescape_mount(char *text);

#endif

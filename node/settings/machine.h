/*
 * machine.h - how much memory the machine and the control groups of this process allow.
 *
 *     /proc/self/cgroup: the group's path --> /proc/self/mountinfo: where that is mounted
 *         --> the lowest limit of the group and of all above it that can be seen
 *
 * Version 2 has memory.max and memory.high. Version 1 has memory.limit_in_bytes, and memory.stat
 * tells of groups above that a container does not see. What cannot be read is no limit.
 *
 * Thread   Any.
 */
#ifndef NODE_SETTINGS_MACHINE_H
#define NODE_SETTINGS_MACHINE_H

#include <stdint.h>

/** The default of memory.limit: three quarters of the machine's memory, or the limit of the control
 * group if that is less; in whole MiB, and in the setting's range. `root` is put before all paths:
 * "" for this machine. */
uint64_t machine_memory_limit(const char *root);

#endif

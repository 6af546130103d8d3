/*
 * machine.h - the memory, cores and open files that this process may use.
 *
 * Thread   Any.
 */
#ifndef NODE_SETTINGS_MACHINE_H
#define NODE_SETTINGS_MACHINE_H

#include <stdint.h>

/** Return the default of memory.limit: three quarters of the machine's memory, or the limit of the
 * control group if that is less. The result is in whole MiB, and within the setting's range. `root`
 * is a prefix for all paths, and is "" except in tests. */
uint64_t machine_memory_limit(const char *root);

/** Return the number of cores in the affinity mask, or the CPU quota of the control group, rounded
 * up, if that is less. The result is at least 1. */
uint32_t machine_cores(const char *root);

/** Return the hard limit on open files, to which a node raises its soft limit. */
uint64_t machine_open_files(void);

#endif

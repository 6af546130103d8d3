/*
 * ram.h - how much memory the machine has.
 *
 * In an LXC container, sysconf() reports the memory of the host, and the container's limit may be
 * in a control group that cannot be seen from inside. Only /proc/meminfo, which lxcfs replaces,
 * shows that limit. The result is therefore the smaller of the two figures.
 *
 * Thread   Any.
 */
#ifndef STORAGE_BASE_RAM_H
#define STORAGE_BASE_RAM_H

#include <stdint.h>

/** Return the machine's memory in bytes, or UINT64_MAX if it is unknown. `root` is a prefix for the
 * path of /proc, and is "" except in tests. */
uint64_t ram_total_bytes(const char *root);

#endif

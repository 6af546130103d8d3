/*
 * isolation.h - the machine that a simulation sees.
 *
 * A simulation has its own users, process IDs, mounts and host name, and a network without any
 * route. /tmp is an empty file system in memory, /sys is almost empty, and the files that tell the
 * load, the memory, the users and the names of hosts have fixed contents. None of this needs root.
 * The launcher's only thread calls these functions. They print what has failed, and return false.
 */
#ifndef TESTS_SITESIM_RUNTIME_LAUNCHER_ISOLATION_H
#define TESTS_SITESIM_RUNTIME_LAUNCHER_ISOLATION_H

#include <stdbool.h>
#include <stddef.h>

enum { ISOLATION_BINDS_MAX = 8 };

/* A real folder that the simulation sees below its own /tmp. */
struct isolation_bind {
    const char *source, *target;
};

/** Enter new namespaces. The caller's next child is their process 1. */
bool isolation_enter(void);

/** Mount the file systems. Only process 1 may call this. */
bool isolation_mount(const struct isolation_bind *binds, size_t count);

#endif

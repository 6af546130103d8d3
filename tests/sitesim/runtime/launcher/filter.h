/*
 * filter.h - the seccomp filter that finds system calls which bypass the simulation.
 *
 * A call that waits, reads a clock, is random, or uses a socket would make a run depend on the real
 * machine. Unless it comes from kernel.h, the kernel holds it and notifies the launcher, which also
 * learns of each exit in this way. Only socket() fails instead: libc calls it to reach name
 * services, and does without them. The launcher's only thread calls these functions.
 */
#ifndef TESTS_SITESIM_RUNTIME_LAUNCHER_FILTER_H
#define TESTS_SITESIM_RUNTIME_LAUNCHER_FILTER_H

/** Filter the calls of this process and its descendants. Returns the descriptor that gets the
 * notifications, or -1 with errno. */
int filter_install(void);

/** Return the name of a system call that the filter holds. */
const char *filter_name_of(int number);

#endif

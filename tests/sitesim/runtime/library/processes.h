/*
 * processes.h - starting, signaling and waiting for processes.
 *
 * SIGKILL ends a process at once, and SIGSTOP only keeps the token from it. Any other signal stays
 * pending until one of its threads has the token, and raises it.
 */
#ifndef TESTS_SITESIM_RUNTIME_LIBRARY_PROCESSES_H
#define TESTS_SITESIM_RUNTIME_LIBRARY_PROCESSES_H

#include <stdbool.h>

/** Switch a host off, and kill its processes. If the caller is one of them, this never returns. */
void processes_power_off(int host);

/** Whether the process with this ID has got SIGSTOP, and no SIGCONT since. */
bool processes_is_paused(int pid);

#endif

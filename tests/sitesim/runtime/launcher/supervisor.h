/*
 * supervisor.h - process 1 of a simulation.
 *
 * It starts the command, takes the token back from each thread that ends, and ends the run when a
 * program bypasses the simulation or keeps the token. Since it is under its own filter, it makes
 * the calls that the filter holds through kernel.h.
 */
#ifndef TESTS_SITESIM_RUNTIME_LAUNCHER_SUPERVISOR_H
#define TESTS_SITESIM_RUNTIME_LAUNCHER_SUPERVISOR_H

/* The launcher's own exit codes. Any other is that of the command, or 128 plus its signal. */
enum { SUPERVISOR_UNAVAILABLE = 77, SUPERVISOR_FAILED = 125 };

/** Run a command in the simulation that was created, print the summary of the run, and exit. */
_Noreturn void supervisor_run(const char *library, char *const command[]);

#endif

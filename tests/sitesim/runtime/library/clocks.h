/*
 * clocks.h - the clocks of the calling thread's host.
 *
 * All hosts have one monotonic clock. The wall clock and the boot clock add a host's offsets to it.
 */
#ifndef TESTS_SITESIM_RUNTIME_LIBRARY_CLOCKS_H
#define TESTS_SITESIM_RUNTIME_LIBRARY_CLOCKS_H

#include <stdint.h>
#include <time.h>

/** Return a duration in nanoseconds, at most NEVER. For NULL, which means no limit, return -1. */
int64_t clocks_ns_of(const struct timespec *duration);

/** Return the monotonic time at which a clock shows `time`, or NEVER for NULL. */
int64_t clocks_deadline_ns(clockid_t clock, const struct timespec *time);

/** Read a clock. */
struct timespec clocks_read(clockid_t clock);

#endif

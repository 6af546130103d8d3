/*
 * disk.h - the disk of the calling process's host.
 *
 * Files are real, in memory. A sync takes simulated time, and each change is journaled
 * (journal.h), except in the driver's processes. What libc writes through a FILE is not journaled,
 * and so survives a power cut.
 */
#ifndef TESTS_SITESIM_RUNTIME_LIBRARY_DISK_H
#define TESTS_SITESIM_RUNTIME_LIBRARY_DISK_H

#include <stdint.h>
#include <sys/uio.h>

enum { DISK_AT_POSITION = -1 };

/** Write to a file at an offset, or DISK_AT_POSITION. Returns the size or a negative errno. */
long disk_write(int fd, const struct iovec *parts, int count, int64_t offset);

/** Set the size of a file. Returns 0 or a negative errno. */
long disk_resize(int fd, int64_t size);

#endif

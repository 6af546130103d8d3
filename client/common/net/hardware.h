/*
 * hardware.h - tells whether a node's disk is still in the machine on which it was set up.
 *
 * A copy of a disk has the original's keys, and also its /etc/machine-id. So a machine is known by
 * what is not on its disk: the serial number in its firmware, and the permanent addresses of
 * its network interfaces. Their hashes are kept in the file keys/hardware, one on each line.
 *
 * One of them in common is enough, since interfaces are added and replaced. A container has none of
 * its own, so nothing is ever concluded about it.
 *
 * LIMITS   HARDWARE_PARTS_MAX hashes; the lowest ones are kept.
 * Thread   Any, one at a time for a directory. Blocks on the disk.
 */
#ifndef CLIENT_COMMON_NET_HARDWARE_H
#define CLIENT_COMMON_NET_HARDWARE_H

#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

#define HARDWARE_FILE "hardware"

enum { HARDWARE_PARTS_MAX = 16 };

struct hardware {
    uint32_t count;
    uint64_t parts[HARDWARE_PARTS_MAX]; /* Ascending. */
};

enum hardware_match {
    HARDWARE_UNKNOWN,    /* This machine has nothing by which to know it. */
    HARDWARE_UNRECORDED, /* The file is missing or unreadable. */
    HARDWARE_SAME,
    HARDWARE_DIFFERENT,
};

/** Describe this machine. `root` comes before /sys, and is "" except in tests. */
struct hardware hardware_read(const char *root);
/** Compare a machine with the one that a data directory has recorded. */
enum hardware_match hardware_compare(const struct hardware *hardware, const char *data_dir);
/** Record a machine in a data directory that has keys. The errors of the disk. */
MUST_CHECK enum err hardware_record(const struct hardware *hardware, const char *data_dir);

#endif

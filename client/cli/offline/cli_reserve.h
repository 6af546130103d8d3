/*
 * cli_reserve.h - keeps a backup from filling its disk, which may be that of the node.
 *
 * Thread   Any.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_RESERVE_H
#define CLIENT_CLI_OFFLINE_CLI_RESERVE_H

#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

/** Check that writing `size` bytes in `dir` leaves the smaller of 1 GiB and 5% of its disk free.
 * ERR_DISK_FULL, ERR_NOT_FOUND, ERR_IO. */
MUST_CHECK enum err cli_reserve_check(const char *dir, uint64_t size);

#endif

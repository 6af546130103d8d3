/*
 * configuration.h - the core's configurations, which list the servers of a group, as bytes.
 *
 *     u8 1 | u64 count | count times: u64 server, address NUL, u8 role | zeros to a multiple of 8
 *
 * The encoding is the core's own, since it decodes the configurations in entries by itself. Its
 * decoder does not look at the size. So whatever comes from a peer or a disk has to pass
 * configuration_check() before the core gets it.
 */
#ifndef REPLICATION_RAFT_CONFIGURATION_H
#define REPLICATION_RAFT_CONFIGURATION_H

#include <raft.h>

#include "storage/base/buf.h"
#include "storage/base/err.h"

enum { CONFIGURATION_ADDRESS_MAX = 24 }; /* Bytes with the NUL: the server's number as text. */

/** The core wants an address for each server: its number as text. */
void configuration_address(uint64_t server, char address[CONFIGURATION_ADDRESS_MAX]);

/** Encode a configuration of these voters, in this order. ERR_NO_MEMORY. */
MUST_CHECK enum err configuration_encode(const uint64_t *voters, uint32_t count,
                                         struct buf **ret_buf);

/** Encode one in which only those vote that have a bit in `voting`, by their place in `servers`.
 * The others stand by: they get entries, and count for nothing. ERR_NO_MEMORY. */
MUST_CHECK enum err configuration_encode_some(const uint64_t *servers, uint32_t count,
                                              uint32_t voting, struct buf **ret_buf);

/** Check that these bytes are a configuration of 1 to GROUP_SERVERS_MAX servers. ERR_INVALID. */
MUST_CHECK enum err configuration_check(const void *bytes, size_t size);

/** Decode bytes that were checked. The caller frees the result with raft_configuration_close(), or
 * gives it to an event that takes it over. ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err configuration_decode(const struct buf *buf,
                                         struct raft_configuration *ret_configuration);

#endif

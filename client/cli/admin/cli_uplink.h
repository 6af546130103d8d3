/*
 * cli_uplink.h - what the subcommands of `millrace uplink` share.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_UPLINK_H
#define CLIENT_CLI_ADMIN_CLI_UPLINK_H

#include "client/millrace.h"
#include "storage/block/mark.h"

/** `millrace uplink verify`. Its first operand is "verify". Returns an exit code. */
int cli_uplink_verify(int argc, char **argv);

/** Have the uplink send [from_ns, to_ns) again. After an error, only some shards may do so. */
MUST_CHECK enum err cli_uplink_rewind(struct millrace *m, struct mark_key key, int64_t from_ns,
                                      int64_t to_ns);

#endif

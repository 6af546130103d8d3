/*
 * cli_uplink.h - what the subcommands of `millrace uplink` share.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_UPLINK_H
#define CLIENT_CLI_ADMIN_CLI_UPLINK_H

#include <jansson.h>

#include "client/common/protocol/registry_wire.h"
#include "client/common/protocol/restore_record.h"
#include "client/millrace.h"
#include "storage/block/mark.h"

/** `millrace uplink verify`. Its first operand is "verify". Returns an exit code. */
int cli_uplink_verify(int argc, char **argv);

/** `millrace uplink invite`, likewise. */
int cli_uplink_invite(int argc, char **argv);

/** The uplinks that have marks in a database, or in any if `storage` is empty, as a JSON array
 * (mark_status.h) that the caller owns. Errors: the site's. */
MUST_CHECK enum err cli_uplink_list(struct millrace *m, struct slice storage, json_t **ret_uplinks);

/** Whether the site reports that it is unconfirmed (restore_record.h), and so runs no uplink. */
bool cli_uplink_is_withheld(struct millrace *m);

/** Have the uplink send [from_ns, to_ns) again. After an error, only some shards may do so. */
MUST_CHECK enum err cli_uplink_rewind(struct millrace *m, struct mark_key key, int64_t from_ns,
                                      int64_t to_ns);

/* ---- cli_uplink_stored.c. The errors are the site's. ---------------------------------------- */

/** Get the status of the connected node, which the caller owns. */
MUST_CHECK enum err cli_uplink_stored_site(struct millrace *m, json_t **ret_status);
/** Find out whether a database or policy with this storage name exists. */
MUST_CHECK enum err cli_uplink_stored_has_database(struct millrace *m, const char *storage,
                                                   bool *ret_exists);
/** An element of the result of cli_uplink_list(), borrowed; NULL if there is none. */
json_t *cli_uplink_stored_find(const json_t *uplinks, const char *name, const char *storage);
/** Give the stored ones among these uplinks the member "stored", and append those that no gateway
 * has started. Only admins learn of them. */
MUST_CHECK enum err cli_uplink_stored_add(struct millrace *m, struct slice storage,
                                          json_t *uplinks);
/** Remove a stored uplink, its token and its position. Returns the exit code. */
int cli_uplink_stored_remove(struct millrace *m, const char *name, bool json);

/* ---- cli_uplink_sources.c ------------------------------------------------------------------ */

/** The uplinks of other sites that write to a database, or to any if `storage` is empty, as a JSON
 * array that the caller owns. Errors: the site's. */
MUST_CHECK enum err cli_uplink_sources_find(struct millrace *m, struct slice storage,
                                            json_t **ret_sources);
/** Whether one of them needs an admin. */
bool cli_uplink_sources_conflict(const json_t *sources);
/** Print them as a table. Returns false if memory is short. */
bool cli_uplink_sources_print(const json_t *sources);
/** Accept, share or dismiss the source with this ID. Returns the exit code. */
int cli_uplink_sources_resolve(struct millrace *m, enum registry_op op, const char *id, bool json);

#endif

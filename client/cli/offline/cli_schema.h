/*
 * cli_schema.h - the databases of a backup: those of meta.mrc, and then the changes in the meta
 * group's log.
 *
 * The state comes from cli_part_load_meta(). Only its log index, its feature level and its
 * databases follow the log; the other parts stay as they were saved.
 *
 * Thread   One for each state.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_SCHEMA_H
#define CLIENT_CLI_OFFLINE_CLI_SCHEMA_H

#include "client/common/meta/meta_state.h"
#include "storage/base/buf.h"

/** Apply the next entry. `command` may be NULL. ERR_CORRUPT, ERR_VERSION, ERR_NO_MEMORY. */
MUST_CHECK enum err cli_schema_apply(struct meta_state *state, const struct buf *command);

/** Find where the rows of "database" or "database/policy" are stored, and the number of the last
 * drop of that name. ERR_NOT_FOUND lists the names that exist; ERR_INVALID. */
MUST_CHECK enum err cli_schema_resolve(const struct schema_map *map, struct slice name,
                                       struct policy_storage *ret_storage, uint64_t *ret_drop);

#endif

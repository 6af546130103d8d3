/*
 * cli_schema.h - the databases of a backup: those of meta.mrc, and then the changes in the meta
 * group's log.
 *
 * Memory   It keeps meta.mrc and the log entries that it has used, and its names borrow from them.
 * Thread   One.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_SCHEMA_H
#define CLIENT_CLI_OFFLINE_CLI_SCHEMA_H

#include "client/common/protocol/policy.h"
#include "storage/base/buf.h"
#include "storage/base/bytes.h"
#include "storage/disk/file.h"

/** A zeroed struct is empty and valid. All members but `applied` are private. */
struct cli_schema {
    uint64_t applied;  /* The last log index that it covers. */
    uint64_t drop_max; /* The number of the last drop. */
    uint32_t level;
    uint8_t *saved;                  /* Owned: meta.mrc. */
    struct bytes entries, databases; /* Owned arrays. */
};

/** Read meta.mrc, if there is one, into an empty schema. Call cli_schema_fini() in any case.
 * ERR_CORRUPT, ERR_VERSION, ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err cli_schema_load(struct cli_schema *schema, const struct disk *disk,
                                    const char *dir);
/** The same for the file's bytes, after cli_part_check_meta(). The schema takes them over. */
MUST_CHECK enum err cli_schema_decode(struct cli_schema *schema, uint8_t *bytes, size_t size);
/** Apply the next entry. `command` may be NULL. ERR_CORRUPT, ERR_VERSION, ERR_NO_MEMORY. */
MUST_CHECK enum err cli_schema_apply(struct cli_schema *schema, struct buf *command);
void cli_schema_fini(struct cli_schema *schema);

/** Find where the rows of "database" or "database/policy" are stored, and the number of the last
 * drop of that name. ERR_NOT_FOUND lists the names that exist; ERR_INVALID. */
MUST_CHECK enum err cli_schema_resolve(const struct cli_schema *schema, struct slice name,
                                       struct policy_storage *ret_storage, uint64_t *ret_drop);

#endif

/*
 * cli_state.h - the clients and documents of a site, as a data directory or a backup has them.
 *
 *    meta.mrc --> the later entries of the meta group's log --> struct cli_state
 *
 * That is the state which a node reaches if it commits its whole log. Nothing here changes a file.
 *
 * Memory   The state, and the entries that affect it and that meta.mrc does not cover.
 * Thread   One for each state.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_STATE_H
#define CLIENT_CLI_OFFLINE_CLI_STATE_H

#include "client/common/protocol/documents.h"
#include "client/common/protocol/site_recovery.h"
#include "storage/block/entry.h"

/** A zeroed struct is empty and valid. */
struct cli_state {
    uint32_t level;
    bool has_databases; /* Dropped ones count. */
    struct access access;
    struct documents documents;
    uint64_t saved;          /* The last entry that meta.mrc covers. */
    struct site_log_end end; /* The last entry of the log. */
};

/** Read a directory. If its node may be running, or its disk has failed, `may_be_cut` accepts as
 * much of the log as can be read. ERR_NOT_FOUND, ERR_CORRUPT, ERR_VERSION, ERR_IO,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err cli_state_load(const char *dir, bool may_be_cut, struct cli_state *ret_state);
void cli_state_fini(struct cli_state *state);
/** The Unix time at which a directory's log was last written; 0 if that is unknown. */
int64_t cli_state_written_s(const char *data_dir);

/** Apply the body of an entry. One that is impossible has no effect, as on a node. ERR_CORRUPT,
 * ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err cli_state_apply(struct cli_state *state, enum entry_kind kind,
                                    struct slice body);

/** Whether `a` has entries that `b` lacks, if both are of one site. */
bool cli_state_is_later(const struct cli_state *a, const struct cli_state *b);

#endif

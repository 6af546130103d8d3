/*
 * cli_redact.h - keeps the credentials of webhooks out of a backup.
 *
 * A managed site encrypts its webhooks, and other sites refuse one with a credential. But meta.mrc,
 * its history and the log may still have texts that a release before 0.15.0 has stored. In the
 * backup, each of their bytes becomes a '#':
 *
 *     a text that has been replaced or dropped     always
 *     a text with a credential (yaml_credential.h) unless the site will encrypt it, or may be
 *                                                  rolled back to a release that needs it
 *
 * INVARIANTS  Sizes stay, and equal texts are treated alike. So a node that replays the copied log
 *             reaches the state of the copied meta.mrc.
 * Thread      One.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_REDACT_H
#define CLIENT_CLI_OFFLINE_CLI_REDACT_H

#include "client/common/protocol/documents.h"

/** A zeroed struct changes nothing. */
struct cli_redact {
    bool is_active;
    bool omits_present;         /* Even a webhook that is in use loses a text with a credential. */
    uint64_t saved;             /* The last entry that meta.mrc covers. */
    struct documents documents; /* Owned. Those of meta.mrc, after the redaction. */
};

/** Redact meta.mrc in the new copy `dir`, and report each present webhook that it loses. `redact`
 * is zeroed, and needs cli_redact_fini() in any case. The errors of meta_state_load() and
 * twin_save(). */
MUST_CHECK enum err cli_redact_state(struct cli_redact *redact, const char *dir);
/** Redact the counted command at `index` of the meta group's log, which may replace it.
 * ERR_INVALID, ERR_CORRUPT, ERR_NO_MEMORY. */
MUST_CHECK enum err cli_redact_entry(const struct cli_redact *redact, uint64_t index,
                                     struct buf **command);
void cli_redact_fini(struct cli_redact *redact);

#endif

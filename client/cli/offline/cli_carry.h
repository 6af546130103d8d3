/*
 * cli_carry.h - the entries that carry a site's later revocations into the state of its backup.
 *
 *    clients               the tokens, roles, databases and limits that both states allow
 *    revoked tokens        those that either state knows of
 *    the feature level     one that remembers them, unless that would prevent a rollback
 *    the CA, secrets, uplinks, gateways' files, and the settings of access and tls   the later ones
 *    webhooks              those that still exist
 *    invitations           none
 *
 * INVARIANT  No client gains anything, since the later state may be the reason for the restore.
 *            Afterward, none has a permission or a token that it lacks in either state.
 * Errors     ERR_NO_MEMORY; ERR_INVALID, ERR_TOO_LARGE, ERR_LIMIT: a document cannot be carried.
 * Thread     One for each struct. Nothing here opens a file.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_CARRY_H
#define CLIENT_CLI_OFFLINE_CLI_CARRY_H

#include "client/cli/offline/cli_state.h"
#include "client/common/protocol/restore_record.h"

enum cli_carry_effect {
    CLI_CARRY_DROPPED,
    CLI_CARRY_REVOKED, /* It has lost a token. */
    CLI_CARRY_RESTRICTED,
    CLI_CARRY_DOCUMENT,
    CLI_CARRY_MISSING,       /* The restored site lacks this client. */
    CLI_CARRY_MISSING_TOKEN, /* It has the client, but lacks a token that was valid. */
    CLI_CARRY_EFFECTS,
};

enum { CLI_CARRY_NAMES_MAX = 50 };

/** Names for a message. A zeroed struct is empty; `text` needs bytes_fini(). */
struct cli_carry_names {
    uint32_t count;
    struct bytes text; /* The first CLI_CARRY_NAMES_MAX, with ", " between them. */
};
void cli_carry_add_name(struct cli_carry_names *names, const char *name);

/** A zeroed struct is empty. */
struct cli_carry {
    struct bytes entries; /* For each, a u8 with its kind, and its body as a string. */
    struct cli_carry_names names[CLI_CARRY_EFFECTS];
};
void cli_carry_fini(struct cli_carry *carry);

/** Add the entries about clients, and apply them to `state`. */
MUST_CHECK enum err cli_carry_clients(struct cli_carry *carry, struct cli_state *state,
                                      const struct cli_state *later);
/** Name the clients and tokens that only `later` has, once the others have been carried. */
void cli_carry_name_missing(struct cli_carry *carry, const struct cli_state *state,
                            const struct cli_state *later);
/** Add the entry about documents, which also stores the record, and apply it to `state`. `later`
 * may be `state`. Below LEVEL_DOCUMENTS, there is none. */
MUST_CHECK enum err cli_carry_documents(struct cli_carry *carry, struct cli_state *state,
                                        const struct cli_state *later,
                                        const struct restore_record *record);

#endif

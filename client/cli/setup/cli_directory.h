/*
 * cli_directory.h - what `millrace init` and `millrace join` do in a node's data directory.
 *
 *    keys/member.json     which member this is (member_file.h), beside its keys (keyring.h)
 *    joining-ID/          the keys and the joiner's token for invitation ID, until the site has
 *                         admitted the node. So a refusal leaves the rest as it is.
 *    former.partial/      the old contents while they are moved; no node starts meanwhile
 *    former-N/            the old contents afterward. Nothing deletes them.
 *
 * The directory may be a mount point, so all of these are inside it.
 *
 * CRASHES  Every function can be repeated after it was killed.
 * Thread   The main thread of a step (cli_machine.h).
 */
#ifndef CLIENT_CLI_SETUP_CLI_DIRECTORY_H
#define CLIENT_CLI_SETUP_CLI_DIRECTORY_H

#include "client/cli/setup/cli_machine.h"
#include "client/common/net/keyring.h"
#include "client/common/protocol/member_file.h"
#include "client/common/protocol/site_recovery.h"

struct cli_directory {
    enum keyring_state keys; /* KEYRING_MEMBER also if the node has only just founded its site. */
    bool has_new_ca;         /* A founder has made a CA, as opposed to keeping a restored one. */
    struct member_file member;
    bool has_log, has_rows;
    bool is_half_aside; /* An earlier command was killed while it set the contents aside. */
    bool is_restored;   /* It comes from `millrace restore --nodes`, and has not changed since. */
    bool is_running;    /* A node has it open. */
    bool runs_managed;  /* That node has read member.yaml. */
    uint64_t node, cluster_hash; /* From the log; 0 if there is none, or it is unreadable. */
    uint64_t site;               /* The site's ID; 0 if it is not known. */
    uint32_t node_count, shards; /* Likewise. */
    /* If it was restored for a node that has to join, and has not started since: what it tells the
     * site, and the node that has the metadata. Otherwise zeros. */
    struct site_recovery_share share;
    uint64_t first_node;
    char flash[8]; /* "SD" or "eMMC" if it is on such a device; otherwise empty. */
};

/** The step that describes the directory in a struct cli_directory. It changes nothing. */
int cli_directory_survey(const struct cli_machine *machine, const void *input, void *result);

/** Create the directory if it is missing. */
MUST_CHECK enum err cli_directory_make(const char *dir);
/** Write keys/member.json below `dir`. */
MUST_CHECK enum err cli_directory_save_member(const char *dir, const struct member_file *member);

/** Move an old node's files into a new folder, if there are any, and print its name. ERR_BUSY: the
 * node is running. */
MUST_CHECK enum err cli_directory_set_aside(const struct cli_machine *machine);

/** Remove the machine's record of the site that it was in. ERR_IO. */
MUST_CHECK enum err cli_directory_forget_site(const struct cli_machine *machine);

struct cli_machine_path cli_directory_staging(const struct cli_machine *machine,
                                              struct invitation_id id);
/** Remove the folders of all invitations. */
void cli_directory_drop_stagings(const struct cli_machine *machine);

#endif

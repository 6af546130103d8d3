/*
 * cli_directory.h - what `millrace init` and `millrace join` do in a node's data directory.
 *
 *    keys/member.json     which member this is (struct cli_member), beside its keys (keyring.h)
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
#include "client/common/protocol/invitation.h"

/** All that member.yaml says of a member. A backup has none of it. */
struct cli_member {
    struct site_node node;           /* Its ID, host and ports. */
    char cluster[SITE_HOST_MAX];     /* cluster.id; empty if the directory has no member. */
    char name[SITE_HOST_MAX];        /* The name that `init` gave the site; empty on other nodes. */
    struct invitation_id invitation; /* The one that the node has used; empty for `init`. */
    uint32_t shards, producers_max;  /* The latter is 0 if millraced.yaml determines it. */
};

struct cli_directory {
    enum keyring_state keys; /* KEYRING_MEMBER also if the node has only just founded its site. */
    bool has_new_ca;         /* A founder has made a CA, as opposed to keeping a restored one. */
    struct cli_member member;
    bool has_log, has_rows;
    bool is_half_aside; /* An earlier command was killed while it set the contents aside. */
    bool is_restored;   /* It comes from `millrace restore --nodes`, and has not changed since. */
    bool is_running;    /* A node has it open. */
    bool runs_managed;  /* That node has read member.yaml. */
    uint64_t node, cluster_hash; /* From the log; 0 if there is none, or it is unreadable. */
    uint64_t site;               /* The site's ID; 0 if it is not known. */
    uint32_t node_count, shards; /* Likewise. */
    char flash[8];               /* "SD" or "eMMC" if it is on such a device; otherwise empty. */
};

/** The step that describes the directory in a struct cli_directory. It changes nothing. */
int cli_directory_survey(const struct cli_machine *machine, const void *input, void *result);

/** Create the directory if it is missing. */
MUST_CHECK enum err cli_directory_make(const char *dir);
/** Write keys/member.json below `dir`. */
MUST_CHECK enum err cli_directory_save_member(const char *dir, const struct cli_member *member);
/** Decode that file's untrusted text. ERR_CORRUPT. */
MUST_CHECK enum err cli_directory_parse_member(struct slice text, struct cli_member *ret_member);
/** Whether all texts end, and need no escapes in a file. */
bool cli_directory_is_valid_member(const struct cli_member *member);

/** Move an old node's files into a new folder, if there are any, and print its name. ERR_BUSY: the
 * node is running. */
MUST_CHECK enum err cli_directory_set_aside(const struct cli_machine *machine);

struct cli_machine_path cli_directory_staging(const struct cli_machine *machine,
                                              struct invitation_id id);
/** Remove the folders of all invitations. */
void cli_directory_drop_stagings(const struct cli_machine *machine);

#endif

/*
 * member_file.h - keys/member.json, which says which member of a managed site a node is.
 *
 * `millrace init` and `millrace join` write it into the data directory, and derive member.yaml from
 * it. A node without that file, as in a container, derives the same settings itself.
 *
 * INVARIANT  The node's user can change the file, so a member is validated before it is formatted.
 * Thread     Any, one at a time for a directory. Loading and saving block on the disk.
 */
#ifndef CLIENT_COMMON_PROTOCOL_MEMBER_FILE_H
#define CLIENT_COMMON_PROTOCOL_MEMBER_FILE_H

#include "client/common/protocol/invitation.h"
#include "client/common/protocol/site_map.h"

/** All that member.yaml says of a member. A backup has none of it. */
struct member_file {
    struct site_node node;           /* Its ID, host and ports. */
    char cluster[SITE_HOST_MAX];     /* cluster.id; empty if the directory has no member. */
    char name[SITE_HOST_MAX];        /* The name that `init` gave the site; empty on other nodes. */
    struct invitation_id invitation; /* The one that the node has used; empty for `init`. */
    uint32_t shards, producers_max;  /* The latter is 0 if millraced.yaml determines it. */
};

/** Whether all texts end, and need no escapes in a file. */
bool member_file_is_valid(const struct member_file *member);
/** Decode the file's untrusted text. ERR_CORRUPT. */
MUST_CHECK enum err member_file_parse(struct slice text, struct member_file *ret_member);

/** Read or write the file in the folder of the keys. The errors are those of twin.h. */
MUST_CHECK enum err member_file_load(const char *keys_dir, struct member_file *ret_member);
MUST_CHECK enum err member_file_save(const char *keys_dir, const struct member_file *member);

/** Append the member's settings as YAML. `listen_host` is what the configuration file says, or "".
 * ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err member_file_put_settings(const struct member_file *member,
                                             const char *listen_host, struct bytes *out);

#endif

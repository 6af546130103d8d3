/*
 * site_directory.h - the present members and CA of a managed site, as its clients learn them.
 *
 * An invitation gives a client some addresses and a CA, and both change over the years. So uplinks,
 * gateways and the CLI request a *directory* from the node that they are connected to, and save it
 * next to what the invitation gave, which they never rewrite:
 *
 *    a node --DIRECTORY_OK--> site_directory_learn() --> a file (client/lib/known_site.h)
 *                                                    '-> a document (center_directory.h)
 *
 * The same text is sent and saved. It is also a valid PEM file, so TLS can use it as it is:
 *
 *    # Millrace directory 1
 *    # invitation 89c1f0e2a7b3d451 07aa5c3e91d0b6f3
 *    ...
 *    -----BEGIN CERTIFICATE-----
 *
 * INVARIANTS  1. The caller offers only what a node has sent that was verified with the known CA.
 *             2. A CA gives way only to one of its successors, and a member only to a version
 *                that is no lower. So a lagging node takes nothing away.
 *             3. A saved directory counts only for the invitation that it began with, and its
 *                members only until somebody edits the invitation's addresses.
 *             4. There are at most SITE_DIRECTORY_NODES_MAX addresses, and none is a path.
 * BYTES       See "Directory" in docs/internals/protocol.md.
 * Memory      A directory holds no pointers, and is copied by assignment. It takes about 5 KiB.
 * Thread      Any.
 */
#ifndef CLIENT_COMMON_NET_SITE_DIRECTORY_H
#define CLIENT_COMMON_NET_SITE_DIRECTORY_H

#include "client/common/net/site_ca.h"
#include "client/common/protocol/site_map.h"

enum {
    SITE_DIRECTORY_NODES_MAX = 32,
    SITE_DIRECTORY_ADDRESS_MAX = SITE_HOST_MAX + sizeof "[]:65535," - 2, /* With its comma. */
    SITE_DIRECTORY_CA_MAX = 2048,   /* Bytes of PEM, with the NUL. */
    SITE_DIRECTORY_TEXT_MAX = 8192, /* Bytes of the whole text. */
};

struct site_directory {
    /* Hashes of the client's invitation with its CA, and of its addresses; 0 from a node. */
    uint64_t invitation, addresses;
    /* The version of the site map. A restore or a recovery may reuse versions, so those of
     * different origins are not compared. Both are 0 until something is learned. */
    uint64_t origin, version;
    char nodes[SITE_DIRECTORY_NODES_MAX * SITE_DIRECTORY_ADDRESS_MAX]; /* "HOST:PORT,..." or "". */
    char ca[SITE_DIRECTORY_CA_MAX];                                    /* As PEM. */
    uint64_t ca_id;                                                    /* See ca_chain_id(). */
    struct site_ca_formers formers;
};

/** Begin with what an invitation gave. `invitation` is any text that tells it from others.
 * ERR_INVALID: `ca` is not the CA of a managed site, so there is nothing to learn. */
MUST_CHECK enum err site_directory_init(struct site_directory *directory, const char *invitation,
                                        const char *addresses, struct slice ca);
/** Whether a saved directory belongs to the invitation of `known`. If the addresses have been
 * edited since, the client is meant to go elsewhere, so `saved` loses its members. */
bool site_directory_adopt(struct site_directory *saved, const struct site_directory *known);

/** On a node: describe the site by its CA's record, without members. The errors of site_ca.h. */
MUST_CHECK enum err site_directory_describe(struct site_directory *directory, struct slice record);
/** Replace the members by those of a map that serve clients. */
void site_directory_set_members(struct site_directory *directory, const struct site_map *map,
                                uint32_t recovery_generation);

/** A hash of the origin, the members and the CA; never 0. */
uint64_t site_directory_digest(const struct site_directory *directory);
/** Whether `directory` is known to describe an earlier state of the site than `other`. */
bool site_directory_is_behind(const struct site_directory *directory,
                              const struct site_directory *other);
/** Take over a node's directory if it is news, or only add its members if it has the same CA and a
 * lower version. Returns whether `known` has changed. */
bool site_directory_learn(struct site_directory *known, const struct site_directory *offered);

void site_directory_put(const struct site_directory *directory, struct bytes *out);
/** Decode untrusted text. On failure `ret_directory` is undefined. ERR_INVALID. */
MUST_CHECK enum err site_directory_get(struct slice text, struct site_directory *ret_directory);

#endif

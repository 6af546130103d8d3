/*
 * authority_directory.h - the text with which a managed node tells clients of its site's members
 * and CA (client/common/net/site_directory.h).
 *
 * Decoding the CA is slow, and gateways poll every second, so each user keeps the text until the CA
 * or the site map changes.
 *
 * Thread   Any, with one structure for each. See also authority.h.
 */
#ifndef NODE_SITE_AUTHORITY_AUTHORITY_DIRECTORY_H
#define NODE_SITE_AUTHORITY_AUTHORITY_DIRECTORY_H

#include "client/common/net/site_directory.h"
#include "storage/base/buf.h"

struct node;

/** A zeroed struct is valid, and describes nothing yet. */
struct authority_directory {
    struct buf *text; /* Owned. */
    uint64_t digest;  /* See site_directory_digest(). */

    /* The remaining members are private. */
    struct buf *ca; /* Owned: the record that `content` describes. */
    struct site_directory content;
};

/** Bring `text` and `digest` up to date. ERR_NOT_FOUND: the site is not managed; ERR_UNAVAILABLE:
 * the node lacks its CA or its map; ERR_NO_MEMORY. */
MUST_CHECK enum err authority_directory_refresh(struct authority_directory *directory,
                                                const struct node *node);
void authority_directory_fini(struct authority_directory *directory);

#endif

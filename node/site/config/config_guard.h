/*
 * config_guard.h - what a change to the documents means for the site's security.
 *
 * The rules of --force that need only the documents are enforced here, on the leader, for every
 * client. Those that need each node's files and connections are the CLI's.
 *
 * Thread   Worker 0.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_GUARD_H
#define NODE_SITE_CONFIG_CONFIG_GUARD_H

#include "client/common/protocol/config_wire.h"

struct node;

/** Refuse a change that weakens access or TLS, that drops a secret which the documents still use
 * after it, or that gives tls.client_ca or tls.server_cert an unusable secret. ERR_INVALID,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err config_guard_check(const struct node *node, const struct documents *stored,
                                       const struct documents_change *change);

/** Fail with ERR_INVALID if a document uses the secret secrets/NAME after a change. */
MUST_CHECK enum err config_guard_check_unused(const struct node *node,
                                              const struct documents *stored,
                                              const struct documents_change *change,
                                              struct slice name);

/** For a dry run of a valid change: append the settings of struct config_outcome, and get its
 * `demands`. ERR_NO_MEMORY. */
MUST_CHECK enum err config_guard_explain(const struct node *node, const struct documents *stored,
                                         const struct documents_change *change,
                                         struct bytes *settings, uint8_t *ret_demands);

#endif

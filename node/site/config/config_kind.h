/*
 * config_kind.h - the kinds of documents that clients may store, and the validation of each.
 *
 * Only a new body is validated, on its own. A stored document that this release cannot parse
 * therefore blocks no other change, and can be replaced or dropped.
 *
 * Thread   Worker 0.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_KIND_H
#define NODE_SITE_CONFIG_CONFIG_KIND_H

#include "client/common/protocol/documents.h"

struct node;

/** Check that a name is of a known kind. ERR_INVALID lists the kinds. */
MUST_CHECK enum err config_kind_check_name(struct slice name);

/** Check a body with the parser of its kind. ERR_INVALID, ERR_TOO_LARGE and ERR_LIMIT name the
 * document and the place, and never quote a secret. ERR_NO_MEMORY. */
MUST_CHECK enum err config_kind_check(struct node *node, struct slice name, struct slice body);

#endif
